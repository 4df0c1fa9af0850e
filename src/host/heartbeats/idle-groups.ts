import { leaseMs } from '../../core/timing.js';
import type { RunningHost, Seat } from '../group-replica.js';
import type { FollowerHost } from './remote-follower.js';
import type { LeaderHost } from './remote-leader.js';

/**
 * The groups that need no deadline of their own. All that follow the beats of one host are due at the same time, and so are all whose
 * beats each other host acknowledges. Otherwise each of them would be looked at twice a second, only to move its deadline.
 */
export class Resting {
  readonly #host: RunningHost;
  readonly #followers: readonly FollowerHost[];
  /** The hosts that lead such groups; null for this one. */
  readonly #leaders = new Set<LeaderHost | null>();

  constructor(host: RunningHost, followers: readonly FollowerHost[]) {
    this.#host = host;
    this.#followers = followers;
  }

  /** When to call `wake` next. */
  get due(): number {
    return Math.min(...Array.from(this.#leaders, (leader) => this.#dueOf(leader)));
  }

  /** Lets a group rest if it can, until its next input. Its core must have got all news. */
  takes(seat: Seat, now: number): boolean {
    const isAcknowledged = seat.ledVersion > 0 && !this.#followers.some(({ apart }) => apart.has(seat));
    if (seat.follows === null && !isAcknowledged) return false;
    const due = this.#dueOf(seat.follows);
    seat.isResting = now < due && due <= seat.core.nextDeadline();
    if (seat.isResting) this.#leaders.add(seat.follows);
    return seat.isResting;
  }

  /** Gives the groups whose promises or leases are over their own deadlines again. */
  wake(now: number): void {
    for (const leader of this.#leaders) {
      if (this.#dueOf(leader) > now) continue;
      this.#leaders.delete(leader);
      this.#host.seats.forEach((seat) => {
        if (seat.follows === leader) this.#host.wake(seat);
      });
    }
  }

  #dueOf(leader: LeaderHost | null): number {
    const { timing, members } = this.#host.options;
    if (leader !== null) return leader.beatAt + Math.max(timing.leaderTimeoutMs, leader.leaderTimeoutMs);
    const voters = this.#followers.filter(({ ip }) => members.member(ip)?.observer === false);
    const needed = Math.floor(members.voters.length / 2);
    const sentAt = voters.sort((a, b) => b.sentAt - a.sentAt)[needed - 1]?.sentAt ?? Infinity;
    return sentAt + leaseMs(timing) - this.#host.aheadMs;
  }
}
