import { leaseMs } from '../../core/timing.js';
import type { GroupReplica, RunningHost } from '../group-replica.js';
import type { RemoteFollower } from './remote-follower.js';
import type { RemoteLeader } from './remote-leader.js';

/**
 * The groups that need no deadline of their own. All that follow the beats of one host are due at the same time, and so are all whose
 * beats each other host acknowledges. Otherwise each of them would be looked at twice a second, only to move its deadline.
 */
export class IdleGroups {
  readonly #host: RunningHost;
  readonly #followers: readonly RemoteFollower[];
  /** The hosts that lead such groups; null for this one. */
  readonly #leaders = new Set<RemoteLeader | null>();

  constructor(host: RunningHost, followers: readonly RemoteFollower[]) {
    this.#host = host;
    this.#followers = followers;
  }

  /** When to call `wake` next. */
  get due(): number {
    return Math.min(...Array.from(this.#leaders, (leader) => this.#dueOf(leader)));
  }

  /** Lets a group rest if it can, until its next input. Its core must have got all news. */
  tryAdd(replica: GroupReplica, now: number): boolean {
    const isAcknowledged =
      replica.ledVersion > 0 && !this.#followers.some(({ unconfirmed }) => unconfirmed.has(replica));
    if (replica.follows === null && !isAcknowledged) return false;
    const due = this.#dueOf(replica.follows);
    replica.isIdle = now < due && due <= replica.core.nextDeadline();
    if (replica.isIdle) this.#leaders.add(replica.follows);
    return replica.isIdle;
  }

  /** Gives the groups whose promises or leases are over their own deadlines again. */
  wake(now: number): void {
    for (const leader of this.#leaders) {
      if (this.#dueOf(leader) > now) continue;
      this.#leaders.delete(leader);
      this.#host.replicas.forEach((replica) => {
        if (replica.follows === leader) this.#host.wake(replica);
      });
    }
  }

  #dueOf(leader: RemoteLeader | null): number {
    const { timing, members } = this.#host.options;
    if (leader !== null) return leader.receivedAt + Math.max(timing.leaderTimeoutMs, leader.leaderTimeoutMs);
    const voters = this.#followers.filter(({ ip }) => members.member(ip)?.observer === false);
    const needed = Math.floor(members.voters.length / 2);
    const sentAt = voters.sort((a, b) => b.sentAt - a.sentAt)[needed - 1]?.sentAt ?? Infinity;
    return sentAt + leaseMs(timing) - this.#host.aheadMs;
  }
}
