import { describe, expect, test } from 'vitest';
import { RaftError } from '../../../../src/core/errors.js';
import {
  changeMembers,
  decodeMembers,
  encodeMembers,
  type MemberChange,
  type StoredMember,
} from '../../../../src/core/registry/members.js';
import { A, B, C, D, H, L, LEASE, peer } from '../../../support/core/cluster.js';
import { beat, candidate, leaderOf, refusal } from '../../../support/core/helpers.js';
import { ABC, disk, RegistryFixture, rev } from '../../../support/core/registry.js';

const voter = (ip: string): StoredMember => ({ ip, priority: 1, observer: false });
const observer = (ip: string): StoredMember => ({ ip, priority: 1, observer: true });
const CHANGE = 77;
const ADD_D = { action: 'add', ip: D } as const;

/** A leader of term 2 whose own empty batch, 2/1, is committed. */
function leader(members: readonly string[] = ABC): RegistryFixture {
  const bench = new RegistryFixture({ members });
  bench.lead();
  for (const ip of bench.others) bench.ack(ip, '2/1');
  return bench;
}

function change(bench: RegistryFixture, what: MemberChange, term = bench.host.self.term): void {
  bench.give(() => bench.host.core.changeMembers({ id: CHANGE, change: what, term }, bench.cluster.now));
}

/** Adds d:1 and has that committed, as batch 2/2. */
function withD(): RegistryFixture {
  const bench = leader();
  change(bench, ADD_D);
  for (const ip of [B, C]) bench.ack(ip, '2/2');
  expect(bench.told(CHANGE)).toBe('ok 2');
  return bench;
}

/** The learner `from` acknowledges a fresh heartbeat and the batches up to `match`. */
function learns(bench: RegistryFixture, from: string, match: string): void {
  const reply = { ...peer(from, { term: 2 }), requestTerm: 2, sentAt: bench.cluster.now, learner: 5 };
  const data = { ok: true, match: rev(match), base: rev(match), last: rev(match) };
  bench.give(() => bench.host.core.receivedBeatReply(from, { ...reply, data }, bench.cluster.now));
}

/** Batch `2/1`, containing a member list. */
const listed = (members: readonly StoredMember[]) => ({
  revision: rev('2/1'),
  ops: [{ key: 'raftbeat:members', value: encodeMembers(members), timestamp: 2 }],
});

/** Delivers a forwarded membership change and returns its outcome. */
function forwarded(
  bench: RegistryFixture,
  id: number,
  what: MemberChange,
  forward = { process: 7, number: 1, term: 2 },
): string {
  const asked = { id, change: what, term: forward.term, forward };
  bench.give(() => bench.host.core.changeMembers(asked, bench.cluster.now));
  return bench.told(id);
}

describe('a forwarded membership change', () => {
  test('completes on commit, and duplicates get the same result', () => {
    const bench = leader();
    expect([forwarded(bench, 1, ADD_D), forwarded(bench, 2, ADD_D)]).toEqual(['open', 'open']);
    for (const ip of [B, C]) bench.ack(ip, '2/2');
    expect([1, 2].map((id) => bench.told(id))).toEqual(['ok 2', 'ok 2']);
    expect(forwarded(bench, 3, ADD_D)).toBe('ok 2');
  });

  test('stays rejected even if a duplicate would now be valid', () => {
    const bench = leader();
    change(bench, ADD_D);
    expect(forwarded(bench, 1, { action: 'remove', ip: C })).toBe('BUSY');
    for (const ip of [B, C]) bench.ack(ip, '2/2');
    expect([forwarded(bench, 2, { action: 'remove', ip: C }), bench.tail]).toEqual(['BUSY', '']);
  });

  test('is not definitively rejected by a process that is not the leader of its term', () => {
    const bench = leader();
    expect(forwarded(bench, 1, ADD_D, { process: 7, number: 1, term: 1 })).toBe('OUTCOME_UNKNOWN');
    expect(forwarded(bench, 2, ADD_D)).toBe('open');
    bench.beat(9, '2/1');
    expect([2, 3].map((id) => (id === 2 ? bench.told(id) : forwarded(bench, id, ADD_D)))).toEqual([
      'OUTCOME_UNKNOWN',
      'OUTCOME_UNKNOWN',
    ]);
  });
});

