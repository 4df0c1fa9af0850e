import { type PeerReply, RaftCore, type RaftCoreOptions, RaftPeerSet, Registry } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { joinPhase } from '../../../../src/core/joining/joining.ts';
import { A, B, C, D, E, L, peer, TIMING } from '../../../support/core/cluster.ts';
import { beat, candidate } from '../../../support/core/helpers.ts';

const TRIP = TIMING.requestTimeoutMs;
const ID = 2 ** 46;
const FOUNDER = { term: 0, voteFor: A, promisedMs: L };
const registry: RaftCoreOptions['registry'] = (host) => new Registry(host);

/** Starts a:1 at time 0. */
function start(options: Partial<RaftCoreOptions>, members = [A, B, C]) {
  const peers = new RaftPeerSet({ local: A, members });
  const core = new RaftCore({ peers, random: () => 0.25, timing: TIMING, ...options });
  core.tick(0);
  const reply = (from: string, now: number, fields: Partial<PeerReply> = {}) =>
    core.receivedPeer(from, { ...peer(from), id: ID, empty: false, ...fields }, now);
  /** Fires the timers that are due at `now`, and returns the peers that the node queries. */
  const queries = (now: number) => {
    core.takeOutputs();
    core.tick(now);
    return core.takeOutputs().flatMap((output) => (output.type === 'fetchPeer' ? output.from : []));
  };
  return { core, reply, queries };
}

const EMPTY = { empty: true, rejoinId: 5 };

describe('a node that is forming a new cluster', () => {
  test('keeps querying each voter until that voter has saved its initial state', () => {
    const { core, reply, queries } = start({ stored: FOUNDER });
    expect([queries(TRIP / 2 - 1), queries(TRIP / 2)]).toEqual([[], [B, C]]);
    reply(B, TRIP / 2);
    reply(C, TRIP / 2, EMPTY);
    // Node B sent this reply before it saved its store. The reply arrives late, and must change nothing.
    reply(B, TRIP / 2, EMPTY);
    expect([queries(100 * L), joinPhase(core)]).toEqual([[C], 'founding']);
    reply(C, 100 * L);
    expect(joinPhase(core)).toBe('member');
  });

  test('can grant a vote before the other voters have saved their initial state', () => {
    const { core, queries } = start({ stored: FOUNDER });
    expect(core.receivedVote({ peer: candidate(B, 1) }, L).granted).toBe(true);
    expect([joinPhase(core), queries(L + TRIP)]).toEqual(['member', []]);
  });

  test("stops waiting for the other voters when a leader's heartbeat arrives", () => {
    const { core, reply } = start({ stored: null });
    for (const ip of [B, C]) reply(ip, L, { ...EMPTY, term: 4 });
    expect([joinPhase(core), core.self.term]).toEqual(['founding', 4]);
    core.receivedBeat(beat(B, 4), L);
    expect(joinPhase(core)).toBe('member');
  });

  test('waits only a limited time for a slow voter if `bootstrap` is set', () => {
    const { core, reply, queries } = start({ stored: FOUNDER, bootstrap: true }, [A, B, C, D, E]);
    for (const ip of [D, E]) reply(ip, 0);
    for (let now = TRIP / 2; now < L + 3 * TRIP; now += TRIP / 2) {
      expect(queries(now), `at ${now}`).toEqual(now <= 1.5 * TRIP ? [B, C] : [B]);
      reply(B, now, EMPTY);
    }
    expect([queries(L + 3 * TRIP), joinPhase(core)]).toEqual([[], 'member']);
  });

  test('keeps querying the voters until a quorum of them have saved their initial state, even with `bootstrap`', () => {
    const { core, reply, queries } = start({ stored: FOUNDER, bootstrap: true });
    expect(queries(100 * L)).toEqual([B, C]);
    reply(C, 100 * L, EMPTY);
    reply(B, 100 * L);
    expect(queries(100 * L + TRIP / 2)).toEqual([C]);
    expect([queries(100 * L + 2 * TRIP), joinPhase(core)]).toEqual([[], 'member']);
  });

  test('denies pre-votes for term 1 until every reachable voter has saved its initial state', () => {
    const { core, reply } = start({ stored: FOUNDER });
    const preVote = (term: number, now: number) =>
      core.receivedVote({ peer: candidate(B, term), preVote: true }, now);
    reply(B, 2 * L);
    reply(C, 2 * L, EMPTY);
    expect(preVote(1, 2 * L)).toMatchObject({ granted: false, promiseMs: TRIP / 2 });
    expect(preVote(2, 2 * L).granted).toBe(true);
    // Node C has now stopped responding, so node A no longer waits for C.
    expect(preVote(1, 2 * L + 2 * TRIP).granted).toBe(true);
  });

  test("waits for every voter if rejoin is 'strict', even with bootstrap", () => {
    const { queries } = start({ stored: FOUNDER, bootstrap: true, rejoin: 'strict' });
    expect(queries(100 * L)).toEqual([B, C]);
  });
});

