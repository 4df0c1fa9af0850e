import { expect, test } from 'vitest';
import { Activation } from '../../../src/schedule/activation.ts';
import { StartupRun } from '../../../src/schedule/running/startup-run.ts';
import { INITIAL, type Run, type State } from '../../../src/schedule/state/state.ts';

/** Registers a schedule at 100 ms, and then moves to 500 ms. The wall clock is 1,000 ms ahead. */
function register(allowedSince?: number) {
  let now = 100;
  const host = { allowedSince, options: { clock: { now: () => now, wallNow: () => now + 1_000 } } };
  const activation = new Activation(host as never);
  now = 500;
  return { host, activation };
}

test.each([
  [undefined, 1_100, false],
  [50, 1_100, false],
  [300, 1_300, false],
  [Infinity, 1_500, true],
])('on an instance that may lead since %s, a schedule counts from %i', (allowedSince, sinceMs, isStandby) => {
  expect(register(allowedSince).activation).toMatchObject({ registeredAtMs: 1_100, sinceMs, isStandby });
});

test.each<[string, (ms: number) => Partial<State>]>([
  ['an attempt', (startedAtMs) => ({ run: { startedAtMs } as Run })],
  ['a pause', (pausedAtMs) => ({ pausedAtMs })],
  ['the end of a pause', (resumedAtMs) => ({ resumedAtMs })],
])('%s since the activation drops the startup run until the next switch', (_, changeAt) => {
  const { host, activation } = register(300.5);
  const run = new StartupRun(activation);
  run.observe({ ...INITIAL, ...changeAt(1_299) });
  expect(run.isPending).toBe(true);
  run.observe({ ...INITIAL, ...changeAt(1_300) });
  expect(run.isPending).toBe(false);
  host.allowedSince = 400;
  expect(run.isPending).toBe(true);
});
