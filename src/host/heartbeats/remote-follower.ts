import type { BeatReply, Beats, LedGroup } from '../../core/messages.js';
import { MAX_FAULTY_GROUPS } from '../../wire/groups.js';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.js';
import type { GroupDriver } from '../group-driver.js';

/**
 * The maximum size of the list changes in one heartbeat, in UTF-16 code units. It keeps a heartbeat below the
 * 1 MiB message limit, whatever characters the group names contain.
 */
const MAX_TEXT = 2 ** 18;
/** The size of an entry without its group name. */
const ENTRY_TEXT = 32;

/** A leader's view of another host: its copy of the led list, and its latest acknowledgement. */
export class RemoteFollower {
  readonly ip: string;
  /** The groups that this host leads, but that the follower's acknowledgements do not cover yet. */
  readonly unconfirmed: Set<GroupDriver> = new Set();
  /** The version of the led list that the follower holds, or 0 for none. */
  version = 0;
  /** How often the follower's copy of the list was reset. */
  listResets = 0;
  /** When the latest acknowledged heartbeat was sent (in lease time), and when the reply arrived. */
  sentAt: number = -Infinity;
  repliedAt: number = -Infinity;
  /**
   * The sequence number of the follower's latest reply, among all heartbeats and replies that this host has
   * received.
   */
  sequence = 0;
  /** Since when every heartbeat to the follower has succeeded, or Infinity if the last one failed. */
  upSince: number = Infinity;
  /** Consecutive failed heartbeats. */
  failures = 0;
  /** The groups that rejected the latest acknowledged heartbeat. */
  rejections: readonly RefusedBeat[] = [];
  /** The latest heartbeat, until it completes. */
  inFlight: Beats | null = null;
  /** Whether the heartbeat was already resent because of a list version mismatch. */
  isRetried = false;
  #process = -1;
  #faultyGroups: readonly string[] = [];
  #failedGroups: readonly string[] = [];
  /**
   * The list changes that the follower lacks, oldest first. Maps each group to the version that changed it.
   */
  readonly #changed = new Map<string, number>();

  constructor(ip: string) {
    this.ip = ip;
  }

  get pendingChanges(): number {
    return this.#changed.size;
  }

  /** Notes that `version` of the list changed `group`. */
  changed(group: string, version: number): void {
    this.#changed.delete(group);
    this.#changed.set(group, version);
  }

  /**
   * Returns the list changes that the follower lacks. If they exceed one message, returns the oldest ones as
   * an intermediate version, so a long list arrives in parts.
   *
   * @param version the newest version of the list
   * @param termOf the term in which this host leads a group, or null
   */
  changes(
    version: number,
    termOf: (group: string) => number | null,
  ): Pick<Beats, 'since' | 'version' | 'led' | 'unled'> {
    const led: LedGroup[] = [];
    const unled: string[] = [];
    const since = this.version;
    let text = 0;
    let upTo = since;
    for (const [group, changedBy] of this.#changed) {
      text += group.length + ENTRY_TEXT;
      if (text > MAX_TEXT) return { since, version: upTo, led, unled };
      const term = termOf(group);
      if (term === null) unled.push(group);
      else led.push({ group, term });
      upTo = changedBy;
    }
    return { since, version, led, unled };
  }

  /** Restarts the list from version 0, because the follower's copy is lost or too old. */
  resetList(): void {
    this.listResets++;
    this.version = 0;
    this.#changed.clear();
  }

  /**
   * Handles a reply, and returns whether it counts. A reply counts if it matches the list version that was
   * sent, and is not older than the previous reply.
   */
  onReply(
    { process, sentAt, version, faulty = [], failed = [] }: BeatsReply,
    sentVersion: number,
    now: number,
  ): boolean {
    if (process === this.#process && sentAt < this.sentAt) return false;
    this.#process = process;
    this.#faultyGroups = faulty;
    this.#failedGroups = failed;
    this.failures = 0;
    this.version = version;
    for (const [group, changedBy] of this.#changed) {
      if (changedBy > version) break;
      this.#changed.delete(group);
    }
    this.upSince = Math.min(this.upSince, now);
    return version === sentVersion && sentAt >= this.sentAt;
  }

  /** Records an acknowledgement for all confirmed groups. */
  record(sentAt: number, at: number, sequence: number): void {
    this.sentAt = sentAt;
    this.repliedAt = at;
    this.sequence = sequence;
  }

  /**
   * Whether all heartbeats of the last two election timeouts have succeeded, and the latest one is at most
   * one timeout old.
   */
  isStable(now: number, leaderTimeoutMs: number): boolean {
    return this.upSince <= now - 2 * leaderTimeoutMs && this.repliedAt > now - leaderTimeoutMs;
  }

  /** Whether the follower has reported a failed or hung job in `group`. */
  hasJobFault(group: string): boolean {
    return this.#faultyGroups.length === MAX_FAULTY_GROUPS || this.#faultyGroups.includes(group);
  }

  /**
   * Whether the follower has reported that a `retry` job in `group` has failed, and has not run successfully
   * since.
   */
  hasFailedJob(group: string): boolean {
    return this.#failedGroups.length === MAX_FAULTY_GROUPS || this.#failedGroups.includes(group);
  }

  onFailure(): void {
    this.upSince = Infinity;
    this.failures++;
  }

  /** Converts the follower's latest acknowledgement into a heartbeat reply for one group. */
  replyFor(term: number): BeatReply {
    const { ip, sentAt } = this;
    const state = 'FOLLOWER';
    return { ip, voteFor: null, term, leaderDueMs: 0, heartbeatDueMs: 0, state, requestTerm: term, sentAt };
  }
}
