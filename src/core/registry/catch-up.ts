import { countFitting } from '../message-size.ts';
import type { RaftRequest } from '../messages.ts';
import { type Revision, sameRevision } from '../revision.ts';
import type { Base, StoredDatum } from './datum.ts';
import { type Datums, wireSizeOf } from './datums.ts';
import { REGISTRY_LIMITS } from './limits.ts';
import type { DatumsReply, KeysReply, ListedKey } from './messages.ts';

/** The number of values in the first request. Later requests adapt to how many values fit in a reply. */
const FIRST_BATCH = 50;
/** The maximum number of values per request. */
const MAX_BATCH = 1_000;
/** The maximum number of requests in flight. */
const MAX_OPEN = 4;

/**
 * Downloads the leader's snapshot when a follower has fallen behind the retained history (section 4, catching
 * up). It fetches the key list and then the missing values, leaving local data untouched until the snapshot
 * is complete.
 */
export class CatchUp {
  readonly term: number;
  readonly leader: string;
  readonly #datums: Datums;
  #batch = FIRST_BATCH;
  /**
   * The values that abandoned catch-ups had already fetched. They can be reused because a key and a revision
   * together identify a value uniquely.
   */
  readonly fetched: ReadonlyMap<string, StoredDatum>;
  at: Revision | null = null;
  stampFloor = 0;
  total: number = Infinity;
  listed = 0;
  isListing = false;
  readonly staged: Map<string, StoredDatum> = new Map();
  readonly missing: ListedKey[] = [];
  readonly open: Set<readonly ListedKey[]> = new Set();

  constructor(term: number, leader: string, datums: Datums, fetched: ReadonlyMap<string, StoredDatum>) {
    this.term = term;
    this.leader = leader;
    this.#datums = datums;
    this.fetched = fetched;
  }

  /**
   * Returns the next requests to send. Report each result through `receivedKeys`, `receivedDatums` or
   * `failed`.
   *
   * @param maxSize the maximum size of the keys in one request, in characters
   */
  questions(maxSize: number = REGISTRY_LIMITS.maxMessageSize): readonly RaftRequest[] {
    if (this.listed < this.total) return this.isListing ? [] : [this.#askForKeys()];
    const requests: RaftRequest[] = [];
    while (this.at !== null && this.missing.length > 0 && this.open.size < MAX_OPEN) {
      const keys = this.missing.splice(-this.#nextRequestSize(maxSize));
      this.open.add(keys);
      requests.push({ type: 'datums', at: this.at, keys });
    }
    return requests;
  }

  /** Handles a page of keys, ignoring unsolicited pages and pages of another snapshot. */
  receivedKeys(from: number, { at, stampFloor, keys, total }: KeysReply): void {
    if (!this.isListing || from !== this.listed) return;
    if (this.at !== null && !sameRevision(at, this.at)) return;
    this.isListing = false;
    this.at = at;
    this.stampFloor = stampFloor;
    this.total = total;
    this.listed += keys.length;
    for (const key of keys) this.#need(key);
  }

  /** Stages the received values, and requeues any that the reply omitted. */
  receivedDatums(asked: readonly ListedKey[], { at, datums }: DatumsReply): void {
    if (!this.#close(asked) || this.at === null || !sameRevision(at, this.at)) return;
    const isFull = datums.length < asked.length;
    this.#batch = isFull ? Math.max(1, datums.length) : Math.min(MAX_BATCH, 2 * this.#batch);
    const got = new Map(datums.map((datum) => [datum.key, datum]));
    for (const listed of asked) {
      const datum = got.get(listed.key);
      if (datum !== undefined && sameRevision(datum.revision, listed.revision))
        this.staged.set(datum.key, datum);
      else this.missing.push(listed);
    }
  }

  failed(request: RaftRequest): void {
    if (request.type === 'keys') this.isListing = false;
    if (request.type === 'datums' && this.#close(request.keys)) this.missing.push(...request.keys);
  }

  /** Returns the downloaded snapshot, or null while it is incomplete. */
  whole(): Base | null {
    if (this.at === null || this.staged.size < this.total) return null;
    return { revision: this.at, stampFloor: this.stampFloor, datums: this.staged };
  }

  /** Returns the values that a later catch-up need not fetch again. */
  reusable(): ReadonlyMap<string, StoredDatum> {
    return new Map([...this.fetched, ...this.staged]);
  }

  /** Returns the number of keys for the next request. */
  #nextRequestSize(maxSize: number): number {
    return countFitting(this.missing.slice(-this.#batch).reverse(), maxSize, wireSizeOf);
  }

  #askForKeys(): RaftRequest {
    this.isListing = true;
    const from = this.listed;
    return this.at === null ? { type: 'keys', from } : { type: 'keys', at: this.at, from };
  }

  #need(listed: ListedKey): void {
    const { key, revision } = listed;
    const held = [this.#datums.get(key), this.fetched.get(key)].find(
      (datum) => datum != null && sameRevision(datum.revision, revision),
    );
    if (held == null) this.missing.push(listed);
    else this.staged.set(key, held);
  }

  #close(asked: readonly ListedKey[]): boolean {
    return this.open.delete(asked);
  }
}
