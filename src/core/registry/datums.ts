import { assert } from '../errors.ts';
import { wireLength } from '../message-size.ts';
import { findMember } from '../node-id.ts';
import { NO_REVISION, type Revision, sameRevision } from '../revision.ts';
import {
  type Base,
  type Batch,
  type DataChanges,
  datumAfter,
  floorAfter,
  type Op,
  type StoredData,
  type StoredDatum,
} from './datum.ts';
import { decodeMembers, encodeMembers, MEMBERS_KEY, type StoredMember } from './members.ts';
import { Snapshot } from './snapshot.ts';

/** A change to one key, caused by a commit or a catch-up. */
export interface DatumChange {
  readonly key: string;
  /** The new datum; null if the key was removed. */
  readonly datum: StoredDatum | null;
  /** The revision of the change. For a key removed by a catch-up, this is the snapshot's revision. */
  readonly revision: Revision;
}

/** Returns the approximate wire size of a batch, in characters. */
export function sizeOf({ ops }: Batch): number {
  return ops.reduce((size, op) => size + wireSizeOf(op), OP_OVERHEAD);
}

/** Returns the size that an op, a datum or a listed key counts toward `maxMessageSize`. */
export function wireSizeOf({ key, value }: { readonly key: string; readonly value?: string | null }): number {
  return wireLength(key) + (value?.length ?? 0) + OP_OVERHEAD;
}

/** Returns the size that an op counts toward `maxDataSize`, in characters. */
export function sizeOfOp({ key, value }: Pick<Op, 'key' | 'value'>): number {
  return key.length + (value?.length ?? 0) + OP_OVERHEAD;
}

const OP_OVERHEAD = 64;

function sizeOfAll(datums: ReadonlyMap<string, StoredDatum>): number {
  let size = 0;
  for (const datum of datums.values()) size += sizeOfOp(datum);
  return size;
}

/**
 * During a catch-up, the history may grow to this multiple of `maxHistorySize`, or to the size of the data if
 * that is more. A larger snapshot takes longer to fetch, so more writes arrive in the meantime.
 */
const CATCH_UP_HISTORY_FACTOR = 4;

/** The in-memory log and state machine, in Raft terms. */
export interface DatumsState {
  /** The snapshot: the result of applying every batch known to be committed. */
  datums: Map<string, StoredDatum>;
  base: Revision;
  stampFloor: number;
  /**
   * The log: committed history, then the uncommitted tail. The batch with sequence number `seq` is at index
   * `seq - since.seq - 1`.
   */
  batches: Batch[];
  since: Revision;
  historySize: number;
  tailSize: number;
  /** The latest uncommitted op for each key. */
  readonly tailOps: Map<string, { readonly op: Op; readonly revision: Revision }>;
  /** The value that `stampFloor` will have when all uncommitted removals have committed. */
  tailFloor: number;
  pinned: Snapshot | null;
  /** The changes that have not been queued for saving yet. */
  changes: { base?: Base; cutFrom?: number; append?: Batch[] } | null;
}

/**
 * One node's registry data (section 4): a snapshot of committed state (the base) and a contiguous log. The
 * log holds recent committed batches for lagging followers (the history), followed by uncommitted batches
 * (the tail).
 *
 * It is unaware of elections and performs no I/O. `takeChanges` returns the changes to persist.
 */
export class Datums {
  /** @internal */
  readonly state: DatumsState;
  readonly #maxHistorySize: number;
  #size: number;

  /**
   * @param maxHistorySize the amount of committed history to retain, in characters
   * @param ownSize the precomputed size of `base`. If this is given, the instance takes ownership of
   *   `base.datums` instead of copying the map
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

  /** The latest committed revision. */
  get base(): Revision {
    return this.state.base;
  }

  /** The revision of the newest batch, committed or not. */
  get last(): Revision {
    return this.state.batches.at(-1)?.revision ?? this.state.since;
  }