describe('changeMembers', () => {
  const list = [voter(A), voter(B), observer(C)];

  test.each<[string, MemberChange, readonly StoredMember[]]>([
    ['a new member comes last, as an observer', ADD_D, [...list, observer(D)]],
    [
      'a new member keeps its priority and store id',
      { ...ADD_D, priority: 3, learner: 9 },
      [...list, { ip: D, priority: 3, observer: true, learner: 9 }],
    ],
    ['a promoted observer votes', { action: 'promote', ip: C }, [voter(A), voter(B), voter(C)]],
    ['a voter is removed', { action: 'remove', ip: A }, [voter(B), observer(C)]],
    ['an observer is removed', { action: 'remove', ip: C }, [voter(A), voter(B)]],
  ])('%s', (_rule, what, expected) => {
    expect(changeMembers(list, what)).toEqual(expected);
  });

  test.each<[string, MemberChange]>([
    ['a member cannot be added', { action: 'add', ip: C }],
    ['a non-member cannot be promoted', { action: 'promote', ip: D }],
    ['a non-member cannot be removed', { action: 'remove', ip: D }],
    ['a voter cannot be promoted', { action: 'promote', ip: B }],
  ])('%s', (_rule, what) => {
    expect(refusal(() => changeMembers(list, what)).code).toBe('BAD_TARGET');
  });

  test('cannot remove the last voter', () => {
    const last = () => changeMembers([voter(A), observer(B)], { action: 'remove', ip: A });
    expect(refusal(last).code).toBe('BAD_TARGET');
  });

  test('a member list survives encoding and decoding', () => {
    const all = [voter(A), observer(B), { ip: C, priority: 7, observer: true, learner: 0 }];
    expect(decodeMembers(encodeMembers(all))).toEqual(all);
    expect(Object.keys(decodeMembers(encodeMembers([voter(A)]))[0] ?? {})).not.toContain('learner');
  });
});

