import { NacosDatums, RaftCore, RaftError, RaftPeerSet, type RulesName, type StoredState } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L, peer } from '../../support/core/cluster.ts';
import { beat, candidate, leaderOf } from '../../support/core/helpers.ts';

const TIMEOUT = new RaftError('TIMEOUT', 'no answer');

/** Creates node A's peer set, and a list that receives its events. */
function observed(rules: RulesName) {
  const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules });
  const events: string[] = [];
  peers.on('stateChange', ({ to, term }) => events.push(`stateChange ${to} ${term}`));
  peers.on('leaderLost', ({ leader, term }) => events.push(`leaderLost ${leader.ip} ${term}`));
  peers.on('makeLeader', ({ leader, term }) =>
    events.push(`makeLeader ${leader.ip} ${leader.state} ${term}`),
  );
  return { peers, events };
}

function coreOn(peers: RaftPeerSet, stored?: StoredState): RaftCore {
  return new RaftCore({
    peers,
    random: () => 0.5,
    nacosDatums: peers.rules.leases ? undefined : (host) => new NacosDatums(host),
    ...(stored && { stored }),
  });
}

function win(peers: RaftPeerSet): void {
  peers.campaign();
  peers.decideLeader(peers.self);
  peers.decideLeader(peer(C, { term: peers.self.term, voteFor: A }));
}

/** Returns a core that followed node B in term 5, and then won an election. */
function successor(rules: RulesName): RaftCore {
  const core = coreOn(observed(rules).peers);
  core.receivedBeat(beat(B, 5), 0);
  core.peers.campaign();
  core.tick(0);
  for (const output of core.takeOutputs()) if (output.type === 'save') core.saved(output.state, 0);
  core.receivedVoteReply(C, { ...peer(C, { term: core.self.term, voteFor: A }), granted: true }, 0);
  expect(core.self.state).toBe('LEADER');
  return core;
}

const leadersOf = (peers: RaftPeerSet) =>
  peers.allPeers().flatMap(({ ip, state }) => (state === 'LEADER' ? ip : []));

