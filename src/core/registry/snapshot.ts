import { assert } from '../errors.ts';
import type { Revision } from '../revision.ts';
import type { StoredDatum } from './datum.ts';

/**
 * A copy-on-write view of a changing map; copying a large map outright would block the event loop. Call
 * `note` before changing a key.
 */
export class Snapshot {
  readonly revision: Revision;
  readonly stampFloor: number;
  /** The number of datums in the snapshot. */
  total: number;
  readonly #datums: ReadonlyMap<string, StoredDatum>;
  /** The original values of the keys changed since the snapshot was taken. */
  readonly former: Map<string, StoredDatum | null> = new Map();
  /** The datums listed so far, cached to keep the page order stable. */
  readonly listed: StoredDatum[] = [];
  readonly seen: Set<string> = new Set();
  readonly #keys: Iterator<string>;

  constructor(revision: Revision, stampFloor: number, datums: ReadonlyMap<string, StoredDatum>) {
    this.revision = revision;
    this.stampFloor = stampFloor;
    this.total = datums.size;
    this.#datums = datums;
    this.#keys = datums.keys();
  }

  /** Preserves the current value of `key` before it changes. */
  note(key: string): void {
    if (!this.former.has(key)) this.former.set(key, this.#datums.get(key) ?? null);
  }

  /** Returns the datum of `key`, or null. */
  get(key: string): StoredDatum | null {
    const former = this.former.get(key);
    return former === undefined ? (this.#datums.get(key) ?? null) : former;
  }

  /** Returns a page of datums, in an arbitrary but stable order. */
  list(from: number, count: number): readonly StoredDatum[] {
    while (this.listed.length < from + count && this.listed.length < this.total) this.#listNext();
    return this.listed.slice(from, from + count);
  }

  /**
   * Lists the next key of the live map. Keys that were removed after the snapshot was taken are no longer in
   * that map, so this method lists them from `former` once it reaches the end of the map.
   */
  #listNext(): void {
    const { done, value } = this.#keys.next();
    for (const key of done === true ? this.former.keys() : [value]) this.#listOnce(key);
    assert(done !== true || this.listed.length === this.total, 'a snapshot must list each key once');
  }

  /**
   * Lists `key` unless it is already listed. The map's iterator visits a key twice if the key is removed and
   * re-created.
   */
  #listOnce(key: string): void {
    const datum = this.get(key);
    if (datum === null || this.seen.has(key)) return;
    this.seen.add(key);
    this.listed.push(datum);
  }
}
