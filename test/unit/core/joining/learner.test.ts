import { RaftCore, RaftPeerSet, Registry, type StoredState } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { encodeMembers, MEMBERS_KEY, type StoredMember } from '../../../../src/core/registry/members.ts';
import { A, B, C, L, peer, TIMING } from '../../../support/core/cluster.ts';
import { beat, candidate, leaderOf, thrownBy } from '../../../support/core/helpers.ts';
import { put, rev } from '../../../support/core/registry.ts';

const voter = (ip: string): StoredMember => ({ ip, priority: 1, observer: false });

/** Starts a:1 with a registry, by default with an empty store. */
function start(stored: StoredState | null = null, hasRegistry = true): RaftCore {
  const core = new RaftCore({
    peers: new RaftPeerSet({ local: A, members: [A, B, C] }),
    random: () => 0.25,
    timing: TIMING,
    stored,
    registry: hasRegistry ? (host) => new Registry(host) : undefined,
  });
  core.tick(0);
  core.takeOutputs();
  return core;
}

const ID = 2 ** 46;

const data = (members?: readonly StoredMember[]) => ({
  prev: rev('0/0'),
  batches:
    members === undefined
      ? []
      : [
          {
            revision: rev('7/1'),
            ops: [{ ...put('', 0, 1), key: MEMBERS_KEY, value: encodeMembers(members) }],
          },
        ],
  committed: rev('0/0'),
  membersRevision: rev('0/0'),
});

/** Returns a node that became a learner after b:1 reported a non-empty store. */
function learner(): RaftCore {
  const core = start();
  core.receivedPeer(B, { ...peer(B, { term: 7 }), id: ID, empty: false }, 10);
  return core;
}

const saved = (core: RaftCore): readonly StoredState[] =>
  core.takeOutputs().flatMap((output) => (output.type === 'save' ? [output.state] : []));

describe('a node with an empty store', () => {
  test('queries the sender of a heartbeat if the registry is enabled', () => {
    const core = start();
    expect(thrownBy(() => core.receivedBeat(beat(C, 7, { data: data() }), 5)).code).toBe('REJOINING');
    expect(core.takeOutputs()).toEqual([{ type: 'fetchPeer', from: C, id: ID }]);
    expect(thrownBy(() => core.receivedBeat(beat(C, 7), 6)).code).toBe('REJOINING');
    expect(core.takeOutputs()).toEqual([]);
  });

  test("does not query a heartbeat's sender if the registry is disabled", () => {
    const core = start(null, false);
    expect(thrownBy(() => core.receivedBeat(beat(C, 7, { data: data() }), 5)).code).toBe('REJOINING');
    expect(core.takeOutputs()).toEqual([]);
  });

  test('becomes a learner when a peer reports a non-empty store (registry enabled)', () => {
    const core = learner();
    expect([core.rejoining, core.isLearner]).toEqual([false, true]);
    expect(saved(core)).toEqual([{ term: 7, voteFor: A, promisedMs: 0, learner: ID }]);
  });

  test('keeps recovering if only one of its two peers has reported an empty store', () => {
    const core = start();
    core.receivedPeer(B, { ...peer(B), id: ID, empty: true }, 10);
    expect([core.rejoining, core.isLearner]).toEqual([true, false]);
  });

  test('does not become a learner if a peer says that the node co-founded the cluster', () => {
    const core = start();
    core.receivedPeer(B, { ...peer(B), id: ID, empty: false, founder: true }, 10);
    expect([core.rejoining, core.isLearner]).toEqual([true, false]);
  });

  test('ignores the terms in vote replies and heartbeat replies', () => {
    const core = start();
    core.receivedVoteReply(B, { ...peer(B, { term: 9 }), granted: false }, 10);
    core.receivedBeatReply(B, { ...peer(B, { term: 9 }), requestTerm: 1 }, 10);
    expect([core.peers.self.term, core.rejoining]).toEqual([0, true]);
  });

  test('becomes a learner if it joins without a member list (registry enabled)', () => {
    const joining = new RaftCore({
      peers: new RaftPeerSet({ local: A, members: [{ ip: A, observer: true }] }),
      random: () => 0.25,
      timing: TIMING,
      stored: null,
      registry: (host) => new Registry(host),
    });
    joining.tick(0);
    joining.tick(2 * L);
    expect([joining.rejoining, joining.isLearner]).toEqual([false, true]);
  });

  test('fails a forwarded write with OUTCOME_UNKNOWN after becoming a learner', () => {
    const core = learner();
    core.write([{ id: 3, key: 'k', value: '1', forward: { process: 1, number: 1, term: 7 } }], 20);
    const answers = core.takeOutputs().flatMap((output) => (output.type === 'answer' ? [output] : []));
    expect(answers).toMatchObject([{ id: 3, result: { code: 'OUTCOME_UNKNOWN' } }]);
  });

  test('becomes a voter if all peers report empty stores too', () => {
    const core = start();
    for (const ip of [B, C]) core.receivedPeer(ip, { ...peer(ip), id: ID, empty: true, rejoinId: 5 }, L);
    expect([core.rejoining, core.isLearner]).toEqual([false, false]);
    expect(saved(core)).toEqual([{ term: 0, voteFor: A, promisedMs: 0 }]);
  });

  test('keeps reporting an empty store to the nodes it formed the cluster with, until the first leader is elected', () => {
    const core = start();
    for (const [ip, rejoinId] of [
      [B, 5],
      [C, 6],
    ] as const)
      core.receivedPeer(ip, { ...peer(ip), id: ID, empty: true, rejoinId }, L);
    expect(core.getPeer(L, 5)).toMatchObject({ id: 5, empty: true, founder: true });
    expect(core.getPeer(L, 9)).toMatchObject({ id: 9, empty: false });
    core.receivedBeat(beat(B, 1), L);
    expect(core.getPeer(L, 9)).not.toHaveProperty('founder');
    expect(core.getPeer(L, 5)).toMatchObject({ empty: false, founder: true });
  });
});

