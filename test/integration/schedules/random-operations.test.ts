import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { iso, Reports } from '../../../src/schedule/reporting/reports.ts';
import { Attempt } from '../../../src/schedule/running/attempt.ts';
import { Planner } from '../../../src/schedule/running/planner.ts';
import { TakeoverWait } from '../../../src/schedule/running/takeover-wait.ts';
import { WritesInDoubt } from '../../../src/schedule/running/writes-in-doubt.ts';
import { seedCount } from '../../support/brief.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { Cancels } from '../../support/schedules/cancels.ts';
import { LongRuns } from '../../support/schedules/long-runs.ts';
import { DefaultOperations, Operations } from '../../support/schedules/operations.ts';
import { AimedOutages } from '../../support/schedules/outages.ts';
import { START } from '../../support/schedules/schedule-cluster.ts';
import { KINDS } from '../../support/schedules/service.ts';
import { planted, wrong } from '../../verification/seeded-bugs/wrong.ts';

forbidUnhandledRejections();

const SEEDS = Array.from(
  { length: Number(process.env['SCHEDULE_SEEDS'] ?? seedCount(30)) },
  (_, at) => 1 + at,
);

/** Stores a new expression before it ends a crashed attempt, which doubles the wait for a run lease. */
const SEPARATE_WRITES = wrong(Planner, 'next', async (right, state) => {
  const next = await right(state);
  if (!('state' in next) || next.state.run === null) return next;
  if (next.state.definitions[0]?.id === state.definitions[0]?.id) return next;
  const redefined = (await right({ ...state, run: null })) as typeof next;
  return { ...redefined, state: { ...redefined.state, run: state.run } };
});

const FORGOTTEN_WRITES = wrong(WritesInDoubt, 'observe', function (right, state) {
  if (this.needsRead) right(state);
});

const NO_SKIP_WARNING = wrong(Reports, 'warn', (right, code, text) => {
  if (code !== 'SCHEDULE_SKIPPED') right(code, text);
});

/** Affects only skips that are stored and appear in health, so nothing but their confirmation exposes it. */
const NO_CATCH_UP_WARNING = wrong(Reports, 'skipped', (right, loss, reason, isFault) => {
  if (!reason.includes('catchUp')) right(loss, reason, isFault);
});

const NO_GIVE_UP_ERROR = wrong(Reports, 'attemptEnded', (right, run, ...rest) => {
  if (run.retryAtMs !== null) right(run, ...rest);
});

/** Affects only a leader that gives up on another leader's attempt, which it reports once its write is confirmed. */
const NO_TAKEOVER_ERROR = wrong(Reports, 'attemptEnded', (right, run, limit, what, cause) => {
  if (run.retryAtMs !== null || !what.includes('no recorded result')) right(run, limit, what, cause);
});

const NO_LOSS_IN_HEALTH = wrong(Reports, 'fault', (right, state) =>
  right(state)?.state === 'failed' ? null : right(state),
);

/** Tries seeds with aimed outages until one fails with `violation`, and returns the last seed's failure. */
async function findFailure(violation: RegExp, create: (seed: number) => Operations | LongRuns | Cancels) {
  let failure = '';
  for (let seed = 1; seed <= 150 && !violation.test(failure); seed++)
    failure = await create(seed)
      .check(new AimedOutages(seed))
      .then(() => '', String);
  return failure;
}

test.each([371, 389, 742])(
  'if the schedule state is deleted, every lost run is still reported (seed %d)',
  (seed) =>
    new Operations('nodes', seed, undefined, { usesRecord: false, retryDelaysMs: [1_000, 2_000] }).check(),
);

test('a deletion of the state may clear a lost run from the health report at once', () =>
  new Operations('nodes', 576_087_791).check());

test('health is also read while a deploy waits for a leased run', () =>
  new Operations('replicas', 1_196_304_462).check(new AimedOutages(1_196_304_462)));

// These two seeds test the check of late runs. They have a backlog only if the wait for a run lease is doubled.
test('the runs behind a retry that hangs are overdue only after the failover allowance', () =>
  planted([SEPARATE_WRITES], () => new Operations('replicas', 1_930_867_633).check()));

