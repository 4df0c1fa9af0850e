import { assert } from '../errors.js';
import { NO_REVISION, type Revision, sameRevision } from '../revision.js';
import { findMember } from '../spelling.js';
import {
  type Base,
  type Batch,
  type DataChanges,
  datumAfter,
  floorAfter,
  type Op,
  type StoredData,
  type StoredDatum,
} from './datum.js';
import { decodeMembers, MEMBERS_KEY, type StoredMember } from './members.js';
import { Snapshot } from './snapshot.js';

/** The change of one key by a commit, or by a catch-up. */
export interface DatumChange {
  readonly key: string;
  /** The new datum; null if the key was removed. */
  readonly datum: StoredDatum | null;
  /** The batch that changed it. If a catch-up removed the key, the revision of the data that was fetched. */
  readonly revision: Revision;
}

/** About how many characters a batch takes on the wire. */
export function sizeOf({ ops }: Batch): number {
  return ops.reduce((size, op) => size + sizeOfOp(op), OP_OVERHEAD);
}

/** About how many characters an op takes on the wire. */
export function sizeOfOp({ key, value }: Pick<Op, 'key' | 'value'>): number {
  return key.length + (value?.length ?? 0) + OP_OVERHEAD;
}

const OP_OVERHEAD = 64;

function sizeOfAll(datums: ReadonlyMap<string, StoredDatum>): number {
  let size = 0;
  for (const datum of datums.values()) size += sizeOfOp(datum);
  return size;
}

/** How many times `maxHistorySize` the history may reach while a follower catches up. */
const KEPT_TIMES = 4;

/** The state of `Datums`: the log and the state machine of the paper. All but `changes` is also on disk. */
export interface DatumsState {
  /** The base: everything that is committed, as far as this peer knows. */
  datums: Map<string, StoredDatum>;
  base: Revision;
  stampFloor: number;
  /** The history (committed), then the tail (not yet committed). The batch of seq s is at index s - since.seq - 1. */
  batches: Batch[];
  since: Revision;
  historySize: number;
  tailSize: number;
  /** For each key in the tail, its newest op. */
  readonly tailOps: Map<string, { readonly op: Op; readonly revision: Revision }>;
  /** New keys start above this timestamp, which includes the removals in the tail. */
  tailFloor: number;
  pinned: Snapshot | null;
  /** What has changed since the last save. */
  changes: { base?: Base; cutFrom?: number; append?: Batch[] } | null;
}

/**
 * The data of one peer (section 4). The base is everything committed, like a snapshot in Raft. The tail behind it holds batches
 * that are not yet committed. The history keeps the newest committed batches, for followers that are behind. History and tail
 * together have no gaps.
 *
 * `Registry` calls it. It knows nothing of terms and leaders, and never saves: `takeChanges` returns what to save.
 */
export class Datums {
  /** @internal */
  readonly state: DatumsState;
  readonly #maxHistorySize: number;
  #size: number;

  /**
   * @param maxHistorySize how many characters of folded batches are kept
   * @param ownSize the size of `base`, if its very map may be changed, instead of a copy
   */
  constructor({ base, tail }: StoredData, maxHistorySize: number, ownSize?: number) {
    this.#size = ownSize ?? sizeOfAll(base.datums);
    this.state = {
      datums: ownSize === undefined ? new Map(base.datums) : (base.datums as Map<string, StoredDatum>),
      base: base.revision,
      stampFloor: base.stampFloor,
      batches: [],
      since: base.revision,
      historySize: 0,
      tailSize: 0,
      tailOps: new Map(),
      tailFloor: base.stampFloor,
      pinned: null,
      changes: null,
    };
    this.#maxHistorySize = maxHistorySize;
    for (const batch of tail) this.#push(batch);
  }

  /** The revision of the base: everything up to it is committed. */
  get base(): Revision {
    return this.state.base;
  }

  /** The revision of the newest batch, committed or not. */
  get last(): Revision {
    return this.state.batches.at(-1)?.revision ?? this.state.since;
  }

  /** The revision just before the history. */
  get since(): Revision {
    return this.state.since;
  }

  /** New keys start above this timestamp, which includes the removals in the tail. */
  get stampFloor(): number {
    return this.state.tailFloor;
  }

  /** About how many characters are in the tail. */
  get tailSize(): number {
    return this.state.tailSize;
  }

  /** About how many characters all committed data has. */
  get size(): number {
    return this.#size;
  }

