import { checkLinearizable, type RegistryOperation } from '../../../src/testing/index.ts';
import type { ChaosReport } from './chaos-run.ts';
import type { Line } from './records.ts';
import { FORGED_TERM, LEADER_TIMEOUT_MS } from './settings.ts';

/** The time limit for agreeing on a leader after the faults end (guarantee L1). */
const RECOVERY_BOUND_MS = 10 * LEADER_TIMEOUT_MS;
/** Codes of errors that must never occur. */
const FORBIDDEN_CODES = new Set(['CONFLICTING_LEADER', 'INTERNAL', 'STORE_CORRUPT', 'STORE_MISMATCH']);
/** The limit on how much work the linearizability search may do for each key. */
const BUDGET = 2_000_000;

/** The journal of each peer, by its ip. */
export type Journals = ReadonlyMap<string, readonly Line[]>;

export interface Findings {
  readonly violations: readonly string[];
  /** The number of keys whose history was too long to check for linearizability. */
  readonly undecided: number;
}

/**
 * Checks a chaos run's report and journals for violations of raftbeat's guarantees.
 *
 * @param recoveryBoundMs The time limit for agreeing on a leader after the faults end.
 */
export function check(
  journals: Journals,
  report: ChaosReport,
  recoveryBoundMs: number = RECOVERY_BOUND_MS,
): Findings {
  const linear = checkLinearizable(history(journals), { budget: BUDGET });
  const violations = [
    ...checkOneLeaderPerTerm(journals),
    ...checkNoOverlap(journals),
    ...checkTermsNeverDecrease(journals),
    ...checkOneVotePerTerm(journals),
    ...checkErrorCodes(journals),
    ...checkNoForgedTerm(journals),
    ...checkLedgerOrder(report, journals),
    ...checkRecoveryTimes(report, recoveryBoundMs),
    ...report.unexpectedEvents,
    ...(linear.ok === false ? [`the history of key ${linear.key}: ${linear.explanation}`] : []),
  ];
  return { violations, undecided: linear.ok === 'unknown' ? linear.keys.length : 0 };
}

/** Checks that each term has at most one leader (guarantee S1). */
function checkOneLeaderPerTerm(journals: Journals): string[] {
  const leaders = new Map<number, string>();
  const violations = new Set<string>();
  for (const [ip, lines] of journals) {
    for (const line of lines) {
      if (line.is !== 'leads' && line.is !== 'beats') continue;
      const term = line.is === 'leads' ? line.token : line.term;
      const other = leaders.get(term) ?? ip;
      if (other !== ip) violations.add(`S1: ${other} and ${ip} both led in term ${term}`);
      leaders.set(term, other);
    }
  }
  return [...violations];
}

/**
 * An interval in which a node was certainly the leader. The interval starts at the end of the first poll that
 * saw a fencing token. It ends at the start of the last poll that saw the token.
 */
interface Leadership {
  readonly ip: string;
  readonly token: number;
  readonly from: number;
  to: number;
}

/**
 * Checks that leadership intervals never overlap (guarantee S2). A lease never resumes within a term, so each
 * interval is continuous.
 */
function checkNoOverlap(journals: Journals): string[] {
  const all = [...journals].flatMap(([ip, lines]) => leaderships(ip, lines)).sort((a, b) => a.from - b.from);
  const violations: string[] = [];
  let latest: Leadership | undefined;
  for (const each of all) {
    if (latest !== undefined && each.from < latest.to && each.from < each.to)
      violations.push(`S2: ${formatLeadership(latest)} and ${formatLeadership(each)} led at the same time`);
    if (latest === undefined || each.to > latest.to) latest = each;
  }
  return violations;
}

export function leaderships(ip: string, lines: readonly Line[]): Leadership[] {
  const found: Leadership[] = [];
  for (const line of lines) {
    if (line.is !== 'leads') continue;
    const last = found.at(-1);
    if (last?.token === line.token) last.to = line.at;
    else found.push({ ip, token: line.token, from: line.until, to: line.at });
  }
  return found;
}

function formatLeadership({ ip, token, from, to }: Leadership): string {
  return `${ip} (term ${token}, from ${from} to ${to} us)`;
}

