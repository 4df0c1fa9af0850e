import { describe, expect, test } from 'vitest';
import { RaftError } from '../../../../src/core/errors.ts';
import {
  changeMembers,
  decodeMembers,
  encodeMembers,
  type MemberChange,
  type StoredMember,
} from '../../../../src/core/registry/members.ts';
import { A, B, C, D, H, L, LEASE, peer } from '../../../support/core/cluster.ts';
import { beat, candidate, leaderOf, thrownBy } from '../../../support/core/helpers.ts';
import { ABC, disk, RegistryFixture, rev } from '../../../support/core/registry.ts';

const voter = (ip: string): StoredMember => ({ ip, priority: 1, observer: false });
const observer = (ip: string): StoredMember => ({ ip, priority: 1, observer: true });
const CHANGE = 77;
const ADD_D = { action: 'add', ip: D } as const;

/** Returns a leader of term 2 whose own empty batch, 2/1, is committed. */
function leader(members: readonly string[] = ABC): RegistryFixture {
  const fixture = new RegistryFixture({ members });
  fixture.lead();
  for (const ip of fixture.others) fixture.ack(ip, '2/1');
  return fixture;
}

function change(fixture: RegistryFixture, what: MemberChange, term = fixture.node.self.term): void {
  fixture.input(() =>
    fixture.node.core.changeMembers({ id: CHANGE, change: what, term }, fixture.cluster.now),
  );
}

/** Returns a leader that has added d:1 and committed the change as batch 2/2. */
function withD(): RegistryFixture {
  const fixture = leader();
  change(fixture, ADD_D);
  for (const ip of [B, C]) fixture.ack(ip, '2/2');
  expect(fixture.outcome(CHANGE)).toBe('ok 2');
  return fixture;
}

/**
 * Delivers a reply in which the learner `from` acknowledges a fresh heartbeat and the batches up to `match`.
 */
function learns(fixture: RegistryFixture, from: string, match: string): void {
  const reply = { ...peer(from, { term: 2 }), requestTerm: 2, sentAt: fixture.cluster.now, learner: 5 };
  const data = { ok: true, match: rev(match), base: rev(match), last: rev(match) };
  fixture.input(() => fixture.node.core.receivedBeatReply(from, { ...reply, data }, fixture.cluster.now));
}

/** Builds batch `2/1`, which contains a member list. */
const listed = (members: readonly StoredMember[]) => ({
  revision: rev('2/1'),
  ops: [{ key: 'raftbeat:members', value: encodeMembers(members), timestamp: 2 }],
});

/** Delivers a forwarded membership change and returns its outcome. */
function forwarded(
  fixture: RegistryFixture,
  id: number,
  what: MemberChange,
  forward = { process: 7, number: 1, term: 2 },
): string {
  const asked = { id, change: what, term: forward.term, forward };
  fixture.input(() => fixture.node.core.changeMembers(asked, fixture.cluster.now));
  return fixture.outcome(id);
}

describe('a forwarded membership change', () => {
  test('completes once it is committed, and duplicate requests get the same result', () => {
    const fixture = leader();
    expect([forwarded(fixture, 1, ADD_D), forwarded(fixture, 2, ADD_D)]).toEqual(['open', 'open']);
    for (const ip of [B, C]) fixture.ack(ip, '2/2');
    expect([1, 2].map((id) => fixture.outcome(id))).toEqual(['ok 2', 'ok 2']);
    expect(forwarded(fixture, 3, ADD_D)).toBe('ok 2');
  });

  test('stays rejected when it is resent, even if it would now be valid', () => {
    const fixture = leader();
    change(fixture, ADD_D);
    expect(forwarded(fixture, 1, { action: 'remove', ip: C })).toBe('BUSY');
    for (const ip of [B, C]) fixture.ack(ip, '2/2');
    expect([forwarded(fixture, 2, { action: 'remove', ip: C }), fixture.tail]).toEqual(['BUSY', '']);
  });

  test('fails with OUTCOME_UNKNOWN if the receiver is not the leader of the term in which the change was sent', () => {
    const fixture = leader();
    expect(forwarded(fixture, 1, ADD_D, { process: 7, number: 1, term: 1 })).toBe('OUTCOME_UNKNOWN');
    expect(forwarded(fixture, 2, ADD_D)).toBe('open');
    fixture.beat(9, '2/1');
    expect([2, 3].map((id) => (id === 2 ? fixture.outcome(id) : forwarded(fixture, id, ADD_D)))).toEqual([
      'OUTCOME_UNKNOWN',
      'OUTCOME_UNKNOWN',
    ]);
  });
});

