import type { Member } from '../core/membership.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import type { GroupDriver, RunningHost } from './group-driver.ts';
import type { CoalescedHeartbeats } from './heartbeats/coalesced-heartbeats.ts';
import type { RemoteFollower } from './heartbeats/remote-follower.ts';
import type { RemoteLeader } from './heartbeats/remote-leader.ts';
import { Suspicion } from './suspicion.ts';

const debug = createDebug('raftbeat:host');

const MAX_AT_ONCE = 100;

type BalancedHost = RunningHost & { readonly heartbeats: CoalescedHeartbeats };

interface Peer {
  readonly follower: RemoteFollower;
  readonly leader: RemoteLeader;
  readonly suspicion: Suspicion;
}

/** Hands groups to other hosts while this host leads more than its share (see "Balancing" in protocol.md). */
export class Balancer {
  /** When `check` must be called next. */
  due: number;
  readonly #host: BalancedHost;
  readonly #peers: readonly Peer[];
  /** How many open groups had a leader at the last check. */
  #ledBefore = 0;

  constructor(host: BalancedHost, now: number) {
    const { leaderTimeoutMs } = host.options.timing;
    this.#host = host;
    this.#peers = host.heartbeats.followers.map((follower) => ({
      follower,
      leader: host.heartbeats.leaderOf(follower.ip),
      suspicion: new Suspicion(leaderTimeoutMs),
    }));
    this.due = now + 2 * leaderTimeoutMs;
  }

  check(now: number): void {
    const { options, heartbeats, groupDrivers } = this.#host;
    this.due = now + options.timing.leaderTimeoutMs;
    if (!options.balance) return;
    const counts = this.#countOpenGroups();
    const isSettled = heartbeats.led.size > 0 && this.#isSettled(counts);
    for (const { follower, leader, suspicion } of this.#peers) {
      // Count the groups that are not open here too, or the hosts would disagree on the shares.
      const notOpen = leader.unfollowed(now).filter((name) => !groupDrivers.has(name));
      const ledCount = (counts.get(leader.ip) ?? 0) + notOpen.length;
      counts.set(leader.ip, ledCount);
      const report = { ledCount, silentAt: leader.silentAt, startedAt: follower.startedAt };
      suspicion.observe(report, now, heartbeats.isolatedAt);
    }
    if (isSettled) this.#transfer(counts, now);
  }

  #countOpenGroups(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const { core } of this.#host.groupDrivers.values()) {
      const leader = core.peers.leader?.ip;
      if (leader !== undefined) counts.set(leader, (counts.get(leader) ?? 0) + 1);
    }
    return counts;
  }

  /**
   * Whether the number of groups with a leader is unchanged since the last check. A changing number means
   * that elections are in progress.
   */
  #isSettled(counts: ReadonlyMap<string, number>): boolean {
    const before = this.#ledBefore;
    this.#ledBefore = [...counts.values()].reduce((sum, count) => sum + count, 0);
    return this.#ledBefore === before;
  }

  #transfer(counts: ReadonlyMap<string, number>, now: number): void {
    const { ip, members, timing } = this.#host.options;
    const able = members.voters.filter(({ priority }) => priority > 0);
    const peers = this.#peers.filter(
      ({ follower, suspicion }) =>
        follower.isStable(now, timing.leaderTimeoutMs) && !suspicion.isSuspect(now),
    );
    const steady = peers.map(({ follower }) => follower);
    const planned = planTransfers({ ip, able, steady, counts, led: this.#host.heartbeats.led });
    for (const { follower, suspicion } of peers) {
      // On some transports, these are the only signs of a shutdown until a request times out. Such a host
      // keeps its share in the plan, or one late reply would reshuffle the groups.
      if (suspicion.isShrinking(now) || now - follower.repliedAt > 2 * timing.heartbeatMs) continue;
      const moves = planned.filter(
        ({ groupDriver, to }) => to === follower.ip && groupDriver.allowsSuccessor(to),
      );
      if (moves.length > 0) this.due = now + timing.heartbeatMs;
      const offers = moves.slice(0, suspicion.allowance(now)).filter(startTransfer);
      if (offers.length > 0) suspicion.onOffer(now);
    }
  }
}