  /** The committed datum of `key`, or null. */
  get(key: string): StoredDatum | null {
    return this.state.datums.get(key) ?? null;
  }

  /** All committed datums. */
  all(): ReadonlyMap<string, StoredDatum> {
    return this.state.datums;
  }

  /** The current base. It is not a copy, and changes with the next commit. */
  view(): Base {
    return { revision: this.state.base, stampFloor: this.state.stampFloor, datums: this.state.datums };
  }

  /** Takes a snapshot of the base, and drops the one before. It is valid until `unpin` or `replace`. */
  pin(): Snapshot {
    this.state.pinned = new Snapshot(this.state.base, this.state.stampFloor, this.state.datums);
    return this.state.pinned;
  }

  /** Drops the snapshot. */
  unpin(): void {
    this.state.pinned = null;
  }

  /** The value of `key` if the whole tail is committed, or null. */
  newest(key: string): Pick<StoredDatum, 'value' | 'timestamp'> | null {
    const waiting = this.state.tailOps.get(key);
    if (waiting === undefined) return this.get(key);
    const { value, timestamp } = waiting.op;
    return value === null ? null : { value, timestamp };
  }

  /** The newest list of members, committed or not, and its batch; null if there is none. */
  get members(): { readonly value: string; readonly revision: Revision } | null {
    const waiting = this.state.tailOps.get(MEMBERS_KEY);
    if (waiting !== undefined) return { value: waiting.op.value ?? '[]', revision: waiting.revision };
    return this.get(MEMBERS_KEY);
  }

  /** The newest list of members, decoded. */
  get memberList(): readonly StoredMember[] {
    return decodeMembers(this.members?.value ?? '[]');
  }

  /** The batch that last changed the members. */
  get membersRevision(): Revision {
    return this.members?.revision ?? NO_REVISION;
  }

  /** Whether a change of the members is not committed yet. */
  get isChangingMembers(): boolean {
    return this.state.tailOps.has(MEMBERS_KEY);
  }

  /** The committed list of members, and those in the tail, each of which may still be lost. */
  get memberLists(): readonly string[] {
    const tail = this.state.batches.slice(this.state.base.seq - this.state.since.seq);
    const waiting = tail.flatMap(({ ops }) => ops).filter(({ key }) => key === MEMBERS_KEY);
    return [this.get(MEMBERS_KEY), ...waiting].flatMap((list) => list?.value ?? []);
  }

  /**
   * The entries of `ip` in all lists of members while a change is not committed; none at other times. The leader that made the
   * change may be gone, and the change with it. Then a peer that it removed is still a member, and may be needed for a majority.
   */
  standings(ip: string): readonly StoredMember[] {
    if (!this.isChangingMembers) return [];
    return this.memberLists.flatMap((list) => findMember(decodeMembers(list), ip) ?? []);
  }

  /** The revision at `seq`, if history or tail contain it. */
  at(seq: number): Revision | undefined {
    if (seq === this.state.since.seq) return this.state.since;
    return this.state.batches[seq - this.state.since.seq - 1]?.revision;
  }

  /** Whether history or tail contain this very batch. */
  holds(revision: Revision): boolean {
    const held = this.at(revision.seq);
    return held !== undefined && sameRevision(held, revision);
  }

  /** The batches after `seq`: as many as fit into `maxSize` characters, but at least one. */
  after(seq: number, maxSize: number): readonly Batch[] {
    const from = seq - this.state.since.seq;
    let to = from;
    for (let size = 0; to < this.state.batches.length; to++) {
      size += sizeOf(this.state.batches[to] as Batch);
      if (size > maxSize && to > from) break;
    }
    return this.state.batches.slice(from, to);
  }

  /** Appends a batch to the tail. */
  append(batch: Batch): void {
    assert(batch.revision.seq === this.last.seq + 1, 'batches have no gaps');
    this.#push(batch);
    this.#changed().append = [...(this.state.changes?.append ?? []), batch];
  }

  /** Removes the batches of the tail from `seq` on. */
  cut(seq: number): void {
    assert(seq > this.state.base.seq, `what is committed is never cut: ${seq}, ${this.state.base.seq}`);
    this.state.batches.length = seq - this.state.since.seq - 1;
    this.state.tailOps.clear();
    this.state.tailFloor = this.state.stampFloor;
    this.state.tailSize = 0;
    for (const batch of this.state.batches.slice(this.state.base.seq - this.state.since.seq))
      this.#note(batch);
    const changes = this.#changed();
    const kept = changes.append?.filter(({ revision }) => revision.seq < seq);
    changes.cutFrom = Math.min(seq, changes.cutFrom ?? seq);
    if (kept !== undefined) changes.append = kept;
  }

