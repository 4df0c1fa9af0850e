import { isSameNodeId } from '../../core/node-id.ts';
import type { VotingStatus } from '../../wire/voting-status.ts';

/** How many election timeouts a host gets to open its groups. */
const OPEN_WITHIN_TIMEOUTS = 2;

/** A group that the deploy gate ignores, because a release adds or drops it. */
export interface ExcusedGroup {
  /** Null stands for the groups that a host has counted but not named. */
  readonly name: string | null;
  readonly notOpenOn: readonly string[];
}

export interface Excuses {
  readonly groups: readonly ExcusedGroup[];
  /** The hosts whose groups without a leader are all excused. */
  readonly waiting: ReadonlySet<VotingStatus>;
  /** The hosts that their peers may report as non-voting because of excused groups. */
  readonly nonVoting: ReadonlySet<VotingStatus>;
}

/**
 * Finds the groups that a voter has not opened although it has had the time to, and the groups that cannot
 * elect a leader without such a voter. Only the rest of the deploy can fix those, so the gate must not wait
 * for them.
 *
 * @param voters the status of every voter
 */
export function excusesOf(voters: readonly VotingStatus[]): Excuses {
  const settled = voters.filter(
    ({ groupReport: report }) =>
      report !== null && report.uptimeMs >= OPEN_WITHIN_TIMEOUTS * report.leaderTimeoutMs,
  );
  const excused = new Map<string | null, Set<string>>();
  const excuse = (name: string | null, { ip }: VotingStatus): void =>
    void excused.set(name, (excused.get(name) ?? new Set<string>()).add(ip));
  const nonVoting = new Set<VotingStatus>();
  for (const host of settled)
    for (const name of unopenedOn(host, voters)) {
      excuse(name, host);
      nonVoting.add(host);
    }
  const waiting = new Set<VotingStatus>();
  const leaderless = new Map(voters.map((host) => [host, leaderlessOn(host)]));
  const upToDate = settled.filter((host) => !followsLostLeader(host, voters));
  for (const [host, groups] of leaderless) {
    if (groups.size === 0 || host.groupReport?.isBehind) continue;
    const waits = [...groups.keys()].map((name) => ({
      name,
      hosts: awaitedHosts(name, leaderless, upToDate),
    }));
    for (const { name, hosts } of waits) for (const awaited of hosts) excuse(name, awaited);
    if (waits.some(({ hosts }) => hosts.length === 0)) continue;
    waiting.add(host);
    // Peers report a host that waits for a first election as having an empty store.
    if (settled.includes(host)) nonVoting.add(host);
  }
  return { groups: [...excused].map(([name, ips]) => ({ name, notOpenOn: [...ips] })), waiting, nonVoting };
}

/** Returns the groups that have a leader, but that `host` has not opened. */
function unopenedOn(host: VotingStatus, voters: readonly VotingStatus[]): ReadonlySet<string> {
  const reports = voters.flatMap(({ groupReport }) => groupReport?.unopened ?? []);
  return new Set(reports.flatMap(({ ip, names }) => (isSameNodeId(ip, host.ip) ? names : [])));
}

/** Maps the name of each group without a leader on the host to whether the group is new. */
type Leaderless = ReadonlyMap<ExcusedGroup['name'], boolean>;

function leaderlessOn({ groupReport, leaderless, rejoining }: VotingStatus): Leaderless {
  const named = groupReport?.leaderless ?? [];
  const groups = new Map<string | null, boolean>(named.map(({ name, isNew }) => [name, isNew]));
  return groups.size < leaderless ? groups.set(null, rejoining) : groups;
}

/**
 * Whether `host` knows of more leaders than there are. It has then not noticed yet that one of its groups has
 * lost its leader, and would seem not to have opened that group.
 */
function followsLostLeader(host: VotingStatus, voters: readonly VotingStatus[]): boolean {
  const leaders = voters.reduce((sum, { leads }) => sum + leads, 0);
  return host.groups - host.leaderless + unopenedOn(host, voters).size > leaders;
}

/**
 * Returns the hosts among `candidates` that have not opened a group without a leader, if the group cannot
 * elect a leader without them. A host has not opened the group if it does not report it as leaderless too.
 */
function awaitedHosts(
  name: string | null,
  leaderless: ReadonlyMap<VotingStatus, Leaderless>,
  candidates: readonly VotingStatus[],
): readonly VotingStatus[] {
  const absent = candidates.filter((host) => {
    const groups = leaderless.get(host);
    return name === null ? host.leaderless === 0 : !groups?.has(name) && !groups?.has(null);
  });
  const isNew = [...leaderless.values()].flatMap((groups) => groups.get(name) ?? []);
  // A first election needs every host. If the group is new on only some hosts, those have lost its state.
  if (isNew.includes(true)) return isNew.includes(false) ? [] : absent;
  const others = [...leaderless.keys()].filter((host) => !absent.includes(host));
  return others.length > leaderless.size / 2 && others.some(canLead) ? [] : absent;
}

function canLead({ ip, members }: VotingStatus): boolean {
  return members.find((member) => isSameNodeId(member.ip, ip))?.priority !== 0;
}

export function describeExcused({ name, notOpenOn }: ExcusedGroup): string {
  const subject = name === null ? 'further groups, which are' : `group ${name}, which is`;
  return `Ignoring ${subject} not open on ${notOpenOn.join(', ')}`;
}