describe('changeMembers', () => {
  const list = [voter(A), voter(B), observer(C)];

  test.each<[string, MemberChange, readonly StoredMember[]]>([
    ['appends a new member as an observer', ADD_D, [...list, observer(D)]],
    [
      'records the priority and the store id of a new member',
      { ...ADD_D, priority: 3, learner: 9 },
      [...list, { ip: D, priority: 3, observer: true, learner: 9 }],
    ],
    ['makes a promoted observer a voter', { action: 'promote', ip: C }, [voter(A), voter(B), voter(C)]],
    ['removes a voter', { action: 'remove', ip: A }, [voter(B), observer(C)]],
    ['removes an observer', { action: 'remove', ip: C }, [voter(A), voter(B)]],
  ])('%s', (_rule, what, expected) => {
    expect(changeMembers(list, what)).toEqual(expected);
  });

  test.each<[string, MemberChange]>([
    ['rejects adding an existing member', { action: 'add', ip: C }],
    ['rejects promoting a non-member', { action: 'promote', ip: D }],
    ['rejects removing a non-member', { action: 'remove', ip: D }],
    ['rejects promoting a voter', { action: 'promote', ip: B }],
  ])('%s', (_rule, what) => {
    expect(thrownBy(() => changeMembers(list, what)).code).toBe('BAD_TARGET');
  });

  test('cannot remove the last voter', () => {
    const last = () => changeMembers([voter(A), observer(B)], { action: 'remove', ip: A });
    expect(thrownBy(last).code).toBe('BAD_TARGET');
  });

  test('uses a member list format that survives encoding and decoding', () => {
    const all = [voter(A), observer(B), { ip: C, priority: 7, observer: true, learner: 0 }];
    expect(decodeMembers(encodeMembers(all))).toEqual(all);
    expect(Object.keys(decodeMembers(encodeMembers([voter(A)]))[0] ?? {})).not.toContain('learner');
  });
});

describe('a membership change', () => {
  test('mayChangeMembers() returns true only if the node can start the change now', () => {
    const fixture = leader();
    const may = (what: MemberChange) => fixture.node.core.mayChangeMembers(what);
    expect([may(ADD_D), may({ action: 'add', ip: C })]).toEqual([true, false]);
    change(fixture, ADD_D);
    expect(may({ action: 'remove', ip: B })).toBe(false);
    fixture.ack(B, '2/2');
    expect(may({ action: 'remove', ip: B })).toBe(true);
    fixture.beat(9, '2/2');
    expect(may({ action: 'remove', ip: B })).toBe(false);
  });

  test('takes effect when it is appended, but the caller gets the answer only after the commit', () => {
    const fixture = leader();
    change(fixture, ADD_D);
    expect([fixture.node.core.peers.ips, fixture.outcome(CHANGE)]).toEqual([[A, B, C, D], 'open']);
    fixture.ack(B, '2/2');
    expect(fixture.outcome(CHANGE)).toBe('ok 2');
  });

  test('is sent immediately to the followers and to the new member', () => {
    const fixture = leader();
    fixture.clearSent();
    change(fixture, ADD_D);
    for (const ip of [B, C, D]) expect(fixture.sentTo(ip).batches.at(-1)?.revision).toEqual(rev('2/2'));
    expect(fixture.sentTo(B).membersRevision).toEqual(rev('2/2'));
  });

  test('is rejected while another change is uncommitted', () => {
    const fixture = leader();
    change(fixture, ADD_D);
    expect(thrownBy(() => change(fixture, { action: 'remove', ip: C })).code).toBe('BUSY');
    fixture.ack(B, '2/2');
    change(fixture, { action: 'remove', ip: C });
    expect(fixture.node.core.peers.ips).toEqual([A, B, D]);
  });

  test('is rejected until the leader has committed a batch in the current term', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    expect(thrownBy(() => change(fixture, ADD_D)).code).toBe('BUSY');
    expect(fixture.node.core.peers.ips).toEqual(ABC);
  });

  test('fails with NOT_LEADER unless the node is the leader of the given term', () => {
    expect(thrownBy(() => change(new RegistryFixture(), ADD_D)).code).toBe('NOT_LEADER');
    expect(thrownBy(() => change(leader(), ADD_D, 1)).code).toBe('NOT_LEADER');
    expect(thrownBy(() => change(leader(), ADD_D, 3)).code).toBe('NOT_LEADER');
  });

  test('leaves the log unchanged if the change is rejected', () => {
    const fixture = leader();
    expect(thrownBy(() => change(fixture, { action: 'add', ip: B })).code).toBe('BAD_TARGET');
    expect(fixture.last).toBe('2/1');
  });

  test('is not appended if the leader would lose its lease under the new member list', () => {
    const fixture = leader();
    const heard = fixture.cluster.now;
    while (fixture.cluster.now + H < heard + LEASE) {
      fixture.cluster.run(H);
      fixture.ack(B);
    }
    fixture.clearSent();
    fixture.cluster.now = heard + LEASE;
    change(fixture, { action: 'remove', ip: B });
    expect([fixture.node.self.state, fixture.node.core.peers.ips]).toEqual(['LEADER', ABC]);
  });

  test('is reverted if its batch is truncated from the log', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([voter(A), voter(B)])]);
    expect(fixture.node.core.peers.ips).toEqual([A, B]);
    fixture.beat(3, '0/0', '3/1', { from: B });
    expect(fixture.node.core.peers.ips).toEqual(ABC);
  });

  test('survives a restart and overrides the members option', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([voter(A), voter(B), observer(D)])]);
    const again = fixture.cluster.restart(A);
    again.core.tick(fixture.cluster.now);
    expect(again.core.peers.members).toEqual([voter(A), voter(B), observer(D)]);
  });
});

