import { parseArgs } from 'node:util';
import { nodeIdKey } from '../core/node-id.ts';
import { type Agreement, agreementOf, type Finding, findingOf } from '../runtime/gate/agreement.ts';
import { describeExcused } from '../runtime/gate/excused-groups.ts';
import { judgeVoters } from '../runtime/gate/verdict.ts';
import { sanitize } from '../runtime/reporting/printable.ts';
import { parseEndpoint } from '../transports/shared/endpoint.ts';
import type { View } from '../wire/state-view.ts';
import type { ReportedHealth } from '../wire/voting-status.ts';
import { type Address, readAddress, rejectCredentials } from './address.ts';
import { fetchState } from './client.ts';
import { type Command, isUsageError, usageError } from './command.ts';
import { describeTroubledJobs, troubledJobsOf } from './job-faults.ts';
import {
  CLIENT_FLAGS,
  CLIENT_HELP,
  type ClientOptions,
  readClientOptions,
  SECRET_FILE_HELP,
} from './options.ts';
import { tableOf } from './table.ts';

const OPTIONS = {
  ...CLIENT_FLAGS,
  'secret-file': { type: 'string' },
  voters: { type: 'boolean', default: false },
  strict: { type: 'boolean', default: false },
  local: { type: 'boolean', default: false },
} as const;

const PASS_URL = '; if it is running, pass its URL';

export const state: Command = {
  usage: 'state URL...',
  summary: 'Shows the leader, the state of each member, and how many more failures the cluster tolerates.',
  details: `URL is the address of any member, such as 127.0.0.1:7001; separate several with spaces or commas. Add the scheme for https,
and the transport's path if it is not /raft. The other members are queried too if their ids are addresses; otherwise pass every URL.
If the cluster has a secret, the command needs it.

  --voters          the deploy gate: succeed only when there is a leader and every voter can vote and has finished its startup
                    wait; on hosts of groups, ignores and prints the groups that a release adds or drops
  --strict          with --voters: also fail if a voter that may lead cannot call its peers
  --local           query and judge only the given URLs: succeed if they respond and agree on a leader
${SECRET_FILE_HELP}
${CLIENT_HELP}

Exit codes: 0: all members respond and agree on one leader, or the flag's condition holds; 1: otherwise; 2: usage error, or no secret.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const clientOptions = readClientOptions(values);
    for (const text of positionals) rejectCredentials(text);
    const addresses = positionals.flatMap((text) => text.match(/[^\s,]+/g) ?? text).map(readAddress);
    if (addresses.length === 0) throw usageError('state: expected the URL of a member');
    if (values.voters && values.local) throw usageError('state: --voters and --local cannot be combined');
    if (values.strict && !values.voters) throw usageError('state: --strict requires --voters');
    const queryAll = async (): Promise<readonly Finding[]> => {
      const given = await Promise.all(addresses.map((address) => query(address, clientOptions)));
      return values.local ? given : [...given, ...(await queryOthers(addresses, given, clientOptions))];
    };
    const { findings, ...agreement } = values.voters
      ? await judgeVoters({ queryAll, isStrict: values.strict, adviceIfSilent: PASS_URL })
      : await queryAll().then((found) => ({ findings: found, ...agreementOf(found) }));
    const ok =
      agreement.problems.length === 0 && (values.local || values.voters || allRespond(agreement.health));
    if (values.json) console.log(JSON.stringify({ ok, ...asJson(findings, agreement) }, null, 2));
    else print(findings, agreement);
    for (const problem of agreement.tolerated ?? []) console.error(sanitize(problem));
    return ok ? 0 : 1;
  },
};

/**
 * Whether every member responds to the leader. A voter that lost its disk must count as responding, because
 * the runbook waits for a plain `raftbeat state` to succeed before it readmits such a voter.
 */
function allRespond(health: ReportedHealth | null): boolean {
  return health === null || health.missing.length === 0;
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
  const first = given.findIndex(({ status }) => status !== undefined);
  const address = addresses[first];
  if (address === undefined) return [];
  const queried = new Set(
    [...given.flatMap(({ status }) => status?.ip ?? []), ...addresses.map(({ endpoint }) => endpoint)].map(
      nodeIdKey,
    ),
  );
  const { members = [], leader } = given[first]?.status ?? {};
  const others = [...new Set([...members.map(({ ip }) => ip), ...(leader ? [leader] : [])])].filter(
    (ip) => !queried.has(nodeIdKey(ip)) && parseEndpoint(ip) !== null,
  );
  return Promise.all(others.map((ip) => query({ ...address, url: ip, endpoint: ip }, clientOptions)));
}

/** @throws a usage error, such as a missing secret, because a loop around the command would otherwise never end */
async function query(address: Address, clientOptions: ClientOptions): Promise<Finding> {
  const reply = fetchState(address, clientOptions);
  await reply.catch((error: unknown) => {
    if (isUsageError(error)) throw error;
  });
  return findingOf(address.url, reply);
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
        ? {
            url: it.url,
            reachable: it.status?.isHost === true || it.stoppingId !== undefined,
            problem: it.problem,
          }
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
    if (view?.leader && !view.votes && view.health?.ok === false)
      console.error(sanitize(`${view.ip}: ${view.health.text}`));
  if (health !== null) console.log(sanitize(health.text));
  else if (leader !== null) console.log(`${leader.ip} is the leader in term ${leader.term}`);
  for (const line of describeTroubledJobs(troubledJobsOf(findings))) console.log(sanitize(line));
}

function roleOf({ state, rejoining, votes }: View): string {
  if (rejoining) return 'REJOINING';
  return votes === false ? 'OBSERVER' : state;
}

function rowOf({ url, view, status, stoppingId }: Finding): readonly string[] {
  if (status?.isHost) return [status.ip, 'HOST', '-', '-', '-', '-', 'yes'];
  if (stoppingId !== undefined) return [stoppingId, 'STOPPING', '-', '-', '-', '-', 'yes'];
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
