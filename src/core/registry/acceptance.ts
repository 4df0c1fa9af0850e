import { assert } from '../errors.ts';
import { type Revision, sameRevision } from '../revision.ts';
import type { Datums } from './datums.ts';
import type { BeatData } from './messages.ts';

/**
 * Appends the leader's batches to a follower's log. If a batch conflicts with the log, the log is first
 * truncated at that batch (section 4, acceptance).
 *
 * @returns the last revision known to match the leader's log, or null if the follower lacks `prev`
 */
export function accept(
  datums: Datums,
  { prev, batches }: Pick<BeatData, 'prev' | 'batches'>,
): Revision | null {
  const { base } = datums;
  const isBehind = prev.seq < base.seq;
  const from = isBehind ? base : prev;
  const atBase = batches.find(({ revision }) => revision.seq === base.seq);
  assert(
    !isBehind || atBase === undefined || sameRevision(atBase.revision, base),
    `a committed batch must match the leader's: ${base.term}/${base.seq}`,
  );
  if (!datums.holds(from)) return null;
  let match = from;
  for (const batch of batches) {
    const { revision } = batch;
    if (revision.seq <= from.seq) continue;
    const held = datums.at(revision.seq);
    if (held === undefined || !sameRevision(held, revision)) {
      if (held !== undefined) datums.cut(revision.seq);
      datums.append(batch);
    }
    match = revision;
  }
  return match;
}
