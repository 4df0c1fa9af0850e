import { MakeLeaderEvent, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import {
  A,
  B,
  C,
  CoreCluster,
  CoreNode,
  D,
  E,
  H,
  IN_USE,
  L,
  LATENCY,
  peer,
  TIMING,
} from '../../support/core/cluster.js';
import { candidate, leaderOf, save, thrownBy } from '../../support/core/helpers.js';

/** A follower at term 5 in a three-node cluster, past its start-up wait. */
function follower(
  options: ConstructorParameters<typeof CoreNode>[3] = {},
  stored = { ...IN_USE, term: 5 },
): CoreNode {
  const node = new CoreNode(A, [A, B, C], stored, options);
  node.core.tick(0);
  return node;
}
const AFTER_START = L;

describe('D1: higher terms', () => {
  test('adopts the term of an accepted heartbeat', () => {
    const { core, self } = follower();
    core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 1);
    expect(self.term).toBe(9);
  });

  test('adopts the term of a granted vote', () => {
    const { core, self } = follower();
    core.receivedVote({ peer: candidate(B, 9) }, AFTER_START);
    expect(self.term).toBe(9);
  });

  test.each(['vote', 'beat', 'peer'] as const)(
    'a higher term in a reply to a %s makes a leader step down',
    (kind) => {
      const cluster = new CoreCluster([A, B, C]);
      const leader = cluster.node(cluster.elect());
      const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
      const reply = peer(other, { term: 9 });
      if (kind === 'vote') leader.core.receivedVoteReply(other, { ...reply, granted: false }, cluster.now);
      if (kind === 'beat') leader.core.receivedBeatReply(other, { ...reply, requestTerm: 1 }, cluster.now);
      if (kind === 'peer') leader.core.receivedPeer(other, reply, cluster.now);
      expect(leader.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
      expect(leader.core.isLeader(cluster.now)).toBe(false);
      expect(leader.leader).toBeNull();
    },
  );

  test("adopts a higher term from a member's error, but not from an unknown peer's", () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
    const request = { type: 'state' } as const;
    const refused = thrownBy(() =>
      new CoreNode(B, [A, B, C], { ...IN_USE, term: 9 }, {}).core.receivedBeat(
        { peer: leaderOf(A, 1), datums: [] },
        0,
      ),
    );
    expect(refused).toMatchObject({ code: 'OUT_OF_DATE', term: 9 });
    leader.core.requestFailed('stranger:1', request, refused, cluster.now);
    expect(leader.self).toMatchObject({ state: 'LEADER', term: 1 });
    leader.core.requestFailed(other, request, refused, cluster.now);
    expect(leader.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
  });

  test('does not adopt the term of a blocked vote request', () => {
    const { core, self } = follower();
    const reply = core.receivedVote({ peer: candidate(B, 9) }, AFTER_START - 1);
    expect(reply).toMatchObject({ granted: false, term: 5 });
    expect(self.term).toBe(5);
  });

  test('never adopts the term of a pre-vote', () => {
    const { core, self } = follower();
    expect(core.receivedVote({ peer: candidate(B, 9), preVote: true, round: 1 }, AFTER_START).granted).toBe(
      true,
    );
    expect(core.receivedVote({ peer: candidate(B, 5), preVote: true, round: 1 }, AFTER_START).granted).toBe(
      false,
    );
    expect(self).toMatchObject({ term: 5, voteFor: null });
  });
});

describe('D2: vote counting', () => {
  /** A candidate at term 6 in a five-node cluster, whose own vote is durable. */
  function candidateOfFive(): CoreNode {
    const node = new CoreNode(A, [A, B, C, D, E], { ...IN_USE, term: 5 }, {});
    node.core.tick(0);
    node.core.tick(AFTER_START + 5 * TIMING.staggerMs);
    const round = node.core.takeOutputs().find((output) => output.type === 'send');
    const number = round?.type === 'send' && round.request.type === 'vote' ? round.request.round : -1;
    for (const ip of [B, C]) {
      node.core.receivedVoteReply(
        ip,
        { ...peer(ip, { term: 5 }), granted: true, round: number as number },
        2_000,
      );
    }
    expect(node.self).toMatchObject({ state: 'CANDIDATE', term: 6, voteFor: A });
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 2_000);
    return node;
  }
  const grant = (ip: string, term = 6, voteFor = A) => ({ ...peer(ip, { term, voteFor }), granted: true });

  test('a quorum of votes in its term elects a candidate', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    expect(self.state).toBe('CANDIDATE');
    core.receivedVoteReply(C, grant(C), 2_000);
    expect(self.state).toBe('LEADER');
  });

  test('a repeated reply counts once', () => {
    const { core, self } = candidateOfFive();
    for (let i = 0; i < 5; i++) core.receivedVoteReply(B, grant(B), 2_000);
    expect(self.state).toBe('CANDIDATE');
  });

  test('replies of an earlier term, for another candidate, or without a grant do not count', () => {
    const { core, self } = candidateOfFive();
    for (const ip of [B, C, D, E]) {
      core.receivedVoteReply(ip, grant(ip, 5), 2_000);
      core.receivedVoteReply(ip, grant(ip, 6, D), 2_000);
      core.receivedVoteReply(ip, { ...grant(ip), granted: false }, 2_000);
    }
    expect(self).toMatchObject({ state: 'CANDIDATE', term: 6 });
  });

  test('a late grant after stepping down does not count', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    core.receivedBeat({ peer: leaderOf(D, 6), datums: [] }, 2_000);
    core.receivedVoteReply(C, grant(C), 2_000);
    expect(self).toMatchObject({ state: 'FOLLOWER', term: 6 });
    expect(core.peers.leader?.ip).toBe(D);
  });

  test('votes do not carry over to the next term', () => {
    const { core, self } = candidateOfFive();
    core.receivedVoteReply(B, grant(B), 2_000);
    core.receivedTransfer({ peer: leaderOf(D, 6) }, 2_000);
    core.saved({ ...IN_USE, term: 7, voteFor: A }, 2_000);
    expect(self).toMatchObject({ state: 'CANDIDATE', term: 7 });
    core.receivedVoteReply(C, grant(C, 7), 2_000);
    expect(self.state).toBe('CANDIDATE');
    core.receivedVoteReply(D, grant(D, 7), 2_000);
    expect(self.state).toBe('LEADER');
  });

  test("others' votes never make another peer the leader", () => {
    const { core } = candidateOfFive();
    for (const ip of [B, C, D, E]) core.receivedVoteReply(ip, { ...grant(ip, 6, D), granted: false }, 2_000);
    expect(core.peers.leader).toBeNull();
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    for (const ip of [B, C]) expect(peers.decideLeader(peer(ip, { voteFor: B, term: 1 }))).toBeNull();
  });
});