describe('a learner', () => {
  test('identifies itself as a learner in its replies to `peer` requests and heartbeats', () => {
    const core = learner();
    expect(core.getPeer(10)).toMatchObject({ learner: ID });
    expect(core.receivedBeat(beat(B, 7, { data: data() }), 20)).toMatchObject({
      learner: ID,
      data: { ok: true },
    });
  });

  test('neither votes nor campaigns', () => {
    const core = learner();
    const vote = { peer: candidate(B, 9), revision: rev('9/9') };
    expect(core.receivedVote({ ...vote, preVote: true, round: 1 }, 3 * L).granted).toBe(false);
    expect(core.receivedVote(vote, 3 * L).granted).toBe(false);
    expect(core.receivedVote({ ...vote, membersRevision: rev('9/9') }, 3 * L).granted).toBe(false);
    core.takeOutputs();
    for (let at = 3 * L; at < 20 * L; at += L / 2) core.tick(at);
    expect(core.takeOutputs()).toEqual([]);
    expect(thrownBy(() => core.receivedTransfer({ peer: leaderOf(B, 7) }, 20 * L)).code).toBe(
      'REFUSED_TRANSFER',
    );
  });

  test('does not campaign while its removal from the cluster is uncommitted', () => {
    const core = learner();
    const list = (seq: number, members: readonly StoredMember[]) => ({
      revision: rev(`7/${seq}`),
      ops: [{ ...put('', 0, seq), key: MEMBERS_KEY, value: encodeMembers(members) }],
    });
    const batches = [list(1, [voter(A), voter(B), voter(C)]), list(2, [voter(B), voter(C)])];
    core.receivedBeat(beat(B, 7, { data: { ...data(), batches } }), 20);
    core.takeOutputs();
    core.tick(3 * L);
    core.tick(6 * L);
    expect(core.takeOutputs()).toEqual([]);
  });

  test('remains a learner after a restart', () => {
    const core = start({ term: 7, voteFor: A, promisedMs: 0, learner: ID });
    expect([core.rejoining, core.isLearner]).toEqual([false, true]);
  });

  test("becomes a voter once the member list records the id of the learner's store", () => {
    const core = learner();
    core.takeOutputs();
    const added = [voter(B), voter(C), { ...voter(A), learner: ID }];
    core.receivedBeat(beat(B, 7, { data: data(added) }), 20);
    expect(core.isLearner).toBe(false);
    const last = saved(core).at(-1);
    expect([last?.term, 'learner' in (last ?? {})]).toEqual([7, false]);
  });

  test.each([undefined, 3])(
    'is not promoted unless the member list records its store id (recorded id: %s)',
    (drawn) => {
      const core = learner();
      const added = [voter(B), voter(C), { ...voter(A), ...(drawn === undefined ? {} : { learner: drawn }) }];
      core.receivedBeat(beat(B, 7, { data: data(added) }), 20);
      expect(core.isLearner).toBe(true);
    },
  );
});