  /** The revision just before the oldest batch that the log retains. */
  get since(): Revision {
    return this.state.since;
  }

  /**
   * The highest timestamp of any removed value, including uncommitted removals. New keys get a higher
   * timestamp.
   */
  get stampFloor(): number {
    return this.state.tailFloor;
  }

  /** The approximate size of the uncommitted batches, in characters. */
  get tailSize(): number {
    return this.state.tailSize;
  }

  /** The approximate size of the committed data, in characters. */
  get size(): number {
    return this.#size;
  }

  /** Returns the committed datum of `key`, or null. */
  get(key: string): StoredDatum | null {
    return this.state.datums.get(key) ?? null;
  }

  /** Returns all committed datums. */
  all(): ReadonlyMap<string, StoredDatum> {
    return this.state.datums;
  }

  /** Returns a live view of the committed data. The next commit mutates its map. */
  view(): Base {
    return { revision: this.state.base, stampFloor: this.state.stampFloor, datums: this.state.datums };
  }

  /** Pins a point-in-time snapshot, replacing any previous one. It stays valid until `unpin` or `replace`. */
  pin(): Snapshot {
    this.state.pinned = new Snapshot(this.state.base, this.state.stampFloor, this.state.datums);
    return this.state.pinned;
  }

  /** Releases the pinned snapshot. */
  unpin(): void {
    this.state.pinned = null;
  }

  /**
   * Returns the latest value of `key`, whether or not it is committed. Returns null if the key has no value.
   */
  newest(key: string): Pick<StoredDatum, 'value' | 'timestamp'> | null {
    const waiting = this.state.tailOps.get(key);
    if (waiting === undefined) return this.get(key);
    const { value, timestamp } = waiting.op;
    return value === null ? null : { value, timestamp };
  }

  /**
   * The latest encoded member list and its revision, whether or not the list is committed. Null if there is
   * no list.
   */
  get members(): { readonly value: string; readonly revision: Revision } | null {
    const waiting = this.state.tailOps.get(MEMBERS_KEY);
    if (waiting !== undefined) return { value: waiting.op.value ?? '[]', revision: waiting.revision };
    return this.get(MEMBERS_KEY);
  }

  /** The latest member list, decoded. */
  get memberList(): readonly StoredMember[] {
    return decodeMembers(this.members?.value ?? '[]');
  }

  /** The revision of the latest member list. */
  get membersRevision(): Revision {
    return this.members?.revision ?? NO_REVISION;
  }

  /** Whether a membership change is uncommitted. */
  get isChangingMembers(): boolean {
    return this.state.tailOps.has(MEMBERS_KEY);
  }

  /** The committed member list, followed by any uncommitted member lists. */
  get memberLists(): readonly string[] {
    const tail = this.state.batches.slice(this.state.base.seq - this.state.since.seq);
    const waiting = tail.flatMap(({ ops }) => ops).filter(({ key }) => key === MEMBERS_KEY);
    return [this.get(MEMBERS_KEY), ...waiting].flatMap((list) => list?.value ?? []);
  }

  /**
   * Returns the member `ip` as it appears in each of `memberLists`. The result is empty unless a membership
   * change is pending. The older lists still matter during a change: an uncommitted removal can be lost if
   * the leader fails, so the removed node may still be needed for a quorum.
   */
  standings(ip: string): readonly StoredMember[] {
    if (!this.isChangingMembers) return [];
    return this.memberLists.flatMap((list) => findMember(decodeMembers(list), ip) ?? []);
  }

  /** Returns the revision at `seq`, or undefined if the log does not cover that sequence number. */
  at(seq: number): Revision | undefined {
    if (seq === this.state.since.seq) return this.state.since;
    return this.state.batches[seq - this.state.since.seq - 1]?.revision;
  }

  /** Whether the log contains `revision`, matching both term and sequence number. */
  holds(revision: Revision): boolean {
    const held = this.at(revision.seq);
    return held !== undefined && sameRevision(held, revision);
  }

