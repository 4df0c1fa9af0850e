import { RaftError } from '../errors.ts';
import { type Revision, sameRevision } from '../revision.ts';
import type { StoredDatum } from './datum.ts';
import { type Datums, wireSizeOf } from './datums.ts';
import type { DatumsReply, KeysReply, ListedKey } from './messages.ts';
import type { Snapshot } from './snapshot.ts';
import type { RegistryProgress } from './state.ts';

/** The maximum number of keys per page. */
const KEYS_PAGE = 4_000;

/**
 * Serves the leader's snapshot to lagging followers (section 4, catching up). One snapshot is pinned on the
 * first request, shared by all followers, and released when no follower has requested it for a while.
 */
export class PinnedBase {
  readonly #datums: Datums;
  readonly #maxReplySize: number;
  readonly #idleMs: number;
  readonly #state: Pick<RegistryProgress, 'pinned' | 'pinnedAskedAt'>;

  /**
   * @param maxReplySize the maximum size of the keys or values in a reply, in characters
   * @param idleMs how long the snapshot is kept after the last request
   */
  constructor(
    datums: Datums,
    state: Pick<RegistryProgress, 'pinned' | 'pinnedAskedAt'>,
    maxReplySize: number,
    idleMs: number,
  ) {
    this.#datums = datums;
    this.#state = state;
    this.#maxReplySize = maxReplySize;
    this.#idleMs = idleMs;
  }

  /**
   * The sequence number of the pinned snapshot, or Infinity if no snapshot is pinned. The leader tries to
   * keep the batches after this number, because a follower that downloads the snapshot needs those batches
   * next.
   */
  get keepSince(): number {
    return this.#state.pinned?.revision.seq ?? Infinity;
  }

  /**
   * Releases the snapshot if no follower has requested it for `idleMs`, or if the batches that follow it have
   * been discarded.
   */
  release(now: number): void {
    const isLost = this.keepSince < this.#datums.since.seq;
    if (now >= this.#state.pinnedAskedAt + this.#idleMs || isLost) this.drop();
  }

  drop(): void {
    if (this.#state.pinned === null) return;
    this.#state.pinned = null;
    this.#datums.unpin();
  }

  /**
   * Returns a page of keys from the snapshot whose revision is `at`. The default is the current snapshot.
   *
   * @throws RaftError `GONE` if `at` has been released
   */
  keys(at: Revision | undefined, from: number, now: number): KeysReply {
    const pinned = at === undefined ? this.#pin(now) : this.#find(at, now);
    const keys: ListedKey[] = [];
    let size = 0;
    for (const { key, revision } of pinned.list(from, KEYS_PAGE)) {
      size += wireSizeOf({ key });
      if (size > this.#maxReplySize && keys.length > 0) break;
      keys.push({ key, revision });
    }
    return { at: pinned.revision, stampFloor: pinned.stampFloor, keys, total: pinned.total };
  }

  /**
   * Returns values from the snapshot whose revision is `at`. The result has as many values as fit in a reply,
   * but always at least one.
   *
   * @throws RaftError `GONE` if `at` has been released
   */
  datums(at: Revision, asked: readonly ListedKey[], now: number): DatumsReply {
    const pinned = this.#find(at, now);
    const datums: StoredDatum[] = [];
    let size = 0;
    for (const { key } of asked) {
      const datum = pinned.get(key);
      if (datum === null) continue;
      size += wireSizeOf(datum);
      if (size > this.#maxReplySize && datums.length > 0) break;
      datums.push(datum);
    }
    return { at: pinned.revision, datums };
  }

  #pin(now: number): Snapshot {
    this.#state.pinned ??= this.#datums.pin();
    this.#state.pinnedAskedAt = now;
    return this.#state.pinned;
  }

  #find(at: Revision, now: number): Snapshot {
    if (this.#state.pinned === null || !sameRevision(this.#state.pinned.revision, at)) {
      throw new RaftError('GONE', `the snapshot at seq ${at.seq} is no longer available`);
    }
    return this.#pin(now);
  }
}