function startTransfer({ groupDriver, to }: PlannedTransfer): boolean {
  debug('rebalancing %s to %s', groupDriver.name, to);
  return groupDriver.rebalanceTo(to);
}

export interface PlannedTransfer {
  readonly groupDriver: GroupDriver;
  readonly to: string;
}

/** One host's view of how leadership is distributed. */
export interface Leaderships {
  readonly ip: string;
  /** The voters with a priority above 0, which may include this host. */
  readonly able: readonly Required<Member>[];
  /** The peers that have been responsive for long enough to receive groups, and are not suspect. */
  readonly steady: readonly RemoteFollower[];
  readonly counts: ReadonlyMap<string, number>;
  readonly led: Iterable<GroupDriver>;
}

/**
 * Plans this host's transfers so that groups are spread evenly over the reachable hosts with the highest
 * priority. Every host derives the same overall plan and executes only its own part, so concurrent transfers
 * do not overload one receiver.
 */
export function planTransfers({ ip, able, steady, counts, led }: Leaderships): readonly PlannedTransfer[] {
  const followers = new Map(steady.map((host) => [host.ip, host]));
  // Among hosts of equal priority, sort those that lead the most groups first. If the groups do not divide
  // evenly, these hosts keep the extra groups.
  const hosts = able
    .filter((member) => member.ip === ip || followers.has(member.ip))
    .map((member) => ({ ...member, count: counts.get(member.ip) ?? 0 }))
    .sort((a, b) => b.priority - a.priority || b.count - a.count || (a.ip < b.ip ? -1 : 1));
  const total = hosts.reduce((sum, { count }) => sum + count, 0);
  const equals = hosts.filter(({ priority }) => priority === hosts[0]?.priority).length;
  const shareOf = (at: number): number => Math.floor(total / equals) + (at < total % equals ? 1 : 0);
  const surplus = hosts.map(({ count }, at) => count - (at < equals ? shareOf(at) : 0));

  // Build a list of receivers, in which a host appears once for each group that it should gain. Each host
  // that leads too many groups picks its receivers from a separate range of this list.
  const lacking = hosts.flatMap((host, at) => Array<string>(Math.max(0, -(surplus[at] ?? 0))).fill(host.ip));
  const own = hosts.findIndex((host) => host.ip === ip);
  const from = surplus.slice(0, own).reduce((sum, above) => sum + Math.max(0, above), 0);
  const receivers = lacking.slice(from, from + Math.min(MAX_AT_ONCE, Math.max(0, surplus[own] ?? 0)));

  const quotas = new Map<string, number>();
  for (const to of receivers) quotas.set(to, (quotas.get(to) ?? 0) + 1);
  const moves: PlannedTransfer[] = [];
  for (const groupDriver of led) {
    if (moves.length === receivers.length) break;
    for (const [to, quota] of quotas) {
      if (quota === 0 || !canReceive(followers.get(to), groupDriver)) continue;
      quotas.set(to, quota - 1);
      moves.push({ groupDriver, to });
      break;
    }
  }
  return moves;
}

function canReceive(host: RemoteFollower | undefined, groupDriver: GroupDriver): boolean {
  if (host === undefined || groupDriver.isSaving) return false;
  // When a job fails, the group's leadership passes from host to host until every host has tried the job.
  // Skip a group whose job has already failed on both this host and the receiver, because moving the group
  // would start that rotation again.
  if (groupDriver.hasFailedJob && host.hasFailedJob(groupDriver.name)) return false;
  return !host.unconfirmed.has(groupDriver) && !host.hasJobFault(groupDriver.name);
}
