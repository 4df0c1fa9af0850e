import { NO_REVISION, type Revision } from '../revision.js';
import type { Datums } from './datums.js';
import type { BeatData, BeatDataReply } from './messages.js';

export interface Progress {
  /** The newest seq up to which it has the same data as the leader. It only grows, unless that peer lost its store. */
  match: number;
  /** Send the batches after this seq next. */
  from: number;
  /** Until this time, assume that the batches sent last are still on their way. */
  busyUntil: number;
  /** Whether it only learns. Then it counts for no majority. */
  isLearner: boolean;
  /** The id of the store that `match` describes, if the follower named one. */
  store?: number | undefined;
}

/** A message, and its receivers. */
export interface Addressed {
  readonly to: readonly string[];
  readonly data: BeatData;
}

/**
 * Knows how far each follower has got, and decides what to send it and what a majority holds (section 4, the leader on answers;
 * commit). `Registry` calls it at a leader.
 */
export class Replication {
  readonly #datums: Datums;
  readonly #maxMessageSize: number;
  readonly #roundTripMs: number;
  readonly #progress: Map<string, Progress>;

  /**
   * @param progress how far each follower is
   * @param maxMessageSize how many characters of batches go into one message
   * @param roundTripMs after how many ms without an answer batches are sent again
   */
  constructor(datums: Datums, progress: Map<string, Progress>, maxMessageSize: number, roundTripMs: number) {
    this.#datums = datums;
    this.#progress = progress;
    this.#maxMessageSize = maxMessageSize;
    this.#roundTripMs = roundTripMs;
  }

  /** Begins a leadership, in which nothing is known of any follower yet. */
  begin(): void {
    this.#progress.clear();
  }

  /** The messages to send at `now`: for a beat to all `followers`, otherwise only to those that lack data. */
  messages(followers: readonly string[], isBeat: boolean, now: number): readonly Addressed[] {
    const groups = new Map<string, { readonly to: string[]; readonly data: BeatData }>();
    for (const ip of followers) {
      const progress = this.#of(ip);
      const brings = progress.from < this.#datums.last.seq && now >= progress.busyUntil;
      if (!isBeat && !(brings && this.#reaches(progress))) continue;
      const key = brings ? `${progress.from}` : `beat ${progress.match}`;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { to: [ip], data: this.#data(progress, brings) });
      else group.to.push(ip);
      if (brings && this.#reaches(progress)) progress.busyUntil = now + this.#roundTripMs;
    }
    return [...groups.values()];
  }

  /** Takes the answer of `ip` to the data of a beat of this term. */
  answered(ip: string, { ok, match, base, last }: BeatDataReply, isLearner: boolean, store?: number): void {
    const progress = this.#of(ip);
    // A new store does not hold what the previous one acknowledged.
    if (progress.isLearner !== isLearner || progress.store !== store) {
      progress.match = 0;
      progress.from = Math.min(progress.from, Math.max(0, this.#datums.last.seq - 1));
    }
    progress.store = store;
    progress.isLearner = isLearner;
    if (!ok) {
      const known = this.#datums.holds(last) ? last : base;
      progress.from = Math.max(progress.match, Math.min(known.seq, this.#datums.last.seq));
      progress.busyUntil = IDLE;
    } else if (match.seq <= this.#datums.base.seq || this.#datums.holds(match)) {
      progress.match = Math.max(progress.match, match.seq);
      // The answer to a beat without data says nothing about batches that are still on their way.
      if (match.seq > progress.from) progress.busyUntil = IDLE;
      progress.from = Math.max(progress.from, match.seq);
    }
  }

  /** Sends the batches again, because `ip` did not answer. */
  failed(ip: string): void {
    this.#of(ip).busyUntil = IDLE;
  }

  /** The newest seq up to which `ip` is known to have the same data as the leader. */
  match(ip: string): number {
    return this.#progress.get(ip)?.match ?? 0;
  }

  /** The id of the store from which `ip` last replied. */
  store(ip: string): number | undefined {
    return this.#progress.get(ip)?.store;
  }

  isLearner(ip: string): boolean {
    return this.#progress.get(ip)?.isLearner === true;
  }

  /** The newest seq that a majority of `voters` holds. This peer, `self`, counts with what it has `saved`, if it votes. */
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
  #reaches({ from }: Progress): boolean {
    return from >= this.#datums.since.seq;
  }

  #data(progress: Progress, brings: boolean): BeatData {
    const committed = this.#datums.base;
    const { membersRevision } = this.#datums;
    if (!this.#reaches(progress))
      return { prev: NO_REVISION, batches: [], committed, membersRevision, catchUp: committed };
    const prev = this.#revisionAt(brings ? progress.from : progress.match);
    const batches = brings ? this.#datums.after(progress.from, this.#maxMessageSize) : [];
    return { prev, batches, committed, membersRevision };
  }

  /** A revision that the history no longer contains can be left out: the follower then continues from its own base. */
  #revisionAt(seq: number): Revision {
    return this.#datums.at(seq) ?? NO_REVISION;
  }
}

const IDLE = -Infinity;
