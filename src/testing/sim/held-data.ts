import {
  type Base,
  type Batch,
  type DataChanges,
  NO_DATA,
  type StoredData,
  type StoredDatum,
} from '../../core/registry/datum.ts';
import { decodeMembers, MEMBERS_KEY } from '../../core/registry/members.ts';
import type { Revision } from '../../core/revision.ts';

interface MemberList {
  readonly all: ReadonlySet<string>;
  readonly voters: ReadonlySet<string>;
  /** The ids of the stores that have been readmitted, or whose readmission has begun. */
  readonly stores: readonly number[];
}

/** The new value of each changed key, or null if it was removed. */
export type Changes = Map<string, StoredDatum | null>;

/** A reference model of one node's registry data, built only from its saves. */
export class HeldData {
  revision: Revision;
  stampFloor: number;
  readonly datums: Map<string, StoredDatum>;
  readonly tail: Batch[];
  #text: string | null = null;
  #list: MemberList | null = null;

  constructor({ base, tail }: StoredData = NO_DATA) {
    this.revision = base.revision;
    this.stampFloor = base.stampFloor;
    this.datums = new Map(base.datums);
    this.tail = [...tail];
  }

  get last(): Revision {
    return this.tail.at(-1)?.revision ?? this.revision;
  }

  /** The latest member list, whether or not it is committed. Null if the data contains no member list. */
  get members(): MemberList | null {
    const ops = this.tail.flatMap((batch) => batch.ops);
    const waiting = ops.findLast(({ key }) => key === MEMBERS_KEY);
    const { value } = waiting ?? this.datums.get(MEMBERS_KEY) ?? { value: null };
    if (value !== this.#text) this.#list = value === null ? null : listOf(value);
    this.#text = value;
    return this.#list;
  }

  copy(): StoredData {
    return { base: this.copyBase(), tail: [...this.tail] };
  }

  copyBase(): Base {
    return { revision: this.revision, stampFloor: this.stampFloor, datums: new Map(this.datums) };
  }

  /** Applies `changes` in place, or to a new object if they replace the snapshot. */
  changed({ base, cutFrom, append = [] }: DataChanges): HeldData {
    const held = base === undefined ? this : new HeldData({ base, tail: [] });
    if (cutFrom !== undefined) held.tail.splice(Math.max(0, cutFrom - held.revision.seq - 1));
    held.tail.push(...append);
    return held;
  }

  /** Applies the log up to `seq` to the snapshot, and returns the changes of each batch. */
  fold(seq: number): readonly { readonly revision: Revision; readonly changes: Changes }[] {
    const batches = this.tail.splice(0, Math.max(0, seq - this.revision.seq));
    return batches.map((batch) => ({ revision: batch.revision, changes: this.#fold(batch) }));
  }

  /**
   * Applies one batch to the snapshot. This deliberately duplicates the core's logic, because a checker that
   * reused the core would share its bugs.
   */
  #fold({ revision, ops }: Batch): Changes {
    this.revision = revision;
    const changes: Changes = new Map();
    for (const { key, value, timestamp } of ops) {
      const datum = value === null ? null : { key, value, timestamp, revision };
      changes.set(key, datum);
      if (datum === null) this.stampFloor = Math.max(this.stampFloor, timestamp);
      if (datum === null) this.datums.delete(key);
      else this.datums.set(key, datum);
    }
    return changes;
  }
}

export function nameOf({ term, seq }: Revision): string {
  return `${term}/${seq}`;
}

export function listOf(value: string): MemberList {
  const members = decodeMembers(value);
  return {
    all: new Set(members.map(({ ip }) => ip)),
    voters: new Set(members.flatMap(({ ip, observer }) => (observer ? [] : [ip]))),
    stores: members.flatMap(({ learner, readmit }) => [learner, readmit].filter((id) => id !== undefined)),
  };
}