describe('a membership change', () => {
  test('mayChangeMembers requires a leader, no pending change and a valid target', () => {
    const bench = leader();
    const may = (what: MemberChange) => bench.host.core.mayChangeMembers(what);
    expect([may(ADD_D), may({ action: 'add', ip: C })]).toEqual([true, false]);
    change(bench, ADD_D);
    expect(may({ action: 'remove', ip: B })).toBe(false);
    bench.ack(B, '2/2');
    expect(may({ action: 'remove', ip: B })).toBe(true);
    bench.beat(9, '2/2');
    expect(may({ action: 'remove', ip: B })).toBe(false);
  });

  test('is in effect as soon as it is appended, and answered when it is committed', () => {
    const bench = leader();
    change(bench, ADD_D);
    expect([bench.host.core.peers.ips, bench.told(CHANGE)]).toEqual([[A, B, C, D], 'open']);
    bench.ack(B, '2/2');
    expect(bench.told(CHANGE)).toBe('ok 2');
  });

  test('goes to the followers, and to the new member, at once', () => {
    const bench = leader();
    bench.forget();
    change(bench, ADD_D);
    for (const ip of [B, C, D]) expect(bench.sentTo(ip).batches.at(-1)?.revision).toEqual(rev('2/2'));
    expect(bench.sentTo(B).membersRevision).toEqual(rev('2/2'));
  });

  test('is rejected while another is not committed', () => {
    const bench = leader();
    change(bench, ADD_D);
    expect(refusal(() => change(bench, { action: 'remove', ip: C })).code).toBe('BUSY');
    bench.ack(B, '2/2');
    change(bench, { action: 'remove', ip: C });
    expect(bench.host.core.peers.ips).toEqual([A, B, D]);
  });

  test('is rejected before a batch of this leadership is committed', () => {
    const bench = new RegistryFixture();
    bench.lead();
    expect(refusal(() => change(bench, ADD_D)).code).toBe('BUSY');
    expect(bench.host.core.peers.ips).toEqual(ABC);
  });

  test('is rejected by a peer that does not lead, and by the leader of another term', () => {
    expect(refusal(() => change(new RegistryFixture(), ADD_D)).code).toBe('NOT_LEADER');
    expect(refusal(() => change(leader(), ADD_D, 1)).code).toBe('NOT_LEADER');
    expect(refusal(() => change(leader(), ADD_D, 3)).code).toBe('NOT_LEADER');
  });

  test('appends nothing if rejected', () => {
    const bench = leader();
    expect(refusal(() => change(bench, { action: 'add', ip: B })).code).toBe('BAD_TARGET');
    expect(bench.last).toBe('2/1');
  });

  test('is not appended if it would cost the lease its quorum', () => {
    const bench = leader();
    const heard = bench.cluster.now;
    while (bench.cluster.now + H < heard + LEASE) {
      bench.cluster.run(H);
      bench.ack(B);
    }
    bench.forget();
    bench.cluster.now = heard + LEASE;
    change(bench, { action: 'remove', ip: B });
    expect([bench.host.self.state, bench.host.core.peers.ips]).toEqual(['LEADER', ABC]);
  });

  test('is reverted by truncation', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([voter(A), voter(B)])]);
    expect(bench.host.core.peers.ips).toEqual([A, B]);
    bench.beat(3, '0/0', '3/1', { from: B });
    expect(bench.host.core.peers.ips).toEqual(ABC);
  });

  test('survives a restart and overrides the members option', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([voter(A), voter(B), observer(D)])]);
    const again = bench.cluster.restart(A);
    again.core.tick(bench.cluster.now);
    expect(again.core.peers.members).toEqual([voter(A), voter(B), observer(D)]);
  });
});

describe('a new member', () => {
  test('does not count toward commits before its promotion', () => {
    const bench = withD();
    const [id] = bench.write({ key: 'k', value: '1' });
    bench.ack(D, '2/3');
    expect(bench.told(id)).toBe('open');
    bench.ack(B, '2/3');
    expect(bench.told(id)).toBe('ok 1');
  });

  test('can be promoted once caught up, and then counts', () => {
    const bench = withD();
    bench.ack(D, '2/2');
    change(bench, { action: 'promote', ip: D });
    expect(bench.host.core.peers.majorityCount()).toBe(3);
    bench.ack(B, '2/3');
    expect(bench.base).toBe('2/2');
    bench.ack(D, '2/3');
    expect(bench.base).toBe('2/3');
  });

  test('cannot be promoted before reporting progress', () => {
    expect(refusal(() => change(withD(), { action: 'promote', ip: D })).code).toBe('BUSY');
  });

  test('can be promoted 100 batches behind, but not 101', () => {
    const bench = withD();
    bench.ack(D, '2/2');
    for (let n = 0; n < 101; n++) bench.write({ key: 'k', value: '1' });
    bench.ack(B, '2/103');
    expect(refusal(() => change(bench, { action: 'promote', ip: D })).code).toBe('BUSY');
    expect(bench.last).toBe('2/103');
    bench.ack(D, '2/3');
    change(bench, { action: 'promote', ip: D });
    expect(bench.last).toBe('2/104');
  });

  test('is not promoted after it has reported that it lost its store', () => {
    const bench = withD();
    learns(bench, D, '2/2');
    expect(refusal(() => change(bench, { action: 'promote', ip: D })).code).toBe('BAD_TARGET');
    change(bench, { action: 'remove', ip: D });
    expect(bench.host.core.peers.ips).toEqual(ABC);
  });
});

