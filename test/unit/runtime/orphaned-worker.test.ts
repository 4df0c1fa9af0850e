import { EventEmitter } from 'node:events';
import { afterEach, expect, test, vi } from 'vitest';
import { systemClock } from '../../../src/runtime/clock.ts';
import { ExitSignals } from '../../../src/runtime/process/exit-signals.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/**
 * Starts a node in a fake child process, which then exits. Returns the number of `exit` listeners at that time,
 * and the printed lines.
 *
 * @param worker the value of `cluster.worker`
 */
function exitChild(worker: object | undefined, connected: boolean, { isStopped = false } = {}) {
  const print = vi.spyOn(console, 'error').mockReturnValue();
  const child = Object.assign(new EventEmitter(), {
    connected,
    kill() {},
    send() {},
    getBuiltinModule: () => ({ worker }),
  });
  const owner = { clock: systemClock, label: () => 'web', awaited: () => '' };
  const signals = new ExitSignals(
    [],
    async () => {},
    () => {},
    owner,
  );
  vi.stubGlobal('process', child);
  try {
    signals.listen();
    if (isStopped) signals.unlisten();
    const listeners = child.listenerCount('exit');
    child.emit('exit');
    return { listeners, lines: print.mock.calls.flat() };
  } finally {
    signals.unlisten();
    vi.unstubAllGlobals();
  }
}

test('a cluster worker that has lost its primary says so when it exits', () => {
  expect(exitChild({}, false).lines).toEqual([expect.stringMatching(/^raftbeat web: PRIMARY_EXITED: /)]);
});

test.each([
  ['is still connected', {}, true],
  ['was disconnected on purpose', { exitedAfterDisconnect: true }, false],
])('a cluster worker that %s exits silently', (_, worker, connected) => {
  expect(exitChild(worker, connected).lines).toEqual([]);
});

test('a cluster worker whose node has stopped has no exit listener', () => {
  expect(exitChild({}, false, { isStopped: true })).toEqual({ listeners: 0, lines: [] });
});

test('a child process that is not a cluster worker has no exit listener', () => {
  expect(exitChild(undefined, false)).toEqual({ listeners: 0, lines: [] });
});
