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

/** Options of a simulation. All times are in ms unless noted. */
export interface SimOptions {
  /** An integer: equal options and seeds are equal runs, event for event. */
  readonly seed: number;
  /** How many peers vote. From 2 on. @default 3 */
  readonly peers?: number;
  /** How many observers there are. @default random: 0, or sometimes 1 */
  readonly observers?: number;
  /** Virtual hours to simulate. Faults for 60 L alternate with 12 L without any. @default 0.01 */
  readonly hours?: number;
  /** L (`leaderTimeoutMs`) in ms. In some clusters each peer has its own, from 0.6 to 1.5 times this. @default 500 */
  readonly leaderTimeoutMs?: number;
  /** In fair weather a message takes from this many ms to four times as many. @default random: from 0.2 to 3 */
  readonly latencyMs?: number;
  /** Which kinds of faults to use. @default all */
  readonly faults?: readonly FaultKind[];
  /** The schedule to run: that of a report, or a part of it. @default drawn from the seed */
  readonly schedule?: readonly Fault[];
  /** The class of the nodes: `RaftNode`, one made from it, or another build. @default RaftNode */
  readonly nodes?: SimNodeClass;
  /** Makes each process a host with this many groups, each a cluster of its own. @default 0: each process is a node */
  readonly groups?: number;
  /** The class of the hosts: `RaftHost`, one made from it, or another build. @default RaftHost */
  readonly hosts?: SimHostClass;
  /**
   * How far clocks run wrong, as a fraction. The peers allow for 0.05, so above that two may lead at once. From 0 to below 1.
   * @default 0.05
   */
  readonly clockError?: number;
  /** Whether the peers keep data, and clients write and read it. @default false */
  readonly registry?: boolean;
  /** Whether the peers use `releaseOnDisconnect`. Connections end only with their processes. @default false */
  readonly releaseOnDisconnect?: boolean;
  /** Whether the transports can broadcast steady beats. @default false */
  readonly broadcasts?: boolean;
  /** Checks whose violations are reported, but do not end the run. @default none */
  readonly allowed?: readonly CheckName[];
  /** Whether the timeline lists each message. @default false */
  readonly traces?: boolean;
}

/** The report of a run. */
export interface SimReport {
  readonly seed: number;
  /** A line that describes the cluster. */
  readonly cluster: string;
  /** How many events there were. */
  readonly events: number;
  /** Virtual ms. */
  readonly virtualMs: number;
  /** How many terms were won. */
  readonly elections: number;
  /** The broken rules. Normally empty; the run ends at the first one. */
  readonly violations: readonly Violation[];
  /** For each phase without faults, after how many ms all knew one leader. */
  readonly healedAfterMs: readonly number[];
  /** The results for the data; null without a registry. */
  readonly data: DataReport | null;
  /** The faults of the run. */
  readonly schedule: readonly Fault[];
  /** The timeline; only the end of it for long runs. */
  readonly timeline: readonly TimelineEntry[];
  /** A hash over everything that happened: equal for equal runs. */
  readonly hash: string;
}

/** The clock error that the peers allow for: the library's default. */
const CLOCK_DRIFT = 0.05;
/** How long there are faults, and how long there are none, in L. */
const FAULTS_L = 60;
const HEAL_L = 12;
/** After the faults all know one leader within so many times the longest L, and then none is elected any more. */
const HEALS_WITHIN_L = 6;
/** If leaderships are balanced, that takes up to this many times the longest L. */
const BALANCES_WITHIN_L = 11;
const TIMELINE_LIMIT = 2_000;

/** What a seed draws. */
interface Cluster extends Pick<WorldOptions, 'places' | 'bootstrap' | 'latencyMs' | 'asksAlways' | 'works'> {
  readonly leaderTimeoutMs: number;
  readonly longestMs: number;
  readonly hasWipes: boolean;
  readonly data: DataPlan | null;
  readonly groups: Omit<GroupsOptions, 'hosts'> | null;
}

/**
 * Runs a cluster of real nodes through faults, in virtual time and in one process, and checks the rules after every event (see
 * `CheckName`). The same options give the same run on any machine.
 *
 * It uses nothing of the platform but promises and, if present, `setImmediate` and `process.nextTick`. Run simulations one
 * after the other: they share no state, but each waits for its own microtasks.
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

/** A report as text: the seed, what was seen broken, the schedule and what happened last. */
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
      world.timeline.add('', 'too many voters have lost their disks: nobody can lead any more');
      break;
    }
    const healed = await heal(world, clients, end, cluster);
    if (!Number.isNaN(healed)) healedAfterMs.push(healed);
  }
  return healedAfterMs;
}

/** L1: after how many ms all knew one leader of each cluster, for good; NaN when they did not. */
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

/** The leader of one cluster whom all know, as it comes and changes after the faults. */
class Agreement {
  /** Since when all know the same leader; NaN while they do not. */
  since: number = Number.NaN;
  readonly #world: World;
  readonly #watch: Watch;
  readonly #settled: number;
  #leader: string | null = null;
  #wasKnown = false;

  /** @param settled from when on it must not change */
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

  /** All must have known one by now; where leaderships are handed over, it may be between two. */
  check(): void {
    const isMoving = this.#world.scheduler.now < this.#settled;
    if (!(isMoving ? this.#wasKnown : this.#leader !== null))
      this.#report(`no common leader ${HEALS_WITHIN_L} L after the faults`);
  }

  #report(what: string): void {
    const views = this.#views();
    const each = this.#world.members.map(({ ip }, at) => `${ip} knows ${views[at] ?? 'none'}`);
    this.#watch.report('L1', '', `${what}: ${each.join(', ')}`);
  }

  /** Whom each member knows, and in which term. */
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
  // A voter of priority 0 may be the only one with certain data. With too many of them, nobody else could be elected.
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
    // Hosts that disagree about priorities would hand over leaderships to each other for ever.
    .filter((kind) => kind !== 'priority' || !groups?.options.balance);
  const peers = places.length;
  const drawn = Array.from({ length: phases }, (_, phase) => {
    const from = phase * phaseMs(cluster);
    return drawFaults({ seed, peers, from, to: from + FAULTS_L * leaderTimeoutMs, kinds, leaderTimeoutMs });
  });
  return [...(kinds.includes('leave') ? drawLate(options, cluster) : []), ...drawn.flat()];
}

/** Some groups begin without one of the hosts. */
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
    return `${ip} (${role}, L ${leaderTimeoutMs} ms, clocks ${clocks})`;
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
    world.report('ERROR', '', `a rejection was not handled: ${what}`);
  };
  const traced = Error as { stackTraceLimit?: number };
  const { stackTraceLimit } = traced;
  host?.on?.('unhandledRejection', note);
  // A simulation creates so many refusals and timeouts that their stacks would take much of its time.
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
