import type { AwaitedVoter } from '../core/joining/founding.ts';
import type { Member } from '../core/membership.ts';
import { countFitting, wireLength } from '../core/message-size.ts';
import type { ClusterView } from '../runtime/health/cluster-view.ts';
import { stoppedHealth } from '../runtime/health/health.ts';
import type { NoVoteReason } from '../runtime/health/member-status.ts';
import type { HealthMonitor } from '../runtime/health/monitor.ts';
import { describeHandover } from '../runtime/health/waits.ts';
import type { Counters } from '../runtime/reporting/counters.ts';
import { type GroupReport, MAX_LEADERLESS, MAX_UNOPENED } from '../wire/group-report.ts';
import { messageCapacity } from '../wire/limits.ts';
import type { Health, HostMetrics, JobFault, LinkMetrics } from '../wire/metrics-reply.ts';
import { handoverHeadline } from '../wire/phrases.ts';
import type { HostStateReply } from '../wire/replies.ts';
import type { RunningHost } from './group-driver.ts';
import type { CoalescedHeartbeats } from './heartbeats/coalesced-heartbeats.ts';
import type { ResolvedHostOptions } from './host-options.ts';

const MAX_NAMED_GROUPS = 3;
/** The room for the fields around a group's name in a report, in three-byte characters. */
const NAME_OVERHEAD = 9;

/** The part of `HostDriver` that is needed to compute the metrics. */
export interface DriverState extends Pick<RunningHost, 'options' | 'groupDrivers'> {
  readonly heartbeats: CoalescedHeartbeats;
  readonly monitor: HealthMonitor;
  readonly leadingSince: number;
  readonly hasEmptyStore: boolean;
}

export interface HostState {
  readonly options: ResolvedHostOptions;
  readonly counts: Counters;
  readonly driver: DriverState | null;
  readonly groups: number;
  readonly jobFaults: readonly JobFault[];
  /** For each group that this host is handing over, the jobs that it is waiting for. */
  readonly handovers: readonly (readonly string[])[];
}

export function hostMetricsOf(state: HostState): HostMetrics {
  const { options, counts, driver, groups } = state;
  const { ip, timing } = options;
  return {
    ip,
    isRunning: driver !== null,
    leaderTimeoutMs: timing.leaderTimeoutMs,
    groups,
    leads: driver?.heartbeats.led.size ?? 0,
    leaseLeftMs: driver === null ? 0 : shortestLeaseMs(driver),
    leaderless: driver?.monitor.leaderlessGroups.length ?? groups,
    health: hostHealthOf(state),
    ...counts.metrics(),
    peers: linksOf(state),
  };
}

export function hostHealthOf(state: HostState): Health {
  const { options, driver } = state;
  return driver === null ? stoppedHealth(options.ip) : driver.monitor.assess(viewOf(driver, state));
}

export function hostStateReplyOf(driver: DriverState): Required<HostStateReply> {
  const { options, groupDrivers, heartbeats, monitor } = driver;
  const leaderless = monitor.leaderlessGroups;
  return {
    ip: options.ip,
    groups: groupDrivers.size,
    leads: heartbeats.led.size,
    leaderless: leaderless.length,
    rejoining: leaderless.some((name) => groupDrivers.get(name)?.core.rejoining),
    startupWaitMs: monitor.startupWaitMs,
    members: options.members.members,
    health: monitor.health(),
    groupReport: groupReportOf(driver),
  };
}

