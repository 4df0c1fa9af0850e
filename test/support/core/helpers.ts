import type { RaftError, StoredState } from 'raftbeat';
import { expect } from 'vitest';
import { A, B, C, CoreNode, IN_USE, peer } from './cluster.js';

/** A peer that claims to lead. */
export const leaderOf = (ip: string, term: number) => peer(ip, { state: 'LEADER', term, voteFor: ip });
/** A peer that asks for votes. */
export const candidate = (ip: string, term: number) => peer(ip, { state: 'CANDIDATE', term, voteFor: ip });
/** The heartbeat of `ip` in `term`. */
export const beat = (ip: string, term: number, more = {}) => ({
  peer: leaderOf(ip, term),
  datums: [],
  ...more,
});

/** One peer of three, at term 5, started at 0. */
export function startNode(
  options: ConstructorParameters<typeof CoreNode>[3] = {},
  stored: StoredState | null = { ...IN_USE, term: 5 },
  members: ConstructorParameters<typeof CoreNode>[1] = [A, B, C],
): CoreNode {
  const node = new CoreNode(A, members, stored, options);
  node.core.tick(0);
  return node;
}

/** What `call` throws. */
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

/** The requests that `host` has queued. */
export const requests = (node: CoreNode) =>
  node.core.takeOutputs().flatMap((output) => (output.type === 'send' ? [output.request] : []));

/** The winner of term 6, elected at `at`, before it has a lease. */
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
/** B's acknowledgement of a heartbeat. */
export const ack = (sentAt: number, term = 6) => ({ ...peer(B, { term }), requestTerm: term, sentAt });
