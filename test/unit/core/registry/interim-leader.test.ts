import { RaftError, type RaftErrorCode, type VoteReply } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L, peer } from '../../../support/core/cluster.ts';
import { disk, LIMITS, rev } from '../../../support/core/registry.ts';

/** Starts node A alone, at `term`. The test supplies the messages of nodes B and C. */
function alone(priorities: readonly number[], term = 2) {
  const members = [A, B, C].map((ip, at) => ({ ip, priority: priorities[at] as number }));
  const cluster = new CoreCluster(members, { registry: LIMITS }, disk(term, term === 0 ? '' : '1/1 2/2'));
  for (const ip of [B, C]) cluster.kill(ip);
  cluster.drops = () => true;
  cluster.run(L + 2 * H);
  return cluster;
}

const preVotes = ({ sent }: CoreCluster) =>
  sent.flatMap(({ request }) => (request.type === 'vote' && request.preVote ? request : []));

/** Delivers a reply to node A's latest pre-vote. */
function replyToPreVote(cluster: CoreCluster, from: string, fields: Partial<VoteReply>): void {
  const { round = 0 } = preVotes(cluster).at(-1) ?? {};
  const reply = { ...peer(from, { term: 2 }), granted: false, round, ...fields };
  cluster.core(A).receivedVoteReply(from, reply, cluster.now);
  cluster.runOutputs(A);
}

/** Lets node C grant the next pre-vote, and returns whether node A then campaigns. */
function campaigns(cluster: CoreCluster): boolean {
  const { length } = preVotes(cluster);
  cluster.runUntil(() => preVotes(cluster).length > length);
  replyToPreVote(cluster, C, { granted: true });
  return cluster.node(A).self.state === 'CANDIDATE';
}

describe('a voter with priority 0', () => {
  test.each([
    ['requests pre-votes as an interim leader if another voter can lead', [0, 1, 0], 2, [true]],
    ['requests no pre-vote before the first election', [0, 1, 0], 0, []],
    ['requests no pre-vote if no voter can lead', [0, 0, 0], 2, []],
  ])('%s', (_, priorities, term, flags) => {
    expect([...new Set(preVotes(alone(priorities, term)).map(({ interim }) => interim))]).toEqual(flags);
  });

  test.each([
    ['campaigns if the successor replies as a learner', { learner: 7 }, true],
    ['does not campaign if the successor denies the pre-vote', {}, false],
  ])('%s', (_, reply, expected) => {
    const cluster = alone([0, 1, 0]);
    replyToPreVote(cluster, B, reply);
    expect(campaigns(cluster)).toBe(expected);
  });

  test.each<[RaftErrorCode, number, boolean]>([
    ['REJOINING', 0, true],
    ['UNKNOWN_PEER', 0, true],
    ['UNREACHABLE', 0, false],
    ['REJOINING', 2 * L, false],
  ])(
    'after a request to the successor failed with %s, and %i ms passed, campaigns: %s',
    (code, ms, expected) => {
      const cluster = alone([0, 1, 0]);
      cluster.core(A).requestFailed(B, preVotes(cluster)[0]!, new RaftError(code, 'failed'), cluster.now);
      cluster.run(ms);
      expect(campaigns(cluster)).toBe(expected);
    },
  );
});

test.each([
  { priority: 1, last: '2/3', granted: true },
  { priority: 1, last: '2/2', granted: false },
  { priority: 0, last: '2/2', granted: true },
  { priority: 0, last: '2/1', granted: false },
])(
  'a voter with priority $priority and a log up to 2/2 answers an interim pre-vote for $last with $granted',
  ({ priority, last, granted }) => {
    const cluster = alone([priority, 0, 1]);
    const vote = { peer: peer(B, { term: 3 }), revision: rev(last), preVote: true, interim: true };
    expect(cluster.core(A).receivedVote(vote, cluster.now).granted).toBe(granted);
  },
);

describe('an interim leader', () => {
  /** Returns a cluster in which node C is the interim leader. Node B acknowledges only plain heartbeats. */
  function withInterimLeader() {
    const members = [{ ip: A, priority: 2 }, B, { ip: C, priority: 0 }];
    const cluster = new CoreCluster(members, {
      registry: LIMITS,
      timing: { leaderTimeoutMs: L, heartbeatMs: 25, requestTimeoutMs: H },
    });
    cluster.elect();
    cluster.drops = (_, to, request) => to === B && request.type === 'beat' && !!request.data?.batches.length;
    cluster.write(A, { key: 'k', value: '1' });
    cluster.run(H);
    cluster.kill(A);
    for (const node of cluster.nodes.values()) node.events.length = 0;
    const roles: string[] = [];
    cluster.core(C).peers.on('stateChange', ({ from, to }) => roles.push(`${from} to ${to}`));
    cluster.run(2 * L);
    expect(cluster.node(C).self.state).toBe('LEADER');
    return { cluster, roles };
  }

  test('is not announced, and appears as a candidate until its successor leads', () => {
    const { cluster, roles } = withInterimLeader();
    expect([cluster.leaders, cluster.node(B).leader, cluster.node(C).leader]).toEqual([[], null, null]);
    cluster.drops = () => false;
    expect(cluster.elect()).toBe(B);
    expect(cluster.node(C).events).toEqual(['leaderLost a:1 1', 'makeLeader b:1 3']);
    expect(roles).toEqual(['FOLLOWER to CANDIDATE', 'CANDIDATE to FOLLOWER']);
  });

  test('serves its snapshot, but accepts no membership change', () => {
    const { cluster } = withInterimLeader();
    const core = cluster.core(C);
    expect(core.listKeys(undefined, 0, cluster.now).at).toEqual(core.datums?.base);
    expect(core.mayChangeMembers({ action: 'remove', ip: A })).toBe(false);
  });

  test('counts as the leader of its term, so that a follower rejects a second one', () => {
    const { cluster } = withInterimLeader();
    const heartbeat = { peer: peer(A, { state: 'LEADER', term: 2 }), datums: [] };
    expect(() => cluster.core(B).receivedBeat(heartbeat, cluster.now)).toThrow('two leaders in term 2');
  });
});
