import { expect, test } from 'vitest';
import { resolveTiming } from '../../../../src/core/timing.ts';
import { EventLoopMonitor } from '../../../../src/runtime/health/event-loop.ts';

/** Returns a monitor on a fake event loop, in which the test sets the duration of each iteration. */
function setUp(leaderTimeoutMs: number) {
  let now = 0;
  let timer: { due: number; run: () => void } | null = null;
  const immediates: (() => void)[] = [];
  const warnings: string[] = [];
  const clock = {
    now: () => now,
    wallNow: () => now,
    afterMail: (run: () => void) => void immediates.push(run),
    setTimer(run: () => void, ms: number) {
      timer = { due: now + ms, run };
      return () => {
        timer = null;
      };
    },
  };
  const monitor = new EventLoopMonitor(clock, resolveTiming({ leaderTimeoutMs }), (text) =>
    warnings.push(text),
  );
  const turns = (count: number, ms: number): void => {
    for (let turn = 0; turn < count; turn++) {
      if (timer !== null && timer.due <= now) {
        timer.run();
        timer = null;
      }
      now += ms;
      for (const run of immediates.splice(0)) run();
    }
  };
  const block = (ms: number): void => {
    turns(1, ms);
    turns(20, 1);
  };
  return { monitor, warnings, turns, block };
}

test.each([
  [500, 1],
  [50, 16],
  [500, 30],
  [5_000, 280],
])(
  'with an election timeout of %i ms, EventLoopMonitor does not warn when event loop iterations take %i ms',
  (timeoutMs, turnMs) => {
    const { monitor, warnings, turns } = setUp(timeoutMs);
    turns(5_000, turnMs);
    expect([warnings, monitor.delay]).toEqual([[], null]);
  },
);

test.each([
  [500, 80],
  [500, 280],
  [500, 850],
  [5_000, 570],
])(
  'with an election timeout of %i ms, EventLoopMonitor suggests a longer timeout when event loop iterations take %i ms',
  (timeoutMs, turnMs) => {
    const { monitor, warnings, turns } = setUp(timeoutMs);
    turns(50, turnMs);
    const { delayMs = 0, suggestedTimeoutMs = 0 } = monitor.delay ?? {};
    expect(delayMs).toBe(turnMs);
    expect(warnings).toEqual([expect.stringMatching(`${turnMs} ms per turn.*${suggestedTimeoutMs}`)]);
    const fixed = setUp(suggestedTimeoutMs);
    fixed.turns(500, turnMs);
    expect(fixed.warnings).toEqual([]);
  },
);

test.each([0, 50, 199, 200])(
  'EventLoopMonitor detects an event loop stall that is long enough to end a lease (stall begins %i ms into the sampling interval)',
  (offset) => {
    const { monitor, warnings, turns, block } = setUp(1_000);
    turns(offset, 1);
    block(710);
    expect(warnings).toEqual([expect.stringContaining('blocked')]);
    expect(monitor.delay?.suggestedTimeoutMs).toBe(2_000);
  },
);

test('EventLoopMonitor ignores an event loop stall that is too short to end a lease', () => {
  const { warnings, block } = setUp(1_000);
  for (let time = 0; time < 20; time++) block(450);
  expect(warnings).toEqual([]);
});

test('EventLoopMonitor repeats a warning only after a minute has passed or the delay has doubled', () => {
  const { monitor, warnings, turns, block } = setUp(1_000);
  for (let time = 0; time < 60; time++) block(1_500);
  expect(warnings).toHaveLength(2);
  block(5_000);
  expect(warnings).toHaveLength(3);
  turns(6_000, 10);
  expect(monitor.delay).toBeNull();
});

test('EventLoopMonitor does not warn if it is stopped in the middle of a measurement', () => {
  const { monitor, warnings, turns } = setUp(1_000);
  turns(3, 300);
  monitor.stop();
  turns(50, 300);
  expect(warnings).toEqual([]);
});

test('EventLoopMonitor keeps reporting the worst delay until a minute has passed without any', () => {
  const { monitor, turns, block } = setUp(1_000);
  block(5_000);
  const worst = monitor.delay;
  block(1_500);
  expect(monitor.delay).toEqual(worst);
  turns(6_000, 10);
  block(1_500);
  expect(monitor.delay?.delayMs).toBeLessThanOrEqual(1_500);
});

test('EventLoopMonitor warns within four iterations if each takes longer than the election timeout', () => {
  const { warnings, turns } = setUp(1_000);
  turns(4, 1_500);
  expect(warnings).toEqual([expect.stringContaining('1500 ms per turn')]);
});

test('EventLoopMonitor does not take one long stall among short iterations for a saturated event loop', () => {
  const { warnings, turns } = setUp(1_000);
  turns(200, 1);
  turns(1, 5_000);
  turns(1, 200);
  turns(20, 1);
  expect(warnings).toEqual([expect.stringContaining('blocked for at least 5000 ms')]);
});

test('EventLoopMonitor ignores timer jitter, even if the election timeout is very short', () => {
  const { warnings, block } = setUp(30);
  for (let time = 0; time < 20; time++) block(16);
  expect(warnings).toEqual([]);
});
