// What a report says about the members of the cluster.
import type { MembersReport } from '../../wire/schedules.ts';
import { count } from './format.ts';
import type { Report } from './report.ts';

/** Returns undefined if the report says nothing about members, as that of a replica. */
export function membersOf({ kind, members, metrics }: Report): MembersReport | undefined {
  return kind === 'replica' ? undefined : (members ?? metrics?.health);
}

/** Returns the members that do not respond or cannot vote. */
export function troubledMembersOf(members: MembersReport | undefined): readonly string[] {
  return members === undefined ? [] : [...members.missing, ...members.nonVoting];
}

/** Whether the instance's own health blames a member for a failure that has since ended. */
export function isHealthOutdated({ members, metrics }: Report): boolean {
  if (members === undefined || metrics === undefined) return false;
  const { missing, nonVoting } = metrics.health;
  const hasRecovered = (ip: string): boolean => !troubledMembersOf(members).includes(ip);
  return missing.some((ip) => !members.missing.includes(ip)) || nonVoting.some(hasRecovered);
}

/** Describes the members, unless the instance's own health text does. */
export function describeMembers({ members, metrics }: Report): string {
  if (members === undefined || (metrics?.health.failuresTolerated ?? null) !== null) return '';
  const { missing, nonVoting, failuresTolerated: spare, unknownReason } = members;
  if (unknownReason !== undefined) return `The state of the members is unknown: ${unknownReason}.`;
  const problems = [
    ...missing.map((ip) => `${ip} is not responding.`),
    ...nonVoting.map((ip) => `${ip} cannot vote.`),
  ];
  if (spare === null) return problems.join(' ');
  const tolerated = spare === 0 ? 'no further failure' : count(spare, 'more failure');
  return `${problems.join(' ') || 'All members are responding.'} The cluster tolerates ${tolerated}.`;
}
