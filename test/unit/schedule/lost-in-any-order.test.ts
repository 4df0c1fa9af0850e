// A lost run stays listed until it is redone or a later run succeeds, and no longer.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import { joinLoss } from '../../../src/schedule/state/loss.ts';
import { withRun } from '../../../src/schedule/state/outcomes.ts';
import { MAX_RANGES } from '../../../src/schedule/state/run-ranges.ts';
import { INITIAL, type Loss, type State } from '../../../src/schedule/state/state.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { describeRuns, type LostRuns, rangesOf } from '../../../src/wire/lost-runs.ts';
import { fail, iso, START, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, fault, KINDS } from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { seeds, sweepOr } from '../../support/sweeps.ts';

const CALENDAR = new Calendar('*/10 * * * * *', 'UTC');

const range = (first: number, last = first) => ({ firstMs: wallMs(first), lastMs: wallMs(last) });
const ascending = (seconds: Iterable<number>) => [...seconds].sort((a, b) => a - b);

/** Returns the second of every listed run. A run that is listed twice appears twice. */
function listed(runs: LostRuns | undefined): number[] {
  const seconds = (runs === undefined ? [] : rangesOf(runs)).flatMap(({ firstMs, lastMs }) => {
    const times = [];
    for (let ms = firstMs; ms < lastMs; ms = CALENDAR.next(ms)) times.push(ms);
    return [...times, lastMs].map((ms) => (ms - START) / 1_000);
  });
  return ascending(seconds);
}

/** The rule, on a plain set. */
class Lost extends Set<number> {
  /** The latest run that has been lost since the set was empty. */
  #latest = -Infinity;

