// Compares the failover time of raftbeat and its alternatives on one machine.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { directoryOfRun } from './bounds.js';
import type { Candidate, Failover, Pause } from './failover/candidate.js';
import { candidates } from './failover/candidates.js';
import { Machine } from './report.js';

const { values } = parseArgs({
  options: {
    trials: { type: 'string', default: '20' },
    minutes: { type: 'string', default: '10' },
    only: { type: 'string', default: '' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-failover.json') },
  },
});
const trials = Number(values.trials);
/** No trial starts after this deadline. */
const until = performance.now() + 60_000 * Number(values.minutes);

/** The time limit per trial. */
const TRIAL_MS = 60_000;

const directory = directoryOfRun();

interface Row {
  readonly name: string;
  readonly what: 'SIGKILL' | 'resign' | 'SIGSTOP';
  readonly timeoutMs: number;
  readonly samples: readonly Failover[];
  /** The duration of split brain in each trial, in ms. */
  readonly overlaps: readonly number[];
}

const machine = new Machine();
const all = candidates(directory).filter(({ name }) => name.includes(values.only));
const rows: Row[] = [];
for (const [at, candidate] of all.entries()) {
  const share = (until - performance.now()) / (all.length - at);
  rows.push(...(await measure(candidate, performance.now() + share)));
}
console.table(rows.map(asTableRow));
machine.report(values.json, { rows });
process.exit();

/**
 * Runs at most `trials` trials of each kind of failover. The SIGKILL trials get half of the time, because
 * they take longest.
 */
async function measure(candidate: Candidate, deadline: number): Promise<readonly Row[]> {
  const { name, timeoutMs } = candidate;
  const resign: Failover[] = [];
  const pauses: Pause[] = [];
  const kill: Failover[] = [];
  await candidate.start();
  const begun = performance.now();
  try {
    await repeat(candidate.resign, begun + (deadline - begun) / 4, resign);
    await repeat(candidate.pause?.bind(candidate), begun + (deadline - begun) / 2, pauses);
    await repeat(() => candidate.kill(), deadline, kill);
  } catch (error) {
    console.warn(`${name}: ${error}; keeping the completed trials`);
  }
  await candidate.end();
  const row = { name, timeoutMs, samples: [], overlaps: [] };
  const made: readonly Row[] = [
    { ...row, what: 'SIGKILL', samples: kill },
    { ...row, what: 'resign', samples: resign },
    {
      ...row,
      what: 'SIGSTOP',
      samples: pauses.flatMap(({ failover }) => failover ?? []),
      overlaps: pauses.map(({ overlapMs }) => overlapMs),
    },
  ];
  return made.filter(({ samples, overlaps: times }) => samples.length + times.length > 0);
}

/** @throws Error if a trial times out */
async function repeat<T>(
  trial: (() => Promise<T>) | undefined,
  deadline: number,
  results: T[],
): Promise<void> {
  while (trial !== undefined && results.length < trials && performance.now() < deadline)
    results.push(await ended(trial()));
}

/** Rejects if a trial exceeds the time limit, because some of the compared systems occasionally hang. */
async function ended<T>(trial: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const tooLong = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`stuck for ${TRIAL_MS} ms`)), TRIAL_MS);
  });
  return Promise.race([trial, tooLong]).finally(() => clearTimeout(timer));
}

function asTableRow({ name, what, timeoutMs, samples, overlaps }: Row): object {
  const led = samples.map(({ ledMs }) => ledMs);
  const known = samples.flatMap(({ knownMs }) => (knownMs === null ? [] : [knownMs]));
  const split = samples.filter(({ terms }) => terms !== null && terms > 1).length;
  return {
    name,
    what,
    trials: Math.max(samples.length, overlaps.length),
    failovers: samples.length,
    'leads: p50 ms': round(quantile(led, 0.5)),
    'all know: p50 ms': round(quantile(known, 0.5)),
    'p95 ms': round(quantile(known.length > 0 ? known : led, 0.95)),
    'max ms': round(quantile(known.length > 0 ? known : led, 1)),
    'p50 / timeout': round(quantile(known.length > 0 ? known : led, 0.5) / timeoutMs, 2),
    'p95 / timeout': round(quantile(known.length > 0 ? known : led, 0.95) / timeoutMs, 2),
    'more than one term': split,
    'overlap: max ms': round(Math.max(...overlaps), 1),
  };
}

function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.ceil(share * sorted.length) - 1] ?? sorted[0] ?? Number.NaN;
}

/** Rounds a number, or returns an empty cell for a missing value. */
function round(value: number, digits = 0): number | '' {
  return Number.isFinite(value) ? Number(value.toFixed(digits)) : '';
}
