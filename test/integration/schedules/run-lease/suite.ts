import { setTimeout as sleep } from 'node:timers/promises';
import { type ExpectStatic, test } from 'vitest';
import { PATIENCE_MS } from '../../../support/patience.ts';
import { FaultyProxy } from '../../replicas/proxy.ts';
import { Deployment } from './deployment.ts';
import { FAULT_MS, LEADER_TIMEOUT_MS, RUN_LEASE_MS } from './job.ts';

interface Database {
  url(): string;
  /** Ends the server, and starts it again after `downMs`. */
  restart(downMs: number): Promise<void>;
}

/**
 * Keeps the job running for `waitMs`, by default until a run lease without renewals would have expired. Then
 * checks that the first attempt was the only one, and raised no alarm.
 */
export async function expectOneUndisturbedAttempt(
  expect: ExpectStatic,
  service: Deployment,
  waitMs = RUN_LEASE_MS + LEADER_TIMEOUT_MS,
): Promise<void> {
  await sleep(waitMs);
  expect(await service.finishRun(), service.output).toMatchObject({ attempt: 1, result: 'succeeded' });
  expect(service.events('started'), service.output).toHaveLength(1);
  expect(service.events('aborted'), service.output).toEqual([]);
  expect(service.output).not.toMatch(/SLOW_JOB|JOB_|SCHEDULE_(OVERDUE|INTERRUPTED|SKIPPED|CONFLICT)/);
}

/** Defines what `runLeaseMs` must do for a job that ignores its signal, with real processes. */
export function runLeaseSuite({ url, restart }: Database): void {
  test('a run starts once although the database restarts', async ({ expect }) => {
    // A loaded machine can take long to start the server.
    await using service = new Deployment(url(), { runLeaseMs: PATIENCE_MS });
    await service.startRun();
    const downAtMs = Date.now();
    await restart(FAULT_MS);
    await service.event('polling', ({ atMs }) => atMs > downAtMs);
    await expectOneUndisturbedAttempt(expect, service, FAULT_MS);
  });

  test.concurrent('a run starts once although three leaders stop, and the poller moves on', async ({
    expect,
  }) => {
    await using service = new Deployment(url());
    await service.startRun();
    for (const leader of [0, 1, 2]) {
      service.process(leader).signal('SIGTERM');
      await service.event('polling', ({ id }) => id === leader + 1);
      if (leader > 0) expect(await service.process(leader).ends(), service.output).toBe(0);
      await service.start();
    }
    await expectOneUndisturbedAttempt(expect, service);
    expect(await service.process(0).ends(), service.output).toBe(0);
  });

  test.concurrent('a run starts once although it blocks the event loop', async ({ expect }) => {
    await using service = new Deployment(url());
    await service.startRun();
    const blockedAtMs = Date.now();
    service.tellJob('block');
    await service.event('polling', ({ atMs }) => atMs > blockedAtMs);
    await expectOneUndisturbedAttempt(expect, service);
  });

  test.concurrent('after kill -9, the retry waits for the run lease', async ({ expect }) => {
    await using service = new Deployment(url());
    await service.startRun();
    const killedAtMs = Date.now();
    service.process(0).signal('SIGKILL');
    const retry = await service.event('started', ({ id }) => id === 1);
    expect(retry.atMs - killedAtMs, service.output).toBeGreaterThan(RUN_LEASE_MS);
    expect(await service.finishRun()).toMatchObject({ attempt: 2, result: 'succeeded' });
  });

  test.concurrent('a holder that stays partitioned is aborted before the retry starts', async ({
    expect,
  }) => {
    const proxied = new URL(url());
    using proxy = await FaultyProxy.start(Number(proxied.port));
    proxied.port = String(proxy.port);
    await using service = new Deployment(url());
    await service.startRun({ url: proxied.href });
    proxy.isPartitioned = true;
    const retry = await service.event('started', ({ id }) => id === 1);
    const abort = await service.event('aborted', ({ id }) => id === 0);
    expect(abort.atMs, service.output).toBeLessThan(retry.atMs);
    expect(await service.finishRun()).toMatchObject({ attempt: 2, result: 'succeeded' });
  });
}