  apply(second: number, succeeds: boolean, isManual: boolean): void {
    if (this.size === 0) this.#latest = -Infinity;
    if (!succeeds) {
      this.add(second);
      this.#latest = Math.max(this.#latest, second);
    } else if (!isManual) for (const each of this) each <= second && this.delete(each);
    else if (!this.delete(second) && second > this.#latest) this.clear();
  }
}

function afterRun(state: State, second: number, succeeds: boolean, isManual = false): State {
  const run = storedRun(second, { result: succeeds ? 'succeeded' : 'failed', ...(isManual && { isManual }) });
  return JSON.parse(JSON.stringify(withRun(state, run, CALENDAR)));
}

function afterSkip(state: State, first: number, last: number, now: number): State {
  const skip: Loss = { cause: 'skipped', ...range(first, last), clearedFromMs: wallMs(now) };
  return { ...state, loss: joinLoss(state.loss, skip, CALENDAR) };
}

test('the state lists exactly the lost runs, after any order of failures, extra runs and reruns', () => {
  const step = fc.record({
    kind: fc.constantFrom('regular', 'regular', 'regular', 'paused', 'extra', 'rerun', 'rerun', 'redo'),
    succeeds: fc.constantFrom(false, false, true),
    pick: fc.nat(),
  });
  const property = fc.property(fc.array(step, { maxLength: MAX_RANGES, size: 'max' }), (steps) => {
    const lost = new Lost();
    const past = [0];
    let [state, tick] = [INITIAL, 0];
    for (const { kind, succeeds, pick } of steps) {
      if (kind === 'regular' || kind === 'paused') {
        tick += 10;
        past.push(tick);
      }
      // An extra run can start while the next regular run is already due.
      if (kind === 'extra') past.push(tick + 1 + (pick % 9) + 10 * (pick % 2));
      if (kind === 'paused') continue;
      const choices = { regular: [tick], extra: past.slice(-1), rerun: past, redo: [...lost] }[kind];
      const second = choices[pick % choices.length] ?? 0;
      const outcome = [second, succeeds || kind === 'redo', kind !== 'regular'] as const;
      lost.apply(...outcome);
      state = afterRun(state, ...outcome);
      expect(listed(state.loss)).toEqual(ascending(lost));
    }
  });
  fc.assert(property, { seed: 1, numRuns: sweepOr(20_000, 1_000) });
});

describe.each(KINDS)('on %s,', (kind) => {
  test.each(seeds(20))('every instance lists exactly the lost runs (seed %i)', async (seed) => {
    const random = new SimRandom(seed, 'operator');
    const lost = new Lost();
    const service = await elected(kind, { seed });
    let isManual = false;
    service.add({ maxAttempts: 1 }, ({ scheduledAt }) => {
      const succeeds = random.below(isManual ? 2 : 5) === 0;
      lost.apply((scheduledAt.getTime() - START) / 1_000, succeeds, isManual);
      return succeeds || fail();
    });
    for (let tick = 10; tick <= 80; tick += 10) {
      await service.runTo(tick + 2);
      const choices = [tick + 1, ...service.ticks, ...lost];
      const scheduledAt = new Date(wallMs(choices[random.below(choices.length)] as number));
      isManual = true;
      await service.finish(service.followers[0].control.runNow({ scheduledAt }));
      await service.runTo(tick + 6);
      isManual = false;
      for (const { status, faults } of service.instances) {
        expect(listed(status.lostRuns)).toEqual(ascending(lost));
        expect(faults).toMatchObject(status.lostRuns ? fault('failed', describeRuns(status.lostRuns)) : []);
      }
      if (random.below(3) === 0) await service.finish<unknown>(service.leader.raft.resign());
    }
    expect(service.starts).toHaveLength(16);
  });
});

test('repeating the newest lost run twice clears no other', () => {
  const failed = [10, 20, 30].reduce((state, second) => afterRun(state, second, false), INITIAL);
  for (const lost of [failed, afterSkip(INITIAL, 10, 30, 45)]) {
    const redone = afterRun(lost, 30, true, true);
    expect(listed(afterRun(redone, 30, true, true).loss)).toEqual([10, 20]);
  }
});

test('a run that was redone clears nothing, even after the last lost run has failed again', () => {
  const redone = afterRun(afterRun(afterRun(INITIAL, 10, false), 15, false, true), 15, true, true);
  expect(listed(afterRun(afterRun(redone, 10, false, true), 15, true, true).loss)).toEqual([10]);
});

test('a regular run that waited for a failed extra run clears only the earlier runs', () => {
  const { loss } = afterRun(afterRun(afterRun(INITIAL, 10, false), 25, false, true), 20, true);
  expect(loss).toMatchObject({ cause: 'failed', ...range(25) });
});

test('a failed rerun joins the range that follows it', () => {
  const { loss } = afterRun(afterRun(INITIAL, 20, false), 10, false, true);
  expect(loss).toEqual({ cause: 'failed', ...range(10, 20), clearedFromMs: wallMs(20) });
});

test.each([
  ['an extra run', 35],
  ['a rerun', 20],
])('%s that returns after a cancel clears no lost run', (_, second) => {
  const failed = [10, 20, 30].reduce((state, each) => afterRun(state, each, false), INITIAL);
  const run = storedRun(second, { result: 'succeeded', isManual: true });
  const canceled = { ...failed, canceled: run.attemptId };
  expect(listed(withRun(canceled, run, CALENDAR).loss)).toEqual([10, 20, 30]);
});

describe('skipped runs', () => {
  const skipped = afterSkip(INITIAL, 10, 20, 35);

  test('join the runs that have failed, in either order', () => {
    const loss = { cause: 'mixed', ...range(10, 30), clearedFromMs: wallMs(35) };
    expect(afterRun(skipped, 30, false).loss).toEqual(loss);
    expect(afterSkip(afterRun(INITIAL, 10, false), 20, 30, 35).loss).toEqual(loss);
  });

  test('hide no run that failed before the downtime', async () => {
    const loss = { cause: 'failed', ...range(-30), clearedFromMs: wallMs(-30) } as const;
    const { cluster } = singleNode({}, undefined, new ScheduleRecord().edit({ cursorMs: wallMs(-30), loss }));
    await cluster.runTo(2);
    expect(cluster.faults()).toMatchObject(
      fault('failed', `skipped or gave up on the runs from ${iso(-30)} through ${iso(-10)};`),
    );
  });

  test('outlast the success of a run that was due before the skip, and an extra run that fails then', () => {
    const state = afterRun(afterRun(skipped, 30, true), 36, false, true);
    expect(listed(state.loss)).toEqual([10, 20, 36]);
    expect(listed(afterRun(state, 40, false).loss)).toEqual([10, 20, 36, 40]);
    expect(afterRun(state, 40, true).loss).toBeUndefined();
  });

  test('make way for the next skip once a later run has succeeded, so a slow job collects no ranges', () => {
    expect(listed(afterSkip(afterRun(skipped, 30, true), 40, 50, 65).loss)).toEqual([40, 50]);
  });

  test('stay with an extra run that failed before the waiting regular run succeeded', () => {
    const state = afterRun(afterRun(skipped, 36, false, true), 30, true);
    expect(listed(afterRun(state, 40, false).loss)).toEqual([10, 20, 36, 40]);
  });

  test('count as failed only if the rerun of the only one fails', () => {
    const causeOf = (state: State, second: number) => afterRun(state, second, false, true).loss?.cause;
    const only = afterSkip(INITIAL, 10, 10, 15);
    expect([causeOf(only, 10), causeOf(skipped, 10), causeOf(skipped, 20)]).toEqual([
      'failed',
      'skipped',
      'skipped',
    ]);
  });
});

test('beyond the limit, the closest ranges are joined', () => {
  const seconds = Array.from({ length: MAX_RANGES }, (_, at) => 100 * at + 1);
  const full = seconds.reduce((state, second) => afterRun(state, second, false, true), INITIAL);
  expect(listed(full.loss)).toEqual(seconds);
  const { loss } = afterRun(full, 503, false, true);
  expect(loss?.ranges).toEqual(seconds.map((second) => range(second, second === 501 ? 503 : second)));
});

test.each([
  ['moved the first end', { ...range(20, 50), ranges: [range(10), range(30, 50)] }, [range(30, 50)]],
  [
    'moved the last end',
    { ...range(10, 40), ranges: [range(10), range(30, 50)] },
    [range(10), range(30, 40)],
  ],
  ['moved both ends into a gap', { ...range(20), ranges: [range(10), range(30)] }, [range(20)]],
  ['damaged the list', { ...range(10, 30), ranges: 7 }, [range(10, 30)]],
  ['damaged its entries', { ...range(10, 30), ranges: [null, {}] }, [range(10, 30)]],
])('ranges can be read after another writer has %s', (_, runs, ranges) => {
  expect(rangesOf(runs as LostRuns)).toEqual(ranges);
});

test('a message names every range', () => {
  expect(describeRuns({ ...range(10, 35), ranges: [range(10, 30), range(35)] })).toBe(
    `runs from ${iso(10)} through ${iso(30)}, and the run for ${iso(35)}`,
  );
});
