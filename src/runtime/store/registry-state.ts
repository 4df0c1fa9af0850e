import { assert } from '../../core/errors.js';
import {
  type Base,
  type Batch,
  type DataChanges,
  datumAfter,
  floorAfter,
  NO_DATA,
  type StoredData,
  type StoredDatum,
} from '../../core/registry/datum.js';
import { sizeOfOp } from '../../core/registry/datums.js';

/** How many datums to copy before others have their turn. */
const COPIED_AT_ONCE = 2_000;

interface OwnBase extends Base {
  readonly datums: Map<string, StoredDatum>;
}

/** Changes whose map the store may keep and modify. */
export interface OwnChanges extends DataChanges {
  readonly base?: OwnBase;
}

/**
 * Copies data of any size without blocking the process.
 *
 * @param turn resolves when others had their turn
 * @returns the copy, and about how many characters are in its base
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

/** Copies `changes`, because the caller goes on to modify its map and its list. */
export function copyChanges(changes: DataChanges): OwnChanges {
  const { base, append = [], ...others } = changes;
  const copy = { ...others, append: [...append] };
  return base === undefined ? copy : { ...copy, base: { ...base, datums: new Map(base.datums) } };
}

/**
 * @param lastSeq the seq of the last batch in the tail
 * @throws RaftError `INTERNAL` if `changes` would remove committed batches, or leave a gap
 */
export function checkChanges(changes: DataChanges, committedSeq: number, lastSeq: number): void {
  const { base, cutFrom, append = [] } = changes;
  const isKept = cutFrom === undefined || cutFrom > (base?.revision.seq ?? committedSeq);
  assert(isKept, 'committed batches must not be truncated');
  let seq = Math.min(base?.revision.seq ?? lastSeq, (cutFrom ?? Infinity) - 1);
  for (const { revision } of append) assert(revision.seq === ++seq, 'appended batches must be consecutive');
}

/** The registry's data in the memory of a store. It keeps the map that it is given, and modifies it. */
export class RegistryState {
  #base: OwnBase;
  readonly #tail: Batch[] = [];
  #committedSeq: number;
  #isFrozen = false;

  constructor(base: OwnBase = { ...NO_DATA.base, datums: new Map() }) {
    this.#base = base;
    this.#committedSeq = base.revision.seq;
  }

  /** The seq of the newest batch that is known to be committed. */
  get committedSeq(): number {
    return this.#committedSeq;
  }

  get #lastSeq(): number {
    return this.#base.revision.seq + this.#tail.length;
  }

  copy(): StoredData {
    return { base: { ...this.#base, datums: new Map(this.#base.datums) }, tail: [...this.#tail] };
  }

  /** As `copy`, without blocking the process. Nothing may change meanwhile. */
  async copyIncrementally(turn: () => Promise<unknown>): Promise<StoredData> {
    return (await copyIncrementally({ base: this.#base, tail: this.#tail }, turn)).stored;
  }

  /** @throws RaftError `INTERNAL` if `changes` would remove committed batches, or leave a gap */
  check(changes: DataChanges): void {
    checkChanges(changes, this.#committedSeq, this.#lastSeq);
  }

  /** Applies `changes`, which have passed `check`. Returns the object that holds the data now: this one, or a new one. */
  change({ base, cutFrom, append = [] }: OwnChanges): RegistryState {
    const data = base === undefined ? this : new RegistryState(base);
    if (cutFrom !== undefined) data.#tail.splice(cutFrom - data.#base.revision.seq - 1);
    for (const batch of append) data.#tail.push(batch);
    return data;
  }

  /** Moves the batches up to `seq` into the base. While the base is frozen, they wait for `thaw`. */
  fold(seq: number): void {
    this.#committedSeq = Math.max(this.#committedSeq, Math.min(seq, this.#lastSeq));
    if (this.#isFrozen) return;
    const count = this.#committedSeq - this.#base.revision.seq;
    for (const batch of this.#tail.splice(0, count)) this.#foldBatch(batch);
  }

  /** Returns the present data. Its map is not copied, which would take long, but does not change before `thaw`. */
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
