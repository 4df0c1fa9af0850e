import type { MemberChange, StoredMember } from '../../../../src/core/registry/members.ts';
import type { ProcessState } from './process-table.ts';

type Members = readonly StoredMember[];

/** A wipe that the model injects. */
export interface Wipe {
  /** The processes just before the wipe. */
  readonly before: readonly ProcessState[];
  /** The processes just after the wipe. */
  readonly after: readonly ProcessState[];
  /** Every node that has been wiped, including this one. */
  readonly wiped: readonly string[];
  /** The longest committed log. */
  readonly committed: string;
}

/**
 * Whether a wipe leaves fewer than a quorum of intact stores in any member list that may take effect. Only
 * such a wipe exempts a state from the liveness check. The condition is evaluated at the moment of the wipe.
 * If a later membership change leaves too few intact voters, that is a violation, because the leader should
 * have rejected the change.
 */
export function losesQuorum({ before, after, wiped, committed }: Wipe): boolean {
  const isIntact = (voter: StoredMember): boolean =>
    !wiped.includes(voter.ip) || after.some((process) => isReadmitted(process, voter));
  return before
    .flatMap((process) => possibleLists(process, committed))
    .map((members) => members.filter(({ observer }) => !observer))
    .some((voters) => voters.length > 0 && 2 * voters.filter(isIntact).length <= voters.length);
}

/**
 * Returns the latest committed member list, and any later member lists that `process` has appended or has
 * been asked to append.
 */
function possibleLists(process: ProcessState, committed: string): readonly Members[] {
  if (!process.log.startsWith(committed)) return [];
  const { memberLists, queuedChange } = process;
  const lists = memberLists.slice(memberLists.findLastIndex(({ seq }) => seq <= committed.length));
  const members = lists.map((list) => list.members);
  return queuedChange === null ? members : [...members, changed(members.at(-1) ?? [], queuedChange)];
}

function changed(members: Members, { action, ip }: MemberChange): Members {
  if (action === 'remove') return members.filter((member) => member.ip !== ip);
  return members.map((member) =>
    action === 'promote' && member.ip === ip ? { ...member, observer: false } : member,
  );
}

/**
 * Whether the process has been readmitted as a voter. Both `voter` and a member list in the process's own log
 * must identify the process by the id of its current store.
 */
function isReadmitted({ origin, memberLists }: ProcessState, voter: StoredMember): boolean {
  const isBound = ({ ip, learner, readmit }: StoredMember): boolean =>
    ip === origin.ip && learner === origin.store && readmit === undefined;
  return isBound(voter) && memberLists.some(({ members }) => members.some(isBound));
}
