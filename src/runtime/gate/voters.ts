import { isSameNodeId } from '../../core/node-id.ts';
import type { VotingStatus } from '../../wire/voting-status.ts';
import { type Excuses, excusesOf } from './excused-groups.ts';

/** Returns the ids that any of the replies lists as a voter. */
export function votersOf(statuses: readonly VotingStatus[]): readonly string[] {
  const ids = statuses.flatMap(({ members }) =>
    members.filter(({ observer }) => !observer).map(({ ip }) => ip),
  );
  return [...new Set(ids)].filter((id, at, all) => all.findIndex((other) => isSameNodeId(id, other)) === at);
}

/** Applies `excusesOf` to the voters. Nothing is excused unless every voter has responded. */
export function voterExcuses(statuses: readonly VotingStatus[]): Excuses {
  const voters = votersOf(statuses).map((id) => statuses.find(({ ip }) => isSameNodeId(ip, id)));
  return excusesOf(voters.every((status) => status !== undefined) ? voters : []);
}

/**
 * Returns a problem description for each voter that cannot vote yet. The gate passes only
 * if the result is empty.
 *
 * Both the voter and the leader are checked. The leader's report alone is not enough, because the leader
 * takes an election timeout to notice a stopped voter. The voter's report alone is not enough either, because
 * a voter cannot tell whether the leader counts its replies.
 */
export function voterProblems(
  statuses: readonly VotingStatus[],
  { waiting, nonVoting }: Excuses = voterExcuses(statuses),
  adviceIfSilent = '',
  stoppingIds: readonly string[] = [],
): readonly string[] {
  if (statuses.length === 0)
    return stoppingIds.length === 0 ? ['no member responded'] : stoppingIds.map(stoppingProblem);
  const voters = votersOf(statuses);
  if (voters.length === 0) return statuses.map(({ ip }) => `${ip} does not know any voters yet`);
  return voters.flatMap((id) => {
    const status = statuses.find(({ ip }) => isSameNodeId(ip, id));
    if (stoppingIds.some((ip) => isSameNodeId(ip, id))) return stoppingProblem(id);
    if (status === undefined) return `${id} did not respond${adviceIfSilent}`;
    const problem =
      ownProblem(waiting.has(status) ? { ...status, rejoining: false, leaderless: 0 } : status) ??
      reportedProblem(id, statuses, nonVoting.has(status) || status.health?.unlistedLeader !== undefined);
    return problem === null ? [] : `${id} ${problem}`;
  });
}

function stoppingProblem(id: string): string {
  return `${id} does not count as a voter until it has restarted`;
}

/** Describes each call that a follower cannot make, unless the gate has had no reply from that peer either. */
export function sendProblems(statuses: readonly VotingStatus[]): readonly string[] {
  return statuses.flatMap(({ ip, unreached }) =>
    unreached
      .filter((peer) => statuses.some((status) => isSameNodeId(status.ip, peer.ip)))
      .map((peer) => `${ip} has not been able to call ${peer.ip}: ${peer.reason}`),
  );
}

function ownProblem(status: VotingStatus): string | null {
  const { rejoining, votes, startupWaitMs, leaderless, groups, groupReport } = status;
  if (rejoining || (groups === 0 && groupReport?.isBehind)) return 'cannot vote: its store is empty';
  if (votes === false) return 'cannot vote: it has not been readmitted or promoted yet';
  if (startupWaitMs > 0) return `is in its startup wait for another ${startupWaitMs} ms`;
  return leaderless > 0 ? `has no leader in ${leaderless} of its groups` : null;
}

function reportedProblem(
  id: string,
  statuses: readonly VotingStatus[],
  mayBeNonVoting: boolean,
): string | null {
  const isLeading = ({ ip, isHost, leader }: VotingStatus): boolean =>
    isHost || isSameNodeId(ip, leader ?? '');
  const reporter = statuses
    .filter(isLeading)
    .find(({ health }) =>
      [...(health?.missing ?? []), ...(mayBeNonVoting ? [] : (health?.nonVoting ?? []))].some((ip) =>
        isSameNodeId(ip, id),
      ),
    );
  return reporter === undefined ? null : `does not count toward the quorum of ${reporter.ip}`;
}
