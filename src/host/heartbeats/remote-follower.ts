import type { BeatReply, Beats, LedGroup } from '../../core/messages.js';
import { MAX_FAULTY_GROUPS } from '../../wire/groups.js';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.js';
import type { GroupDriver } from '../group-driver.js';

/** The limit on list changes per heartbeat, in UTF-16 code units. For any text, this stays below the 1 MiB message limit. */
const MAX_TEXT = 2 ** 18;
/** The size of an entry without its group name. */
const ENTRY_TEXT = 32;

/** A leader's view of another host: its copy of the led list, and its latest acknowledgement. */
export class RemoteFollower {
  readonly ip: string;
  /** Groups led here that its acknowledgements do not cover yet. */
  readonly unconfirmed: Set<GroupDriver> = new Set();
  /** The list version it holds, or 0 for none. */
  version = 0;
  /** How often its copy of the list was reset. */
  listResets = 0;
  /** When its latest acknowledged heartbeat was sent (in lease time), and when the reply arrived. */
  sentAt: number = -Infinity;
  repliedAt: number = -Infinity;
  /** That reply's position among all heartbeats and replies received. */
  sequence = 0;
  /** The start of its current run of successful heartbeats; Infinity if the last one failed. */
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
  /** The groups that changed in the list since its version, and the version that changed each, oldest first. */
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
   * The changes it is missing. If they exceed one message, returns the oldest ones as an intermediate version, so a long list
   * arrives in parts.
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

  /** Starts the list over, because its copy is lost or too old. */
  resetList(): void {
    this.listResets++;
    this.version = 0;
    this.#changed.clear();
  }

  /** Handles a reply. Returns whether it counts: it matches the list version sent and is not older than the previous reply. */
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

  /** Whether every heartbeat has succeeded for two election timeouts, the latest within the last one. */
  isStable(now: number, leaderTimeoutMs: number): boolean {
    return this.upSince <= now - 2 * leaderTimeoutMs && this.repliedAt > now - leaderTimeoutMs;
  }

  /** Whether it has reported that a job of `group` has failed or hangs there. */
  hasJobFault(group: string): boolean {
    return this.#faultyGroups.length === MAX_FAULTY_GROUPS || this.#faultyGroups.includes(group);
  }

  /** Whether it has reported that a job of `group` with `retry` has failed there, and has not run well since. */
  hasFailedJob(group: string): boolean {
    return this.#failedGroups.length === MAX_FAULTY_GROUPS || this.#failedGroups.includes(group);
  }

  onFailure(): void {
    this.upSince = Infinity;
    this.failures++;
  }

  /** Its latest acknowledgement, as a single group's reply. */
  replyFor(term: number): BeatReply {
    const { ip, sentAt } = this;
    const state = 'FOLLOWER';
    return { ip, voteFor: null, term, leaderDueMs: 0, heartbeatDueMs: 0, state, requestTerm: term, sentAt };
  }
}