describe('D3: leases', () => {
  test('a partitioned leader steps down', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    cluster.isolate(leader.ip);
    cluster.run(L);
    expect(leader.self.state).toBe('FOLLOWER');
    expect(leader.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
  });
});

describe('D4: saving before sending', () => {
  test('saves the term and vote together before replying', () => {
    const { core } = follower();
    core.receivedVote({ peer: candidate(B, 9) }, AFTER_START);
    expect(core.takeOutputs()).toEqual([{ type: 'save', state: { term: 9, voteFor: B, promisedMs: 0 } }]);
  });

  test("a candidate's term and vote are saved before its requests leave", () => {
    const { core } = follower();
    core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    const outputs = core.takeOutputs();
    expect(outputs.map((output) => output.type)).toEqual(['save', 'send']);
    expect(outputs[0]).toMatchObject({ state: { term: 6, voteFor: A } });
  });

  test("a candidate's own vote counts when its save is confirmed", () => {
    const { core, self } = follower();
    core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2);
    core.receivedVoteReply(C, { ...peer(C, { term: 6, voteFor: A }), granted: true }, 2);
    expect(self.state).toBe('CANDIDATE');
    core.saved({ term: 5, voteFor: A, promisedMs: 0 }, 2);
    expect(self.state).toBe('CANDIDATE');
    core.saved({ term: 6, voteFor: A, promisedMs: 0 }, 2);
    expect(self.state).toBe('LEADER');
  });

  test('a restarted peer remembers its vote', () => {
    const { core } = follower({}, { term: 9, voteFor: C, promisedMs: 0 });
    expect(core.receivedVote({ peer: candidate(B, 9) }, AFTER_START)).toMatchObject({
      granted: false,
      voteFor: C,
    });
    expect(core.receivedVote({ peer: candidate(C, 9) }, AFTER_START)).toMatchObject({
      granted: true,
      voteFor: C,
    });
  });
});

