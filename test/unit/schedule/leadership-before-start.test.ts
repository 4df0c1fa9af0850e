// Several awaits separate the decision to claim a run from the call of its job. These tests end the
// leadership during each of them in turn.
import type { Member } from 'raftbeat';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { delay, fail, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { sweepOr } from '../../support/sweeps.ts';
import type { Peer } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

/** Matches virtual second 2, and no other time within a test. */
const CRON = '22 * * * * *';
const DUE_MS = 2_000;

/**
 * Calls `onAwait` when code that has read the peer's monotonic clock yields, before that code resumes. Each
 * check of the leadership reads this clock, so the calls cover every await that can make a check stale.
 */
function watchAwaits({ host }: Peer, onAwait: () => void): void {
  const now = host.now.bind(host);
  let isQueued = false;
  host.now = () => {
    if (!isQueued)
      queueMicrotask(() => {
        onAwait();
        isQueued = false;
      });
    isQueued = true;
    return now();
  };
}

/** A record that stores the first claim of a run, and then lets `reply` delay or fail the response. */
class ClaimRecord extends MemoryRecord {
  reply: (() => Promise<unknown>) | null;

  constructor(reply: (() => Promise<unknown>) | null = null) {
    super();
    this.reply = reply;
  }

  override async swap(...args: Parameters<MemoryRecord['swap']>): Promise<boolean> {
    const isStored = await super.swap(...args);
    const { reply } = this;
    if (reply === null || !args[1].includes('"running"')) return isStored;
    this.reply = null;
    await reply();
    return isStored;
  }
}

/** Elects a leader, and stops just before a run with a single attempt is due. */
async function setUp(members: readonly (string | Member)[], record: MemoryRecord | undefined) {
  const cluster = new ScheduleCluster(members as string[], { registry: record === undefined });
  const aborters = new Map(cluster.peers.map((peer) => [peer, new AbortController()]));
  for (const [peer, { signal }] of aborters)
    void cluster.add({ cron: CRON, maxAttempts: 1, record, signal }, undefined, [peer]);
  await cluster.runTo((DUE_MS - 1) / 1_000);
  const { leader } = cluster;
  return { cluster, leader, token: leader.node.fencingToken, aborter: aborters.get(leader)! };
}

type Setup = Awaited<ReturnType<typeof setUp>>;

const STORES = {
  'the registry': () => undefined,
  'a record': () => new ClaimRecord(),
  'a record that loses the reply to the claim': () => new ClaimRecord(fail),
};

/**
 * For each await between the due time and the call of the job, creates a new cluster, calls `act` during that
 * await, and then calls `check`.
 */
async function forEachAwait(
  newSetup: () => Promise<Setup>,
  act: (setup: Setup) => unknown,
  check: (setup: Setup, label: string) => Promise<void>,
): Promise<void> {
  for (let point = 1; ; point++) {
    const setup = await newSetup();
    const { cluster, leader } = setup;
    let awaits = 0;
    watchAwaits(leader, () => {
      if (cluster.now >= DUE_MS && cluster.attempts.length === 0 && ++awaits === point) void act(setup);
    });
    await cluster.until(() => awaits >= point || cluster.attempts.length > 0);
    if (awaits < point) return expect(awaits).toBeGreaterThan(3);
    await check(setup, `await ${point}`);
  }
}

const LOSSES = {
  'the lease expires': ({ leader }: Setup) => leader.host.stepWall(L),
  'the leader resigns': ({ leader }: Setup) => leader.node.resign(),
  'the leader stops': ({ leader }: Setup) => leader.node.stop(),
};

describe('at any await before a run starts,', () => {
  type Case = [loss: keyof typeof LOSSES, store: keyof typeof STORES];
  const ALL = Object.keys(LOSSES).flatMap((loss) =>
    Object.keys(STORES).map((store) => [loss, store] as Case),
  );
  const SAMPLE: Case[] = [
    ['the lease expires', 'a record'],
    ['the leader resigns', 'the registry'],
  ];

  test.each(sweepOr(ALL, SAMPLE))(
    'if %s and the state is in %s, the run starts once, in a later term',
    (loss, store) =>
      forEachAwait(
        () => setUp(loss === 'the leader stops' ? [A, B, C] : [A, B], STORES[store]()),
        LOSSES[loss],
        async ({ cluster, token }, label) => {
          await cluster.until(() => cluster.attempts.length > 0);
          await cluster.advance(100);
          expect(cluster.attempts, label).toMatchObject([{ attempt: 1, signal: { aborted: false } }]);
          expect(cluster.attempts[0]?.fencingToken, label).toBeGreaterThan(token!);
          // Without a handover, the next leader may see the claim before the former leader can withdraw it.
          if (loss !== 'the lease expires') expect(cluster.errorCodes, label).not.toContain('JOB_FAILED');
        },
      ),
  );

  test.each(Object.entries(STORES).slice(0, sweepOr(3, 2)))(
    'if the schedule is aborted and the state is in %s, the job is not called',
    (_, newRecord) =>
      forEachAwait(
        () => setUp([A], newRecord()),
        ({ aborter }) => aborter.abort(),
        async ({ cluster }, label) => {
          await cluster.advance(200);
          expect(cluster.attempts, label).toEqual([]);
        },
      ),
  );
});

test.each([
  ['arrives', () => {}],
  ['is lost', fail],
])(
  'if a node is re-elected before the reply to its claim %s, it claims the run again in the new term',
  async (_, end) => {
    const record = new ClaimRecord();
    const { cluster, leader } = await setUp([A, { ip: B, priority: 0 }], record);
    record.reply = () => delay(leader, 4 * L).then(end);
    await cluster.advance(10);
    leader.host.stepWall(L);
    await cluster.until(() => cluster.attempts.length > 0);
    const { fencingToken } = leader.node;
    expect(cluster.attempts).toMatchObject([{ attempt: 1, fencingToken }]);
    await cluster.advance(100);
    expect(JSON.parse(record.value!).schedules.report.run).toMatchObject({
      result: 'succeeded',
      term: fencingToken,
    });
  },
);
