import { fork } from 'node:child_process';
import { type DataReport, formatReport, shrink, simulate } from 'raftbeat/testing';
import { MAX_WORKERS, optionsOf, type Share, sharesOf } from './arguments.ts';

interface Result {
  events: number;
  virtualMs: number;
  elections: number;
  violations: number;
  batches: number;
  catchUps: number;
  /** The number of keys whose linearizability check exhausted its budget. */
  unknown: number;
  outcomes: Record<string, number>;
  healedAfterMs: number[];
  cpuMs: number;
}

const NOTHING: Result = {
  events: 0,
  virtualMs: 0,
  elections: 0,
  violations: 0,
  batches: 0,
  catchUps: 0,
  unknown: 0,
  outcomes: {},
  healedAfterMs: [],
  cpuMs: 0,
};

/**
 * Runs the seeds, cycling through cluster sizes. Prints each violation with a minimized schedule of faults.
 */
async function runShare(share: Share): Promise<Result> {
  const result: Result = { ...NOTHING, outcomes: {}, healedAfterMs: [] };
  const began = process.cpuUsage();
  for (const seed of share.seeds) {
    const options = optionsOf(seed, share);
    const report = await simulate(options);
    result.events += report.events;
    result.virtualMs += report.virtualMs;
    result.elections += report.elections;
    result.healedAfterMs.push(...report.healedAfterMs);
    if (report.data !== null) addData(result, report.data);
    if (report.violations.length === 0) continue;
    result.violations++;
    const shrunk = await shrink(options, report);
    console.log(formatReport(report, 20));
    console.log(`shrunk in ${shrunk.runs} runs to ${shrunk.report.schedule.length} faults:`);
    console.log(JSON.stringify(shrunk.report.schedule));
    console.log(formatReport(shrunk.report, 120));
  }
  const { user, system } = process.cpuUsage(began);
  result.cpuMs = (user + system) / 1_000;
  return result;
}

function addData(result: Result, { batches, catchUps, unknown, outcomes }: DataReport): void {
  result.batches += batches;
  result.catchUps += catchUps;
  result.unknown += unknown.length;
  result.outcomes = addOutcomes(result.outcomes, outcomes);
}

function addOutcomes(a: DataReport['outcomes'], b: DataReport['outcomes']): Record<string, number> {
  const sum = { ...a };
  for (const [name, count] of Object.entries(b)) sum[name] = (sum[name] ?? 0) + count;
  return sum;
}

async function inWorkers(shares: readonly Share[]): Promise<readonly Result[]> {
  const own = new URL(import.meta.url).pathname;
  return Promise.all(
    shares.map(
      (share) =>
        new Promise<Result>((resolve, reject) => {
          const worker = fork(own, ['--worker']);
          worker.once('message', (result) => resolve(result as Result));
          worker.once('exit', (code) => reject(new Error(`a worker exited with ${code}`)));
          worker.send(share);
        }),
    ),
  );
}

function add(a: Result, b: Result): Result {
  return {
    events: a.events + b.events,
    virtualMs: a.virtualMs + b.virtualMs,
    elections: a.elections + b.elections,
    violations: a.violations + b.violations,
    batches: a.batches + b.batches,
    catchUps: a.catchUps + b.catchUps,
    unknown: a.unknown + b.unknown,
    outcomes: addOutcomes(a.outcomes, b.outcomes),
    healedAfterMs: [...a.healedAfterMs, ...b.healedAfterMs],
    cpuMs: a.cpuMs + b.cpuMs,
  };
}

async function main(): Promise<void> {
  const shares = sharesOf(process.argv.slice(2));
  const workers = shares.length;
  const count = shares.flatMap(({ seeds }) => seeds).length;
  const began = performance.now();
  const results = workers === 1 ? [await runShare(shares[0] as Share)] : await inWorkers(shares);
  const { events, virtualMs, elections, violations, healedAfterMs, cpuMs, ...data } = results.reduce(
    add,
    NOTHING,
  );
  const healed = healedAfterMs.toSorted((a, b) => a - b);
  const at = (share: number): string =>
    Math.round(healed[Math.floor(share * (healed.length - 1))] ?? 0).toString();
  console.log(
    `${elections} elections; recovery after faults: p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, max ${at(1)} ms`,
  );
  if (data.batches > 0) {
    console.log(
      `${data.batches} batches, ${data.catchUps} snapshots installed, ${data.unknown} keys undecided; calls: ${JSON.stringify(data.outcomes)}`,
    );
  }
  const wallMs = performance.now() - began;
  console.log(
    `${count} seeds, ${(virtualMs / 3_600_000).toFixed(2)} hours, ${events} events, ${violations} violations`,
  );
  console.log(
    `${Math.round(virtualMs / wallMs)} times real time with ${workers} of at most ${MAX_WORKERS} workers; ${Math.round(virtualMs / cpuMs)} times CPU time`,
  );
  if (process.argv.length === 2)
    console.log(
      'Longer runs:  npm run sim -- --seeds 20000 [--seed S] [--elections | --registry | --groups N]',
    );
  if (violations > 0) process.exitCode = 1;
}

if (process.argv.includes('--worker')) {
  process.once('message', (share) => {
    void runShare(share as Share).then((result) => process.send?.(result, () => process.disconnect?.()));
  });
} else await main();
