import { RaftCore, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { SaveOutput } from '../../../src/core/outputs.ts';
import { A, B, C, H, L, peer } from '../../support/core/cluster.ts';
import { beat, candidate, leaderOf, startNode, thrownBy, winner } from '../../support/core/helpers.ts';

// These tests cover rule D4 of the protocol specification.
describe('saving before sending', () => {
  test('a voter saves its term and vote together before replying', () => {
    const { core } = startNode();
    core.receivedVote({ peer: candidate(B, 9) }, L);
    expect(core.takeOutputs()).toEqual([{ type: 'save', state: { term: 9, voteFor: B, promisedMs: 0 } }]);
  });

  test("a candidate's term and vote are saved before its vote requests are sent", () => {
    const { core } = startNode();
    core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    const outputs = core.takeOutputs();
    expect(outputs.map((output) => output.type)).toEqual(['save', 'send']);
    expect(outputs[0]).toMatchObject({ state: { term: 6, voteFor: A } });
  });

  test("a candidate's own vote does not count until the vote has been saved", () => {
    const { core, self } = startNode();
    core.receivedTransfer({ peer: leaderOf(B, 5) }, 1);
    core.receivedVoteReply(B, { ...peer(B, { term: 6, voteFor: A }), granted: true }, 2);
    core.receivedVoteReply(C, { ...peer(C, { term: 6, voteFor: A }), granted: true }, 2);
    expect(self.state).toBe('CANDIDATE');
    core.saved({ term: 5, voteFor: A, promisedMs: 0 }, 2);
    expect(self.state).toBe('CANDIDATE');
    core.saved({ term: 6, voteFor: A, promisedMs: 0 }, 2);
    expect(self.state).toBe('LEADER');
  });

  test('a restarted node remembers its vote', () => {
    const { core } = startNode({}, { term: 9, voteFor: C, promisedMs: 0 });
    expect(core.receivedVote({ peer: candidate(B, 9) }, L)).toMatchObject({
      granted: false,
      voteFor: C,
    });
    expect(core.receivedVote({ peer: candidate(C, 9) }, L)).toMatchObject({
      granted: true,
      voteFor: C,
    });
  });
});

describe('while a save is pending,', () => {
  const vote = { peer: candidate(B, 6) };

  test.each<[string, (core: RaftCore) => unknown]>([
    ['a repeated vote request', (core) => core.receivedVote(vote, L)],
    ['a denied vote request', (core) => core.receivedVote({ peer: candidate(C, 6) }, L)],
    ['a pre-vote', (core) => core.receivedVote({ peer: candidate(C, 7), preVote: true, round: 1 }, L)],
    ['a rejected heartbeat', (core) => thrownBy(() => core.receivedBeat(beat(C, 5), L))],
    ['a rejected transfer', (core) => thrownBy(() => core.receivedTransfer({ peer: leaderOf(B, 5) }, L))],
    ['a getPeer request', (core) => core.getPeer(L)],
  ])('the reply to %s is held back until the state is on disk', (_what, reply) => {
    const { core } = startNode();
    core.receivedVote(vote, L);
    const [save] = core.takeOutputs();
    expect(save).toMatchObject({ type: 'save', state: { term: 6, voteFor: B } });
    reply(core);
    expect(core.takeOutputs()).toEqual([save]);
  });

  test('even a heartbeat reply is held back until the state is on disk', () => {
    const { core } = startNode();
    core.receivedBeat(beat(B, 5, { leaderTimeoutMs: 3 * L }), L);
    const [save] = core.takeOutputs();
    expect(save).toMatchObject({ type: 'save', state: { voteFor: B, promisedMs: 3 * L } });
    core.receivedBeat(beat(B, 5), L + H);
    expect(core.takeOutputs()).toEqual([save]);
  });

  test('replies wait, but they stop waiting once all queued saves have completed', () => {
    const { core } = startNode();
    core.receivedVote(vote, L);
    const [first] = core.takeOutputs() as readonly SaveOutput[];
    core.receivedVote(vote, L);
    const [second] = core.takeOutputs() as readonly SaveOutput[];
    for (const save of [first, second]) core.saved((save as SaveOutput).state, L);
    core.receivedVote(vote, L);
    core.getPeer(L);
    expect(core.takeOutputs()).toEqual([]);
  });
});

describe('RaftCore', () => {
  test('asserts that the term never drops below the saved term', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const core = new RaftCore({ peers, random: () => 0, stored: { term: 5, voteFor: B, promisedMs: 0 } });
    core.tick(0);
    peers.self.term = 4;
    expect(thrownBy(() => core.tick(1)).code).toBe('INTERNAL');
  });

  test("asserts that a leader's term has been saved to disk", () => {
    const { core } = winner(2 * L);
    expect(thrownBy(() => core.saved({ term: 5, voteFor: B, promisedMs: 0 }, 2 * L)).code).toBe('INTERNAL');
  });

  test('asserts that a saved vote never changes within its term', () => {
    const peers = new RaftPeerSet({ local: A, members: [A, B, C] });
    const core = new RaftCore({ peers, random: () => 0, stored: { term: 5, voteFor: B, promisedMs: 0 } });
    core.tick(0);
    peers.self.voteFor = C;
    expect(thrownBy(() => core.tick(1)).code).toBe('INTERNAL');
  });
});
