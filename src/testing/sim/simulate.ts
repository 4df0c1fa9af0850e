import { RaftHost } from '../../host/host.js';
import { RaftNode } from '../../node/node.js';
import type { CheckName, Violation } from './checks.js';
import { Clients, type DataReport } from './clients.js';
import { type DataPlan, disks, drawData } from './data.js';
import { drawFaults, FAULT_KINDS, type Fault, type FaultKind, rounded } from './faults.js';
import { checkHealth } from './health.js';
import type { ClockRates } from './host.js';
import { inject } from './inject.js';
import { Operator } from './operator.js';
import { SimRandom } from './random.js';
import type { GroupsOptions, WorldOptions } from './scene.js';
import { breathe } from './scheduler.js';
import type { SimHostClass, SimNodeClass } from './subjects.js';
import { formatTimeline, type TimelineEntry } from './timeline.js';
import type { Watch } from './watch.js';
import { World } from './world.js';

/** Options for {@link simulate}. */
export interface SimOptions {
  /** An integer. The same seed and options reproduce a run exactly. */
  readonly seed: number;
  /** The number of voters, at least 2. @default 3 */
  readonly peers?: number;
  /** The number of observers. @default random: usually 0, sometimes 1 */
  readonly observers?: number;
  /**
   * Virtual hours to simulate, rounded to whole cycles of 60 election timeouts with faults and 12 without.
   * @default 0.01
   */
  readonly hours?: number;
  /** The election timeout in ms. Some seeds vary it per node, by a factor of 0.6 to 1.5. @default 500 */
  readonly leaderTimeoutMs?: number;
  /**
   * The minimum one-way latency in ms. Without faults, the maximum is four times this.
   * @default random: from 0.2 to 3
   */
  readonly latencyMs?: number;
  /** The kinds of fault to inject. @default all */
  readonly faults?: readonly FaultKind[];
  /** An explicit fault schedule, such as all or part of a report's. @default generated from the seed */
  readonly schedule?: readonly Fault[];
  /** The node class to test, such as a subclass or another build of `RaftNode`. @default RaftNode */
  readonly nodes?: SimNodeClass;
  /** Runs hosts with this many groups instead of nodes. Each group is checked separately. @default 0 */
  readonly groups?: number;
  /** The host class to test, such as a subclass or another build of `RaftHost`. @default RaftHost */
  readonly hosts?: SimHostClass;
  /**
   * The maximum clock drift, as a fraction in [0, 1). The nodes assume 0.05, so more can cause split brain.
   * @default 0.05
   */
  readonly clockError?: number;
  /** Enables the registry, with clients that read and write it. @default false */
  readonly registry?: boolean;
  /** Enables `releaseOnDisconnect`. Simulated connections close only when a process exits. @default false */
  readonly releaseOnDisconnect?: boolean;
  /** Gives the transports a `broadcast` method for heartbeats. @default false */
  readonly broadcasts?: boolean;
  /** Checks whose violations are reported, but do not end the run. @default none */
  readonly allowed?: readonly CheckName[];
  /** Whether the timeline lists each message. @default false */
  readonly traces?: boolean;
}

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
/** The lengths of the faulty and fault-free phases, in election timeouts. */
const FAULTS_L = 60;
const HEAL_L = 12;
/** The deadline for a stable leader after the faults, in multiples of the longest election timeout. */
const HEALS_WITHIN_L = 6;
/** The same deadline when hosts rebalance leadership. */
const BALANCES_WITHIN_L = 11;
const TIMELINE_LIMIT = 2_000;

/** The configuration generated from a seed. */
interface Cluster extends Pick<WorldOptions, 'places' | 'bootstrap' | 'latencyMs' | 'asksAlways' | 'works'> {
  readonly leaderTimeoutMs: number;
  readonly longestMs: number;
  readonly hasWipes: boolean;
  readonly data: DataPlan | null;
  readonly groups: Omit<GroupsOptions, 'hosts'> | null;
}

/**
 * Runs real nodes on virtual time, injects faults, and checks the invariants in {@link CheckName}. The same
 * options give the same run on any machine, including in a browser.
 *
 * Run simulations sequentially. They share no state, but each one waits for the microtask queue to drain.
 */
