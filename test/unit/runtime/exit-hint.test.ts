import { EventEmitter } from 'node:events';
import { beforeEach, expect, test, vi } from 'vitest';
import { ExitSignals } from '../../../src/runtime/process/exit-signals.ts';
import { cleanups } from '../../support/cleanups.ts';
import { fakeTimers } from '../../support/fake-timers.ts';

const STOP_MS = 2_000;
const TERMINAL = { stderr: { isTTY: true } };

beforeEach(() => {
  fakeTimers();
  vi.stubGlobal(Symbol.for('raftbeat: exits by signal'), undefined);
  cleanups.push(() => vi.unstubAllGlobals());
});

/** Sends a signal to a fake process, whose node takes `STOP_MS` to stop. Returns a spy on stderr. */
function signal(name: string, fields: object, hasOtherListener = true, times = 1) {
  const real = process;
  const { getBuiltinModule, nextTick } = real;
  const base = { pid: 7, env: {}, stderr: {}, getBuiltinModule, nextTick, kill() {}, exit() {} };
  const fake = Object.assign(new EventEmitter(), base, fields);
  if (hasOtherListener) fake.on(name, () => {});
  const stop = () => new Promise<void>((stopped) => setTimeout(stopped, STOP_MS));
  vi.stubGlobal('process', fake);
  new ExitSignals([name], stop, () => {}).listen();
  for (let sent = 0; sent < times; sent++) fake.emit(name, name);
  vi.stubGlobal('process', real);
  return vi.spyOn(console, 'error').mockReturnValue();
}

test.each([
  ['in a terminal', TERMINAL, 1],
  ['after a repeated signal', TERMINAL, 2],
  ['under ts-node-dev', { env: { TS_NODE_DEV: 'true' } }, 1],
])('%s, a process that outlives its stop by 5 s prints one hint', async (_, fields, times) => {
  const print = signal('SIGTERM', fields, true, times);
  await vi.advanceTimersByTimeAsync(STOP_MS + 4_999);
  expect(print).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(print.mock.calls).toEqual([[expect.stringMatching(/SIGTERM.*Ignore this if.*development\.md/)]]);
  expect(vi.getTimerCount()).toBe(0);
});

test.each([
  ['behind a pipe', 'SIGTERM', {}, true],
  ['after SIGINT', 'SIGINT', TERMINAL, true],
  ['if raftbeat ends the process itself', 'SIGTERM', TERMINAL, false],
])('there is no hint %s', async (_, name, fields, hasOtherListener) => {
  const print = signal(name, fields, hasOtherListener);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(print).not.toHaveBeenCalled();
});

test('the hint does not keep the process alive', async () => {
  signal('SIGTERM', TERMINAL);
  const timers = vi.spyOn(globalThis, 'setTimeout');
  await vi.advanceTimersByTimeAsync(STOP_MS);
  expect(timers.mock.results.map(({ value }) => value.hasRef())).toEqual([false]);
});
