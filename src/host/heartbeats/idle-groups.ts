import { promiseMs } from '../../core/promise.ts';
import type { GroupDriver, RunningHost } from '../group-driver.ts';
import type { RemoteFollower } from './remote-follower.ts';
import type { RemoteLeader } from './remote-leader.ts';

/**
 * Tracks the groups that share one deadline per leader, instead of each having its own deadline in a heap.
 * These groups are called "idle". A group qualifies if another host leads it, or if this host leads it and
 * every peer has accepted the group's heartbeat. Without the shared deadline, each group would be processed
 * once per election timeout just to move its deadline.
 */
export class IdleGroups {
  readonly #host: RunningHost;
  readonly #followers: readonly RemoteFollower[];
  /** The leaders of the groups that use a shared deadline; null stands for this host. */
  readonly #leaders = new Set<RemoteLeader | null>();

  constructor(host: RunningHost, followers: readonly RemoteFollower[]) {
    this.#host = host;
    this.#followers = followers;
  }

  /** When to call `wake` next. */
  get due(): number {
    return Math.min(...Array.from(this.#leaders, (leader) => this.#dueOf(leader)));
  }

  /**
   * If the group qualifies, switches it from its own deadline to a shared deadline. The group uses the shared
   * deadline until it receives its next input. The caller must first pass any skipped heartbeats to the
   * group's core.
   */
  tryAdd(groupDriver: GroupDriver, now: number): boolean {
    const isConfirmed =
      groupDriver.ledVersion > 0 && !this.#followers.some(({ unconfirmed }) => unconfirmed.has(groupDriver));
    if (groupDriver.follows === null && !isConfirmed) return false;
    const due = this.#dueOf(groupDriver.follows);
    groupDriver.isIdle = now < due && due <= groupDriver.core.nextDeadline();
    if (groupDriver.isIdle) this.#leaders.add(groupDriver.follows);
    return groupDriver.isIdle;
  }

  /** Finds the groups whose shared deadline has passed, and gives each of them its own deadline again. */
  wake(now: number): void {
    for (const leader of this.#leaders) {
      if (this.#dueOf(leader) > now) continue;
      this.#leaders.delete(leader);
      for (const groupDriver of this.#host.groupDrivers.values())
        if (groupDriver.follows === leader) this.#host.wake(groupDriver);
    }
  }

  #dueOf(leader: RemoteLeader | null): number {
    const { lease, options } = this.#host;
    return leader === null ? lease.expiresAt : leader.receivedAt + promiseMs(options.timing, leader);
  }
}
