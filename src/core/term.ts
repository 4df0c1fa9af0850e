import type { RaftPeer } from './peer.ts';
// Every change to a core's term or vote goes through this file. `persistence.ts` saves them, and asserts that
// the term never decreases and that a vote never changes within its term.

/** Loads the term and vote from the store. */
export function restoreTerm(self: RaftPeer, { term, voteFor }: Pick<RaftPeer, 'term' | 'voteFor'>): void {
  self.term = term;
  self.voteFor = voteFor;
}

/** Enters a higher term with no vote cast. */
export function enterTerm(self: RaftPeer, term: number): void {
  self.term = term;
  self.voteFor = null;
}

/**
 * Enters `term` with the vote marked as used, because this node may have voted in that term and forgotten the
 * vote.
 */
export function enterTermWithUsedVote(self: RaftPeer, term: number): void {
  self.term = term;
  self.voteFor = self.ip;
}

export function castVote(self: RaftPeer, ip: string): void {
  self.voteFor = ip;
}

/** Votes for `ip` unless this node has already voted in its term. */
export function castUnusedVote(self: RaftPeer, ip: string): void {
  self.voteFor ??= ip;
}

/**
 * Clears the recorded vote of `peer`, as Nacos does before an election. `peer` may be this node or another
 * node.
 */
export function clearVote(peer: RaftPeer): void {
  peer.voteFor = null;
}

/** Raises the term and keeps the vote, as Nacos does for a write and at the start of a campaign. */
export function raiseTerm(self: RaftPeer, term: number): void {
  self.term = Math.max(self.term, term);
}

/**
 * Returns `fields` with its term as a number. A caller's own decoder may yield a string or a bigint, and the
 * term after "5" would then be "51".
 *
 * @param ifMissing the term to assume if `fields` has none
 */
export function withNumericTerm<Fields extends { readonly term: number }>(
  fields: Fields,
  ifMissing?: number,
): Fields {
  const { term = ifMissing } = fields;
  return typeof fields.term === 'number' ? fields : { ...fields, term: Number(term) };
}
