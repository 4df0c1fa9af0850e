import { promiseMs } from '../../core/promise.js';
import type { GroupReplica, RunningHost } from '../group-replica.js';
import type { RemoteFollower } from './remote-follower.js';
import type { RemoteLeader } from './remote-leader.js';

/**
 * Groups that share a deadline instead of having their own in a heap: those that follow the same host, and those led here whose
 * heartbeats every other host has confirmed. Otherwise each would be processed once per election timeout just to move its deadline.
 */
export class IdleGroups {
  readonly #host: RunningHost;
  readonly #followers: readonly RemoteFollower[];
  /** The hosts that lead idle groups; null stands for this host. */
  readonly #leaders = new Set<RemoteLeader | null>();

  constructor(host: RunningHost, followers: readonly RemoteFollower[]) {
    this.#host = host;
    this.#followers = followers;
  }

  /** When to call `wake` next. */
  get due(): number {
    return Math.min(...Array.from(this.#leaders, (leader) => this.#dueOf(leader)));
  }

  /** Marks a group idle until its next input, if it qualifies. Its core must be synced first. */
  tryAdd(replica: GroupReplica, now: number): boolean {
    const isConfirmed =
      replica.ledVersion > 0 && !this.#followers.some(({ unconfirmed }) => unconfirmed.has(replica));
    if (replica.follows === null && !isConfirmed) return false;
    const due = this.#dueOf(replica.follows);
    replica.isIdle = now < due && due <= replica.core.nextDeadline();
    if (replica.isIdle) this.#leaders.add(replica.follows);
    return replica.isIdle;
  }

  /** Wakes the groups whose shared deadline has passed. */
  wake(now: number): void {
    for (const leader of this.#leaders) {
      if (this.#dueOf(leader) > now) continue;
      this.#leaders.delete(leader);
      for (const replica of this.#host.replicas.values())
        if (replica.follows === leader) this.#host.wake(replica);
    }
  }

  #dueOf(leader: RemoteLeader | null): number {
    const { lease, options } = this.#host;
    return leader === null ? lease.expiresAt : leader.receivedAt + promiseMs(options.timing, leader);
  }
}