describe('D5: one vote and one leader per term', () => {
  test('a heartbeat does not overwrite a vote', () => {
    const { core, self } = follower({}, { term: 5, voteFor: C, promisedMs: 0 });
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(self).toMatchObject({ voteFor: C, state: 'FOLLOWER' });
    expect(core.peers.leader?.ip).toBe(B);
  });

  test('a heartbeat casts an unused vote for its sender', () => {
    const { core, self } = follower();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(self.voteFor).toBe(B);
  });

  test('rejects and reports a second leader in the same term', () => {
    const node = follower();
    const { core, self, errors } = node;
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    save(node, 1);
    const before = self.snapshot();
    const error = thrownBy(() => core.receivedBeat({ peer: leaderOf(C, 5), datums: [] }, 2));
    expect(error).toMatchObject({ code: 'CONFLICTING_LEADER', term: 5 });
    expect(errors).toEqual([error]);
    expect({ ...self.snapshot(), leaderDueMs: 0 }).toEqual({ ...before, leaderDueMs: 0 });
    expect(core.peers.leader?.ip).toBe(B);
    expect(core.takeOutputs()).toEqual([]);
  });

  test('rejects a second leader even after losing the first, and on the leader itself', () => {
    const { core } = follower();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    core.tick(1 + L);
    expect(core.peers.leader).toBeNull();
    expect(thrownBy(() => core.receivedBeat({ peer: leaderOf(C, 5), datums: [] }, 2 + L)).code).toBe(
      'CONFLICTING_LEADER',
    );
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const other = cluster.ips.find((ip) => ip !== leader.ip) as string;
    const claim = () => leader.core.receivedBeat({ peer: leaderOf(other, 1), datums: [] }, cluster.now);
    expect(thrownBy(claim).code).toBe('CONFLICTING_LEADER');
  });

  test('a leader reports a conflict when it learns of it', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.node(cluster.elect());
    const error = thrownBy(() =>
      leader.core.receivedBeat({ peer: leaderOf(leader.ip === A ? B : A, 1), datums: [] }, cluster.now),
    );
    leader.errors.length = 0;
    leader.core.requestFailed(B, { type: 'state' }, error, cluster.now);
    expect(leader.errors).toEqual([error]);
  });
});

describe('D6: members only', () => {
  const stranger = 'x:1';

  test.each([
    ['vote', (node: CoreNode) => node.core.receivedVote({ peer: candidate(stranger, 9) }, AFTER_START)],
    [
      'beat',
      (node: CoreNode) => node.core.receivedBeat({ peer: leaderOf(stranger, 9), datums: [] }, AFTER_START),
    ],
    [
      'transfer',
      (node: CoreNode) => node.core.receivedTransfer({ peer: leaderOf(stranger, 5) }, AFTER_START),
    ],
    ['makeLeader', (node: CoreNode) => node.core.peers.makeLeader(leaderOf(stranger, 9))],
    ['update', (node: CoreNode) => node.core.peers.update(leaderOf(stranger, 9))],
  ])('rejects a %s from an unknown peer without side effects', (_name, call) => {
    const node = follower();
    expect(thrownBy(() => call(node))).toMatchObject({
      code: 'UNKNOWN_PEER',
      message: `can not find peer: ${stranger}`,
    });
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 5, voteFor: null });
    expect(node.leader).toBeNull();
    expect(node.core.peers.ips).toEqual([A, B, C]);
    expect(node.core.peers.majorityCount()).toBe(2);
  });

  test('ignores replies from unknown peers', () => {
    const node = follower();
    node.core.receivedVoteReply(stranger, { ...peer(stranger, { term: 9 }), granted: true }, 1);
    node.core.receivedBeatReply(stranger, { ...peer(stranger, { term: 9 }), requestTerm: 5 }, 1);
    node.core.receivedPeer(stranger, peer(stranger, { term: 9 }), 1);
    expect(node.self.term).toBe(5);
    expect(node.core.peers.contains(stranger)).toBe(false);
  });

  test('attributes a reply to the peer that was asked, whichever id it names', () => {
    const node = follower();
    node.core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    node.core.saved({ ...IN_USE, term: 6, voteFor: A }, 1);
    node.core.receivedVoteReply(B, { ...peer(stranger, { term: 6, voteFor: A }), granted: true }, 1);
    expect(node.self.state).toBe('LEADER');
    node.core.receivedBeatReply(C, { ...peer(B, { term: 6, voteFor: A }), requestTerm: 6, sentAt: 1 }, 1);
    expect(node.core.peers.get(C)).toMatchObject({ ip: C, term: 6 });
    expect(node.core.isLeader(1)).toBe(true);
  });

  test('rejects and reports a sender with the local node id', () => {
    const node = follower();
    expect(thrownBy(() => node.core.receivedVote({ peer: candidate(A, 9) }, AFTER_START)).code).toBe(
      'DUPLICATE_PEER',
    );
    expect(
      thrownBy(() => node.core.receivedBeat({ peer: leaderOf(A, 9), datums: [] }, AFTER_START)).code,
    ).toBe('DUPLICATE_PEER');
    expect(node.errors.map((error) => error.code)).toEqual(['DUPLICATE_PEER', 'DUPLICATE_PEER']);
    expect(node.self.term).toBe(5);
  });
});