describe.each(['raftbeat', 'nacos'] as const)('under the %s rules', (rules) => {
  describe('without a core, makeLeader', () => {
    test('announces the local node once, with the given state and term', () => {
      const { peers, events } = observed(rules);
      for (let call = 0; call < 3; call++) peers.makeLeader(leaderOf(A, 9));
      expect(events).toEqual(['stateChange LEADER 9', `makeLeader ${A} LEADER 9`]);
      expect(peers.self.snapshot()).toEqual(leaderOf(A, 9));
    });

    test.each([
      [{ ip: A }, 1],
      [{ ip: A, term: '5' }, 6],
    ])('leaves the local node able to campaign after it was given %j', (incomplete, nextTerm) => {
      const { peers } = observed(rules);
      peers.makeLeader(incomplete as never);
      expect(peers.self.state).toBe('FOLLOWER');
      peers.campaign();
      expect(peers.self.term).toBe(nextTerm);
    });

    test('does not report a role that the local node already has', () => {
      const { peers, events } = observed(rules);
      for (let call = 0; call < 2; call++) peers.makeLeader(candidate(A, 9));
      expect(events).toEqual(['stateChange CANDIDATE 9', `makeLeader ${A} CANDIDATE 9`]);
    });

    test('discards the votes of an earlier term when it names the local node', () => {
      const { peers } = observed(rules);
      peers.campaign();
      peers.decideLeader(peer(B, { term: 1, voteFor: A }));
      peers.makeLeader(candidate(A, 2));
      peers.decideLeader(peers.self);
      expect(peers.self.state).toBe('CANDIDATE');
    });

    test.each([A, B])('accepts a lower term for %s', (ip) => {
      const { peers, events } = observed(rules);
      for (const leader of [leaderOf(ip, 9), leaderOf(C, 10), leaderOf(ip, 2)]) peers.makeLeader(leader);
      expect(events.at(-1)).toBe(`makeLeader ${ip} LEADER 2`);
      expect(peers.get(ip)).toMatchObject({ state: 'LEADER', term: 2 });
    });

    test('makes a local winner a follower when it names another member', () => {
      const { peers, events } = observed(rules);
      win(peers);
      peers.announceLeader();
      events.length = 0;
      peers.makeLeader(leaderOf(B, 2));
      expect(events).toEqual(['stateChange FOLLOWER 1', `leaderLost ${A} 1`, `makeLeader ${B} LEADER 2`]);
      expect(leadersOf(peers)).toEqual([B]);
    });

    test('leaves a local candidate in its role when it names another member', () => {
      const { peers } = observed(rules);
      peers.campaign();
      peers.makeLeader(leaderOf(B, 1));
      expect(peers.self.state).toBe('CANDIDATE');
    });

    test('fetches a former leader whose state the caller assigned', () => {
      const { peers } = observed(rules);
      peers.get(B)!.state = 'LEADER';
      peers.makeLeader(leaderOf(C, 2));
      expect(peers.takeOutputs()).toEqual([{ type: 'fetchPeer', from: B }]);
    });

    test("keeps the member list's spelling of a member that is first named in capitals", () => {
      const peers = new RaftPeerSet({ local: 'web-1', members: ['web-1', 'web-2'], rules });
      expect(peers.makeLeader(leaderOf('WEB-2', 1)).ip).toBe('web-2');
      expect(['web-2', 'WEB-2'].filter((ip) => !peers.isLeader(ip))).toEqual([]);
    });
  });

  describe('a core', () => {
    test('gains no role, term or lease from makeLeader', () => {
      const { peers, events } = observed(rules);
      const core = coreOn(peers);
      peers.makeLeader(leaderOf(A, 9));
      expect(core.getPeer(0)).toMatchObject({ state: 'FOLLOWER', term: 0, voteFor: null });
      expect(core.isLeader(0)).toBe(false);
      expect(events).toEqual(rules === 'nacos' ? [`makeLeader ${A} FOLLOWER 0`] : []);
    });

    test('keeps its role when makeLeader names another member', () => {
      const core = successor(rules);
      core.peers.makeLeader(leaderOf(C, 9));
      expect(core.self.state).toBe('LEADER');
    });

    test('ends the leadership that its peer set had before, and keeps the stored vote', () => {
      const { peers, events } = observed(rules);
      peers.makeLeader(leaderOf(A, 9));
      events.length = 0;
      const core = coreOn(peers, { term: 3, voteFor: C, promisedMs: L });
      expect(events).toEqual(['stateChange FOLLOWER 3', `leaderLost ${A} 9`]);
      expect(peers.self).toMatchObject({ state: 'FOLLOWER', term: 3, voteFor: C });
      expect(core.receivedBeat(beat(B, 9), 0)).toMatchObject({ requestTerm: 9 });
    });

    test.each([
      ['named as a candidate', (peers: RaftPeerSet) => peers.makeLeader(candidate(A, 9))],
      ['only given the role', (peers: RaftPeerSet) => peers.become('LEADER')],
    ])('starts as a follower if its node was %s', (_, prepare) => {
      const { peers } = observed(rules);
      prepare(peers);
      coreOn(peers);
      expect({ state: peers.self.state, leader: peers.leader }).toEqual({ state: 'FOLLOWER', leader: null });
    });

    test('keeps another leader that its peer set already knows', () => {
      const { peers } = observed(rules);
      peers.makeLeader(leaderOf(B, 9));
      coreOn(peers);
      expect([peers.leader?.ip, peers.lastLeader?.ip]).toEqual([B, B]);
    });

    test('leaves the peer set alone if an option is rejected', () => {
      const { peers } = observed(rules);
      peers.makeLeader(leaderOf(A, 9));
      expect(() => new RaftCore({ peers, random: Math.random, timing: { heartbeatMs: -1 } })).toThrow();
      peers.makeLeader(leaderOf(A, 10));
      expect(peers.leader).toMatchObject({ ip: A, state: 'LEADER', term: 10 });
    });
  });

  describe('a former leader', () => {
    test('becomes a follower when a heartbeat to it fails, and keeps its term', () => {
      const core = successor(rules);
      core.peers.update(leaderOf(B, 5));
      core.requestFailed(B, { type: 'vote', peer: candidate(A, 1) }, TIMEOUT, 0);
      expect(leadersOf(core.peers)).toEqual([A, B]);
      core.requestFailed(B, { type: 'beat', ...beat(A, core.self.term) }, TIMEOUT, 0);
      expect(core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 5 });
    });

    test('is not confused with a candidate, a removed member or the local node when a heartbeat fails', () => {
      const core = successor(rules);
      core.peers.update(candidate(C, 6));
      for (const ip of [C, 'removed', A]) core.requestFailed(ip, { type: 'beat', ...beat(A, 6) }, TIMEOUT, 0);
      expect([core.peers.get(C)?.state, core.self.state]).toEqual(['CANDIDATE', 'LEADER']);
    });

    test('is not confused with the current leader when a late heartbeat fails', () => {
      const core = successor(rules);
      core.receivedBeat(beat(B, 7), 1);
      core.requestFailed(B, { type: 'beat', ...beat(A, 6) }, TIMEOUT, 1);
      expect(leadersOf(core.peers)).toEqual([B]);
    });
  });
});

test('under the default rules, a winner marks the former leader as a follower without a request', () => {
  const core = successor('raftbeat');
  expect(core.peers.get(B)).toMatchObject({ state: 'FOLLOWER', term: 5 });
  expect(core.takeOutputs().filter(({ type }) => type === 'fetchPeer')).toEqual([]);
  core.receivedBeat(beat(C, 7), 1);
  expect(core.peers.state.leaderCount).toBe(1);
});

test("under the default rules, a winner ignores the former leader's reply to an earlier request", () => {
  const { peers } = observed('raftbeat');
  for (const leader of [leaderOf(B, 0), leaderOf(C, 0)]) peers.makeLeader(leader);
  win(peers);
  peers.receivedPeer(B, leaderOf(B, 0));
  expect(leadersOf(peers)).toEqual([A]);
});

test('under the Nacos rules, a winner leaves the former leader as it is, as Nacos does', () => {
  expect(leadersOf(successor('nacos').peers)).toEqual([A, B]);
});
