import { readFile } from 'node:fs';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { suspendAwareNow, systemClock } from '../../../src/runtime/clock.ts';

/**
 * Returns `readAt` and `jumps`. `readAt` sets the monotonic and wall clocks, and then reads
 * `suspendAwareNow`. `jumps` collects the reported clock jumps.
 */
function manualClock() {
  const shown = { now: 1_000, wall: 50_000 };
  const clock = { ...systemClock, now: () => shown.now, wallNow: () => shown.wall };
  const jumps: number[] = [];
  const time = suspendAwareNow(clock, (ms) => jumps.push(ms));
  const readAt = (now: number, wall: number): number => {
    Object.assign(shown, { now, wall });
    return time();
  };
  return { readAt, jumps };
}

describe('suspendAwareNow', () => {
  test('returns monotonic time and reports no jump while the wall clock and the monotonic clock agree', () => {
    const { readAt, jumps } = manualClock();
    expect([readAt(1_000, 50_000), readAt(1_500, 50_500)]).toEqual([1_000, 1_500]);
    expect(jumps).toEqual([]);
  });

  test('reports each wall clock jump of more than 2 ms exactly once', () => {
    const { readAt, jumps } = manualClock();
    readAt(1_000, 50_002);
    expect(jumps).toEqual([]);
    readAt(1_000, 50_003);
    expect(jumps).toEqual([3]);
    readAt(1_100, 50_103);
    expect(jumps).toEqual([3]);
  });

  test('adds up small wall clock jumps until the total is large enough to report', () => {
    const { readAt, jumps } = manualClock();
    for (const ms of [1, 2, 3, 4]) readAt(1_000, 50_000 + ms);
    expect(jumps).toEqual([3]);
    for (const ms of [5, 6]) readAt(1_000, 50_000 + ms);
    expect(jumps).toEqual([3, 3]);
  });

  test.each([
    [0, []],
    [30, [30]],
  ])('does not count a process pause as a wall clock jump (actual jump: %d ms)', (aheadMs, expected) => {
    const shown = { now: 1_000, pauseMs: 0, aheadMs: 0 };
    const wallNow = () => {
      shown.now += shown.pauseMs;
      return 49_000 + shown.now + shown.aheadMs;
    };
    const jumps: number[] = [];
    const time = suspendAwareNow({ ...systemClock, now: () => shown.now, wallNow }, (ms) => jumps.push(ms));
    Object.assign(shown, { pauseMs: 20, aheadMs });
    expect(time()).toBe(1_020);
    expect(jumps).toEqual(expected);
  });

  test('still detects a forward jump after the wall clock has jumped backward', () => {
    const { readAt, jumps } = manualClock();
    readAt(1_000, 40_000);
    readAt(1_000, 40_010);
    expect(jumps).toEqual([10]);
  });
});

test('suspendAwareNow never mistakes a process pause for a clock jump', () => {
  const gains: number[] = [];
  for (let pauses = 0; pauses < 2 ** 8; pauses++) {
    let [ms, readings] = [0, 0];
    const now = (): number => {
      ms += 10 * ((pauses >> readings++) & 1);
      return ms;
    };
    const read = suspendAwareNow({ ...systemClock, now, wallNow: () => 5_000 + now() }, (ms) =>
      gains.push(ms),
    );
    for (let count = 0; count < 5; count++) read();
  }
  expect(gains).toEqual([]);
});

describe('the system clock', () => {
  afterEach(() => {
    vi.unstubAllGlobals();
  });

  test('provides monotonic and wall clock time', async () => {
    const before = systemClock.now();
    expect(Math.abs(systemClock.wallNow() - Date.now())).toBeLessThan(60_000);
    await new Promise<void>((resolve) => systemClock.afterMail(resolve));
    expect(systemClock.now()).toBeGreaterThan(before);
  });

  test('runs an `afterMail()` callback before a zero-delay timer if an I/O handler schedules both', async () => {
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      readFile(import.meta.filename, () => {
        systemClock.setTimer(() => {
          order.push('timer');
          resolve();
        }, 0);
        systemClock.afterMail(() => order.push('after the mail'));
      });
    });
    expect(order).toEqual(['after the mail', 'timer']);
  });

  test('runs `afterMail()` callbacks even if the runtime has no `setImmediate`', async () => {
    vi.stubGlobal('setImmediate', undefined);
    const calls: string[] = [];
    await new Promise<void>((resolve) => {
      systemClock.afterMail(() => calls.push('after the mail'));
      systemClock.setTimer(resolve, 20);
    });
    expect(calls).toEqual(['after the mail']);
  });

  test('fires a timer once, unless it is cancelled', async () => {
    const fired: string[] = [];
    const cancel = systemClock.setTimer(() => fired.push('never'), 1);
    cancel();
    await new Promise<void>((resolve) => {
      systemClock.setTimer(() => fired.push('first'), 2);
      systemClock.setTimer(resolve, 20);
    });
    expect(fired).toEqual(['first']);
  });
});