describe('D7: votes in an equal term', () => {
  test('an unspent vote is granted in an equal term', () => {
    const { core } = follower();
    expect(core.receivedVote({ peer: candidate(B, 5) }, AFTER_START)).toMatchObject({
      granted: true,
      voteFor: B,
    });
  });

  test('a repeated request is granted again, and saved once', () => {
    const { core } = follower();
    core.receivedVote({ peer: candidate(B, 5) }, AFTER_START);
    expect(core.receivedVote({ peer: candidate(B, 5) }, AFTER_START)).toMatchObject({
      granted: true,
      voteFor: B,
    });
    expect(core.takeOutputs()).toHaveLength(1);
  });

  test('a denial changes nothing and reports the higher term', () => {
    const node = follower();
    const { core, self } = node;
    expect(core.receivedVote({ peer: candidate(B, 4) }, AFTER_START)).toMatchObject({
      granted: false,
      term: 5,
      voteFor: null,
    });
    core.receivedVote({ peer: candidate(B, 5) }, AFTER_START);
    save(node, AFTER_START);
    expect(core.receivedVote({ peer: candidate(C, 5) }, AFTER_START)).toMatchObject({
      granted: false,
      term: 5,
      voteFor: B,
    });
    expect(self.voteFor).toBe(B);
    expect(core.takeOutputs()).toEqual([]);
  });
});

describe('D8: makeLeader on every peer', () => {
  test('a winner announces itself with its first lease, not at its win', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.drops = (_from, _to, request) => request.type === 'beat';
    cluster.runUntil(() => cluster.ips.some((ip) => cluster.node(ip).self.state === 'LEADER'));
    const winner = cluster.ips
      .map((ip) => cluster.node(ip))
      .find((node) => node.self.state === 'LEADER') as CoreNode;
    expect(winner.events).toEqual(['leaderElectFinished 1']);
    expect(winner.core.isLeader(cluster.now)).toBe(false);
    cluster.drops = () => false;
    cluster.run(H + 2 * LATENCY);
    expect(winner.events).toEqual(['leaderElectFinished 1', `makeLeader ${winner.ip} 1`]);
    expect(winner.core.isLeader(cluster.now)).toBe(true);
  });

  test('a new id or a new term is a leader change', () => {
    const { core, events } = follower();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 2);
    core.receivedBeat({ peer: leaderOf(B, 6), datums: [] }, 3);
    core.receivedBeat({ peer: leaderOf(C, 7), datums: [] }, 4);
    expect(events).toEqual([
      'makeLeader b:1 5',
      'leaderLost b:1 5',
      'makeLeader b:1 6',
      'leaderLost b:1 6',
      'makeLeader c:1 7',
    ]);
  });

  test('the event holds snapshots of the leader, the term and the local node', () => {
    const { core } = follower();
    const events: MakeLeaderEvent[] = [];
    core.peers.on('makeLeader', (event) => events.push(event));
    core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 1);
    expect(events[0]).toBeInstanceOf(MakeLeaderEvent);
    expect(events[0]).toMatchObject({
      term: 9,
      leader: { ip: B, term: 9 },
      local: { ip: A, term: 9, voteFor: B },
    });
  });
});

