import { wireLength } from '../../core/message-size.ts';
import type { BeatReply, Beats, LedGroup } from '../../core/messages.ts';
import { MAX_FAULTY_GROUPS } from '../../wire/groups.ts';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.ts';
import type { GroupDriver } from '../group-driver.ts';

/**
 * The maximum total size of the group changes in one heartbeat, in UTF-16 code units. Each change announces
 * that the sender has started or stopped leading a group. The limit keeps a heartbeat below the 1 MiB message
 * limit, whatever characters the group names contain.
 */
const MAX_TEXT = 2 ** 18;
/**
 * How many characters a heartbeat needs to announce that this host has started or stopped leading one group,
 * excluding the group name.
 */
const ENTRY_TEXT = 32;

/**
 * What this host, as a leader, knows about one follower: the follower's latest acknowledgement, and the
 * version of its copy of the list of groups that this host leads (`CoalescedHeartbeats.led`).
 */
export class RemoteFollower {
  readonly ip: string;
  /**
   * The groups that this host leads, but for which the follower's heartbeat replies do not yet count as
   * acknowledgements.
   */
  readonly unconfirmed: Set<GroupDriver> = new Set();
  /**
   * The version of the follower's copy of the list of groups that this host leads, or 0 if the follower has
   * no copy.
   */
  version = 0;
  /** How many times the follower's copy of the list of led groups has been reset. */
  listResets = 0;
  /**
   * When the latest acknowledged heartbeat was sent, on the clock of `SharedLease`, which is adjusted for
   * wall clock jumps.
   */
  sentAt: number = -Infinity;
  /** When the reply to the latest acknowledged heartbeat arrived. */
  repliedAt: number = -Infinity;
  /**
   * The sequence number that this host assigned to the follower's latest reply. Incoming heartbeats and
   * incoming heartbeat replies take their numbers from the same counter.
   */
  sequence = 0;
  /**
   * When the current streak of successful heartbeats to the follower began, or Infinity if the last heartbeat
   * failed.
   */
  upSince: number = Infinity;
  /** Consecutive failed heartbeats. */
  failures = 0;
  /** The groups that rejected this host's heartbeat, according to the follower's latest reply. */
  rejections: readonly RefusedBeat[] = [];
  /** The latest heartbeat sent to the follower, or null after it has been answered or has failed. */
  inFlight: Beats | null = null;
  /**
   * Whether the heartbeat was already resent because the follower reported a different version of the
   * list of led groups.
   */
  isRetried = false;
  /** When the follower's current process first replied. */
  startedAt: number = -Infinity;
  #process = -1;
  #faultyGroups: readonly string[] = [];
  #failedGroups: readonly string[] = [];
  /**
   * The changes that the follower needs to update its list of the groups that this host leads, oldest first.
   * Maps each group name to the list version in which the group was last added or removed.
   */
  readonly #changed = new Map<string, number>();

  constructor(ip: string) {
    this.ip = ip;
  }

  get pendingChanges(): number {
    return this.#changed.size;
  }

  /** Records that `group` was added to or removed from the list of led groups in `version`. */
  changed(group: string, version: number): void {
    this.#changed.delete(group);
    this.#changed.set(group, version);
  }

  /**
   * Returns the changes that the follower needs to update its list of the groups that this host leads. If
   * they do not fit in one message, only the oldest changes are returned, with an intermediate version
   * number. A long list therefore arrives in parts.
   *
   * @param version the newest version of the list
   * @param termOf the term in which this host leads a group, or null
   * @param capacity how many characters the transport carries in one message
   */
  changes(
    version: number,
    termOf: (group: string) => number | null,
    capacity: number = Infinity,
  ): Pick<Beats, 'since' | 'version' | 'led' | 'unled'> {
    const led: LedGroup[] = [];
    const unled: string[] = [];
    const since = this.version;
    let text = 0;
    let upTo = since;
    for (const [group, changedBy] of this.#changed) {
      text += wireLength(group) + ENTRY_TEXT;
      if (text > Math.min(MAX_TEXT, capacity) && upTo !== since) return { since, version: upTo, led, unled };
      const term = termOf(group);
      if (term === null) unled.push(group);
      else led.push({ group, term });
      upTo = changedBy;
    }
    return { since, version, led, unled };
  }

  /**
   * Prepares to resend the list of led groups from version 0, because the follower's copy is lost or too old.
   */
  resetList(): void {
    this.listResets++;
    this.version = 0;
    this.#changed.clear();
  }

  /**
   * Handles a reply, and returns whether it counts as an acknowledgement. Each heartbeat carries a version of
   * the list of groups that this host leads. A reply counts if it reports the same version as its heartbeat,
   * and is not older than the previous reply.
   */
  onReply(
    { process, sentAt, version, faulty = [], failed = [] }: BeatsReply,
    sentVersion: number,
    now: number,
  ): boolean {
    if (process === this.#process && sentAt < this.sentAt) return false;
    if (process !== this.#process) this.startedAt = now;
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

  /**
   * Records an acknowledgement, which applies to every group that this host leads, except the groups in
   * `unconfirmed`.
   */
  record(sentAt: number, at: number, sequence: number): void {
    this.sentAt = sentAt;
    this.repliedAt = at;
    this.sequence = sequence;
  }

  /**
   * Whether all heartbeats of the last two election timeouts have succeeded, and the latest reply is at most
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
   * Whether the follower has reported a failed `retry` job in `group` that has not succeeded since.
   */
  hasFailedJob(group: string): boolean {
    return this.#failedGroups.length === MAX_FAULTY_GROUPS || this.#failedGroups.includes(group);
  }

  onFailure(): void {
    this.upSince = Infinity;
    this.failures++;
  }

  /** Converts the follower's latest acknowledgement into a heartbeat reply for one group. */
  replyFor(term: number, group: string): BeatReply {
    const { ip, sentAt } = this;
    const reply: BeatReply = {
      ip,
      voteFor: null,
      term,
      leaderDueMs: 0,
      heartbeatDueMs: 0,
      state: 'FOLLOWER',
      requestTerm: term,
      sentAt,
    };
    return this.hasJobFault(group) ? { ...reply, jobFault: true } : reply;
  }
}