describe('a voter that reports that it lost its store', () => {
  test('does not count toward commits', () => {
    const bench = leader();
    const [id] = bench.write({ key: 'k', value: '1' });
    learns(bench, B, '2/2');
    expect(bench.told(id)).toBe('open');
    bench.ack(C, '2/2');
    expect(bench.told(id)).toBe('ok 1');
  });

  test('does not count toward the lease', () => {
    const bench = leader();
    const start = bench.cluster.now;
    while (bench.cluster.now < start + LEASE + H) {
      bench.cluster.run(H);
      if (bench.host.self.state === 'LEADER') learns(bench, B, '2/1');
    }
    expect(bench.host.core.isLeader(bench.cluster.now)).toBe(false);
  });
});

describe('a leader that removes itself', () => {
  test('does not count itself: neither for the commit nor for its lease', () => {
    const bench = leader();
    change(bench, { action: 'remove', ip: A });
    bench.ack(B, '2/2');
    expect(bench.told(CHANGE)).toBe('open');
    bench.ack(C, '2/2');
    expect(bench.told(CHANGE)).toBe('ok 2');
  });

  test('leads until the removal commits, then transfers to the most up-to-date voter', () => {
    const bench = leader();
    change(bench, { action: 'remove', ip: A });
    expect(bench.host.self.state).toBe('LEADER');
    bench.ack(B, '2/2');
    bench.ack(C, '2/2');
    expect(bench.host.self.state).toBe('FOLLOWER');
    expect(bench.requests('transfer')).toHaveLength(1);
  });

  test('needs a full quorum of other voters for its lease', () => {
    const bench = leader();
    change(bench, { action: 'remove', ip: A });
    const start = bench.cluster.now;
    while (bench.cluster.now < start + LEASE + H) {
      bench.cluster.run(H);
      if (bench.host.self.state === 'LEADER') bench.ack(B);
    }
    expect(bench.host.core.isLeader(bench.cluster.now)).toBe(false);
  });

  test('keeps leading when only earlier writes commit', () => {
    const bench = leader();
    bench.write({ key: 'k', value: '1' });
    change(bench, { action: 'remove', ip: A });
    for (const ip of [B, C]) bench.ack(ip, '2/2');
    expect([bench.base, bench.host.self.state]).toEqual(['2/2', 'LEADER']);
  });

  test('does not campaign after its removal', () => {
    const bench = leader();
    change(bench, { action: 'remove', ip: A });
    for (const ip of [B, C]) bench.ack(ip, '2/2');
    bench.forget();
    bench.cluster.run(10 * L);
    expect(bench.requests('vote')).toEqual([]);
  });
});

describe('a voter whose removal is uncommitted', () => {
  function leaving(members = [voter(B), voter(C)]): RegistryFixture {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed(members)]);
    bench.forget();
    return bench;
  }

  test('may be elected, because it may be the only one with enough data', () => {
    const bench = leaving();
    bench.elect();
    expect(bench.host.self).toMatchObject({ state: 'LEADER', term: 3 });
  });

  test('does not count its own vote', () => {
    const bench = leaving([voter(B), voter(C), voter(D)]);
    bench.cluster.runUntil(() => bench.requests('vote').length > 0);
    const { round = 0 } = bench.requests('vote').at(-1) ?? {};
    const grant = { ...peer(B, { term: 2 }), granted: true, round };
    bench.give(() => bench.host.core.receivedVoteReply(B, grant, bench.cluster.now));
    expect(bench.host.self.state).toBe('FOLLOWER');
    bench.give(() => bench.host.core.receivedVoteReply(C, { ...grant, ip: C }, bench.cluster.now));
    expect(bench.host.self).toMatchObject({ state: 'CANDIDATE', term: 3 });
  });

  test('stops campaigning once the removal commits', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([voter(B), voter(C)])], { committed: '2/1' });
    bench.cluster.run(10 * L);
    expect(bench.requests('vote')).toEqual([]);
  });
});

