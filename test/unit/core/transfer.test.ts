import { describe, expect, test } from 'vitest';
import {
  A,
  B,
  C,
  CoreCluster,
  type CoreNode,
  H,
  IN_USE,
  L,
  LATENCY,
  TIMING,
} from '../../support/core/cluster.ts';
import {
  ack,
  beat,
  candidate,
  leaderOf,
  requests,
  startNode,
  thrownBy,
  winner,
} from '../../support/core/helpers.ts';

describe('leadership transfer', () => {
  function ledCluster(members: ConstructorParameters<typeof CoreCluster>[0] = [A, B, C]) {
    const cluster = new CoreCluster(members);
    const leader = cluster.elect();
    cluster.run(L / 2);
    return { cluster, leader, core: cluster.core(leader), others: cluster.ips.filter((ip) => ip !== leader) };
  }

  test('the target becomes the leader within three round trips', () => {
    const { cluster, leader, core } = ledCluster();
    const target = core.resign(cluster.now);
    expect(core.isLeader(cluster.now)).toBe(false);
    cluster.runOutputs(leader);
    expect(cluster.runUntil(() => cluster.leaders.length === 1)).toBeLessThanOrEqual(6 * LATENCY);
    expect(cluster.leaders).toEqual([target]);
    expect(cluster.node(target).self.term).toBe(2);
  });

  test('the leader steps down and emits leaderLost before sending the transfer request', () => {
    const { cluster, leader, core, others } = ledCluster();
    core.takeOutputs();
    core.resign(cluster.now, others[1]);
    expect(core.peers.self.state).toBe('FOLLOWER');
    expect(cluster.node(leader).events.at(-1)).toBe(`leaderLost ${leader} 1`);
    expect(core.takeOutputs()).toMatchObject([
      { type: 'send', to: [others[1]], request: { type: 'transfer', peer: { ip: leader, term: 1 } } },
    ]);
  });

  test('the default target is the voter that acknowledged a heartbeat most recently', () => {
    const { cluster, leader, core, others } = ledCluster();
    cluster.isolate(others[0] as string);
    cluster.run(3 * H);
    expect(core.resign(cluster.now)).toBe(others[1]);
    expect(leader).not.toBe(others[1]);
  });

  test('the former leader does not campaign for two election timeouts', () => {
    const { cluster, leader, core } = ledCluster();
    for (const ip of cluster.ips) cluster.isolate(ip);
    core.resign(cluster.now);
    cluster.runOutputs(leader);
    const resigned = cluster.now;
    cluster.sent.length = 0;
    cluster.run(4 * L);
    const asked = cluster.sent.find(({ from, request }) => from === leader && request.type === 'vote');
    expect(asked?.at).toBeGreaterThanOrEqual(resigned + 2 * L);
  });

  test.each([
    ['the leader itself', [A, B, C], (leader: string) => leader],
    ['an unknown peer', [A, B, C], () => 'x:1'],
    ['an observer', [A, B, { ip: C, observer: true }], () => C],
    ['a peer of priority 0', [A, B, { ip: C, priority: 0 }], () => C],
    ['any node in a single-node cluster', [A], () => undefined],
    [
      'any node when all other voters have priority 0',
      [A, { ip: B, priority: 0 }, { ip: C, priority: 0 }],
      () => undefined,
    ],
  ] as const)('the leader rejects a transfer to %s and keeps its leadership', (_name, members, target) => {
    const { cluster, leader, core } = ledCluster(members);
    expect(thrownBy(() => core.resign(cluster.now, target(leader))).code).toBe('BAD_TARGET');
    expect(core.isLeader(cluster.now)).toBe(true);
    expect(core.takeOutputs()).toEqual([]);
  });

  test('a follower cannot resign', () => {
    const { cluster, others } = ledCluster();
    expect(thrownBy(() => cluster.core(others[0] as string).resign(cluster.now)).code).toBe('NOT_LEADER');
  });

  test('the target campaigns immediately without a pre-vote, even during its startup wait', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), 1);
    node.core.takeOutputs();
    expect(node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 2)).toMatchObject({
      ip: A,
      state: 'CANDIDATE',
      term: 6,
    });
    expect(requests(node)).toEqual([
      {
        type: 'vote',
        peer: expect.objectContaining({ term: 6 }),
        transfer: true,
        revision: { term: 0, seq: 0 },
      },
    ]);
    node.core.tick(1 + L + 4 * TIMING.staggerMs);
    const later = requests(node);
    expect(later).toMatchObject([{ type: 'vote', preVote: true, peer: { term: 7 } }]);
    expect(later[0]).not.toHaveProperty('transfer');
  });

  test("only the target's first election uses the `transfer` flag in vote requests", () => {
    const { cluster, leader, core, others } = ledCluster();
    cluster.drops = (from, _to, request) => from === others[0] && request.type === 'vote';
    core.resign(cluster.now, others[0]);
    cluster.runOutputs(leader);
    cluster.run(LATENCY);
    cluster.drops = () => false;
    cluster.kill(leader);
    cluster.elect();
    const votes = cluster.sent.flatMap(({ request }) =>
      request.type === 'vote' && request.preVote !== true ? [request] : [],
    );
    expect(votes.filter(({ transfer }) => transfer === true).every(({ peer }) => peer.term === 2)).toBe(true);
    expect(votes.filter(({ peer }) => peer.term !== 2).length).toBeGreaterThan(0);
  });

  test('a follower grants a vote request with the `transfer` flag, even right after a heartbeat', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), 2 * L);
    expect(node.core.receivedVote({ peer: candidate(C, 6) }, 2 * L + 1).granted).toBe(false);
    expect(node.core.receivedVote({ peer: candidate(C, 6), transfer: true }, 2 * L + 1).granted).toBe(true);
  });

  test('the transfer flag has no effect on a pre-vote', () => {
    const node = startNode();
    node.core.receivedBeat(beat(B, 5), 2 * L);
    const reply = node.core.receivedVote(
      { peer: candidate(C, 6), transfer: true, preVote: true, round: 1 },
      2 * L + 1,
    );
    expect(reply.granted).toBe(false);
  });

  test.each<[string, (node: CoreNode) => void]>([
    ['from an earlier term', (node) => node.core.receivedTransfer({ peer: leaderOf(B, 4) }, 1)],
    ['from a later term', (node) => node.core.receivedTransfer({ peer: leaderOf(B, 6) }, 1)],
    [
      'from a non-leader',
      (node) => {
        node.core.receivedBeat(beat(C, 5), 1);
        node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
      },
    ],
  ])('a node rejects a transfer request %s', (_name, order) => {
    const node = startNode();
    expect(thrownBy(() => order(node)).code).toBe('REFUSED_TRANSFER');
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 5 });
  });

  test.each([
    ['an observer', [{ ip: A, observer: true }, B, C]],
    ['a peer of priority 0', [{ ip: A, priority: 0 }, B, C]],
  ])('%s rejects an incoming transfer', (_name, members) => {
    const node = startNode({}, { ...IN_USE, term: 5 }, members);
    expect(thrownBy(() => node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 1)).code).toBe(
      'REFUSED_TRANSFER',
    );
    expect(node.self.state).toBe('FOLLOWER');
  });

  test('a leader rejects an incoming transfer', () => {
    const node = winner(2 * L);
    expect(thrownBy(() => node.core.receivedTransfer({ peer: leaderOf(A, 6) }, 2 * L)).code).toBe(
      'DUPLICATE_PEER',
    );
    expect(thrownBy(() => node.core.receivedTransfer({ peer: leaderOf(B, 6) }, 2 * L)).code).toBe(
      'REFUSED_TRANSFER',
    );
    expect(node.self.state).toBe('LEADER');
  });
});