  /**
   * Returns the batches that follow the sequence number `seq`. The result has as many batches as fit into
   * `maxSize` characters, but at least one.
   */
  after(seq: number, maxSize: number): readonly Batch[] {
    const from = seq - this.state.since.seq;
    let to = from;
    for (let size = 0; to < this.state.batches.length; to++) {
      size += sizeOf(this.state.batches[to] as Batch);
      if (size > maxSize && to > from) break;
    }
    return this.state.batches.slice(from, to);
  }

  /** Appends an uncommitted batch. */
  append(batch: Batch): void {
    assert(batch.revision.seq === this.last.seq + 1, 'batches have no gaps');
    this.#push(batch);
    this.#changed().append = [...(this.state.changes?.append ?? []), batch];
  }

  /** @internal Appends a batch that replaces the member list, or creates it. */
  appendMembers(members: readonly StoredMember[], term: number): void {
    const timestamp = (this.newest(MEMBERS_KEY)?.timestamp ?? this.stampFloor) + 1;
    const ops = [{ key: MEMBERS_KEY, value: encodeMembers(members), timestamp }];
    this.append({ revision: { term, seq: this.last.seq + 1 }, ops });
  }

  /** Truncates the log from `seq`, inclusive. Committed batches cannot be truncated. */
  cut(seq: number): void {
    assert(seq > this.state.base.seq, `a committed batch is never truncated: ${seq}, ${this.state.base.seq}`);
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

  /** Applies the batches up to `seq` to the snapshot, and returns the changes in order. */
  fold(seq: number): readonly DatumChange[] {
    const changes: DatumChange[] = [];
    for (let at = this.state.base.seq + 1; at <= seq; at++) {
      const batch = this.state.batches[at - this.state.since.seq - 1];
      assert(batch !== undefined, `an applied batch must be in the log: ${at}`);
      for (const op of batch.ops) changes.push(this.#apply(op, batch.revision));
      this.state.base = batch.revision;
      const size = sizeOf(batch);
      this.state.historySize += size;
      this.state.tailSize -= size;
    }
    return changes;
  }

  /**
   * Discards the oldest batches when the history exceeds its size limit. A higher limit applies to the
   * batches after the sequence number `keepSince`, because a follower that is catching up needs them.
   */
  trim(keepSince: number): void {
    if (this.state.historySize <= this.#maxHistorySize) return;
    let count = 0;
    const mayKeep =
      this.state.historySize <= Math.max(CATCH_UP_HISTORY_FACTOR * this.#maxHistorySize, this.#size);
    const upTo =
      (mayKeep ? Math.min(this.state.base.seq, keepSince) : this.state.base.seq) - this.state.since.seq;
    // Trim to half the limit, to amortize the cost over many batches.
    while (count < upTo && this.state.historySize > this.#maxHistorySize / 2) {
      this.state.historySize -= sizeOf(this.state.batches[count] as Batch);
      count++;
    }
    if (count === 0) return;
    this.state.since = (this.state.batches[count - 1] as Batch).revision;
    this.state.batches.splice(0, count);
  }

  /** Installs a newer snapshot and clears the log. Returns the resulting changes. */
  replace(base: Base): readonly DatumChange[] {
    assert(base.revision.seq > this.state.base.seq, 'a snapshot must be newer than the one it replaces');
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

  /** Returns the changes to persist since the last call, or null. */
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

/** Returns the changes that turn the data in `former` into the data in `base`. */
export function differences(
  former: ReadonlyMap<string, StoredDatum>,
  { datums, revision }: Base,
): readonly DatumChange[] {
  const changes: DatumChange[] = [];
  for (const key of former.keys()) if (!datums.has(key)) changes.push({ key, datum: null, revision });
  for (const [key, datum] of datums) {
    // Timestamps are never reused, so equal timestamps mean that the datum is unchanged.
    if (former.get(key)?.timestamp !== datum.timestamp)
      changes.push({ key, datum, revision: datum.revision });
  }
  return changes;
}