function groupReportOf({
  options,
  groupDrivers,
  heartbeats,
  monitor,
  hasEmptyStore,
}: DriverState): GroupReport {
  const unfollowed = new Set(heartbeats.unfollowed);
  const leaderless = monitor.leaderlessGroups.map((name) => ({
    name,
    isNew: Boolean(groupDrivers.get(name)?.core.awaitedVoters.length),
  }));
  const notOpenHere = [...unfollowed].filter((name) => !groupDrivers.has(name));
  // A host that leads no group sends no heartbeats, so its record of rejections is out of date.
  const followers = heartbeats.led.size === 0 ? [] : heartbeats.followers;
  // Without `bootstrap`, a first election needs every host, so this host once stored each group that has a leader.
  const hasLostStore = hasEmptyStore && !options.bootstrap && notOpenHere.length > 0;
  // The leaderless and the unopened groups each get a third of a message.
  const room = messageCapacity(options.transport.maxRequestBytes) / 3;
  const sizeOf = (name: string): number => wireLength(name) + NAME_OVERHEAD;
  const leaderlessCount = countFitting(leaderless.slice(0, MAX_LEADERLESS), room, ({ name }) => sizeOf(name));
  const firstUnopened = (names: readonly string[]): readonly string[] =>
    names.slice(0, countFitting(names.slice(0, MAX_UNOPENED), room / (followers.length + 1), sizeOf));
  return {
    uptimeMs: monitor.uptimeMs,
    leaderTimeoutMs: options.timing.leaderTimeoutMs,
    leaderless: leaderless.slice(0, leaderlessCount),
    isBehind:
      hasLostStore ||
      leaderless.some(
        ({ name, isNew }) => unfollowed.has(name) || (!isNew && groupDrivers.get(name)?.core.rejoining),
      ),
    unopened: [
      { ip: options.ip, names: notOpenHere },
      ...followers.map(({ ip, rejections }) => ({
        ip,
        names: rejections.filter(({ code }) => code === 'UNKNOWN_GROUP').map(({ group }) => group),
      })),
    ].flatMap(({ ip, names }) => (names.length === 0 ? [] : { ip, names: firstUnopened(names) })),
  };
}

/**
 * Finds the group that has been without a leader the longest. Returns the voters that this group needs to
 * hear from before its first election.
 */
export function awaitedVotersOf({ groupDrivers, monitor }: DriverState): readonly AwaitedVoter[] {
  return groupDrivers.get(monitor.leaderlessGroups[0] ?? '')?.core.awaitedVoters ?? [];
}

function linksOf({ options: { ip, members, clock }, counts }: HostState): readonly LinkMetrics[] {
  return members.seenBy(ip).others.map((other) => counts.rpcStats.linkTo(other, clock.now()));
}

function shortestLeaseMs({ heartbeats }: DriverState): number | null {
  const leases = [...heartbeats.led].map((groupDriver) => groupDriver.leaseLeftMs()).filter((ms) => ms > 0);
  const shortest = leases.reduce((a, b) => Math.min(a, b), leases[0] ?? 0);
  return shortest === Infinity ? null : shortest;
}

function viewOf(driver: DriverState, state: HostState): ClusterView {
  const { options, heartbeats, groupDrivers, monitor } = driver;
  const { ip, members, clock } = options;
  const member = (id: string): Required<Member> => members.member(id) as Required<Member>;
  const leaderless = monitor.leaderlessGroups;
  const leads = heartbeats.led.size;
  const isRejoining = groupDrivers.get(leaderless[0] ?? '')?.core.rejoining === true;
  const named =
    leaderless.slice(0, MAX_NAMED_GROUPS).join(', ') + (leaderless.length > MAX_NAMED_GROUPS ? ', ...' : '');
  const headline =
    leaderless.length > 0
      ? `There is no leader in ${leaderless.length} of ${groupDrivers.size} groups (${named})`
      : `Every group has a leader, and ${ip} leads ${leads} of ${groupDrivers.size}`;
  return {
    role: leaderless.length > 0 ? 'leaderless' : leads > 0 ? 'leader' : 'follower',
    headline: [headline, ...describeHandovers(state)].join('. '),
    storePendingMs: state.counts.store.pendingMs,
    isHost: true,
    jobFaults: state.jobFaults,
    self: { ...member(ip), silentMs: 0, problem: null, noVote: isRejoining ? 'emptyStore' : null },
    peers: linksOf(state).map((link) => ({ ...member(link.ip), ...link, noVote: noVoteOf(link.ip, driver) })),
    unlistedLeader: heartbeats.unlistedLeader,
    leadingMs: clock.now() - driver.leadingSince,
  };
}

function describeHandovers({ options: { ip, handoverMs }, handovers }: HostState): readonly string[] {
  if (handovers.length === 0) return [];
  const groups = handovers.length === 1 ? '1 group' : `${handovers.length} groups`;
  return [
    `${handoverHeadline(ip)} of ${groups}`,
    describeHandover({ awaited: handovers.flat(), handoverMs }),
  ];
}

/** Returns the reason why a peer cannot vote in one or more of the groups that this host leads, or null. */
function noVoteOf(ip: string, { heartbeats }: DriverState): NoVoteReason | null {
  if (heartbeats.led.size === 0) return null;
  const rejections = heartbeats.followers.find((follower) => follower.ip === ip)?.rejections ?? [];
  if (rejections.some(({ code }) => code === 'REJOINING')) return 'emptyStore';
  return rejections.some(({ code }) => code === 'UNKNOWN_GROUP') ? 'groupNotOpen' : null;
}
