import type { Member } from '../core/membership.js';
import type { GroupDriver } from './group-driver.js';
import type { RemoteFollower } from './heartbeats/remote-follower.js';

const MAX_AT_ONCE = 100;

export interface PlannedTransfer {
  readonly groupDriver: GroupDriver;
  readonly to: string;
}

/** One host's view of how leadership is distributed. */
export interface Leaderships {
  readonly ip: string;
  /** The voters with a priority above 0, which may include this host. */
  readonly able: readonly Required<Member>[];
  /** The peers that have been responsive for long enough to receive groups. */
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