describe('D9: leaderLost', () => {
  test('is emitted once when the promise expires', () => {
    const { core, events } = follower();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 10);
    expect(core.nextDeadline()).toBe(10 + L);
    core.tick(10 + L - 0.1);
    expect(core.peers.leader?.ip).toBe(B);
    core.tick(10 + L);
    core.tick(10 + L + 1);
    expect(core.peers.leader).toBeNull();
    expect(events).toEqual(['makeLeader b:1 5', 'leaderLost b:1 5']);
  });

  test('is not emitted for an unannounced leader', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.drops = (_from, _to, request) => request.type === 'beat';
    cluster.run(2 * L + 500);
    const events = cluster.ips.flatMap((ip) => cluster.node(ip).events);
    expect(events.filter((event) => event.startsWith('leaderElectFinished')).length).toBeGreaterThan(0);
    expect(events.filter((event) => event.startsWith('leaderLost'))).toEqual([]);
  });
});

describe('D10: a flapping peer does not unseat a leader', () => {
  test('a node that misses heartbeats changes neither leader nor term, even if it can send', () => {
    const cluster = new CoreCluster([A, B, C]);
    const leader = cluster.elect();
    const [deaf, other] = cluster.ips.filter((ip) => ip !== leader) as [string, string];
    cluster.cut(leader, deaf);
    cluster.run(50 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.node(deaf).self.term).toBe(1);
    cluster.cut(deaf, leader);
    cluster.cut(deaf, other);
    cluster.cut(other, deaf);
    cluster.run(50 * L);
    cluster.heal();
    cluster.run(5 * L);
    expect(cluster.leaders).toEqual([leader]);
    expect(cluster.ips.map((ip) => cluster.node(ip).self.term)).toEqual([1, 1, 1]);
  });
});

describe('D14: fetching the state of former leaders', () => {
  /** A has followed B in term 5 and C in term 6, and is fetching B's state. */
  function changedLeader(): CoreNode {
    const node = follower();
    node.core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 2);
    return node;
  }
  const fetches = (node: CoreNode) => node.core.takeOutputs().filter((output) => output.type === 'fetchPeer');

  test('keeps at most one fetch in flight', () => {
    const node = changedLeader();
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 3);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('records the reply', () => {
    const node = changedLeader();
    node.core.receivedPeer(B, peer(B, { term: 6, voteFor: C }), 3);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 6, voteFor: C });
  });

  test('a peer that still claims to lead is asked again at the next heartbeat', () => {
    const node = changedLeader();
    fetches(node);
    node.core.receivedPeer(B, leaderOf(B, 5), 3);
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 4);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('a reply with a higher term also completes the fetch, allowing later ones', () => {
    const node = changedLeader();
    node.core.receivedPeer(B, leaderOf(B, 9), 3);
    expect(node.self).toMatchObject({ state: 'FOLLOWER', term: 9, voteFor: null });
    expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 9 });
    node.core.receivedBeat({ peer: leaderOf(B, 9), datums: [] }, 4);
    fetches(node);
    node.core.receivedBeat({ peer: leaderOf(C, 10), datums: [] }, 5);
    expect(fetches(node)).toEqual([{ type: 'fetchPeer', from: B }]);
  });

  test('any failure marks the peer FOLLOWER and stops fetching', () => {
    const node = changedLeader();
    fetches(node);
    const error = thrownBy(() => node.core.peers.makeLeader(leaderOf('x:1', 1)));
    node.core.requestFailed(B, { type: 'peer' }, error, 3);
    expect(node.core.peers.get(B)?.state).toBe('FOLLOWER');
    node.core.receivedBeat({ peer: leaderOf(C, 6), datums: [] }, 4);
    expect(fetches(node)).toEqual([]);
  });

  test('a late answer, or failure, does not overwrite newer knowledge of that peer', () => {
    for (const late of ['answer', 'failure'] as const) {
      const node = changedLeader();
      node.core.receivedBeat({ peer: leaderOf(B, 7), datums: [] }, 3);
      if (late === 'answer') node.core.receivedPeer(B, peer(B, { term: 6 }), 4);
      else
        node.core.requestFailed(
          B,
          { type: 'peer' },
          thrownBy(() => node.core.peers.update(peer('x:1'))),
          4,
        );
      expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 7 });
    }
  });

  test('ignores state from an older term', () => {
    const node = follower();
    node.core.receivedBeat({ peer: leaderOf(B, 7), datums: [] }, 1);
    node.core.receivedVoteReply(B, { ...peer(B, { term: 6 }), granted: false }, 2);
    node.core.receivedBeatReply(B, { ...peer(B, { term: 6 }), requestTerm: 6 }, 2);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'LEADER', term: 7 });
  });

  test('ignores an unsolicited reply', () => {
    const node = follower();
    node.core.receivedPeer(B, leaderOf(B, 5), 1);
    expect(node.core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 0 });
  });
});