  /** Commits the tail up to `seq`: moves it into the base. Returns the changes, in order. */
  fold(seq: number): readonly DatumChange[] {
    const changes: DatumChange[] = [];
    for (let at = this.state.base.seq + 1; at <= seq; at++) {
      const batch = this.state.batches[at - this.state.since.seq - 1];
      assert(batch !== undefined, `only what is there is folded: ${at}`);
      for (const op of batch.ops) changes.push(this.#apply(op, batch.revision));
      this.state.base = batch.revision;
      const size = sizeOf(batch);
      this.state.historySize += size;
      this.state.tailSize -= size;
    }
    return changes;
  }

  /** Removes the oldest history if it exceeds its limit. What follows `keepSince` stays, unless that is far too much. */
  trim(keepSince: number): void {
    if (this.state.historySize <= this.#maxHistorySize) return;
    let count = 0;
    const mayKeep = this.state.historySize <= KEPT_TIMES * this.#maxHistorySize;
    const upTo =
      (mayKeep ? Math.min(this.state.base.seq, keepSince) : this.state.base.seq) - this.state.since.seq;
    // Down to half of the limit, so that this need not run for every batch.
    while (count < upTo && this.state.historySize > this.#maxHistorySize / 2) {
      this.state.historySize -= sizeOf(this.state.batches[count] as Batch);
      count++;
    }
    if (count === 0) return;
    this.state.since = (this.state.batches[count - 1] as Batch).revision;
    this.state.batches.splice(0, count);
  }

  /** Replaces all data by a newer base, with an empty tail. Returns the changes. */
  replace(base: Base): readonly DatumChange[] {
    assert(base.revision.seq > this.state.base.seq, 'a base never goes backwards');
    const former = this.state.datums;
    this.state.datums = new Map(base.datums);
    this.#size = sizeOfAll(base.datums);
    this.state.pinned = null;
    this.state.base = this.state.since = base.revision;
    this.state.stampFloor = this.state.tailFloor = base.stampFloor;
    this.state.batches = [];
    this.state.historySize = this.state.tailSize = 0;
    this.state.tailOps.clear();
    this.state.changes = { base };
    return differences(former, base);
  }

  /** Returns what has changed since the last call, if anything. */
  takeChanges(): DataChanges | null {
    const changes = this.state.changes;
    this.state.changes = null;
    return changes;
  }

  #changed(): { base?: Base; cutFrom?: number; append?: Batch[] } {
    this.state.changes ??= {};
    return this.state.changes;
  }

  #push(batch: Batch): void {
    this.state.batches.push(batch);
    this.#note(batch);
  }

  #note(batch: Batch): void {
    const { ops, revision } = batch;
    this.state.tailSize += sizeOf(batch);
    for (const op of ops) {
      this.state.tailOps.set(op.key, { op, revision });
      this.state.tailFloor = floorAfter(this.state.tailFloor, op);
    }
  }

  #apply(op: Op, revision: Revision): DatumChange {
    const { key } = op;
    const datum = datumAfter(op, revision);
    if (this.state.tailOps.get(key)?.op === op) this.state.tailOps.delete(key);
    this.state.pinned?.note(key);
    const former = this.state.datums.get(key);
    this.#size += (datum === null ? 0 : sizeOfOp(datum)) - (former === undefined ? 0 : sizeOfOp(former));
    if (datum === null) this.state.datums.delete(key);
    else this.state.datums.set(key, datum);
    this.state.stampFloor = floorAfter(this.state.stampFloor, op);
    return { key, datum, revision };
  }
}

/** The changes that lead from `former` to `base`. */
export function differences(
  former: ReadonlyMap<string, StoredDatum>,
  { datums, revision }: Base,
): readonly DatumChange[] {
  const changes: DatumChange[] = [];
  for (const key of former.keys()) if (!datums.has(key)) changes.push({ key, datum: null, revision });
  for (const [key, datum] of datums) {
    // Timestamps are never reused, so an equal one means the same datum.
    if (former.get(key)?.timestamp !== datum.timestamp)
      changes.push({ key, datum, revision: datum.revision });
  }
  return changes;
}