describe('a new member', () => {
  test('does not count toward commits before its promotion', () => {
    const fixture = withD();
    const [id] = fixture.write({ key: 'k', value: '1' });
    fixture.ack(D, '2/3');
    expect(fixture.outcome(id)).toBe('open');
    fixture.ack(B, '2/3');
    expect(fixture.outcome(id)).toBe('ok 1');
  });

  test('can be promoted after it has caught up, and then counts toward the quorum', () => {
    const fixture = withD();
    fixture.ack(D, '2/2');
    change(fixture, { action: 'promote', ip: D });
    expect(fixture.node.core.peers.majorityCount()).toBe(3);
    fixture.ack(B, '2/3');
    expect(fixture.base).toBe('2/2');
    fixture.ack(D, '2/3');
    expect(fixture.base).toBe('2/3');
  });

  test('cannot be promoted until it has reported its replication progress', () => {
    expect(thrownBy(() => change(withD(), { action: 'promote', ip: D })).code).toBe('BUSY');
  });

  test('can be promoted when it is 100 batches behind, but not when it is 101 behind', () => {
    const fixture = withD();
    fixture.ack(D, '2/2');
    for (let n = 0; n < 101; n++) fixture.write({ key: 'k', value: '1' });
    fixture.ack(B, '2/103');
    expect(thrownBy(() => change(fixture, { action: 'promote', ip: D })).code).toBe('BUSY');
    expect(fixture.last).toBe('2/103');
    fixture.ack(D, '2/3');
    change(fixture, { action: 'promote', ip: D });
    expect(fixture.last).toBe('2/104');
  });

  test('can be promoted however many batches are uncommitted', () => {
    const fixture = withD();
    fixture.ack(D, '2/2');
    for (let n = 0; n < 101; n++) fixture.write({ key: 'k', value: '1' });
    change(fixture, { action: 'promote', ip: D });
    expect(fixture.last).toBe('2/104');
  });

  test('is not promoted after it has reported that it lost its store', () => {
    const fixture = withD();
    learns(fixture, D, '2/2');
    expect(thrownBy(() => change(fixture, { action: 'promote', ip: D })).code).toBe('BAD_TARGET');
    change(fixture, { action: 'remove', ip: D });
    expect(fixture.node.core.peers.ips).toEqual(ABC);
  });
});

describe('after a voter reports a lost store', () => {
  test('its acknowledgements do not count toward commits', () => {
    const fixture = leader();
    const [id] = fixture.write({ key: 'k', value: '1' });
    learns(fixture, B, '2/2');
    expect(fixture.outcome(id)).toBe('open');
    fixture.ack(C, '2/2');
    expect(fixture.outcome(id)).toBe('ok 1');
  });

  test("its replies do not renew the leader's lease", () => {
    const fixture = leader();
    const start = fixture.cluster.now;
    while (fixture.cluster.now < start + LEASE + H) {
      fixture.cluster.run(H);
      if (fixture.node.self.state === 'LEADER') learns(fixture, B, '2/1');
    }
    expect(fixture.node.core.isLeader(fixture.cluster.now)).toBe(false);
  });
});

