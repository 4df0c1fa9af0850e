import { RaftHost } from '../../host/host.ts';
import { RaftNode } from '../../node/node.ts';
import { errorField } from '../../runtime/errors.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import type { Violation } from './checks.ts';
import { Clients, type DataReport } from './clients.ts';
import type { Fault } from './faults.ts';
import { inject } from './inject.ts';
import { heal } from './liveness.ts';
import { Load } from './load.ts';
import { Operator } from './operator.ts';
import { SIM_OPTION_NAMES, type SimOptions } from './options.ts';
import {
  type Cluster,
  describeCluster,
  drawCluster,
  drawSchedule,
  FAULT_PHASE_TIMEOUTS,
  phaseMs,
} from './plan.ts';
import { yieldToEventLoop } from './scheduler.ts';
import { Simulation } from './simulation.ts';
import { SimState } from './state.ts';
import { formatTimeline, type TimelineEntry } from './timeline.ts';

/** The result of {@link simulate}. */
export interface SimReport {
  readonly seed: number;
  /** A line that describes the cluster. */
  readonly cluster: string;
  /** The number of events processed. */
  readonly events: number;
  /** The simulated duration, in ms. */
  readonly virtualMs: number;
  /** How many terms were won. */
  readonly elections: number;
  /** Empty if the run passed. A violation ends the run unless its check is `allowed`. */
  readonly violations: readonly Violation[];
  /** For each fault-free phase, the time in ms until all nodes agreed on a leader. */
  readonly healedAfterMs: readonly number[];
  /** Registry statistics, or null without a registry. */
  readonly data: DataReport | null;
  /** The faults of the run. */
  readonly schedule: readonly Fault[];
  /** The last 2,000 timeline entries. */
  readonly timeline: readonly TimelineEntry[];
  /** A fingerprint of the whole run, for checking determinism. */
  readonly hash: string;
}

/** The library's default `clockDrift`. */
const CLOCK_DRIFT = 0.05;
const TIMELINE_LIMIT = 2_000;
/** How many election timeouts before the end of the faults the load begins. */
const LOAD_LEAD_TIMEOUTS = 3;

/**
 * Runs real nodes on virtual time, injects faults, and checks the invariants in {@link CheckName}. The same
 * options give the same run on any machine, including in a browser.
 *
 * Run simulations sequentially. They share no state, but each simulation repeatedly waits for the process's
 * microtask queue to drain, so concurrent simulations would wait for each other.
 *
 * @example
 * ```ts
 * import { simulate } from 'raftbeat/testing';
 *
 * const { elections, violations } = await simulate({ seed: 7, peers: 3, hours: 0.01 });
 * console.log(`${elections} elections, ${violations.length} violations`);
 * ```
 */
export async function simulate(options: SimOptions): Promise<SimReport> {
  checkUnknownOptions('simulate', options, SIM_OPTION_NAMES);
  const { seed, hours = 0.01, traces = false, clockError = CLOCK_DRIFT, nodes = RaftNode } = options;
  const cluster = drawCluster(options, clockError);
  const phases = Math.max(1, Math.round((hours * 3_600_000) / phaseMs(cluster)));
  const schedule = options.schedule ?? drawSchedule(options, cluster, phases);
  const shortestMs = Math.min(...cluster.machines.map(({ leaderTimeoutMs }) => leaderTimeoutMs));
  const state = new SimState({
    ...cluster,
    seed,
    nodes,
    groups: cluster.groups && { ...cluster.groups, hosts: options.hosts ?? RaftHost },
    clockDrift: CLOCK_DRIFT,
    registry: cluster.data?.limits ?? null,
    releaseOnDisconnect: options.releaseOnDisconnect ?? false,
    broadcasts: options.broadcasts ?? false,
    sendBeatOnly: cluster.data?.sendBeatOnly ?? false,
    snapshotProbability: cluster.data?.snapshotProbability ?? 1,
    maxAgeMs: cluster.hasWipes ? shortestMs / (1 + clockError) : Infinity,
    allowed: new Set(options.allowed ?? []),
    timelineLimit: TIMELINE_LIMIT,
    traces,
  });
  const sim = new Simulation(state);
  const { commits } = sim.checker;
  inject(sim, schedule, clockError);
  for (const machine of state.machines)
    state.scheduler.after(machine.random.between(0, 5), () => sim.start(machine));
  const { data } = cluster;
  const clients = data && commits && new Clients(sim, commits, seed, data.clients);
  const operator = data?.joiners && commits ? new Operator(sim, commits, seed) : null;
  const run = (): Promise<readonly number[]> => runPhases(sim, clients, operator, phases, cluster);
  const healedAfterMs = await reportingRejections(sim, traces, run);
  const dataReport = clients?.report() ?? null;
  return {
    seed,
    cluster: describeCluster(cluster),
    events: sim.events,
    virtualMs: state.scheduler.now,
    elections: sim.elections,
    violations: state.violations,
    healedAfterMs,
    data: dataReport,
    schedule,
    timeline: state.timeline.entries,
    hash: state.timeline.hash,
  };
}

