import { describe, expect, test, vi } from 'vitest';
import type { NodeDriver } from '../../../src/node/driver.ts';
import type { LeaderWait } from '../../../src/node/registry/leader-wait.ts';
import { WaitingNode } from '../../../src/node/waiting-node.ts';
import type { ScheduleHost } from '../../../src/runtime/jobs/schedule-host.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { World } from '../../support/virtual/time.ts';

const REQUEST_MS = 300;

/** The stopped node A. The test decides who leads, what the peers answer, and when the runs end. */
function stopped(leader: string | null, results: readonly (string | null)[] = []) {
  const world = new World();
  const timing = { leaderTimeoutMs: L, heartbeatMs: H, requestTimeoutMs: REQUEST_MS };
  const options = { ip: A, clock: world.host(), timing };
  const runs = Promise.withResolvers<boolean>();
  const faulty = new Set([B, C]);
  const peerReplies = new Map<string, object>();
  const driver = {
    options,
    core: { peers: { leader, otherVoters: [B, C] } },
    election: { liveSuccessors: () => [B, C], peerHasFault: (ip: string) => faulty.has(ip) },
    foundLeader: null,
    isLeader: () => leader === A,
    transferLeadership: vi.fn(async () => {}),
    ask: async (ip: string) => ({
      ip,
      voteFor: ip,
      leaderDueMs: L,
      heartbeatDueMs: H,
      ...peerReplies.get(ip),
    }),
  };
  const leaderWait = {
    update: vi.fn(),
    settleForLastLeader: vi.fn(),
    leader: (signal: AbortSignal) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  };
  const host = {
    options,
    registryRuns: { isDrained: true, drain: () => runs.promise },
    schedules: new Map(
      results.map((result, at) => [at, { status: () => ({ lastRun: result && { result } }) }]),
    ),
  };
  const node = new WaitingNode(host as unknown as ScheduleHost, () => leaderWait as unknown as LeaderWait);
  const wait = () => node.wait(driver as unknown as NodeDriver);
  return { world, node, wait, runs, driver, leaderWait, faulty, peerReplies };
}

describe('a waiting leader', () => {
  test('hands over at once if one successor has no job fault', () => {
    const { wait, driver, faulty } = stopped(A);
    faulty.delete(C);
    void wait();
    expect(driver.transferLeadership).toHaveBeenCalledOnce();
  });

  test('hands over after one election timeout if every successor has a job fault', async () => {
    const { world, wait, driver } = stopped(A);
    void wait();
    await world.advance(L - 1);
    expect(driver.transferLeadership).not.toHaveBeenCalled();
    await world.advance(2);
    expect(driver.transferLeadership).toHaveBeenCalledOnce();
  });
});

test.each([
  { leader: A, hasFinished: true, handovers: 1 },
  { leader: A, hasFinished: false, handovers: 0 },
  { leader: B, hasFinished: true, handovers: 0 },
])(
  'if $leader leads and the runs have finished ($hasFinished), the wait ends with $handovers handovers',
  async ({ leader, hasFinished, handovers }) => {
    const { wait, runs, driver } = stopped(leader);
    runs.resolve(hasFinished);
    await wait();
    expect(driver.transferLeadership).toHaveBeenCalledTimes(handovers);
  },
);

test('a waiting node adds its job fault only to the replies to heartbeats', async () => {
  const { node, wait } = stopped(B);
  void wait();
  const receive = node.wrap(async () => ({ term: 1 }) as never);
  const replies = await Promise.all(['beat', 'vote'].map((type) => receive({ type }, 'test')));
  expect(replies).toEqual([{ term: 1, jobFault: true }, { term: 1 }]);
});

describe('a waiting node without a leader', () => {
  test('prefers the leader of the later term to one that has not noticed its successor', async () => {
    const { world, wait, driver, peerReplies } = stopped(null);
    peerReplies.set(B, { state: 'LEADER', term: 5 }).set(C, { state: 'LEADER', term: 4 });
    void wait();
    await world.advance(1);
    expect(driver.foundLeader).toEqual({ ip: B, term: 5 });
  });

  test('settles for the last leader after one election timeout', async () => {
    const { world, wait, leaderWait } = stopped(null);
    void wait();
    await world.advance(L - 1);
    expect(leaderWait.settleForLastLeader).not.toHaveBeenCalled();
    await world.advance(2);
    expect(leaderWait.settleForLastLeader).toHaveBeenCalledOnce();
  });
});

test.each([
  [[], 0],
  [[null, 'succeeded'], 0],
  [['succeeded', 'running'], REQUEST_MS],
])('if the last runs are %j, a node waits at most %d ms for its successor', async (results, ms) => {
  const { world, node } = stopped(null, results);
  let endedAt = Number.NaN;
  void node.awaitSuccessor().then(() => {
    endedAt = world.now;
  });
  await world.advance(L);
  expect(endedAt).toBe(ms);
});