describe('D15: the start-up wait', () => {
  test('no peer campaigns or votes within one promise period of its start', () => {
    const cluster = new CoreCluster([A, B, C]);
    cluster.run(L - 1);
    expect(cluster.sent.filter(({ request }) => request.type === 'vote')).toEqual([]);
    expect(cluster.core(A).receivedVote({ peer: candidate(B, 1) }, L - 1)).toMatchObject({
      granted: false,
      promiseMs: 1,
    });
    expect(
      cluster.core(A).receivedVote({ peer: candidate(B, 1), preVote: true, round: 1 }, L - 1),
    ).toMatchObject({ granted: false, promiseMs: 1 });
  });

  test('a restarted peer waits for the longest time it ever promised', () => {
    const node = follower({}, { term: 5, voteFor: null, promisedMs: 3 * L });
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 3 * L - 1).granted).toBe(false);
    expect(node.core.receivedVote({ peer: candidate(B, 6) }, 3 * L).granted).toBe(true);
  });

  test('a single-node cluster skips the wait', () => {
    const cluster = new CoreCluster([A]);
    cluster.run(0);
    expect(cluster.leaders).toEqual([A]);
  });

  test('heartbeats are accepted during the startup wait', () => {
    const { core } = follower();
    core.receivedBeat({ peer: leaderOf(B, 5), datums: [] }, 1);
    expect(core.peers.leader?.ip).toBe(B);
  });
});

describe('D16: ranked timeouts', () => {
  test('followers campaign staggerMs apart', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    const leader = cluster.elect();
    cluster.run(L);
    cluster.isolate(leader);
    for (const ip of cluster.ips) if (ip !== leader) cluster.isolate(ip);
    const beaten = cluster.sent.filter(({ request }) => request.type === 'beat').at(-1)?.at as number;
    cluster.sent.length = 0;
    cluster.run(2 * L);
    const firstAsked = new Map<string, number>();
    for (const { from, at } of cluster.sent)
      if (!firstAsked.has(from) && from !== leader) firstAsked.set(from, at - beaten - LATENCY - L);
    expect([...firstAsked.values()].sort((a, b) => a - b)).toEqual(
      [0, 1, 2, 3].map((rank) => rank * TIMING.staggerMs),
    );
  });

  test('the second in rank campaigns if the first is down', () => {
    const cluster = new CoreCluster([A, B, C, D, E]);
    const leader = cluster.elect();
    cluster.run(L);
    cluster.kill(leader);
    const second = cluster.elect();
    cluster.run(L);
    cluster.kill(second);
    const took = cluster.runUntil(() => cluster.leaders.length === 1);
    expect(took).toBeLessThanOrEqual(L + TIMING.staggerMs * 4 + 10 * LATENCY);
  });
});

describe('D18: a quorum of one', () => {
  test('a single node elects itself with an unlimited lease', () => {
    const cluster = new CoreCluster([A]);
    cluster.run(100 * L);
    expect(cluster.leaders).toEqual([A]);
    expect(cluster.node(A).events).toEqual(['leaderElectFinished 1', 'makeLeader a:1 1']);
    expect(cluster.node(A).disk).toEqual({ term: 1, voteFor: A, promisedMs: 0 });
  });

  test('a sole voter leads and sends heartbeats to its observers', () => {
    const cluster = new CoreCluster([A, { ip: B, observer: true }]);
    cluster.run(2 * L);
    expect(cluster.leaders).toEqual([A]);
    expect(cluster.node(B).leader).toBe(A);
  });
});
