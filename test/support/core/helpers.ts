import type { RaftError, StoredState } from 'raftbeat';
import { expect } from 'vitest';
import { A, B, C, CoreNode, IN_USE, peer } from './cluster.ts';

/** Builds the state of a peer that claims to be the leader of `term`. */
export const leaderOf = (ip: string, term: number) => peer(ip, { state: 'LEADER', term, voteFor: ip });
/** Builds the state of a peer that is a candidate in `term`. */
export const candidate = (ip: string, term: number) => peer(ip, { state: 'CANDIDATE', term, voteFor: ip });
/** Builds a heartbeat from the leader `ip` in `term`. */
export const beat = (ip: string, term: number, more = {}) => ({
  peer: leaderOf(ip, term),
  datums: [],
  ...more,
});

/** Starts node A at time 0. By default, it is a follower at term 5 in a three-node cluster. */
export function startNode(
  options: ConstructorParameters<typeof CoreNode>[3] = {},
  stored: StoredState | null = { ...IN_USE, term: 5 },
  members: ConstructorParameters<typeof CoreNode>[1] = [A, B, C],
): CoreNode {
  const node = new CoreNode(A, members, stored, options);
  node.core.tick(0);
  return node;
}

/** Returns the error that `call` throws, and fails if it does not throw. */
export function thrownBy(call: () => unknown): RaftError {
  try {
    call();
  } catch (error) {
    return error as RaftError;
  }
  throw new Error('expected a rejection');
}

/** Completes the pending saves immediately. */
export function save({ core }: CoreNode, now: number): void {
  for (const output of core.takeOutputs())
    if (output.type === 'save') core.saved(output.state, now, output.data);
}

/** Takes the outputs that `node` has queued, and returns the requests among them. */
export const requests = (node: CoreNode) =>
  node.core.takeOutputs().flatMap((output) => (output.type === 'send' ? [output.request] : []));

/** Returns node A just after it won term 6 at time `at`. It does not have a lease yet. */
export function winner(
  at: number,
  members: ConstructorParameters<typeof CoreNode>[1] = [A, B, C],
  options: ConstructorParameters<typeof CoreNode>[3] = {},
): CoreNode {
  const node = startNode(options, { ...IN_USE, term: 5 }, members);
  node.core.receivedTransfer({ peer: leaderOf(B, 5) }, at);
  node.core.saved({ ...IN_USE, term: 6, voteFor: A }, at);
  for (const ip of [B, C])
    node.core.receivedVoteReply(ip, { ...peer(ip, { term: 6, voteFor: A }), granted: true }, at);
  expect(node.self).toMatchObject({ state: 'LEADER', term: 6 });
  return node;
}
/** Builds node B's acknowledgement of the heartbeat sent at `sentAt`. */
export const ack = (sentAt: number, term = 6) => ({ ...peer(B, { term }), requestTerm: term, sentAt });
