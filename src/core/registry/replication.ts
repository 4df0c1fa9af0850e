import { NO_REVISION, type Revision } from '../revision.js';
import type { Datums } from './datums.js';
import type { BeatData, BeatDataReply } from './messages.js';

export interface Progress {
  /**
   * The highest sequence number known to match the leader's log. It decreases only if the follower loses its
   * store.
   */
  match: number;
  /** Replication resumes after this sequence number. */
  from: number;
  /** Until this time, the last batches sent are considered in flight. */
  busyUntil: number;
  /** A learner does not count toward a quorum. */
  isLearner: boolean;
  /** The id of the store that `match` describes, if the follower reported a store id. */
  store?: number | undefined;
}

/** A message, and the nodes to send it to. */
export interface Addressed {
  readonly to: readonly string[];
  readonly data: BeatData;
}

/**
 * Runs on the leader and tracks each follower's progress, to decide what to send and what to commit (see
 * "Replies" and "Commit" in section 4).
 */
export class Replication {
  readonly #datums: Datums;
  readonly #maxMessageSize: number;
  readonly #roundTripMs: number;
  readonly #progress: Map<string, Progress>;

  /**
   * @param progress replication progress by node id
   * @param maxMessageSize the maximum size of the batches in a message, in characters
   * @param roundTripMs how long to wait for a reply before retransmitting
   */
  constructor(datums: Datums, progress: Map<string, Progress>, maxMessageSize: number, roundTripMs: number) {
    this.#datums = datums;
    this.#progress = progress;
    this.#maxMessageSize = maxMessageSize;
    this.#roundTripMs = roundTripMs;
  }

  /** Resets all progress for a new term. */
  begin(): void {
    this.#progress.clear();
  }

  /**
   * Returns the messages to send at `now`. If `isBeat` is true, every follower gets a message. Otherwise only
   * lagging followers get a message.
   */
  messages(followers: readonly string[], isBeat: boolean, now: number): readonly Addressed[] {
    const groups = new Map<string, { readonly to: string[]; readonly data: BeatData }>();
    for (const ip of followers) {
      const progress = this.#of(ip);
      const hasBatches = progress.from < this.#datums.last.seq && now >= progress.busyUntil;
      if (!isBeat && !(hasBatches && this.#isInHistory(progress))) continue;
      const key = hasBatches ? `${progress.from}` : `beat ${progress.match}`;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { to: [ip], data: this.#data(progress, hasBatches) });
      else group.to.push(ip);
      if (hasBatches && this.#isInHistory(progress)) progress.busyUntil = now + this.#roundTripMs;
    }
    return [...groups.values()];
  }

  /** Records a follower's reply in the current term. */
  answered(ip: string, reply: BeatDataReply | undefined, isLearner: boolean, store?: number): void {
    const progress = this.#of(ip);
    // If the follower's store id or learner status has changed, the follower may have a new store. Reset its
    // progress, because a new store does not hold the batches that the previous store acknowledged.
    if (progress.isLearner !== isLearner || progress.store !== store) {
      progress.match = 0;
      progress.from = Math.min(progress.from, Math.max(0, this.#datums.last.seq - 1));
    }
    progress.store = store;
    progress.isLearner = isLearner;
    // The store check above must come first: with `sendBeatOnly`, a reply without data may be the only sign
    // that the follower lost its store.
    if (reply === undefined) return;
    const { ok, match, base, last } = reply;
    if (!ok) {
      const known = this.#datums.holds(last) ? last : base;
      progress.from = Math.max(progress.match, Math.min(known.seq, this.#datums.last.seq));
      progress.busyUntil = IDLE;
    } else if (match.seq <= this.#datums.base.seq || this.#datums.holds(match)) {
      progress.match = Math.max(progress.match, match.seq);
      // Stop waiting for the batches in flight only if this reply shows that the follower has advanced.
      // Otherwise the reply may belong to a heartbeat that carried no batches, and the batches may still be
      // on their way.
      if (match.seq > progress.from) progress.busyUntil = IDLE;
      progress.from = Math.max(progress.from, match.seq);
    }
  }

  /** Allows immediate retransmission to `ip` after a failed request. */
  failed(ip: string): void {
    this.#of(ip).busyUntil = IDLE;
  }

  /** Returns the highest sequence number known to be replicated on `ip`. */
  match(ip: string): number {
    return this.#progress.get(ip)?.match ?? 0;
  }

  /** Returns the id of the store from which `ip` last replied. */
  store(ip: string): number | undefined {
    return this.#progress.get(ip)?.store;
  }

  isLearner(ip: string): boolean {
    return this.#progress.get(ip)?.isLearner === true;
  }

  /**
   * Returns the highest sequence number that a quorum holds. `self` is the leader's id. If the leader is a
   * voter, its own log counts only up to the sequence number `saved`.
   */
  majorityMatch(voters: readonly string[], self: string, saved: number): number {
    const matches = voters.map((ip) => (ip === self ? saved : this.#counted(ip))).sort((a, b) => b - a);
    return matches[Math.floor(voters.length / 2)] ?? 0;
  }

  #counted(ip: string): number {
    const progress = this.#progress.get(ip);
    return progress === undefined || progress.isLearner ? 0 : progress.match;
  }

  #of(ip: string): Progress {
    let progress = this.#progress.get(ip);
    if (progress === undefined) {
      progress = {
        match: 0,
        from: Math.max(0, this.#datums.last.seq - 1),
        busyUntil: IDLE,
        isLearner: false,
      };
      this.#progress.set(ip, progress);
    }
    return progress;
  }

  /** Whether the history still contains what this follower needs. */
  #isInHistory({ from }: Progress): boolean {
    return from >= this.#datums.since.seq;
  }

  #data(progress: Progress, hasBatches: boolean): BeatData {
    const committed = this.#datums.base;
    const { membersRevision } = this.#datums;
    if (!this.#isInHistory(progress))
      return { prev: NO_REVISION, batches: [], committed, membersRevision, catchUp: committed };
    const prev = this.#revisionAt(hasBatches ? progress.from : progress.match);
    const batches = hasBatches ? this.#datums.after(progress.from, this.#maxMessageSize) : [];
    return { prev, batches, committed, membersRevision };
  }

  /**
   * Returns the revision at `seq`. If that part of the history was discarded, it returns `NO_REVISION`, which
   * makes the follower continue from its own snapshot.
   */
  #revisionAt(seq: number): Revision {
    return this.#datums.at(seq) ?? NO_REVISION;
  }
}

const IDLE = -Infinity;