test('a missed run is not overdue while the leader keeps starting the runs before it', () =>
  planted([SEPARATE_WRITES], () => new Operations('groups', 913_165_873).check()));

test.each([574_477_756, 1_593_098_041])(
  'a retry that an outage has delayed may be reported as overdue (seed %d)',
  (seed) => new LongRuns('nodes', seed).check(),
);

test('a deletion of the state during a deploy may drop a run that is due', () =>
  new Operations('replicas', 439_882_220).check());

test('a deploy may drop a run while a deleted state waits for the run lease of a dead instance', () =>
  new DefaultOperations('nodes', 1_535_555_368).check(new AimedOutages(1_535_555_368, { hasOneWay: true })));

test('a claim whose reply is lost in a long outage is given back', () =>
  new Operations('nodes', 18_000_285).check());

test('a handover may time out while an outage still holds a write', () =>
  new LongRuns('nodes', 61).check(new AimedOutages(61)));

test('a schedule that is reloaded during a run may warn from its copy of the state while the record hangs', () =>
  new LongRuns('nodes', 1_196_304_800).check(new AimedOutages(1_196_304_800, { hasOneWay: true })));

test('ten cancels in a row may come too late or during an outage', () =>
  new Cancels('nodes', 439_882_605).check());

test('a cancel reaches its job only once an outage has delivered the read that it holds', () =>
  new Cancels('replicas', 2_053_982_711).check(new AimedOutages(2_053_982_711)));

test('no run is interrupted if its leader is partitioned between storing the attempt and calling the job', () =>
  new LongRuns('nodes', 17_200_172).check());

test('a former leader that gets no replies reports its unrecorded result once', () =>
  new Operations('nodes', 7).check(new AimedOutages(7, { hasOneWay: true })));

describe.each([
  ['skips runs gets no reply until its write has been replaced', 'nodes', 1_853_410_690, true, [40, 46]],
  ['skips a run crashes before the reply', 'groups', 20_000_074, false, [16, 16]],
  [
    'gives up on a run gets no reply until its write has been replaced',
    'replicas',
    30_000_009,
    true,
    [28, 28],
  ],
] as const)('if a leader that %s,', (_, kind, seed, hasOneWay, [first, last]) => {
  const check = async () => {
    const story = new Operations(kind, seed);
    await story.check(new AimedOutages(seed, { hasOneWay }));
    return story.unconfirmedLosses.excused;
  };

  test('that loss needs no event', async () => {
    expect(await check()).toMatchObject([{ firstMs: START + first * 1_000, lastMs: START + last * 1_000 }]);
  });

  test('that loss must still appear in the health report', () =>
    expect(planted([NO_LOSS_IN_HEALTH], check)).rejects.toThrow(/(lost|late) without a report/));
});

describe.each([393_192_841, 393_193_252])(
  'if an outage holds the call that stores a loss (seed %d),',
  (seed) => {
    const check = () => new Operations('groups', seed).check(new AimedOutages(seed));

    test("a host's health report may list that run late", check);

    test("the host's metrics must still report the loss", () =>
      expect(planted([wrong(Reports, 'hasRecentLoss', () => false)], check)).rejects.toThrow(/gave up on/));
  },
);

test("Operations detects that a host's health report omits every lost run", async () => {
  const violation = /gave up on|skipped the/;
  const checkSeeds = () => findFailure(violation, (seed) => new Operations('groups', seed));
  expect(await planted([NO_LOSS_IN_HEALTH], checkSeeds)).toMatch(violation);
});

describe.each([
  ['nodes with a registry', 'nodes', false],
  ['nodes with a record', 'nodes', true],
  ['groups', 'groups', true],
  ['replicas', 'replicas', true],
] as const)('Operations detects that %s', (_, kind, usesRecord) => {
  test.each([
    ['never emit SCHEDULE_SKIPPED', [NO_SKIP_WARNING, NO_CATCH_UP_WARNING]],
    ['never emit JOB_FAILED when they give up on a run', [NO_GIVE_UP_ERROR, NO_TAKEOVER_ERROR]],
  ])('%s', async (_bug, plants) => {
    const violation = /(lost|late) without a report/;
    const create = (seed: number) => new Operations(kind, seed, undefined, { usesRecord, runLeaseMs: 0 });
    for (const plant of plants)
      expect(await planted([plant], () => findFailure(violation, create))).toMatch(violation);
  });
});

