import { Logger } from '@nestjs/common';
import { RaftError } from 'raftbeat';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ModuleElector } from '../../../src/nestjs/elector.ts';
import { ElectorWatch } from '../../../src/nestjs/elector-watch.ts';

function start(waitForLeader: () => Promise<void>) {
  vi.useFakeTimers();
  const logged = vi.spyOn(Logger.prototype, 'error').mockImplementation(() => {});
  onTestFinished(() => {
    vi.useRealTimers();
    logged.mockRestore();
  });
  return { logged, watch: new ElectorWatch({ waitForLeader } as unknown as ModuleElector) };
}

test('failed jobs are reported at once and every minute until shutdown, even if the elector runs again', async () => {
  const { logged, watch } = start(async () => {});
  watch.onJobsFailed(new Error('disk full'));
  expect(logged.mock.calls).toEqual([[expect.stringContaining('disk full')]]);
  await vi.advanceTimersByTimeAsync(60_000);
  watch.close();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(logged).toHaveBeenCalledTimes(2);
});

test.each([
  ['INTERNAL', 1],
  ['NOT_RUNNING', 0],
] as const)('an elector that rejects with %s is reported %i times per minute', async (code, count) => {
  const { logged } = start(() => Promise.reject(new RaftError(code, 'not running')));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(logged).toHaveBeenCalledTimes(count);
});