describe('an observer that may have been promoted', () => {
  /** A node that lists itself as an observer, with an expired promise. */
  function observing(): RegistryFixture {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([observer(A), voter(B), voter(C)])], { committed: '2/1' });
    bench.cluster.run(2 * L);
    return bench;
  }

  test.each([
    { known: '2/2', granted: true },
    { known: '2/1', granted: false },
    { known: undefined, granted: false },
  ])('grants a vote to a candidate with member list $known: $granted', ({ known, granted }) => {
    const news = known === undefined ? {} : { membersRevision: rev(known) };
    const vote = { peer: candidate(B, 3), revision: rev('2/2'), ...news };
    for (const round of [{ preVote: true, round: 1 }, {}]) {
      const bench = observing();
      const reply = bench.give(() => bench.host.core.receivedVote({ ...vote, ...round }, bench.cluster.now));
      expect(reply.granted).toBe(granted);
    }
  });

  test('does not campaign', () => {
    const bench = observing();
    bench.cluster.run(10 * L);
    expect(bench.requests('vote')).toEqual([]);
  });
});

describe('a candidate known locally as an observer', () => {
  /** D, which A lists as an observer, requests A's vote with the member list revision `known`. */
  function asked(known: string | undefined, round: object): () => boolean {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([...ABC.map(voter), observer(D)])], { committed: '2/1' });
    bench.cluster.run(2 * L);
    const news = known === undefined ? {} : { membersRevision: rev(known) };
    const vote = { peer: candidate(D, 3), revision: rev('2/2'), ...news, ...round };
    return () => bench.give(() => bench.host.core.receivedVote(vote, bench.cluster.now)).granted;
  }

  test.each([[{ preVote: true, round: 1 }], [{}]])(
    'receives the vote if its member list is newer: %j',
    (round) => {
      expect(asked('2/2', round)()).toBe(true);
    },
  );

  test.each([['2/1'], [undefined]])('is rejected if its member list revision is %s', (known) => {
    expect(refusal(asked(known, {})).code).toBe('NOT_A_VOTER');
  });
});

describe('a peer of another cluster', () => {
  test('cannot capture a follower, even as a leader with a newer list', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed(ABC.map(voter))], { committed: '2/1' });
    const { core } = bench.host;
    const data = { prev: rev('0/0'), batches: [], committed: rev('0/0'), membersRevision: rev('9/9') };
    const foreign = { ...candidate(D, 9), state: 'LEADER' } as const;
    const beat = { peer: foreign, datums: [], leaderTimeoutMs: L, sentAt: 1, data };
    const take = () => bench.give(() => core.receivedBeat(beat, bench.cluster.now));
    expect(refusal(take).code).toBe('UNKNOWN_PEER');
    expect(bench.host.leader).toBe(B);
  });

  test('cannot depose the leader with the term in its rejection', () => {
    const bench = new RegistryFixture();
    const term = bench.lead();
    const [request] = bench.requests('beat', B);
    const error = new RaftError('UNKNOWN_PEER', 'can not find peer', { term: 99 });
    bench.give(() => bench.host.core.requestFailed(B, request!, error, bench.cluster.now));
    expect(bench.host.self).toMatchObject({ state: 'LEADER', term });
  });
});

describe('a peer omitted by an uncommitted member list', () => {
  /** A follower of c:1, which has begun to remove `ip`. */
  function without(ip: string, committed = '0/0'): RegistryFixture {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed(ABC.filter((other) => other !== ip).map(voter))], { committed, from: C });
    return bench;
  }

  const ask = (bench: RegistryFixture, ip: string, more: object) =>
    bench.give(() =>
      bench.host.core.receivedVote(
        { peer: candidate(ip, 3), revision: rev('2/2'), membersRevision: rev('0/0'), ...more },
        bench.cluster.now,
      ),
    );

  test('is accepted as leader, and restored when the change is truncated', () => {
    const bench = without(B);
    expect(bench.beat(3, '0/0', '3/1').ok).toBe(true);
    expect(bench.host.leader).toBe(B);
    expect(bench.host.core.peers.ips).toEqual(ABC);
  });

  test.each([[{ preVote: true, round: 1 }], [{}]])('gets votes: %j', (more) => {
    const bench = without(B);
    bench.cluster.run(2 * L);
    expect(ask(bench, B, more).granted).toBe(true);
  });

  test.each([[{ preVote: true, round: 1 }], [{}]])('grants votes: %j', (more) => {
    const bench = without(A);
    bench.cluster.run(2 * L);
    expect(ask(bench, B, more).granted).toBe(true);
  });

  test('is still rejected if it is on neither list', () => {
    expect(refusal(() => without(B).beat(3, '0/0', '3/1', { from: D })).code).toBe('UNKNOWN_PEER');
  });

  test('is rejected once the change commits', () => {
    expect(refusal(() => without(B, '2/1').beat(3, '0/0', '3/1')).code).toBe('UNKNOWN_PEER');
  });

  test('is accepted if another uncommitted list includes it', () => {
    const bench = without(B);
    const back = listed([voter(A), voter(C), voter(D)]);
    const gone = { ...listed([voter(A), voter(C)]), revision: rev('2/3') };
    bench.beat(2, '2/1', [{ ...back, revision: rev('2/2') }, gone], { from: C });
    expect(bench.beat(3, '2/2', '3/3', { from: D }).ok).toBe(true);
    expect(bench.host.core.peers.ips).toEqual([A, C, D]);
  });
});

