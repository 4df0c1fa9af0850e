import { EventEmitter } from 'node:events';
import { afterEach, expect, test, vi } from 'vitest';
import { emitProcessWarning, print } from '../../../src/runtime/process/print.ts';
import { settle } from '../../support/promises.ts';

const SILENT = { info() {}, warn() {}, error() {} };

function fakeStream(name: 'stdout' | 'stderr') {
  const stream = Object.assign(new EventEmitter(), { writableLength: 0 });
  vi.spyOn(process, name, 'get').mockReturnValue(stream as never);
  return stream;
}

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each([
  ['info', 'stdout'],
  ['warn', 'stderr'],
  ['error', 'stderr'],
] as const)('%s lines share one error listener on %s, until they are written', async (level, name) => {
  const stream = fakeStream(name);
  for (const _ of [1, 2]) {
    for (const line of ['a', 'b']) print(line, level, SILENT);
    expect(stream.listenerCount('error')).toBe(1);
    await settle();
    expect(stream.listenerCount('error')).toBe(0);
  }
});

test('the listener stays while the line waits for a slow reader', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const stream = Object.assign(fakeStream('stderr'), { writableLength: 2 });
  print('a', 'error', SILENT);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(stream.listenerCount('error')).toBe(1);
  stream.writableLength = 0;
  await vi.advanceTimersByTimeAsync(100);
  expect([stream.listenerCount('error'), vi.getTimerCount()]).toEqual([0, 0]);
});

test('a process warning has the listener too', () => {
  const stream = fakeStream('stderr');
  const emit = vi.spyOn(process, 'emitWarning').mockReturnValue();
  emitProcessWarning('UNKNOWN_OPTION', 'text');
  expect(emit.mock.calls).toEqual([['text', { type: 'RaftWarning', code: 'UNKNOWN_OPTION' }]]);
  expect(stream.listenerCount('error')).toBe(1);
});

test('without a process, as in a browser, a process warning becomes a line', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  vi.stubGlobal('process', undefined);
  emitProcessWarning('UNKNOWN_OPTION', 'text');
  vi.unstubAllGlobals();
  expect(warn.mock.calls).toEqual([['raftbeat: text']]);
});
