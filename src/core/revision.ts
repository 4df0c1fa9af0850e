/** A position in the replicated log. Revisions are ordered by `term`, then by `seq`. */
export interface Revision {
  /** The term of the leader that wrote the log entry, an integer from 0 to 2^53 - 1. */
  readonly term: number;
  /** The log entry's sequence number, an integer from 0 to 2^53 - 1. */
  readonly seq: number;
}

/** The revision of an empty log. */
export const NO_REVISION: Revision = { term: 0, seq: 0 };

/**
 * Compares two revisions. The result is negative if `a` is older than `b`, 0 if they are equal, and positive
 * if `a` is newer.
 */
export function compareRevisions(a: Revision, b: Revision): number {
  return a.term - b.term || a.seq - b.seq;
}

export function sameRevision(a: Revision, b: Revision): boolean {
  return a.seq === b.seq && a.term === b.term;
}
