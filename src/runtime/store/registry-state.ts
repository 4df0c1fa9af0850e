import { assert } from '../../core/errors.ts';
import {
  type Base,
  type Batch,
  type DataChanges,
  datumAfter,
  floorAfter,
  NO_DATA,
  type StoredData,
  type StoredDatum,
} from '../../core/registry/datum.ts';
import { sizeOfOp } from '../../core/registry/datums.ts';

/** How many datums to copy before yielding to the event loop. */
const COPIED_AT_ONCE = 2_000;

interface OwnBase extends Base {
  readonly datums: Map<string, StoredDatum>;
}

/** A copy of `DataChanges` that the store owns, so the store may keep and modify the snapshot's map. */
export interface OwnChanges extends DataChanges {
  readonly base?: OwnBase;
}

/**
 * Copies registry data without blocking the event loop.
 *
 * @param turn awaited between chunks, to yield
 * @returns the copy, and the approximate size of its snapshot in characters
 */
export async function copyIncrementally(
  { base, tail }: StoredData,
  turn: () => Promise<unknown>,
): Promise<{ readonly stored: StoredData; readonly ownSize: number }> {
  const datums = new Map<string, StoredDatum>();
  let ownSize = 0;
  let count = 0;
  for (const [key, datum] of base.datums) {
    datums.set(key, datum);
    ownSize += sizeOfOp(datum);
    if (++count % COPIED_AT_ONCE === 0) await turn();
  }
  return { stored: { base: { ...base, datums }, tail: [...tail] }, ownSize };
}

/** Makes a defensive copy, because the caller keeps modifying the map and the array. */
export function copyChanges(changes: DataChanges): OwnChanges {
  const { base, append = [], ...others } = changes;
  const copy = { ...others, append: [...append] };
  return base === undefined ? copy : { ...copy, base: { ...base, datums: new Map(base.datums) } };
}

/**
 * @param lastSeq the sequence number of the last batch in the log
 * @throws RaftError `INTERNAL` if `changes` would truncate committed batches or leave a gap
 */
export function checkChanges(changes: DataChanges, committedSeq: number, lastSeq: number): void {
  const { base, cutFrom, append = [] } = changes;
  const isKept = cutFrom === undefined || cutFrom > (base?.revision.seq ?? committedSeq);
  assert(isKept, 'committed batches must not be truncated');
  let seq = Math.min(base?.revision.seq ?? lastSeq, (cutFrom ?? Infinity) - 1);
  for (const { revision } of append) assert(revision.seq === ++seq, 'appended batches must be consecutive');
}

/**
 * A store's in-memory copy of the registry: a snapshot and a log. It takes ownership of the snapshot's map.
 */
export class RegistryState {
  #base: OwnBase;
  readonly #tail: Batch[] = [];
  #committedSeq: number;
  #isFrozen = false;

  constructor(base: OwnBase = { ...NO_DATA.base, datums: new Map() }) {
    this.#base = base;
    this.#committedSeq = base.revision.seq;
  }

  /** The highest sequence number known to be committed. */
  get committedSeq(): number {
    return this.#committedSeq;
  }

  get #lastSeq(): number {
    return this.#base.revision.seq + this.#tail.length;
  }

  copy(): StoredData {
    return { base: { ...this.#base, datums: new Map(this.#base.datums) }, tail: [...this.#tail] };
  }

  /**
   * Like `copy`, but yields to the event loop. The data must not change until the returned promise resolves.
   */
  async copyIncrementally(turn: () => Promise<unknown>): Promise<StoredData> {
    return (await copyIncrementally({ base: this.#base, tail: this.#tail }, turn)).stored;
  }

  /**
   * Validates `changes`.
   * @throws RaftError `INTERNAL` if they would remove committed batches or leave a gap in the log
   */
  check(changes: DataChanges): void {
    checkChanges(changes, this.#committedSeq, this.#lastSeq);
  }

  /**
   * Applies changes that have passed `check`. Returns a new instance if the changes replace the snapshot, and
   * otherwise returns `this`.
   */
  change({ base, cutFrom, append = [] }: OwnChanges): RegistryState {
    const data = base === undefined ? this : new RegistryState(base);
    if (cutFrom !== undefined) data.#tail.splice(cutFrom - data.#base.revision.seq - 1);
    for (const batch of append) data.#tail.push(batch);
    return data;
  }

  /**
   * Updates the snapshot with the log's batches up to `seq`. After `freeze`, the work is deferred until
   * `thaw`.
   */
  fold(seq: number): void {
    this.#committedSeq = Math.max(this.#committedSeq, Math.min(seq, this.#lastSeq));
    if (this.#isFrozen) return;
    const count = this.#committedSeq - this.#base.revision.seq;
    for (const batch of this.#tail.splice(0, count)) this.#foldBatch(batch);
  }

  /**
   * Returns a view of the data that stays unchanged until `thaw` is called. Unlike `copy`, this does not copy
   * the snapshot's map, which can be large.
   */
  freeze(): StoredData {
    this.#isFrozen = true;
    return { base: this.#base, tail: [...this.#tail] };
  }

  thaw(): void {
    this.#isFrozen = false;
    this.fold(this.#committedSeq);
  }

  #foldBatch({ revision, ops }: Batch): void {
    const { datums } = this.#base;
    for (const op of ops) {
      const datum = datumAfter(op, revision);
      if (datum === null) datums.delete(op.key);
      else datums.set(op.key, datum);
    }
    this.#base = { revision, stampFloor: ops.reduce(floorAfter, this.#base.stampFloor), datums };
  }
}
