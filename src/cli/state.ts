import { parseArgs } from 'node:util';
import { RaftError, textOf } from '../core/errors.js';
import { keyOf } from '../core/spelling.js';
import { parseEndpoint } from '../transports/http/wire.js';
import type { Health } from '../wire/metrics-reply.js';
import { type Address, readAddress } from './address.js';
import { askState, type View } from './ask.js';
import { bad, type Command, plain } from './command.js';
import { ASKING, ASKING_HELP, type Asking, readAsking } from './options.js';

export const state: Command = {
  usage: 'state URL...',
  summary: 'Shows who leads, who is missing, and why.',
  details: `URL is the address of any member, such as 127.0.0.1:7001. Add the scheme if it is https, and the path of the transport if it is
not /raft. The other members are asked as well, if their names are addresses. The table shows what each peer reported: for example how
much of its lease was left, and the newest data that it holds.

${ASKING_HELP}

Exit codes: 0: all agree on one leader, and nobody is missing; 1: not so; 2: the command was called wrongly.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: ASKING, allowPositionals: true });
    const asking = readAsking(values);
    if (positionals.length === 0) throw bad('state: expected the URL of a member');
    const findings = await findAll(positionals.map(readAddress), asking);
    const agreement = agreementOf(findings);
    if (values.json) console.log(JSON.stringify(asJson(findings, agreement), null, 2));
    else print(findings, agreement);
    return isWell(agreement) ? 0 : 1;
  },
};

/** The outcome of a question to one peer: what it says of itself, or why there is no answer. */
export type Finding = { readonly url: string } & (
  | { readonly view: View }
  | { readonly view: null; readonly problem: string }
);

/** Whether peers agree on one leader. */
export interface Agreement {
  /** The leader; null if no peer knows one, or if they name different ones. */
  readonly leader: { readonly ip: string; readonly term: number } | null;
  /** The reasons why they do not agree; empty if they do. */
  readonly problems: readonly string[];
  /** The state of the cluster, as its leader says, or else the first peer that answered; null if none says. */
  readonly health: Health | null;
}

/** Judges the findings: all peers must answer, and name the same leader of the same term. */
export function agreementOf(findings: readonly Finding[]): Agreement {
  const views = findings.flatMap(({ view }) => view ?? []);
  const ledViews = views.filter(({ leader }) => leader !== null);
  const named = new Map(
    ledViews.map(({ leader, term }) => [`${keyOf(String(leader))} ${term}`, `${leader} in term ${term}`]),
  );
  const [only] = ledViews;
  const leader = named.size === 1 && only !== undefined ? { ip: String(only.leader), term: only.term } : null;
  const problems = [
    ...findings.flatMap((it) => (it.view === null ? `${it.url}: ${it.problem}` : [])),
    ...(named.size > 1 ? [`they disagree on the leader: ${[...named.values()].join(', ')}`] : []),
    ...views.filter((view) => view.leader === null).map(unled),
  ];
  const health = (views.find(({ isLeader }) => isLeader) ?? views[0])?.health ?? null;
  return { leader, problems, health };
}

function unled({ ip, rejoining }: View): string {
  return `${ip} knows no leader${rejoining ? ': its store is empty, and it waits for others' : ''}`;
}

function isWell({ problems, health }: Agreement): boolean {
  return problems.length === 0 && health?.ok !== false;
}

/** Asks the peers at these addresses, and then all other members that the first answer names. */
async function findAll(addresses: readonly Address[], asking: Asking): Promise<readonly Finding[]> {
  const findings = await Promise.all(addresses.map((address) => find(address, asking)));
  const first = findings.findIndex(({ view }) => view !== null);
  const [address, view] = [addresses[first], findings[first]?.view];
  if (address === undefined || view === undefined || view === null) return findings;
  const known = new Set(findings.flatMap((it) => (it.view === null ? [] : keyOf(it.view.ip))));
  const urls = new Set(addresses.map(({ endpoint }) => keyOf(endpoint)));
  const others = view.members.filter(
    (ip) => !known.has(keyOf(ip)) && !urls.has(keyOf(ip)) && parseEndpoint(ip) !== null,
  );
  const asked = others.map((ip) => find({ ...address, url: ip, endpoint: ip }, asking));
  return [...findings, ...(await Promise.all(asked))];
}

async function find(address: Address, asking: Asking): Promise<Finding> {
  const { url } = address;
  try {
    return { url, view: await askState(address, asking) };
  } catch (error) {
    return { url, view: null, problem: error instanceof RaftError ? error.message : textOf(error) };
  }
}

function asJson(findings: readonly Finding[], agreement: Agreement): object {
  const { leader, problems, health } = agreement;
  return {
    ok: isWell(agreement),
    health: health?.text ?? null,
    leader: leader?.ip ?? null,
    term: leader?.term ?? null,
    problems,
    peers: findings.map((it) =>
      it.view === null
        ? { url: it.url, reachable: false, problem: it.problem }
        : { url: it.url, reachable: true, ...it.view },
    ),
  };
}

const HEAD = ['peer', 'role', 'term', 'leader', 'lease left', 'revision', 'reachable'];

function print(findings: readonly Finding[], { leader, problems, health }: Agreement): void {
  process.stdout.write(tableOf([HEAD, ...findings.map(rowOf)]));
  for (const problem of problems) console.error(plain(problem));
  if (health !== null) console.log(plain(health.text));
  else if (leader !== null) console.log(`${leader.ip} leads in term ${leader.term}`);
}

function roleOf({ state, rejoining, votes }: View): string {
  if (rejoining) return 'REJOINING';
  return votes === false ? 'OBSERVER' : state;
}

function rowOf({ url, view }: Finding): readonly string[] {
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

/** Returns a table as lines. Each column is as wide as its widest cell. */
function tableOf(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows
    .map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  '))
    .map((line) => `${line.trimEnd()}\n`)
    .join('');
}
