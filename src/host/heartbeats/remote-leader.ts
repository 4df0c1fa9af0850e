import type { Beat, Beats } from '../../core/messages.ts';
import { MAX_GROUPS } from '../../wire/groups.ts';

/**
 * What this host, as a follower, knows about a remote host: which groups the remote host leads, and its
 * latest heartbeat.
 */
export class RemoteLeader {
  readonly ip: string;
  /**
   * The groups that the remote host claims to lead, but in which this host has not yet accepted it as the
   * leader. These groups receive each heartbeat individually.
   */
  readonly unconfirmed: Set<string> = new Set();
  /**
   * The version of the local copy of the list of groups that the remote host leads, or 0 if there is no copy.
   */
  version = 0;
  /** When the leader's latest heartbeat arrived, on the local clock. */
  receivedAt: number = -Infinity;
  /**
   * The sequence number that this host assigned to the leader's latest heartbeat. Incoming heartbeats and
   * incoming heartbeat replies take their numbers from the same counter.
   */
  sequence = 0;
  /** The election timeout that the leader's heartbeats carry. */
  leaderTimeoutMs = 0;
  /** When the leader's heartbeats last timed out in a group that another host then took over. */
  silentAt: number = -Infinity;
  #process = -1;
  #terms = new Map<string, number>();

  constructor(ip: string) {
    this.ip = ip;
  }

  /**
   * Updates the local list of the groups that the remote host leads, using the changes that a heartbeat
   * carries.
   *
   * @param detach called for each group before it is added, removed or given a new term
   * @returns whether the local list now has the heartbeat's version
   */
  applyChanges({ process, since, version, led, unled }: Beats, detach: (group: string) => void): boolean {
    if (process !== this.#process) {
      this.#drop([...this.#terms.keys()], detach);
      this.#process = process;
      this.version = 0;
    }
    if (since === 0 && version > this.version) {
      const listed = new Set(led.map(({ group }) => group));
      const others = [...this.#terms.keys()].filter((group) => !listed.has(group));
      this.#change(led, others, version, detach);
    } else if (since <= this.version && this.version <= version) this.#change(led, unled, version, detach);
    return version === this.version;
  }

  /** Records a heartbeat, which applies to every group of this leader that is not in `unconfirmed`. */
  record({ leaderTimeoutMs }: Beats, at: number, sequence: number): void {
    this.leaderTimeoutMs = leaderTimeoutMs;
    this.receivedAt = at;
    this.sequence = sequence;
  }

  /** The groups that the remote host currently claims to lead, but in which this host does not follow it. */
  unfollowed(now: number): readonly string[] {
    return now - this.receivedAt <= this.leaderTimeoutMs ? [...this.unconfirmed] : [];
  }

  /** The term in which the remote host claims to lead `group`, or null. */
  termOf(group: string): number | null {
    return this.#terms.get(group) ?? null;
  }

  /** Extracts one group's heartbeat from the latest coalesced heartbeat. */
  heartbeatFor(group: string): Beat {
    const { ip, leaderTimeoutMs } = this;
    const term = this.#terms.get(group) ?? 0;
    const peer = {
      ip,
      voteFor: ip,
      term,
      leaderDueMs: leaderTimeoutMs,
      heartbeatDueMs: 0,
      state: 'LEADER',
    } as const;
    return { peer, datums: [], leaderTimeoutMs };
  }

  #change(
    led: Beats['led'],
    unled: readonly string[],
    version: number,
    detach: (group: string) => void,
  ): void {
    this.#drop(unled, detach);
    for (const { group, term } of led) {
      const known = this.#terms.get(group);
      if (known === term || (known === undefined && this.#terms.size >= MAX_GROUPS)) continue;
      detach(group);
      this.#terms.set(group, term);
      this.unconfirmed.add(group);
    }
    this.version = version;
  }

  #drop(groups: readonly string[], detach: (group: string) => void): void {
    for (const group of groups) {
      if (!this.#terms.has(group)) continue;
      detach(group);
      this.#terms.delete(group);
      this.unconfirmed.delete(group);
    }
  }
}
