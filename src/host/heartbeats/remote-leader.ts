import type { Beat, Beats } from '../../core/messages.js';
import { MAX_GROUPS } from '../../wire/groups.js';

/** Another host as the leader of groups: the list of groups that it leads, and for which of them here its beats stand. */
export class RemoteLeader {
  readonly ip: string;
  /** Groups on the list that do not follow it here yet. Each beat is passed to them one by one. */
  readonly unconfirmed: Set<string> = new Set();
  /** The version of the list that is held here; 0: none. */
  version = 0;
  /** When the newest beat came that stands for all groups that follow, in ms of this host's clock. */
  receivedAt: number = -Infinity;
  /** The number of that beat among all news of other hosts. */
  sequence = 0;
  /** For how long a group promises when it accepts such a beat, at least, in ms. */
  leaderTimeoutMs = 0;
  #process = -1;
  #terms = new Map<string, number>();

  constructor(ip: string) {
    this.ip = ip;
  }

  /**
   * Takes over what changed in the list.
   *
   * @param leave called for each group before the list changes for it
   * @returns whether the list is the one that the beats stand for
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

  /** A beat came that stands for all groups that follow. */
  record({ leaderTimeoutMs }: Beats, at: number, sequence: number): void {
    this.leaderTimeoutMs = leaderTimeoutMs;
    this.receivedAt = at;
    this.sequence = sequence;
  }

  /** The term in which it leads `group` by its list, or null. */
  termOf(group: string): number | null {
    return this.#terms.get(group) ?? null;
  }

  /** The newest beat, as that of `group`, which is on the list. */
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