describe('a leader whose removal is committed', () => {
  test('is still known to its followers, but gets no votes', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.beat(2, '0/0', [listed([voter(A), voter(C)])], { committed: '2/1' });
    bench.cluster.run(2 * L);
    const vote = { peer: candidate(B, 3), revision: rev('2/2'), membersRevision: rev('2/1') };
    const refused = refusal(() => bench.give(() => bench.host.core.receivedVote(vote, bench.cluster.now)));
    expect(refused.code).toBe('NOT_A_VOTER');
  });
});

describe('an unknown peer', () => {
  const news = { membersRevision: rev('2/1') };
  const data = { prev: rev('0/0'), batches: [], committed: rev('0/0') };

  test('is accepted with a newer member list', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    bench.give(() =>
      bench.host.core.receivedBeat(beat(D, 2, { data: { ...data, ...news } }), bench.cluster.now),
    );
    expect(bench.host.leader).toBe(D);
  });

  test('has its state fetched and recorded as a former leader', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    const { core } = bench.host;
    bench.give(() => core.receivedBeat(beat(D, 2, { data: { ...data, ...news } }), bench.cluster.now));
    bench.beat(3, '0/0');
    bench.give(() => core.receivedPeer(D, peer(D, { term: 3, voteFor: B }), bench.cluster.now));
    expect(core.peers.get(D)).toMatchObject({ state: 'FOLLOWER', voteFor: B });
  });

  test('receives a vote with a newer member list', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    const vote = { peer: candidate(D, 2), ...news };
    expect(bench.give(() => bench.host.core.receivedVote(vote, bench.cluster.now)).granted).toBe(true);
  });

  test.each(['0/0', undefined])('is rejected without a newer member list: %s', (known) => {
    const bench = new RegistryFixture({ stored: disk(1) });
    const vote = { peer: candidate(D, 2), ...(known === undefined ? {} : { membersRevision: rev(known) }) };
    const refused = refusal(() => bench.give(() => bench.host.core.receivedVote(vote, bench.cluster.now)));
    expect(refused.code).toBe('UNKNOWN_PEER');
  });

  test('cannot transfer leadership, because transfers carry no member list revision', () => {
    const bench = new RegistryFixture({ stored: disk(1) });
    const order = { peer: leaderOf(D, 1) };
    const refused = refusal(() =>
      bench.give(() => bench.host.core.receivedTransfer(order, bench.cluster.now)),
    );
    expect(refused.code).toBe('UNKNOWN_PEER');
  });
});

describe('a candidate', () => {
  test('sends its member list revision in pre-votes and votes', () => {
    const bench = new RegistryFixture({ stored: disk(1, [listed([voter(A), voter(B), voter(C)])]) });
    bench.elect();
    for (const preVote of [true, undefined]) {
      const asked = bench.requests('vote').find((vote) => vote.preVote === preVote);
      expect(asked?.membersRevision).toEqual(rev('2/1'));
    }
  });
});
