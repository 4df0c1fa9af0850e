// Compares the failover time of raftbeat and its alternatives on one machine.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { directoryOfRun } from './bounds.ts';
import type { Candidate, Failover, Trials } from './failover/candidate.ts';
import { candidateSets } from './failover/candidates.ts';
import { Machine } from './report.ts';
import { describe, median, rangeOf } from './statistics.ts';

/** The time limit per trial. */
const TRIAL_MS = 20_000;

const sets = candidateSets(directoryOfRun());
const { values } = parseArgs({
  options: {
    trials: { type: 'string', default: '10' },
    crashes: { type: 'string' },
    pauses: { type: 'string', default: '5' },
    sets: { type: 'string', default: Object.keys(sets).join() },
    only: { type: 'string', default: '' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-failover.json') },
  },
});

const machine = new Machine();
const rows: Trials[] = [];
for (const set of values.sets.split(',')) {
  const candidates = sets[set]?.filter(({ name }) => name.includes(values.only));
  if (candidates === undefined) throw new Error(`unknown set '${set}'; choose from ${Object.keys(sets)}`);
  rows.push(...(await measure(candidates)));
}
console.table(rows.map(asTableRow));
console.log("After an uncaught error, from the end of the job's step to the next job: median (range)");
console.table(rows.filter(({ crashes }) => crashes.length > 0).map(asCrashRow));
machine.report(values.json, { rows });
process.exit();

/** Runs a fixed number of trials of each kind, however long they take, so that no row is missing. */
async function measure(candidates: readonly Candidate[]): Promise<readonly Trials[]> {
  const running = new Map(candidates.map((candidate) => [candidate, noTrials(candidate)]));
  const results = [...running.values()];
  const forAll = (run: (candidate: Candidate, trials: Trials) => Promise<void>) =>
    Promise.all(
      [...running].map(([candidate, trials]) =>
        run(candidate, trials).catch((error) => {
          console.warn(`${candidate.name}: ${error}; keeping the completed trials`);
          running.delete(candidate);
          if (candidate.name.startsWith('raftbeat')) process.exitCode = 1;
        }),
      ),
    );
  await forAll((candidate) => candidate.start());
  await forAll(async (candidate, { kills, crashes, handovers }) => {
    await repeat(() => candidate.kill(), Number(values.trials), kills);
    await repeat(candidate.crash, Number(values.crashes ?? values.trials), crashes);
    await repeat(candidate.resign, Number(values.trials), handovers);
  });
  // Pauses come last, because polling for overlap would slow down the other trials.
  await forAll((candidate, { pauses }) =>
    repeat(candidate.pause?.bind(candidate), Number(values.pauses), pauses),
  );
  await Promise.all(candidates.map((candidate) => candidate.end()));
  return results;
}

function noTrials({ name, timeoutMs }: Candidate): Trials {
  return { name, timeoutMs, kills: [], crashes: [], handovers: [], pauses: [] };
}

/** @throws Error if a trial times out */
async function repeat<T>(trial: (() => Promise<T>) | undefined, count: number, results: T[]): Promise<void> {
  while (trial !== undefined && results.length < count) results.push(await ended(trial()));
}

/** Rejects if a trial exceeds the time limit, because some of the compared systems occasionally hang. */
async function ended<T>(trial: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const tooLong = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`stuck for ${TRIAL_MS} ms`)), TRIAL_MS);
  });
  return Promise.race([trial, tooLong]).finally(() => clearTimeout(timer));
}

function asTableRow({ name, timeoutMs, kills, handovers, pauses }: Trials): object {
  const led = (failovers: readonly Failover[]): number[] => failovers.map(({ ledMs }) => ledMs);
  return {
    name,
    timeout: timeoutMs,
    kills: kills.length,
    'failover ms: median (range)': describe(rangeOf(led(kills))),
    'all know, ms': round(median(kills.flatMap(({ knownMs }) => knownMs ?? []))),
    'more than one term': kills.filter(({ terms }) => terms !== null && terms > 1).length,
    'handover ms': round(median(led(handovers))),
    'pauses with failover': `${pauses.filter(({ failover }) => failover !== null).length} of ${pauses.length}`,
    'overlap: max ms': round(Math.max(...pauses.map(({ overlapMs }) => overlapMs)), 1),
  };
}

function asCrashRow({ name, timeoutMs, crashes }: Trials): object {
  const timeouts = crashes.map((ms) => ms / timeoutMs);
  return {
    name,
    crashes: crashes.length,
    overlaps: crashes.filter((ms) => ms < 0).length,
    timeouts: describe(rangeOf(timeouts)),
  };
}

/** Rounds a number, or returns an empty cell for a missing value. */
function round(value: number, digits = 0): number | '' {
  return Number.isFinite(value) ? Number(value.toFixed(digits)) : '';
}
