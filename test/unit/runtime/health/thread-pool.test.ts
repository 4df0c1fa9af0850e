import { describe, expect, test } from 'vitest';
import { resolveTiming } from '../../../../src/core/timing.ts';
import { findThreadPool, ThreadPoolMonitor } from '../../../../src/runtime/health/thread-pool.ts';
import { SimRandom } from '../../../../src/testing/sim/random.ts';
import { forbidUnhandledRejections } from '../../../support/promises.ts';
import { World } from '../../../support/virtual/time.ts';

forbidUnhandledRejections();

const MINUTE = 60_000;

/** Returns a monitor of a pool in which a task that is submitted at `now` takes `waitAt(now)` ms. */
function setUp(waitAt: (now: number) => number, leaderTimeoutMs = 5_000) {
  const world = new World();
  const clock = world.host();
  const warnings: { at: number; message: string }[] = [];
  const tasks = { submitted: 0, pending: 0, mostPending: 0 };
  const pool = {
    realNow: () => world.now,
    async runTask() {
      tasks.submitted++;
      tasks.mostPending = Math.max(tasks.mostPending, ++tasks.pending);
      await new Promise<void>((resolve) => clock.post(world.now + waitAt(world.now), resolve));
      tasks.pending--;
    },
  };
  const monitor = new ThreadPoolMonitor(clock, pool, resolveTiming({ leaderTimeoutMs }), (message) =>
    warnings.push({ at: world.now, message }),
  );
  return { world, clock, pool, monitor, warnings, tasks };
}

const fullBetween = (start: number, end: number) => (now: number) =>
  now >= start && now < end ? end - now : 0;

describe.each([1, 700, 1_999, 2_000, 2_001])('if the load begins %i ms after the start', (start) => {
  test('a steady wait of 500 ms is reported within 15 s, with its length, dangers and remedies', async () => {
    const { world, warnings } = setUp((now) => (now < start ? 0 : 500));
    await world.advance(start + 15_000);
    expect(warnings.map(({ message }) => message)).toEqual([
      expect.stringMatching(
        /thread pool.* waited 500 ms.*prevent elections.*repeat scheduled runs.*Limit how many.*UV_THREADPOOL_SIZE/,
      ),
    ]);
  });

  test.each([500, 5_000])(
    'a full pool is reported within 5 s (election timeout: %i ms)',
    async (timeoutMs) => {
      const { world, warnings } = setUp(fullBetween(start, Infinity), timeoutMs);
      await world.advance(start + 4_600);
      expect(warnings.map(({ message }) => message)).toEqual([
        expect.stringMatching(/a task has waited 2[45]00 ms/),
      ]);
    },
  );

  test.each([500, 5_000])('a burst of 2 s is not reported (election timeout: %i ms)', async (timeoutMs) => {
    const { world, warnings } = setUp(fullBetween(start, start + 2_000), timeoutMs);
    await world.advance(MINUTE);
    expect(warnings).toEqual([]);
  });
});

test.each([
  [50, 19, 21],
  [500, 19, 21],
  [5_000, 100, 500],
  [5_000, 199, 201],
  [20_000, 799, 801],
])(
  'an election timeout of %i ms tolerates a steady wait of %i ms, but not of %i ms',
  async (timeoutMs, toleratedMs, reportedMs) => {
    const counts = [];
    for (const waitMs of [toleratedMs, reportedMs]) {
      const { world, warnings } = setUp(() => waitMs, timeoutMs);
      await world.advance(MINUTE);
      counts.push(warnings.length);
    }
    expect(counts).toEqual([0, 1]);
  },
);

test('a long election timeout tolerates a longer burst', async () => {
  const { world, warnings } = setUp(fullBetween(8_000, 17_000), 20_000);
  await world.advance(MINUTE);
  expect(warnings).toEqual([]);
});

test('bursts do not add up if the pool catches up between them', async () => {
  const { world, warnings } = setUp((now) => (now % 2_000 < 1_500 ? 1_500 - (now % 2_000) : 0));
  await world.advance(5 * MINUTE);
  expect(warnings).toEqual([]);
});

// A thread is free for a moment after each task of a service that runs as many tasks as there are threads.
test.each([
  [3, 1],
  [4, 0],
])('if %i quick tasks follow each slow one, there are %i warnings', async (quickTasks, count) => {
  let tasks = 0;
  const { world, warnings } = setUp(() => (tasks++ % (quickTasks + 1) === 0 ? 700 : 0));
  await world.advance(15_000);
  expect(warnings.length).toBe(count);
});

test('batches that follow each other within a moment are reported', async () => {
  const sinceBatch = (now: number) => (now + 500) % 1_000;
  const { world, warnings } = setUp((now) => (sinceBatch(now) < 2 ? 0 : 1_000 - sinceBatch(now)));
  await world.advance(6_000);
  expect(warnings.length).toBe(1);
});

