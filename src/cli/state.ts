import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { RaftError, textOf } from '../core/errors.js';
import { isSameNodeId, nodeIdKey } from '../core/node-id.js';
import { compareRevisions, NO_REVISION } from '../core/revision.js';
import { parseEndpoint } from '../transports/http/wire.js';
import { decodeVotingStatus, type ReportedHealth, type VotingStatus } from '../wire/voting-status.js';
import { type Address, readAddress, rejectCredentials } from './address.js';
import { fetchState, readView, type View } from './client.js';
import { type Command, sanitize, usageError } from './command.js';
import { describeExcused, type ExcusedGroup } from './excused-groups.js';
import { describeTroubledJobs, troubledJobsOf } from './job-faults.js';
import { CLIENT_FLAGS, CLIENT_HELP, type ClientOptions, readClientOptions } from './options.js';
import { tableOf } from './table.js';
import { voterExcuses, voterProblems, votersOf } from './voters.js';

const OPTIONS = {
  ...CLIENT_FLAGS,
  voters: { type: 'boolean', default: false },
  local: { type: 'boolean', default: false },
} as const;

export const state: Command = {
  usage: 'state URL...',
  summary: 'Shows the leader, the state of each member, and how many more failures the cluster tolerates.',
  details: `URL is the address of any member, such as 127.0.0.1:7001; separate several with spaces or commas. Add the scheme for https,
and the transport's path if it is not /raft. The other members are queried too if their ids are addresses; otherwise pass every URL.

  --voters          the deploy gate: succeed only when there is a leader and every voter can vote and has finished its startup
                    wait; on hosts of groups, ignores and prints the groups that a release adds or drops
  --local           query and judge only the given URLs: succeed if they respond and agree on a leader
${CLIENT_HELP}

Exit codes: 0: all members respond and agree on one leader, or the flag's condition holds; 1: otherwise; 2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const clientOptions = readClientOptions(values);
    for (const text of positionals) rejectCredentials(text);
    const addresses = positionals.flatMap((text) => text.match(/[^\s,]+/g) ?? text).map(readAddress);
    if (addresses.length === 0) throw usageError('state: expected the URL of a member');
    if (values.voters && values.local) throw usageError('state: --voters and --local cannot be combined');
    const queryAll = async (): Promise<readonly Finding[]> => {
      const given = await Promise.all(addresses.map((address) => query(address, clientOptions)));
      return values.local ? given : [...given, ...(await queryOthers(addresses, given, clientOptions))];
    };
    let findings = await queryAll();
    const waitMs = values.voters ? waitForOlderHostsMs(findings) : 0;
    if (waitMs > 0) findings = await delay(waitMs).then(queryAll);
    const agreement = values.voters ? agreementOfVoters(findings, waitMs > 0) : agreementOf(findings);
    const ok =
      agreement.problems.length === 0 && (values.local || values.voters || allRespond(agreement.health));
    if (values.json) console.log(JSON.stringify({ ok, ...asJson(findings, agreement) }, null, 2));
    else print(findings, agreement);
    return ok ? 0 : 1;
  },
};

/** One member's reply, or the reason why there is none. A host has a `status` but no `view`. */
export type Finding = { readonly url: string; readonly status?: VotingStatus } & (
  | { readonly view: View }
  | { readonly view: null; readonly problem: string }
);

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
      Number(b.votes === true) - Number(a.votes === true),
  );
  const leading = newestFirst.find(({ isLeader }) => isLeader);
  const problems = [
    ...findings.flatMap((it) => (it.view === null ? `${it.url}: ${it.problem}` : [])),
    ...(named.size > 1 ? [`nodes disagree on the leader: ${[...named.values()].join(', ')}`] : []),
    ...views.filter((view) => view.leader === null).map((view) => noLeaderProblem(view, leading)),
    ...views.filter(isDepartingLeader).map(departureProblem),
  ];
  return { leader, problems, health: (leading ?? newestFirst[0])?.health ?? null };
}

/** Whether the node is a leader that has appended its own removal. */
function isDepartingLeader({ isLeader, votes }: View): boolean {
  return isLeader && votes === false;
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

/**
 * Returns how long to wait before querying again, if the gate fails only because older hosts do not report
 * their uptime. Such a host has finished its startup wait, so one election timeout later it has run for two.
 */
function waitForOlderHostsMs(findings: readonly Finding[]): number {
  const passes = (areOlderHostsSettled: boolean): boolean =>
    agreementOfVoters(findings, areOlderHostsSettled).problems.length === 0;
  if (passes(false) || !passes(true)) return 0;
  return Math.max(...findings.map(({ status }) => status?.groupReport?.leaderTimeoutMs ?? 0));
}

/** Like `agreementOf`, but ignores observers and requires every voter to be able to vote. */
function agreementOfVoters(findings: readonly Finding[], areOlderHostsSettled: boolean): Agreement {
  const statuses = findings.flatMap(({ status }) => status ?? []);
  const voters = new Set(votersOf(statuses).map(nodeIdKey));
  const isRelevant = (view: View): boolean => voters.has(nodeIdKey(view.ip)) || isDepartingLeader(view);
  const nodes = agreementOf(findings.filter(({ view }) => view !== null && isRelevant(view)));
  const excuses = voterExcuses(statuses, areOlderHostsSettled);
  const problems = [...nodes.problems, ...voterProblems(statuses, excuses)];
  const unreachable = agreementOf(findings.filter(({ status }) => status === undefined)).problems;
  const informed = statuses.find(({ health }) => typeof health?.failuresTolerated === 'number');
  return {
    leader: nodes.leader,
    problems: problems.length === 0 ? [] : [...unreachable, ...problems],
    health: nodes.health ?? informed?.health ?? null,
    excused: excuses.groups,
  };
}

/**
 * Whether every member responds to the leader. A voter that lost its disk must count as responding, because
 * the runbook waits for a plain `raftbeat state` to succeed before it readmits such a voter.
 */
function allRespond(health: ReportedHealth | null): boolean {
  return health?.missing === undefined ? health?.ok !== false : health.missing.length === 0;
}

/**
 * Queries the remaining members, using the member list from the first reply. That list omits the leader while
 * the leader is being removed, so the leader is added to it.
 */
async function queryOthers(
  addresses: readonly Address[],
  given: readonly Finding[],
  clientOptions: ClientOptions,
): Promise<readonly Finding[]> {
  const first = given.findIndex(({ status }) => status?.memberIds);
  const address = addresses[first];
  if (address === undefined) return [];
  const queried = new Set(
    [...given.flatMap(({ status }) => status?.ip ?? []), ...addresses.map(({ endpoint }) => endpoint)].map(
      nodeIdKey,
    ),
  );
  const { memberIds, leader } = given[first]?.status ?? {};
  const others = [...new Set([...(memberIds ?? []), ...(leader ? [leader] : [])])].filter(
    (ip) => !queried.has(nodeIdKey(ip)) && parseEndpoint(ip) !== null,
  );
  return Promise.all(others.map((ip) => query({ ...address, url: ip, endpoint: ip }, clientOptions)));
}

async function query(address: Address, clientOptions: ClientOptions): Promise<Finding> {
  let known: Pick<Finding, 'url' | 'status'> = { url: address.url };
  try {
    const reply = await fetchState(address, clientOptions);
    const status = decodeVotingStatus(reply);
    if (status.isHost) known = { ...known, status };
    return { ...known, status, view: readView(reply) };
  } catch (error) {
    return { ...known, view: null, problem: error instanceof RaftError ? error.message : textOf(error) };
  }
}

function asJson(findings: readonly Finding[], agreement: Agreement): object {
  const { leader, problems, health, excused = [] } = agreement;
  const jobFaults = troubledJobsOf(findings);
  return {
    health: health?.text ?? null,
    failuresTolerated: health?.failuresTolerated ?? null,
    ...(jobFaults.length > 0 && { jobFaults }),
    leader: leader?.ip ?? null,
    term: leader?.term ?? null,
    problems,
    ...(excused.length === 0 ? {} : { ignoredGroups: excused }),
    peers: findings.map((it) =>
      it.view === null
        ? { url: it.url, reachable: it.status?.isHost === true, problem: it.problem }
        : { url: it.url, reachable: true, ...it.view },
    ),
  };
}

const HEAD = ['peer', 'role', 'term', 'leader', 'lease left', 'revision', 'reachable'];

function print(findings: readonly Finding[], { leader, problems, health, excused = [] }: Agreement): void {
  process.stdout.write(tableOf([HEAD, ...findings.map(rowOf)]));
  for (const group of excused) console.log(sanitize(describeExcused(group)));
  for (const problem of problems) console.error(sanitize(problem));
  // Also print the problems that observers report about themselves. The leader cannot tell when an observer
  // has stopped receiving updates.
  for (const { view } of health?.ok ? findings : [])
    if (view?.leader && view.votes === false && view.health?.ok === false)
      console.error(sanitize(`${view.ip}: ${view.health.text}`));
  if (health !== null) console.log(sanitize(health.text));
  else if (leader !== null) console.log(`${leader.ip} is the leader in term ${leader.term}`);
  for (const line of describeTroubledJobs(troubledJobsOf(findings))) console.log(sanitize(line));
}

function roleOf({ state, rejoining, votes }: View): string {
  if (rejoining) return 'REJOINING';
  return votes === false ? 'OBSERVER' : state;
}

function rowOf({ url, view, status }: Finding): readonly string[] {
  if (status?.isHost) return [status.ip, 'HOST', '-', '-', '-', '-', 'yes'];
  if (view === null) return [url, '-', '-', '-', '-', '-', 'no'];
  const { ip, term, leader, leaseMs, revision } = view;
  return [
    ip,
    roleOf(view),
    `${term}`,
    leader ?? '-',
    leaseMs === undefined ? '-' : `${Math.floor(leaseMs)} ms`,
    revision === undefined ? '-' : `${revision.term}.${revision.seq}`,
    'yes',
  ];
}