/** Splits a journal at each disk wipe, and then splits each part at each process start. */
function splitByDisk(lines: readonly Line[]): Line[][][] {
  const found = new Map<number, Line[][]>();
  let run: Line[] = [];
  for (const line of lines) {
    if (line.is !== 'start') run.push(line);
    else {
      run = [];
      found.set(line.disk, [...(found.get(line.disk) ?? []), run]);
    }
  }
  return [...found.values()];
}

/** Checks that a restarted node never reports a lower term than it did before the restart (guarantee S3). */
function checkTermsNeverDecrease(journals: Journals): string[] {
  const violations: string[] = [];
  for (const [ip, lines] of journals) {
    for (const runs of splitByDisk(lines)) {
      let highest = 0;
      for (const run of runs) {
        const terms = run.flatMap((line) => (line.is === 'term' ? [line.term] : []));
        const lower = terms.find((term) => term < highest);
        if (lower !== undefined) violations.push(`S3: ${ip} reported term ${lower} after term ${highest}`);
        highest = Math.max(highest, ...terms);
      }
    }
  }
  return violations;
}

/** Checks that a node votes for only one candidate per term, even across restarts (guarantee S4). */
function checkOneVotePerTerm(journals: Journals): string[] {
  const violations: string[] = [];
  for (const [ip, lines] of journals) {
    for (const runs of splitByDisk(lines)) {
      const given = new Map<number, string>();
      for (const line of runs.flat()) {
        if (line.is !== 'vote') continue;
        const before = given.get(line.term) ?? line.candidate;
        if (before !== line.candidate)
          violations.push(`S4: ${ip} voted for ${before} and for ${line.candidate} in term ${line.term}`);
        given.set(line.term, before);
      }
    }
  }
  return violations;
}

function checkErrorCodes(journals: Journals): string[] {
  return [...journals].flatMap(([ip, lines]) =>
    lines.flatMap((line) =>
      line.is === 'error' && FORBIDDEN_CODES.has(line.code) ? [`${ip}: ${line.code}: ${line.message}`] : [],
    ),
  );
}

/**
 * Checks that no node raised its term to the term of a forged message. The linearizability check detects
 * forged writes.
 */
function checkNoForgedTerm(journals: Journals): string[] {
  return [...journals].flatMap(([ip, lines]) =>
    lines.some((line) => line.is === 'term' && line.term >= FORGED_TERM)
      ? [`${ip} accepted a forged message`]
      : [],
  );
}

/**
 * Checks that the tokens of accepted writes never decrease, and that each write came from the leader that
 * held its token.
 */
function checkLedgerOrder({ accepted }: ChaosReport, journals: Journals): string[] {
  const leaders = new Map(
    [...journals].flatMap(([ip, lines]) => leaderships(ip, lines).map(({ token }) => [token, ip] as const)),
  );
  const violations = new Set<string>();
  let highest = 0;
  for (const { ip, token } of accepted) {
    if (token < highest) violations.add(`the ledger accepted token ${token} after token ${highest}`);
    const leader = leaders.get(token) ?? ip;
    if (leader !== ip)
      violations.add(
        `the ledger accepted a write from ${ip} with token ${token}, which belongs to ${leader}`,
      );
    highest = Math.max(highest, token);
  }
  return [...violations];
}

function checkRecoveryTimes({ rounds }: ChaosReport, boundMs: number): string[] {
  return rounds
    .filter(({ recoveryMs }) => recoveryMs > boundMs)
    .map(({ faults, recoveryMs }) => `L1: ${recoveryMs} ms without a leader after ${faults.join(', ')}`);
}

/** Converts the journals to a history for `checkLinearizable`. */
function history(journals: Journals): RegistryOperation[] {
  return [...journals].flatMap(([ip, lines]) => {
    const operations: RegistryOperation[] = [];
    let open = new Map<number, number>();
    for (const line of lines) {
      if (line.is === 'start') open = new Map();
      if (line.is === 'call') {
        open.set(line.id, operations.length);
        operations.push({ ...line.call, client: ip, call: line.at, return: null } as RegistryOperation);
      }
      if (line.is === 'return') {
        const at = open.get(line.id) ?? -1;
        const called = operations[at] as RegistryOperation;
        operations[at] = { ...called, return: line.at, output: line.output } as RegistryOperation;
      }
    }
    return operations;
  });
}
