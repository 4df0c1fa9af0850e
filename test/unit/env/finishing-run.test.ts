// Real stores in a temporary directory, with a virtual clock.
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, MemoryStore, RaftError } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { schedule } from 'raftbeat/schedule';
import { afterEach, expect, test, vi } from 'vitest';
import { StopNotice } from '../../../src/env/stop-notice.ts';
import { cleanups } from '../../support/cleanups.ts';
import { gate } from '../../support/promises.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

afterEach(() => void vi.unstubAllEnvs());

/** Starts a single node whose run lasts until `end` is opened. */
async function running() {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  vi.stubEnv('RAFTBEAT_DATA_DIR', directory);
  const old = fromEnv({ registry: true, stopOnSignals: false }).on('warning', () => {});
  const [started, end] = [gate(), gate()];
  cleanups.push(() => old.stop({ crashed: true }));
  await old.start();
  void schedule(old, { name: 'report', cron: '@yearly', firstRun: 'at-startup' }, () => {
    started.open();
    return end.shut;
  });
  await started.shut;
  return { old, end, notice: join(directory, 'raft-local.stopping') };
}

/** Starts a second node on the same store. Its clock gains a second each time it tries the store again. */
function replace(options = {}) {
  let now = 0;
  const clock: Clock = {
    now: () => now,
    wallNow: () => now,
    setTimer(run, ms) {
      if (ms === 100) now += 1_000;
      const timer = setTimeout(run, ms === 100 ? 0 : ms);
      return () => clearTimeout(timer);
    },
    afterMail: (run) => void setImmediate(run),
  };
  const warnings: string[] = [];
  const next = fromEnv({ registry: true, stopOnSignals: false, clock, ...options });
  next.on('warning', ({ code, message }) => code === 'START_DELAYED' && warnings.push(message));
  cleanups.push(() => next.stop());
  return { clock, warnings, started: next.start() };
}

const PATIENCE = { timeout: 30_000 };

test('a replacement waits for as long as its predecessor is finishing a run', async () => {
  const { old, end, notice } = await running();
  const stopped = old.stop();
  await expect.poll(() => existsSync(notice), PATIENCE).toBe(true);
  const { clock, warnings, started } = replace();
  await expect.poll(() => clock.now(), PATIENCE).toBeGreaterThan(20_000);
  end.open();
  await Promise.all([stopped, started]);
  expect(warnings).toEqual([expect.stringContaining('to finish a scheduled run')]);
  expect(existsSync(notice)).toBe(false);
});

test('a second process still fails soon if the first one is not stopping', async () => {
  await running();
  const { clock, warnings, started } = replace();
  await expect(started).rejects.toMatchObject({ code: 'STORE_IN_USE' });
  expect(clock.now()).toBe(7_000);
  expect(warnings).toEqual([expect.stringMatching(/^waiting up to 7 s .* or longer if it is finishing/)]);
});

test('a notice that was left behind does not make a node wait for a port that another program has', async () => {
  const { old, end, notice } = await running();
  end.open();
  await old.stop();
  writeFileSync(notice, '');
  const inUse = new RaftError('UNREACHABLE', 'cannot listen', { cause: { code: 'EADDRINUSE' } });
  const transport = { start: () => Promise.reject(inUse), request: vi.fn(), stop: async () => {} };
  await expect(replace({ transport }).started).rejects.toBe(inUse);
});

test('a start removes the notice of a process that was killed', async () => {
  const { old, end, notice } = await running();
  end.open();
  await old.stop();
  writeFileSync(notice, '');
  await replace().started;
  await expect.poll(() => existsSync(notice), PATIENCE).toBe(false);
});

test.skipIf(process.platform === 'win32')('the notice is empty, and only its owner can read it', async () => {
  const { old, end, notice } = await running();
  const stopped = old.stop();
  await expect.poll(() => existsSync(notice), PATIENCE).toBe(true);
  const { size, mode } = statSync(notice);
  expect([size, mode & 0o777]).toEqual([0, 0o600]);
  end.open();
  await stopped;
});

test('a store without a file has no notice', () => {
  expect(StopNotice.beside(new MemoryStore())).toBeNull();
});
