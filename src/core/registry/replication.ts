import type { RaftErrorCode } from '../errors.ts';
import { NO_REVISION, type Revision } from '../revision.ts';
import type { Timing } from '../timing.ts';
import type { Datums } from './datums.ts';
import type { BeatData, BeatDataReply } from './messages.ts';
import { isRejection, type Progress } from './progress.ts';

type ReplicationTiming = Pick<Timing, 'heartbeatMs' | 'requestTimeoutMs'>;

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
  readonly #timing: ReplicationTiming;
  readonly #progress: Map<string, Progress>;

  /**
   * @param progress replication progress by node id
   * @param maxMessageSize the maximum size of the batches in a message, in characters
   */
  constructor(
    datums: Datums,
    progress: Map<string, Progress>,
    maxMessageSize: number,
    timing: ReplicationTiming,
  ) {
    this.#datums = datums;
    this.#progress = progress;
    this.#maxMessageSize = maxMessageSize;
    this.#timing = timing;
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
      const maxSize = hasBatches ? this.#takeSizeLimit(progress, now) : 0;
      const key = hasBatches ? `${progress.from} ${maxSize}` : `beat ${progress.match}`;
      const group = groups.get(key);
      if (group === undefined) groups.set(key, { to: [ip], data: this.#data(progress, hasBatches, maxSize) });
      else group.to.push(ip);
      if (hasBatches && this.#isInHistory(progress)) progress.busyUntil = now + this.#timing.requestTimeoutMs;
    }
    return [...groups.values()];
  }

  /** Records a follower's reply in the current term. */
  answered(ip: string, reply: BeatDataReply | undefined, isExcluded: boolean, store?: number): void {
    const progress = this.#of(ip);
    // If the follower's store id or `isExcluded` has changed, the follower may have a new store. Reset its
    // progress, because a new store does not hold the batches that the previous store acknowledged.
    if (progress.isExcluded !== isExcluded || progress.store !== store) {
      progress.match = 0;
      progress.from = Math.min(progress.from, Math.max(0, this.#datums.last.seq - 1));
    }
    progress.store = store;
    progress.isExcluded = isExcluded;
    progress.backlogDue = undefined;
    progress.unreachableCount = 0;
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

  /** Records the send time of the heartbeat that `ip` has just acknowledged. */
  acknowledged(ip: string, sentAt: number): void {
    const progress = this.#of(ip);
    progress.sentAt = sentAt;
    progress.isRejecting = false;
  }

  /** Records that the voter `ip` replied as a learner. Its wait for readmission restarts if `store` is new. */
  noteApplicant(ip: string, store: number, now: number): void {
    const progress = this.#of(ip);
    if (progress.applicant?.store !== store) progress.applicant = { store, since: now };
  }

  dropApplicant(ip: string): void {
    const progress = this.#progress.get(ip);
    if (progress !== undefined) progress.applicant = undefined;
  }

  /** Records a failed heartbeat, and allows immediate retransmission to `ip`. */
  failed(ip: string, code: RaftErrorCode): void {
    const progress = this.#of(ip);
    progress.busyUntil = IDLE;
    progress.sentAt = undefined;
    progress.isRejecting = isRejection(code);
    // A `TIMEOUT` needs no limit, because waiting for the reply already spaces out the retries.
    progress.backlogDue = code === 'UNREACHABLE' ? (progress.backlogDue ?? IDLE) : undefined;
    progress.unreachableCount = code === 'UNREACHABLE' ? (progress.unreachableCount ?? 0) + 1 : 0;
  }

  /** Whether so many messages in a row have failed to reach `ip` that the next will probably fail too. */
  isDown(ip: string): boolean {
    return (this.#progress.get(ip)?.unreachableCount ?? 0) >= DOWN_AFTER_FAILURES;
  }

  /** Whether `ip` acknowledged its last message, with a reply that counts toward a quorum. */
  isAcknowledging(ip: string): boolean {
    return this.#progress.get(ip)?.sentAt !== undefined && !this.isExcluded(ip);
  }

  /** Returns the record of `ip`, or undefined if this leader has none yet. */
  get(ip: string): Readonly<Progress> | undefined {
    return this.#progress.get(ip);
  }

  /** Whether any voter awaits readmission. */
  get hasApplicants(): boolean {
    return [...this.#progress.values()].some(({ applicant }) => applicant !== undefined);
  }

  /**
   * Whether `ip` has acknowledged a heartbeat sent at or after `since`, and at most two heartbeat intervals
   * before the newest heartbeat that any follower acknowledged.
   */
  isResponsive(ip: string, since: number): boolean {
    const sentAt = this.#progress.get(ip)?.sentAt;
    const newest = Math.max(...[...this.#progress.values()].map((each) => each.sentAt ?? -Infinity));
    return sentAt !== undefined && sentAt >= Math.max(since, newest - 2 * this.#timing.heartbeatMs);
  }

  /** Returns the highest sequence number known to be replicated on `ip`. */
  match(ip: string): number {
    return this.#progress.get(ip)?.match ?? 0;
  }

  isExcluded(ip: string): boolean {
    return this.#progress.get(ip)?.isExcluded === true;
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
    return progress === undefined || progress.isExcluded ? 0 : progress.match;
  }

  #of(ip: string): Progress {
    let progress = this.#progress.get(ip);
    if (progress === undefined) {
      progress = {
        match: 0,
        from: Math.max(0, this.#datums.last.seq - 1),
        busyUntil: IDLE,
        isExcluded: false,
      };
      this.#progress.set(ip, progress);
    }
    return progress;
  }

  /** Whether the history still contains what this follower needs. */
  #isInHistory({ from }: Progress): boolean {
    return from >= this.#datums.since.seq;
  }

  /**
   * Returns the size limit for the batches that are sent at `now`. A request to a dead follower fails at once,
   * so every write would resend its whole backlog. An unreachable follower therefore gets a full message only
   * once per heartbeat interval, and otherwise one batch.
   *
   * Without the full messages, a follower whose replies are lost would get the same batch forever. Without
   * the one batch, empty heartbeats would renew the lease of a leader whose transport rejects that batch.
   */
  #takeSizeLimit(progress: Progress, now: number): number {
    if (progress.backlogDue !== undefined) {
      if (now < progress.backlogDue) return ONE_BATCH;
      progress.backlogDue = now + this.#timing.heartbeatMs;
    }
    return this.#maxMessageSize;
  }

  #data(progress: Progress, hasBatches: boolean, maxSize: number): BeatData {
    const committed = this.#datums.base;
    const { membersRevision } = this.#datums;
    if (!this.#isInHistory(progress))
      return { prev: NO_REVISION, batches: [], committed, membersRevision, catchUp: committed };
    const prev = this.#revisionAt(hasBatches ? progress.from : progress.match);
    const batches = hasBatches ? this.#datums.after(progress.from, maxSize) : [];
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

/** A lower number would also delay the batches of a follower that merely loses some messages. */
const DOWN_AFTER_FAILURES = 10;

/** The size limit that yields a single batch, because `Datums.after` returns at least one. */
const ONE_BATCH = 0;