describe('a leader that removes itself', () => {
  test('does not count itself toward the quorum that commits the removal', () => {
    const fixture = leader();
    change(fixture, { action: 'remove', ip: A });
    fixture.ack(B, '2/2');
    expect(fixture.outcome(CHANGE)).toBe('open');
    fixture.ack(C, '2/2');
    expect(fixture.outcome(CHANGE)).toBe('ok 2');
  });

  test('transfers leadership to another voter once the removal is committed', () => {
    const fixture = leader();
    change(fixture, { action: 'remove', ip: A });
    expect(fixture.node.self.state).toBe('LEADER');
    fixture.ack(B, '2/2');
    fixture.ack(C, '2/2');
    expect(fixture.node.self.state).toBe('FOLLOWER');
    expect(fixture.requests('transfer')).toHaveLength(1);
  });

  test('keeps its lease only while a quorum of the remaining voters replies', () => {
    const fixture = leader();
    change(fixture, { action: 'remove', ip: A });
    const start = fixture.cluster.now;
    while (fixture.cluster.now < start + LEASE + H) {
      fixture.cluster.run(H);
      if (fixture.node.self.state === 'LEADER') fixture.ack(B);
    }
    expect(fixture.node.core.isLeader(fixture.cluster.now)).toBe(false);
  });

  test('does not step down when an earlier write commits before the removal', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    change(fixture, { action: 'remove', ip: A });
    for (const ip of [B, C]) fixture.ack(ip, '2/2');
    expect([fixture.base, fixture.node.self.state]).toEqual(['2/2', 'LEADER']);
  });

  test('does not campaign after its removal', () => {
    const fixture = leader();
    change(fixture, { action: 'remove', ip: A });
    for (const ip of [B, C]) fixture.ack(ip, '2/2');
    fixture.clearSent();
    fixture.cluster.run(10 * L);
    expect(fixture.requests('vote')).toEqual([]);
  });
});

describe('a voter whose removal is uncommitted', () => {
  function leaving(members = [voter(B), voter(C)]): RegistryFixture {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed(members)]);
    fixture.clearSent();
    return fixture;
  }

  test('can still be elected, because it might be the only node with an up-to-date log', () => {
    const fixture = leaving();
    fixture.elect();
    expect(fixture.node.self).toMatchObject({ state: 'LEADER', term: 3 });
  });

  test('does not count its own vote', () => {
    const fixture = leaving([voter(B), voter(C), voter(D)]);
    fixture.cluster.runUntil(() => fixture.requests('vote').length > 0);
    const { round = 0 } = fixture.requests('vote').at(-1) ?? {};
    const grant = { ...peer(B, { term: 2 }), granted: true, round };
    fixture.input(() => fixture.node.core.receivedVoteReply(B, grant, fixture.cluster.now));
    expect(fixture.node.self.state).toBe('FOLLOWER');
    fixture.input(() => fixture.node.core.receivedVoteReply(C, { ...grant, ip: C }, fixture.cluster.now));
    expect(fixture.node.self).toMatchObject({ state: 'CANDIDATE', term: 3 });
  });

  test('stops campaigning once the removal commits', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([voter(B), voter(C)])], { committed: '2/1' });
    fixture.cluster.run(10 * L);
    expect(fixture.requests('vote')).toEqual([]);
  });
});

describe('an observer', () => {
  /**
   * Returns a node that is an observer in its own member list. Enough time has passed that it no longer
   * withholds votes.
   */
  function observing(): RegistryFixture {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([observer(A), voter(B), voter(C)])], { committed: '2/1' });
    fixture.cluster.run(2 * L);
    return fixture;
  }

  test.each([
    { known: '2/2', granted: true },
    { known: '2/1', granted: false },
    { known: undefined, granted: false },
  ])(
    'votes only if the candidate has a newer member list (list revision: $known, granted: $granted)',
    ({ known, granted }) => {
      const news = known === undefined ? {} : { membersRevision: rev(known) };
      const vote = { peer: candidate(B, 3), revision: rev('2/2'), ...news };
      for (const round of [{ preVote: true, round: 1 }, {}]) {
        const fixture = observing();
        const reply = fixture.input(() =>
          fixture.node.core.receivedVote({ ...vote, ...round }, fixture.cluster.now),
        );
        expect(reply.granted).toBe(granted);
      }
    },
  );

  test('does not campaign', () => {
    const fixture = observing();
    fixture.cluster.run(10 * L);
    expect(fixture.requests('vote')).toEqual([]);
  });
});

