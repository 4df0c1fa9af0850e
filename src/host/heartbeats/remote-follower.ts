import type { BeatReply, Beats, LedGroup } from '../../core/messages.js';
import { MAX_FAULTY_GROUPS } from '../../wire/groups.js';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.js';
import type { GroupReplica } from '../group-replica.js';

/** How many UTF-16 code units of changes one beat carries: in any script, that stays below the 1 MiB of a message. */
const MAX_TEXT = 2 ** 18;
/** How many code units an entry takes besides its name. */
const ENTRY_TEXT = 32;

/** Another host as a follower of groups that are led here: its copy of their list, and the beats that it has acknowledged. */
export class RemoteFollower {
  readonly ip: string;
  /** The groups that this host leads, and whose newest beat the other one has not acknowledged. */
  readonly unconfirmed: Set<GroupReplica> = new Set();
  /** The version of the list of led groups that it holds; 0: none. */
  version = 0;
  /** How many times it had to begin its copy anew. */
  listResets = 0;
  /** When the newest beat that it acknowledged was sent, in lease time, and when its answer arrived. */
  sentAt: number = -Infinity;
  repliedAt: number = -Infinity;
  /** The number of that answer among all news of other hosts. */
  sequence = 0;
  /** Since when it has answered each beat; infinity when it did not answer the last one. */
  upSince: number = Infinity;
  /** How many beats have failed since its last answer. */
  failures = 0;
  /** The groups that rejected the latest acknowledged heartbeat. */
  rejections: readonly RefusedBeat[] = [];
  /** The newest beat, until it is answered or has failed. */
  inFlight: Beats | null = null;
  /** Whether its beat was sent a second time, because it held another list than expected. */
  isRetried = false;
  #process = -1;
  #faultyGroups: readonly string[] = [];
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
   * The changes that it lacks, or the oldest of them if one message cannot carry all. Those of a version that it holds make the
   * next one, so a long list reaches it in pieces.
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

  /** Its copy of the list is lost or too old. It gets a new one, beginning with the first group. */
  resetList(): void {
    this.listResets++;
    this.version = 0;
    this.#changed.clear();
  }

  /** Takes its answer. Returns whether it counts: for the list that the beats stood for, and no older than the last. */
  onReply({ process, sentAt, version, faulty = [] }: BeatsReply, sentVersion: number, now: number): boolean {
    if (process === this.#process && sentAt < this.sentAt) return false;
    this.#process = process;
    this.#faultyGroups = faulty;
    this.failures = 0;
    this.version = version;
    for (const [group, changedBy] of this.#changed) {
      if (changedBy > version) break;
      this.#changed.delete(group);
    }
    this.upSince = Math.min(this.upSince, now);
    return version === sentVersion && sentAt >= this.sentAt;
  }

  /** Its answer counts for all groups that are not apart. */
  record(sentAt: number, at: number, sequence: number): void {
    this.sentAt = sentAt;
    this.repliedAt = at;
    this.sequence = sequence;
  }

  /** Whether it has answered each beat for 2 L. A host that got no beat for L may be gone. */
  isStable(now: number, leaderTimeoutMs: number): boolean {
    return this.upSince <= now - 2 * leaderTimeoutMs && this.repliedAt > now - leaderTimeoutMs;
  }

  /** Whether it has reported that a job of `group` has failed or hangs there. */
  hasJobFault(group: string): boolean {
    return this.#faultyGroups.length === MAX_FAULTY_GROUPS || this.#faultyGroups.includes(group);
  }

  onFailure(): void {
    this.upSince = Infinity;
    this.failures++;
  }

  /** Returns its newest answer, as if it were that of a single group. */
  replyFor(term: number): BeatReply {
    const { ip, sentAt } = this;
    const state = 'FOLLOWER';
    return { ip, voteFor: null, term, leaderDueMs: 0, heartbeatDueMs: 0, state, requestTerm: term, sentAt };
  }
}
