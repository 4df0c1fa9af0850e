import { RaftError } from '../errors.ts';
import type { Member } from '../membership.ts';
import { findMember } from '../node-id.ts';

/** The prefix of keys reserved for raftbeat. */
export const RESERVED_PREFIX: string = 'raftbeat:';

/** The key under which the members are stored (section 4, members). */
export const MEMBERS_KEY: string = `${RESERVED_PREFIX}members`;

/** A member as it is stored in the replicated member list. */
export interface StoredMember extends Required<Member> {
  /**
   * The id of the only store that may vote under this node id. The field is absent until the node joins with
   * a new store or is readmitted with a new store.
   */
  readonly learner?: number;
  /**
   * The id of the store that this voter is being readmitted with. While this is set, no store may vote under
   * this node id.
   */
  readonly readmit?: number;
  /** Set on a voter that founded the cluster alone; see `Founder.id`. */
  readonly founder?: number;
  /**
   * Set on a node that created a cluster alone, lost its store, and then created this second cluster by
   * mistake. The value is the node id of the original cluster's leader.
   */
  readonly supersededBy?: string;
}

/** A single membership change. */
export type MemberChange =
  | { readonly action: 'add'; readonly ip: string; readonly priority?: number; readonly learner?: number }
  | { readonly action: 'promote'; readonly ip: string }
  | { readonly action: 'remove'; readonly ip: string };

/** Encodes a member list for storage under `MEMBERS_KEY`. */
export function encodeMembers(members: readonly StoredMember[]): string {
  return JSON.stringify(
    members.map(({ ip, priority, observer, learner, readmit, founder, supersededBy }) => ({
      ip,
      priority,
      voter: !observer,
      learner,
      readmit,
      founder,
      supersededBy,
    })),
  );
}

export function decodeMembers(value: string): readonly StoredMember[] {
  const members = JSON.parse(value) as readonly ({ readonly voter: boolean } & StoredMember)[];
  return members.map(({ ip, priority, voter, learner, readmit, founder, supersededBy }) => ({
    ip,
    priority,
    observer: !voter,
    ...(learner === undefined ? {} : { learner }),
    ...(readmit === undefined ? {} : { readmit }),
    ...(founder === undefined ? {} : { founder }),
    ...(supersededBy === undefined ? {} : { supersededBy }),
  }));
}

/**
 * Returns the member list after `change`. Nodes join as observers and voters change one at a time, so old and
 * new quorums always overlap, which prevents split brain.
 *
 * @throws RaftError `BAD_TARGET`
 */
export function changeMembers(
  members: readonly StoredMember[],
  change: MemberChange,
): readonly StoredMember[] {
  const { action, ip } = change;
  const present = findMember(members, ip);
  if (action === 'add') {
    if (present !== undefined) throw badTarget(`"${ip}" is already a member`);
    const { priority = 1, learner } = change;
    return [...members, { ip, priority, observer: true, ...(learner === undefined ? {} : { learner }) }];
  }
  if (present === undefined) throw badTarget(`"${ip}" is not a member`);
  const others = members.filter((member) => member !== present);
  if (action === 'remove') {
    if (others.every(({ observer }) => observer))
      throw badTarget(`cannot remove "${ip}": it is the last voter`);
    return others;
  }
  if (!present.observer) throw badTarget(`"${ip}" is already a voter`);
  return withFounder(members, UNKNOWN_FOUNDING).map((member) =>
    member === present ? { ...present, observer: false } : member,
  );
}

/** Returns the id of the only store that may vote as `member`. The stored format calls this id `learner`. */
export function boundStore(member: StoredMember | undefined): number | undefined {
  return member?.learner;
}

export function canLead({ observer, priority }: Required<Member>): boolean {
  return !observer && priority > 0;
}

/**
 * A voter that creates a cluster alone identifies the cluster by a random id. This placeholder stands in for
 * that id if the node became the only voter through `recover` or through removals, or if the stored
 * member list has no id.
 */
export const UNKNOWN_FOUNDING = 0;

/**
 * If `members` has exactly one voter, sets that voter's founder id to `id`. An existing founder id is
 * kept.
 */
export function withFounder(members: readonly StoredMember[], id: number): readonly StoredMember[] {
  const [first, second] = members.filter(({ observer }) => !observer);
  return members.map((member) =>
    member === first && second === undefined ? { founder: id, ...member } : member,
  );
}

function badTarget(message: string): RaftError {
  return new RaftError('BAD_TARGET', message);
}