test.each([500, Infinity])('a lasting wait of %d ms is reported once a minute', async (waitMs) => {
  const { world, warnings } = setUp(() => waitMs);
  await world.advance(2.5 * MINUTE);
  expect(warnings.map(({ at }) => Math.floor(at / MINUTE))).toEqual([0, 1, 2]);
});

test('a later warning gives the current wait', async () => {
  const { world, warnings } = setUp((now) => (now < MINUTE / 2 ? 1_210 : 300));
  await world.advance(1.5 * MINUTE);
  expect(warnings.map(({ message }) => /waited (\d+) ms/.exec(message)?.[1])).toEqual(['1210', '300']);
});

test.each([
  [500, 30],
  [5_000, 30],
  [20_000, 7],
])('with an election timeout of %i ms, an idle pool gets %i tasks a minute', async (timeoutMs, count) => {
  const { world, clock, tasks } = setUp(() => 0, timeoutMs);
  await world.advance(MINUTE);
  expect({ submitted: tasks.submitted, timers: clock.timers }).toEqual({ submitted: count, timers: 1 });
});

test('a blocked event loop is not reported', async () => {
  const { world, clock, warnings } = setUp(() => 100);
  await world.advance(2_001);
  clock.stall();
  await world.advance(30_000);
  clock.resume();
  await world.advance(MINUTE);
  expect(warnings).toEqual([]);
});

test('a saturated event loop is not reported', async () => {
  const { world, clock, warnings, tasks } = setUp(() => 1);
  for (let turn = 0; turn < 100; turn++) {
    world.now += 600;
    await clock.turn();
  }
  expect(tasks.submitted).toBeGreaterThan(10);
  expect(warnings).toEqual([]);
});

test('a pause of the whole process, including its pool, is not reported', async () => {
  const { world, clock, warnings } = setUp(fullBetween(2_000, 32_100));
  await world.advance(2_000);
  clock.stall();
  await world.advance(30_000);
  clock.resume();
  await world.advance(MINUTE);
  expect(warnings).toEqual([]);
});

test('timers that fire without real time passing are not counted', async () => {
  const { world, pool, warnings } = setUp(fullBetween(0, 10_000));
  pool.realNow = () => 1_000 + world.now / 10;
  await world.advance(MINUTE);
  expect(warnings).toEqual([]);
});

test('a failing task causes neither a warning nor an unhandled rejection', async () => {
  const { world, clock, pool, warnings } = setUp(() => 0);
  pool.runTask = () => Promise.reject(new Error('unsupported'));
  await world.advance(MINUTE);
  expect({ warnings, timers: clock.timers }).toEqual({ warnings: [], timers: 1 });
});

test.each([1_000, 2_100, 4_300])('stop() after %i ms leaves no timer, and ends the sampling', async (ms) => {
  const { world, clock, monitor, warnings, tasks } = setUp(() => 5_000);
  await world.advance(ms);
  const { submitted } = tasks;
  monitor.stop();
  expect(clock.timers).toBe(0);
  await world.advance(MINUTE);
  expect({ warnings, submitted: tasks.submitted }).toEqual({ warnings: [], submitted });
});

test('stop() between a timer and its tick leaves no timer', async () => {
  const { world, clock, monitor } = setUp(() => Infinity);
  clock.post(2_200, () => monitor.stop());
  await world.advance(2_200);
  expect(clock.timers).toBe(0);
});

test.each([1, 2, 3, 4, 5])(
  'under random waits and stalls, one task at most is pending, and warnings are a minute apart (seed %i)',
  async (seed) => {
    const generator = new SimRandom(seed, 'thread pool');
    const random = () => generator.next();
    const { world, clock, warnings, tasks } = setUp(() => 4_000 * random() ** 3);
    while (world.now < 10 * MINUTE) {
      await world.advance(1_000 * random());
      clock.stall();
      await world.advance(1_000 * random() ** 3);
      clock.resume();
      expect(clock.timers).toBeLessThanOrEqual(1);
    }
    const gaps = warnings.slice(1).map(({ at }, index) => at - warnings[index]!.at);
    expect(gaps.length).toBeGreaterThan(3);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(MINUTE);
    expect(tasks.mostPending).toBe(1);
  },
);

describe('findThreadPool', () => {
  test.each([
    ['a browser', { crypto }],
    ['a browser with a stand-in for process', { crypto, process: {} }],
    ['a platform without crypto', { process }],
    ['jsdom', { crypto: {}, process }],
  ])('finds no pool in %s', (_, platform) => {
    expect(findThreadPool(platform)).toBeNull();
  });

  test("runs a digest, and reads the process's uptime", async () => {
    const pool = findThreadPool({ crypto, process: { uptime: () => 1.5 } });
    expect(await pool?.runTask()).toHaveProperty('byteLength', 32);
    expect(pool?.realNow()).toBe(1_500);
  });
});
