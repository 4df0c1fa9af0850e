import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { compiled } from '../../../support/compiled.ts';
import { Previous } from '../../../support/previous-release.ts';
import { hasPostgres, type Postgres, startPostgres } from '../../../support/servers/postgres.ts';
import { Deployment } from './deployment.ts';
import { expectOneUndisturbedAttempt, runLeaseSuite } from './suite.ts';

describe.runIf(await hasPostgres())('with runLeaseMs on PostgreSQL,', () => {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres.end());

  runLeaseSuite({
    url: () => postgres.url,
    async restart(downMs) {
      await postgres.crash();
      await sleep(downMs);
      await postgres.recover();
    },
  });

  test.concurrent('NestJS closes its pool after the result is stored', async ({ expect }) => {
    const program = await compiled(new URL('nest.ts', import.meta.url));
    await using service = new Deployment(postgres.url, { program });
    await service.startRun();
    service.process(0).signal('SIGTERM');
    await service.event('polling', ({ id }) => id === 1);
    await expectOneUndisturbedAttempt(expect, service);
    await service.process(0).ends();
    expect(service.events('closing'), service.output).toMatchObject([{ id: 0, detail: 'succeeded' }]);
  });

  test.concurrent('a rolling upgrade from the previous release and a rollback lose no run', async ({
    expect,
  }) => {
    using previous = new Previous();
    await using service = new Deployment(postgres.url);
    // The job outlasts `handoverMs`, so each stop leaves an unfinished attempt to the next leader.
    const current = { cron: '*/3 * * * * *', jobMs: 2_000 };
    const released = { ...current, release: previous.dist };
    await service.start(released);
    await service.event('finished');
    for (const [leader, successor] of [current, current, released].entries()) {
      await service.start(successor);
      const readyAtMs = Date.now();
      await service.event('started', ({ atMs }) => atMs > readyAtMs);
      service.process(leader).signal('SIGTERM');
      expect(await service.process(leader).ends(), service.output).toBe(0);
      await service.event('finished', ({ id }) => id === leader + 1);
    }
    const rolledBackAtMs = Date.now();
    await service.event('started', ({ atMs, detail: attempt }) => atMs > rolledBackAtMs && attempt === 1);

    const runs = [...new Set(service.events('finished').map(({ detail }) => Number(detail)))];
    expect(runs, service.output).toEqual(runs.map((_, index) => runs[0]! + 3_000 * index));
    expect(service.output).not.toMatch(/gave up|SCHEDULE_(SKIPPED|CONFLICT)/);
  });
});