describe('a node does not wait for the other voters to save their initial state', () => {
  test('when it restarts with a term above 0', () => {
    expect(joinPhase(start({ stored: { ...FOUNDER, term: 1 } }).core)).toBe('member');
  });

  test('when it rejoins an existing cluster with an empty store', () => {
    const { core, reply } = start({ stored: null });
    reply(B, L, EMPTY);
    reply(C, L, { term: 4 });
    expect(joinPhase(core)).toBe('member');
  });

  test('when it joins as a learner', () => {
    const peers = new RaftPeerSet({ local: A, members: [{ ip: A, observer: true }, B] });
    const { core, queries } = start({ peers, stored: { ...FOUNDER, learner: 7 }, registry });
    expect([joinPhase(core), queries(L)]).toEqual(['learner', []]);
  });
});

describe("when a node's store is empty,", () => {
  test('`awaitedVoters` lists the unresponsive voters until a reply shows that the cluster already exists', () => {
    const { core, reply } = start({ stored: null }, [A, B, C, D, E]);
    reply(B, L, EMPTY);
    reply(C, L, { voteFor: C });
    expect(core.awaitedVoters.map(({ ip }) => ip)).toEqual([D, E]);
    reply(D, L, { term: 1, voteFor: D });
    expect(core.awaitedVoters).toEqual([]);
  });

  test.each<[string, Partial<PeerReply>, string]>([
    ['may hold data', { term: 1 }, 'learner'],
    ['holds no data', { term: 1, blank: true }, 'empty'],
    ['omits `blank` at term 0', {}, 'empty'],
    ['has an empty store but knows a term', { ...EMPTY, term: 1 }, 'empty'],
    ['founded the cluster together with the node', { term: 1, founder: true }, 'empty'],
    [
      'claims to be a co-founder but omits the node from its member list',
      { term: 1, founder: true, senderRole: 'unlisted' },
      'learner',
    ],
  ])('and a peer %s (reply: %j), the join phase of the node is `%s`', (_name, fields, phase) => {
    const { core, reply } = start({ stored: null, registry });
    reply(B, L, fields);
    expect(joinPhase(core)).toBe(phase);
  });

  test('the node joins once enough peers confirm that it co-founded the cluster', () => {
    const { core, reply } = start({ stored: null, registry }, [A, B, C, D, E]);
    for (const ip of [B, C, D]) reply(ip, L, { term: 1, founder: true });
    expect(joinPhase(core)).toBe('member');
  });
});

test.each<[string, Partial<RaftCoreOptions>, Partial<PeerReply>]>([
  ['a restarted founding member', { stored: FOUNDER, registry }, { blank: true, founder: true }],
  ['a voter in a later term', { stored: { ...FOUNDER, term: 1 }, registry }, { blank: true }],
  ['a learner', { stored: { ...FOUNDER, term: 1, learner: 7 }, registry }, {}],
  ['a recovering node', { stored: null, registry }, {}],
  ['a founding member with the registry disabled', { stored: FOUNDER }, {}],
])(
  'when %s has no data, its reply to a recovering peer has the correct `blank` and `founder` flags',
  (_name, options, expected) => {
    const { core } = start(options);
    const { blank, founder } = core.getPeer(0, 9, B);
    expect({ blank, founder }).toEqual(expected);
    expect(core.getPeer(0).founder).toBeUndefined();
  },
);
