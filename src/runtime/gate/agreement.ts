import { RaftError, textOf } from '../../core/errors.ts';
import { isSameNodeId, nodeIdKey } from '../../core/node-id.ts';
import { compareRevisions, NO_REVISION } from '../../core/revision.ts';
import { readView, type View } from '../../wire/state-view.ts';
import { decodeVotingStatus, type ReportedHealth, type VotingStatus } from '../../wire/voting-status.ts';
import { isSilence } from '../health/member-status.ts';
import { unlistedLeaderText } from '../health/unknown-peer.ts';
import type { ExcusedGroup } from './excused-groups.ts';

/** One member's reply, or the reason why there is none. A host has a `status` but no `view`. */
export type Finding = {
  readonly url: string;
  readonly status?: VotingStatus;
  readonly isSilent?: boolean;
  /** The id of a node that has replied that it is shutting down. */
  readonly stoppingId?: string;
} & ({ readonly view: View } | { readonly view: null; readonly problem: string });

/** Decodes the outcome of a `state` request. Never rejects. */
export async function findingOf(url: string, request: Promise<unknown>): Promise<Finding> {
  let known: Pick<Finding, 'url' | 'status'> = { url };
  let reply: unknown;
  try {
    reply = await request;
    const status = decodeVotingStatus(reply);
    if (status.isHost) known = { ...known, status };
    return { ...known, status, view: readView(reply) };
  } catch (error) {
    if (!(error instanceof RaftError)) return { ...known, view: null, problem: textOf(error) };
    const { ip } = Object(reply);
    const stopping = error.code === 'NOT_RUNNING' && typeof ip === 'string' && { stoppingId: ip };
    return { ...known, ...stopping, view: null, problem: error.message, isSilent: isSilence(error.code) };
  }
}

/** Whether the nodes agree on one leader. */
export interface Agreement {
  /** Null if no node reports a leader, or if they disagree. */
  readonly leader: { readonly ip: string; readonly term: number } | null;
  /** Empty if the nodes agree. */
  readonly problems: readonly string[];
  /**
   * The cluster's health as reported by the leader. If there is no leader, the first node with the newest
   * data supplies the report. The value is null if the chosen node does not report health.
   */
  readonly health: ReportedHealth | null;
  /** The groups that `--voters` has ignored. */
  readonly excused?: readonly ExcusedGroup[];
  /** The problems that only `--strict` would count. */
  readonly tolerated?: readonly string[];
}

/** Checks that every node responded and reports the same leader and term. */
export function agreementOf(findings: readonly Finding[]): Agreement {
  const views = findings.flatMap(({ view }) => view ?? []);
  const viewsWithLeader = views.filter(({ leader }) => leader !== null);
  const named = new Map(
    viewsWithLeader.map(({ leader, term }) => [
      `${nodeIdKey(String(leader))} ${term}`,
      `${leader} in term ${term}`,
    ]),
  );
  const [only] = viewsWithLeader;
  const leader = named.size === 1 && only !== undefined ? { ip: String(only.leader), term: only.term } : null;
  // Prefer the node with the newest data. A node with an outdated member list could recommend the wrong node
  // for recovery. Among equals, prefer a voter, because a removed node only refers to the members.
  const newestFirst = views.toSorted(
    (a, b) =>
      compareRevisions(b.revision ?? NO_REVISION, a.revision ?? NO_REVISION) ||
      Number(b.votes) - Number(a.votes),
  );
  const leading = newestFirst.find(({ isLeader }) => isLeader);
  const problems = [
    ...findings.flatMap((it) => (it.view === null ? `${it.url}: ${it.problem}` : [])),
    ...(named.size > 1 ? [`nodes disagree on the leader: ${[...named.values()].join(', ')}`] : []),
    ...views.filter((view) => view.leader === null).map((view) => noLeaderProblem(view, leading)),
    ...views.filter(isDepartingLeader).map(departureProblem),
    ...unlistedLeaderProblems(views),
  ];
  return { leader, problems, health: (leading ?? newestFirst[0])?.health ?? null };
}

/** Names each leader that keeps a voter out of elections. Only that voter knows of it. */
export function unlistedLeaderProblems(replies: readonly (View | VotingStatus)[]): readonly string[] {
  return replies.flatMap(({ ip, health }) =>
    health?.unlistedLeader === undefined ? [] : unlistedLeaderText(ip, health.unlistedLeader),
  );
}

/** Whether the node is a leader that has appended its own removal. */
export function isDepartingLeader({ isLeader, votes }: View): boolean {
  return isLeader && !votes;
}

function departureProblem({ ip }: View): string {
  return `${ip} is being removed, so no job runs`;
}

/**
 * Describes a node that knows of no leader. If the cluster has a leader that does not list the node as a
 * member, returns the node's own health text, because no other text explains why the node sees no leader.
 */
function noLeaderProblem({ ip, rejoining, health }: View, leading: View | undefined): string {
  if (rejoining) return `${ip} has no leader: its store is empty and it is waiting for its peers`;
  const isUnlisted = leading?.members.every((member) => !isSameNodeId(member, ip));
  return isUnlisted && health ? `${ip}: ${health.text}` : `${ip} has no leader`;
}