describe('when a voter knows a candidate only as an observer', () => {
  /**
   * Returns a function that sends node A a vote request from node D. Node A's member list shows node D as an
   * observer. The request carries `known` as its member list revision.
   */
  function asked(known: string | undefined, round: object): () => boolean {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([...ABC.map(voter), observer(D)])], { committed: '2/1' });
    fixture.cluster.run(2 * L);
    const news = known === undefined ? {} : { membersRevision: rev(known) };
    const vote = { peer: candidate(D, 3), revision: rev('2/2'), ...news, ...round };
    return () => fixture.input(() => fixture.node.core.receivedVote(vote, fixture.cluster.now)).granted;
  }

  test.each([[{ preVote: true, round: 1 }], [{}]])(
    'the vote is granted if the candidate has a newer member list (extra request fields: %j)',
    (round) => {
      expect(asked('2/2', round)()).toBe(true);
    },
  );

  test.each([['2/1'], [undefined]])(
    'the vote request is rejected unless the candidate has a newer member list (list revision: %s)',
    (known) => {
      expect(thrownBy(asked(known, {})).code).toBe('NOT_A_VOTER');
    },
  );
});

describe('a peer of another cluster', () => {
  test('is not accepted as the leader, even with a newer member list', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed(ABC.map(voter))], { committed: '2/1' });
    const { core } = fixture.node;
    const data = { prev: rev('0/0'), batches: [], committed: rev('0/0'), membersRevision: rev('9/9') };
    const foreign = { ...candidate(D, 9), state: 'LEADER' } as const;
    const beat = { peer: foreign, datums: [], leaderTimeoutMs: L, sentAt: 1, data };
    const take = () => fixture.input(() => core.receivedBeat(beat, fixture.cluster.now));
    expect(thrownBy(take).code).toBe('UNKNOWN_PEER');
    expect(fixture.node.leader).toBe(B);
  });

  test('cannot depose the leader by sending an error reply with a higher term', () => {
    const fixture = new RegistryFixture();
    const term = fixture.lead();
    const [request] = fixture.requests('beat', B);
    const error = new RaftError('UNKNOWN_PEER', 'can not find peer', { term: 99 });
    fixture.input(() => fixture.node.core.requestFailed(B, request!, error, fixture.cluster.now));
    expect(fixture.node.self).toMatchObject({ state: 'LEADER', term });
  });
});

describe("while a member's removal is uncommitted", () => {
  /** Returns a follower whose leader, c:1, has appended the removal of `ip`. */
  function without(ip: string, committed = '0/0'): RegistryFixture {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed(ABC.filter((other) => other !== ip).map(voter))], { committed, from: C });
    return fixture;
  }

  const ask = (fixture: RegistryFixture, ip: string, more: object) =>
    fixture.input(() =>
      fixture.node.core.receivedVote(
        { peer: candidate(ip, 3), revision: rev('2/2'), membersRevision: rev('0/0'), ...more },
        fixture.cluster.now,
      ),
    );

  test('followers still accept that member as the leader', () => {
    const fixture = without(B);
    expect(fixture.beat(3, '0/0', '3/1').ok).toBe(true);
    expect(fixture.node.leader).toBe(B);
    expect(fixture.node.core.peers.ips).toEqual(ABC);
  });

  test.each([[{ preVote: true, round: 1 }], [{}]])(
    'that member can still receive pre-votes and votes (extra request fields: %j)',
    (more) => {
      const fixture = without(B);
      fixture.cluster.run(2 * L);
      expect(ask(fixture, B, more).granted).toBe(true);
    },
  );

  test.each([[{ preVote: true, round: 1 }], [{}]])(
    'that member can still grant pre-votes and votes (extra request fields: %j)',
    (more) => {
      const fixture = without(A);
      fixture.cluster.run(2 * L);
      expect(ask(fixture, B, more).granted).toBe(true);
    },
  );

  test('a heartbeat from a node that was never a member is still rejected', () => {
    expect(thrownBy(() => without(B).beat(3, '0/0', '3/1', { from: D })).code).toBe('UNKNOWN_PEER');
  });

  test("followers reject that member's heartbeats with UNKNOWN_PEER as soon as the removal commits", () => {
    expect(thrownBy(() => without(B, '2/1').beat(3, '0/0', '3/1')).code).toBe('UNKNOWN_PEER');
  });

  test('followers accept that member as the leader even if it was only recently added', () => {
    const fixture = without(B);
    const back = listed([voter(A), voter(C), voter(D)]);
    const gone = { ...listed([voter(A), voter(C)]), revision: rev('2/3') };
    fixture.beat(2, '2/1', [{ ...back, revision: rev('2/2') }, gone], { from: C });
    expect(fixture.beat(3, '2/2', '3/3', { from: D }).ok).toBe(true);
    expect(fixture.node.core.peers.ips).toEqual([A, C, D]);
  });
});