export async function simulate(options: SimOptions): Promise<SimReport> {
  const { seed, hours = 0.01, traces = false, clockError = CLOCK_DRIFT, nodes = RaftNode } = options;
  const cluster = drawCluster(options, clockError);
  const phases = Math.max(1, Math.round((hours * 3_600_000) / phaseMs(cluster)));
  const schedule = options.schedule ?? drawSchedule(options, cluster, phases);
  const shortestMs = Math.min(...cluster.places.map(({ leaderTimeoutMs }) => leaderTimeoutMs));
  const world = new World({
    ...cluster,
    seed,
    nodes,
    groups: cluster.groups && { ...cluster.groups, hosts: options.hosts ?? RaftHost },
    clockDrift: CLOCK_DRIFT,
    registry: cluster.data?.limits ?? null,
    releaseOnDisconnect: options.releaseOnDisconnect ?? false,
    broadcasts: options.broadcasts ?? false,
    foldShare: cluster.data?.foldShare ?? 1,
    maxAgeMs: cluster.hasWipes ? shortestMs / (1 + clockError) : Infinity,
    allowed: new Set(options.allowed ?? []),
    timelineLimit: TIMELINE_LIMIT,
    traces,
  });
  inject(world, schedule, clockError);
  for (const place of world.places)
    world.scheduler.after(place.random.between(0, 5), () => world.start(place));
  const { data } = cluster;
  const clients = data && world.ledger && new Clients(world, world.ledger, seed, data.clients);
  const operator = data?.joiners && world.ledger ? new Operator(world, world.ledger, seed) : null;
  const run = (): Promise<readonly number[]> => runPhases(world, clients, operator, phases, cluster);
  const healedAfterMs = await watched(world, traces, run);
  const dataReport = clients?.report() ?? null;
  return {
    seed,
    cluster: describeCluster(cluster),
    events: world.events,
    virtualMs: world.scheduler.now,
    elections: world.elections,
    violations: world.violations,
    healedAfterMs,
    data: dataReport,
    schedule,
    timeline: world.timeline.entries,
    hash: world.timeline.hash,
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
  world: World,
  clients: Clients | null,
  operator: Operator | null,
  phases: number,
  cluster: Cluster,
): Promise<readonly number[]> {
  const healedAfterMs: number[] = [];
  for (let phase = 0; phase < phases && !world.isOver; phase++) {
    const end = phase * phaseMs(cluster) + FAULTS_L * cluster.leaderTimeoutMs;
    clients?.open();
    operator?.open();
    await world.runUntil(end);
    if (world.isOver) break;
    world.timeline.add('', 'all faults end');
    operator?.close();
    for (const place of world.places) await world.start(place);
    if (!world.quorums.canElect) {
      world.timeline.add('', 'no leader can be elected: too many voters have lost their disks');
      break;
    }
    const healed = await heal(world, clients, end, cluster);
    if (!Number.isNaN(healed)) healedAfterMs.push(healed);
  }
  return healedAfterMs;
}

/** L1: returns the time in ms until every group had a stable, agreed leader, or NaN if one never did. */
async function heal(world: World, clients: Clients | null, from: number, cluster: Cluster): Promise<number> {
  const { leaderTimeoutMs, longestMs, groups } = cluster;
  const bound = from + HEALS_WITHIN_L * longestMs;
  const settled = groups?.options.balance ? from + BALANCES_WITHIN_L * longestMs : bound;
  const views = world.watches.map((watch) => new Agreement(world, watch, settled));
  const look = (): void => {
    for (const view of views) view.look();
  };
  await world.runUntil(bound, look);
  if (!world.isOver) for (const view of views) view.check();
  const check = clients?.settle();
  const nextFaultsAt = from + HEAL_L * leaderTimeoutMs;
  await world.runUntil(Math.max(nextFaultsAt, settled), look);
  if (!world.isOver) check?.();
  // Hosts with a longer timeout may still be balancing when the next faults begin, so they never settle.
  if (!world.isOver && world.violations.length === 0 && settled <= nextFaultsAt) checkHealth(world);
  if (!world.isOver) checkReadmitted(world);
  return Math.max(...views.map(({ since }) => since)) - from;
}

/** L3: every voter that lost its disk votes again, with no operator. Other node classes may predate readmission or turn it off. */
function checkReadmitted(world: World): void {
  if (world.options.nodes !== RaftNode) return;
  for (const place of world.places)
    if (world.ledger?.voters.has(place.ip) && !world.quorums.remembers(place))
      world.report('L3', place.ip, 'lost its disk and was not readmitted');
}

/** Tracks whether the nodes of one group agree on a leader after the faults. */
class Agreement {
  /** When the current agreement began, or NaN if there is none. */
  since: number = Number.NaN;
  readonly #world: World;
  readonly #watch: Watch;
  readonly #settled: number;
  #leader: string | null = null;
  #wasKnown = false;

  /** @param settled The time after which the leader must not change. */
  constructor(world: World, watch: Watch, settled: number) {
    this.#world = world;
    this.#watch = watch;
    this.#settled = settled;
  }

  look(): void {
    const [first = null, ...others] = this.#views();
    const leader = others.every((view) => view === first) ? first : null;
    if (leader === this.#leader) return;
    const { now } = this.#world.scheduler;
    this.#leader = leader;
    this.#wasKnown ||= leader !== null;
    this.since = leader === null ? Number.NaN : now;
    if (now > this.#settled) this.#report('the leader changed');
  }

  /** While hosts are rebalancing, a handover may be in progress, so any earlier agreement is enough. */
  check(): void {
    const isMoving = this.#world.scheduler.now < this.#settled;
    if (!(isMoving ? this.#wasKnown : this.#leader !== null))
      this.#report(`no common leader ${HEALS_WITHIN_L} election timeouts after the faults`);
  }

  #report(what: string): void {
    const views = this.#views();
    const each = this.#world.members.map(({ ip }, at) => `${ip} knows ${views[at] ?? 'none'}`);
    this.#watch.report('L1', '', `${what}: ${each.join(', ')}`);
  }

  /** Returns the leader and term as seen by each member. */
  #views(): readonly (string | null)[] {
    return this.#world.members.map(({ process }) => {
      const leader = process?.parts.get(this.#watch.group)?.peer.leader;
      return leader ? `${leader.ip} in term ${leader.term}` : null;
    });
  }
}

function phaseMs({ leaderTimeoutMs }: Cluster): number {
  return (FAULTS_L + HEAL_L) * leaderTimeoutMs;
}

function drawCluster(options: SimOptions, clockError: number): Cluster {
  const { seed, peers = 3, leaderTimeoutMs = 500, registry = false, groups = 0 } = options;
  const random = new SimRandom(seed, 'cluster');
  const isUneven = random.chance(0.25);
  const hasPriorities = random.chance(0.25);
  const bootstrap = random.chance(0.15);
  const mayWipe = random.chance(0.3);
  const asksAlways = random.chance(0.5);
  // Avoid priority 0 with a registry: if only such voters had the latest data, no node could be elected.
  const priorities = registry ? ([1, 2, 3] as const) : ([0, 1, 2] as const);
  const observers = random.chance(0.15) ? 1 : 0;
  const data = registry ? drawData(seed, peers, bootstrap) : null;
  const joiners = data?.joiners ?? 0;
  const stored = bootstrap ? [] : disks(data, peers + (options.observers ?? observers));
  const members = Array.from({ length: peers + (options.observers ?? observers) + joiners }, (_, at) => ({
    ip: `${String.fromCharCode(97 + at)}:1`,
    observer: at >= peers,
    priority: hasPriorities && at > 0 ? random.pick(priorities) : 1,
  }));
  const rate = (): number => 1 + clockError * random.pick([-1, -0.5, 0, 0.5, 1]);
  const rates = members.map(() => ({ monotonic: rate(), wall: rate() }));
  const places = members.map((member, at) => ({
    member,
    leaderTimeoutMs: isUneven ? leaderTimeoutMs * random.pick([0.6, 1, 1.5]) : leaderTimeoutMs,
    rates: rates[at] as ClockRates,
    stored: stored[at] ?? null,
    isJoiner: at >= members.length - joiners,
  }));
  const latencyMs = random.pick([0.2, 0.2, 1, 3]);
  return {
    places,
    leaderTimeoutMs,
    longestMs: Math.max(...places.map((place) => place.leaderTimeoutMs)),
    bootstrap,
    hasWipes:
      options.schedule?.some(({ kind }) => kind === 'wipe') ??
      (mayWipe && (options.faults ?? FAULT_KINDS).includes('wipe')),
    latencyMs: options.latencyMs ?? latencyMs,
    asksAlways,
    works: new SimRandom(seed, 'jobs').chance(0.5),
    data,
    groups: groups === 0 ? null : drawGroups(seed, groups, leaderTimeoutMs),
  };
}

function drawGroups(seed: number, count: number, leaderTimeoutMs: number): Cluster['groups'] {
  const random = new SimRandom(seed, 'groups');
  const balance = random.chance(0.5);
  const stagger = random.chance(0.5) ? { staggerMs: leaderTimeoutMs / 10 } : {};
  return { names: Array.from({ length: count }, (_, at) => `g${at}`), options: { balance, ...stagger } };
}

function drawSchedule(options: SimOptions, cluster: Cluster, phases: number): readonly Fault[] {
  const { seed, faults = FAULT_KINDS } = options;
  const { groups, places, leaderTimeoutMs } = cluster;
  const kinds = faults
    .filter((kind) => kind !== 'wipe' || cluster.hasWipes)
    .filter((kind) => kind !== 'leave' || groups !== null)
    // Hosts that disagree about priorities would transfer leadership back and forth forever.
    .filter((kind) => kind !== 'priority' || !groups?.options.balance);
  const peers = places.length;
  const drawn = Array.from({ length: phases }, (_, phase) => {
    const from = phase * phaseMs(cluster);
    return drawFaults({ seed, peers, from, to: from + FAULTS_L * leaderTimeoutMs, kinds, leaderTimeoutMs });
  });
  return [...(kinds.includes('leave') ? drawLate(options, cluster) : []), ...drawn.flat()];
}

/** Makes one host join some of the groups late. */
function drawLate({ seed }: SimOptions, { places, groups, leaderTimeoutMs }: Cluster): readonly Fault[] {
  const random = new SimRandom(seed, 'late');
  return (groups?.names ?? []).flatMap((_, at, { length }) => {
    if (!random.chance(0.2)) return [];
    const ms = random.skewed(0.1, 20) * leaderTimeoutMs;
    const peer = random.below(places.length);
    return { kind: 'leave', at: 0, ms, peer, other: peer, choice: (at + 0.5) / length } as const;
  });
}

function describeCluster({ places, bootstrap, hasWipes, latencyMs, data, groups }: Cluster): string {
  const each = places.map(({ member: { ip, observer, priority }, leaderTimeoutMs, rates }) => {
    const role = observer ? 'observer' : `priority ${priority}`;
    const clocks = `${rates.monotonic.toFixed(3)} ${rates.wall.toFixed(3)}`;
    return `${ip} (${role}, timeout ${leaderTimeoutMs} ms, clocks ${clocks})`;
  });
  return [
    `${each.join(', ')}; latency from ${latencyMs} ms`,
    bootstrap && ', from empty disks',
    hasWipes && ', disks may be lost',
    data && `; data: ${JSON.stringify(data, rounded)}`,
    groups && `; ${groups.names.length} groups: ${JSON.stringify(groups.options)}`,
  ]
    .filter(Boolean)
    .join('');
}

interface ProcessLike {
  on(event: 'unhandledRejection', listener: (cause: unknown) => void): void;
  off(event: 'unhandledRejection', listener: (cause: unknown) => void): void;
}

/** Records an unhandled rejection as a violation, if the platform reports it. */
async function watched<T>(world: World, keepsStacks: boolean, run: () => Promise<T>): Promise<T> {
  const host = (globalThis as { process?: Partial<ProcessLike> }).process;
  const note = (cause: unknown): void => {
    const what = cause instanceof Error ? cause.stack : String(cause);
    world.report('ERROR', '', `unhandled rejection: ${what}`);
  };
  const traced = Error as { stackTraceLimit?: number };
  const { stackTraceLimit } = traced;
  host?.on?.('unhandledRejection', note);
  // Simulations create so many errors that capturing their stacks would take much of the run time.
  if (!keepsStacks && stackTraceLimit !== undefined) traced.stackTraceLimit = 0;
  try {
    await breathe();
    const result = await run();
    await breathe();
    return result;
  } finally {
    host?.off?.('unhandledRejection', note);
    if (stackTraceLimit !== undefined) traced.stackTraceLimit = stackTraceLimit;
  }
}