describe('standBack()', () => {
  test.each([
    [true, false, C],
    [false, true, B],
    [true, true, B],
  ])('prefers a voter without a job fault (b: %s, c: %s)', (onB, onC, successor) => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, { ...ack(2 * L), jobFault: onB }, 2 * L);
    node.core.receivedBeatReply(C, { ...ack(2 * L), ip: C, jobFault: onC }, 2 * L);
    node.core.takeOutputs();
    node.core.standBack(0, 2 * L + 1);
    expect(node.core.takeOutputs()).toMatchObject([{ to: [successor], request: { type: 'transfer' } }]);
  });

  test('transfers leadership and rejects incoming transfers until the backoff ends', () => {
    const node = winner(2 * L);
    node.core.receivedBeatReply(B, ack(2 * L), 2 * L);
    node.core.takeOutputs();
    node.core.standBack(5 * L, 2 * L + 1);
    expect(requests(node)).toMatchObject([{ type: 'transfer' }]);
    node.core.receivedBeat(beat(B, 7), 3 * L);
    const ordered = (now: number) => node.core.receivedTransfer({ peer: leaderOf(B, 7) }, now);
    expect(thrownBy(() => ordered(7 * L)).code).toBe('REFUSED_TRANSFER');
    expect(ordered(7 * L + 1).state).toBe('CANDIDATE');
  });

  test("delays a follower's campaign until the backoff ends", () => {
    const node = startNode();
    node.core.standBack(9 * L, L);
    node.core.takeOutputs();
    expect(node.core.nextDeadline()).toBe(10 * L);
  });
});
