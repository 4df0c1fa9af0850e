import { MemoryNetwork, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MAX_MS } from '../../../src/core/timing.ts';
import { systemClock } from '../../../src/runtime/clock.ts';

// Like Node, the fake timers fire after 1 ms if the delay exceeds 2^31 - 1 ms.
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('the system clock supports delays beyond the limit of a Node timer', () => {
  const run = vi.fn();
  systemClock.setTimer(run, 2 * MAX_MS + 10);
  vi.advanceTimersByTime(2 * MAX_MS + 9);
  expect(run).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(run).toHaveBeenCalledOnce();
});

test("a timer can still be cancelled after running for more than Node's limit of 24.8 days", () => {
  const cancel = systemClock.setTimer(() => {}, Infinity);
  vi.advanceTimersByTime(MAX_MS + 1);
  expect(vi.getTimerCount()).toBe(1);
  cancel();
  expect(vi.getTimerCount()).toBe(0);
});

test.each(Object.entries({ RaftNode, RaftHost }))(
  'with its timing options at their maximum, a %s logs no warning right after it starts',
  async (_, Subject) => {
    const durations = { leaderTimeoutMs: MAX_MS, randomMs: MAX_MS, staggerMs: MAX_MS, handoverMs: MAX_MS };
    const warn = vi.fn();
    const logger = { info() {}, warn, error: warn };
    const subject = new Subject({
      ip: 'a',
      members: ['a', 'b'],
      transport: new MemoryNetwork().transport(),
      logger,
      ...durations,
    });
    await subject.start();
    if (subject instanceof RaftHost) subject.group('g');
    await vi.advanceTimersByTimeAsync(100);
    expect(warn).not.toHaveBeenCalled();
    await subject.stop();
  },
);