describe('a leader whose removal is committed', () => {
  test('gets NOT_A_VOTER when it requests a vote', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(2, '0/0', [listed([voter(A), voter(C)])], { committed: '2/1' });
    fixture.cluster.run(2 * L);
    const vote = { peer: candidate(B, 3), revision: rev('2/2'), membersRevision: rev('2/1') };
    const refused = thrownBy(() =>
      fixture.input(() => fixture.node.core.receivedVote(vote, fixture.cluster.now)),
    );
    expect(refused.code).toBe('NOT_A_VOTER');
  });
});

describe('an unknown peer', () => {
  const news = { membersRevision: rev('2/1') };
  const data = { prev: rev('0/0'), batches: [], committed: rev('0/0') };

  test('is accepted as the leader if its member list is newer', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.input(() =>
      fixture.node.core.receivedBeat(beat(D, 2, { data: { ...data, ...news } }), fixture.cluster.now),
    );
    expect(fixture.node.leader).toBe(D);
  });

  test('can still report its state if it used to be the leader', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    const { core } = fixture.node;
    fixture.input(() => core.receivedBeat(beat(D, 2, { data: { ...data, ...news } }), fixture.cluster.now));
    fixture.beat(3, '0/0');
    fixture.input(() => core.receivedPeer(D, peer(D, { term: 3, voteFor: B }), fixture.cluster.now));
    expect(core.peers.get(D)).toMatchObject({ state: 'FOLLOWER', voteFor: B });
  });

  test("is granted a vote if its member list is newer than the voter's", () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    const vote = { peer: candidate(D, 2), ...news };
    expect(fixture.input(() => fixture.node.core.receivedVote(vote, fixture.cluster.now)).granted).toBe(true);
  });

  test.each(['0/0', undefined])(
    'is denied a vote unless it has a newer member list (list revision: %s)',
    (known) => {
      const fixture = new RegistryFixture({ stored: disk(1) });
      const vote = { peer: candidate(D, 2), ...(known === undefined ? {} : { membersRevision: rev(known) }) };
      const refused = thrownBy(() =>
        fixture.input(() => fixture.node.core.receivedVote(vote, fixture.cluster.now)),
      );
      expect(refused.code).toBe('UNKNOWN_PEER');
    },
  );

  test('cannot transfer leadership', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    const order = { peer: leaderOf(D, 1) };
    const refused = thrownBy(() =>
      fixture.input(() => fixture.node.core.receivedTransfer(order, fixture.cluster.now)),
    );
    expect(refused.code).toBe('UNKNOWN_PEER');
  });
});

describe('a candidate', () => {
  test('includes the revision of its member list in pre-vote and vote requests', () => {
    const fixture = new RegistryFixture({ stored: disk(1, [listed([voter(A), voter(B), voter(C)])]) });
    fixture.elect();
    for (const preVote of [true, undefined]) {
      const asked = fixture.requests('vote').find((vote) => vote.preVote === preVote);
      expect(asked?.membersRevision).toEqual(rev('2/1'));
    }
  });
});

describe('with sendBeatOnly, the heartbeats of an idle leader carry data', () => {
  /** Returns a leader that has added d:1, and has not heard from it. */
  function quiet(): RegistryFixture {
    const fixture = withD();
    fixture.node.core.sendBeatOnly = true;
    fixture.cluster.run(2 * H);
    return fixture;
  }

  function sendsData(fixture: RegistryFixture): boolean {
    fixture.clearSent();
    fixture.cluster.run(H);
    return fixture.requests('beat', B).some(({ data }) => data !== undefined);
  }

  test('while a running follower lacks the member list', () => {
    const fixture = quiet();
    expect(sendsData(fixture)).toBe(false);
    fixture.ack(D, '2/1');
    expect(sendsData(fixture)).toBe(true);
    fixture.ack(D, '2/2');
    expect(sendsData(fixture)).toBe(false);
  });

  test('while a voter that has caught up awaits readmission', () => {
    const fixture = quiet();
    learns(fixture, C, '2/2');
    expect(sendsData(fixture)).toBe(true);
  });
});