test.each([
  ['it is reported as JOB_FAILED', 23, /reported JOB_FAILED/],
  ['the instance that retries the run crashes later', 35, /reported SCHEDULE_INTERRUPTED/],
])('LongRuns detects a false interruption even if %s', (_, seed, violation) => {
  const check = () => new LongRuns('nodes', seed).check(new AimedOutages(seed));
  return expect(planted([FORGOTTEN_WRITES], check)).rejects.toThrow(violation);
});

test.each([
  ['the health report omits a lost run', Operations, /gave up on|skipped the/, NO_LOSS_IN_HEALTH],
  ['a late run is not reported', Operations, /late without a report/, wrong(Reports, 'delayed', () => {})],
  [
    'a run is reported as overdue while it is running',
    LongRuns,
    /reported SCHEDULE_OVERDUE/,
    wrong(Reports, 'observe', function (right, state) {
      right(state);
      if (state.run?.result === 'running')
        this.delayed('SCHEDULE_OVERDUE', `is overdue with the run for ${iso(state.run.scheduledAtMs)}`);
    }),
  ],
  [
    'a leader does not report the runs that a deletion has lost',
    Operations,
    /(lost|late) without a report/,
    wrong(Reports, 'skipped', (right, loss, reason, isFault) => {
      if (!reason.includes('deleted')) right(loss, reason, isFault);
    }),
  ],
  [
    'a cancel is never stored',
    Cancels,
    /confirmed cancels/,
    wrong(MemoryRecord, 'swap', async (right, ...args) => !args[1].includes('"canceled"') && right(...args)),
  ],
  ['a cancel never reaches its job', Cancels, /has not been aborted/, wrong(Attempt, 'observe', () => {})],
  [
    'a new leader does not wait for the run lease',
    LongRuns,
    /reported SCHEDULE_INTERRUPTED/,
    wrong(TakeoverWait, 'check', () => 0),
  ],
  [
    'a write in doubt is forgotten once nothing waits for it',
    LongRuns,
    /reported SCHEDULE_INTERRUPTED/,
    FORGOTTEN_WRITES,
  ],
  [
    'an unrecorded result is reported twice',
    Operations,
    /unrecorded result again/,
    wrong(Reports, 'outcomeNotRecorded', (right, cause) => {
      right(cause);
      right(cause);
    }),
  ],
  [
    'storing a new expression restarts the wait for a run lease',
    LongRuns,
    /outlasted its run lease/,
    SEPARATE_WRITES,
  ],
])('the simulations detect this seeded bug: %s', async (_, Simulation, violation, plant) => {
  const checkSeeds = () => findFailure(violation, (seed) => new Simulation('nodes', seed));
  expect(await planted([plant], checkSeeds)).toMatch(violation);
});

describe.each(KINDS)('when the schedule runs on %s,', (kind) => {
  test.each(SEEDS)(
    'during random deploys and faults, every dropped scheduled run is reported (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );

  test.each(SEEDS)('with the default options, every dropped run is reported too (seed %d)', (seed) =>
    new DefaultOperations(kind, seed).check(),
  );

  test.each(SEEDS)(
    'with a run lease, a job that ignores its signal never overlaps, and its result is stored (seed %d)',
    (seed) => new LongRuns(kind, seed).check(),
  );

  test.each(SEEDS)(
    'amid crashes, handovers and outages, a cancel stops only its own run, for good (seed %d)',
    (seed) => new Cancels(kind, seed).check(),
  );

  describe.each([Operations, DefaultOperations, LongRuns, Cancels])('the checks of $name', (Simulation) => {
    test.each(SEEDS)('hold if outages begin at a due time and hold requests (seed %d)', (seed) =>
      new Simulation(kind, seed).check(new AimedOutages(seed)),
    );

    test.each(SEEDS)("hold if outages drop only the replies to the leader's requests (seed %d)", (seed) =>
      new Simulation(kind, seed).check(new AimedOutages(seed, { hasOneWay: true })),
    );
  });
});