/** Formats the seed, violations and cluster of a report, followed by the last `entries` timeline lines. */
export function formatReport(report: SimReport, entries: number = 200): string {
  const { seed, cluster, violations, virtualMs, schedule, timeline } = report;
  const lines = violations.map(
    ({ check, at, ip, what }) => `${check} at ${(at / 1_000).toFixed(4)} s: ${ip} ${what}`,
  );
  return [
    `seed ${seed}: ${lines.length === 0 ? 'no violation' : lines.join('; ')}`,
    `cluster: ${cluster}; ${schedule.length} faults; ${(virtualMs / 1_000).toFixed(1)} s`,
    formatTimeline(timeline.slice(-entries)),
  ].join('\n');
}

async function runPhases(
  sim: Simulation,
  clients: Clients | null,
  operator: Operator | null,
  phases: number,
  cluster: Cluster,
): Promise<readonly number[]> {
  const healedAfterMs: number[] = [];
  for (let phase = 0; phase < phases && !sim.state.isOver; phase++) {
    const end = phase * phaseMs(cluster) + FAULT_PHASE_TIMEOUTS * cluster.leaderTimeoutMs;
    for (const machine of sim.state.machines) await sim.repair(machine);
    clients?.start();
    operator?.start();
    if (sim.state.options.sendBeatOnly)
      sim.state.scheduler.at(end - (FAULT_PHASE_TIMEOUTS / 2) * cluster.leaderTimeoutMs, () =>
        clients?.stop(),
      );
    // Recovery under load can outlast the fault-free phase, so no faults may follow it.
    const load = phase === phases - 1 ? scheduleLoad(sim, cluster, end) : null;
    await sim.runUntil(end);
    if (sim.state.isOver) break;
    sim.state.timeline.add('', 'all faults end');
    operator?.stop();
    for (const machine of sim.state.machines) await sim.start(machine);
    const healed = await heal(sim, clients, end, cluster, load);
    if (!Number.isNaN(healed)) healedAfterMs.push(healed);
  }
  return healedAfterMs;
}

/** Starts the load shortly before the faults `end`, so that a node that is down falls far behind. */
function scheduleLoad(sim: Simulation, { data, leaderTimeoutMs }: Cluster, end: number): Load | null {
  const { commits } = sim.checker;
  if (!data?.hasLoad || commits === null) return null;
  const load = new Load(sim, commits);
  sim.state.scheduler.at(end - LOAD_LEAD_TIMEOUTS * leaderTimeoutMs, () => load.start());
  return load;
}

interface ProcessLike {
  on(event: 'unhandledRejection', listener: (cause: unknown) => void): void;
  off(event: 'unhandledRejection', listener: (cause: unknown) => void): void;
}

/** Calls `run`, and records a violation whenever the platform reports an unhandled rejection. */
async function reportingRejections<T>(
  sim: Simulation,
  keepsStacks: boolean,
  run: () => Promise<T>,
): Promise<T> {
  const nodeProcess = (globalThis as { process?: Partial<ProcessLike> }).process;
  const note = (cause: unknown): void => {
    const what = errorField(cause, 'stack') ?? String(cause);
    sim.state.report('ERROR', '', `unhandled rejection: ${what}`);
  };
  const traced = Error as { stackTraceLimit?: number };
  const { stackTraceLimit } = traced;
  nodeProcess?.on?.('unhandledRejection', note);
  // Turn off stack traces: simulations create so many errors that capturing their stacks would take much of
  // the run time.
  if (!keepsStacks && stackTraceLimit !== undefined) traced.stackTraceLimit = 0;
  try {
    await yieldToEventLoop();
    const result = await run();
    await yieldToEventLoop();
    return result;
  } finally {
    nodeProcess?.off?.('unhandledRejection', note);
    if (stackTraceLimit !== undefined) traced.stackTraceLimit = stackTraceLimit;
  }
}
