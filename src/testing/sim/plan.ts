import { type DataPlan, disks, drawData } from './data.ts';
import { drawFaults, FAULT_KINDS, type Fault, rounded, type ScheduleOptions } from './faults.ts';
import { drawFirstStart } from './first-start.ts';
import type { SimOptions } from './options.ts';
import { SimRandom } from './random.ts';
import type { ClockRates } from './runtime.ts';
import type { GroupsOptions, SimulationConfig } from './state.ts';

// Turns a seed into a cluster and a fault schedule.

/** The length of a phase with faults, in election timeouts. */
export const FAULT_PHASE_TIMEOUTS = 60;
/** The length of a fault-free phase, in election timeouts. */
export const HEAL_PHASE_TIMEOUTS = 12;

/** The configuration generated from a seed. */
export interface Cluster
  extends Pick<
    SimulationConfig,
    'machines' | 'bootstrap' | 'latencyMs' | 'alwaysCallsIsLeader' | 'runsJobs'
  > {
  readonly leaderTimeoutMs: number;
  readonly longestMs: number;
  /** Whether every disk starts empty. */
  readonly isNew: boolean;
  readonly hasWipes: boolean;
  readonly data: DataPlan | null;
  readonly groups: Omit<GroupsOptions, 'hosts'> | null;
}

export function phaseMs({ leaderTimeoutMs }: Cluster): number {
  return (FAULT_PHASE_TIMEOUTS + HEAL_PHASE_TIMEOUTS) * leaderTimeoutMs;
}

export function drawCluster(options: SimOptions, clockError: number): Cluster {
  const { seed, peers = 3, leaderTimeoutMs = 500, registry = false, groups = 0 } = options;
  const random = new SimRandom(seed, 'cluster');
  const isUneven = random.chance(0.25);
  const hasPriorities = random.chance(0.25);
  const bootstrap = random.chance(0.15);
  const mayWipe = random.chance(0.3);
  const alwaysCallsIsLeader = random.chance(0.5);
  const observers = random.chance(0.15) ? 1 : 0;
  const isNew = bootstrap || new SimRandom(seed, 'new').chance(0.4);
  const data = registry ? drawData(seed, peers, isNew) : null;
  const joiners = data?.joiners ?? 0;
  const stored = isNew ? [] : disks(data, peers + (options.observers ?? observers));
  const members = Array.from({ length: peers + (options.observers ?? observers) + joiners }, (_, at) => ({
    ip: `${String.fromCharCode(97 + at)}:1`,
    observer: at >= peers,
    priority: hasPriorities && at > 0 ? random.pick([0, 1, 2] as const) : 1,
  }));
  const rate = (): number => 1 + clockError * random.pick([-1, -0.5, 0, 0.5, 1]);
  const rates = members.map(() => ({ monotonic: rate(), wall: rate() }));
  const machines = members.map((member, at) => ({
    member,
    leaderTimeoutMs: isUneven ? leaderTimeoutMs * random.pick([0.6, 1, 1.5]) : leaderTimeoutMs,
    rates: rates[at] as ClockRates,
    stored: stored[at] ?? null,
    isJoiner: at >= members.length - joiners,
  }));
  const latencyMs = random.pick([0.2, 0.2, 1, 3]);
  return {
    machines,
    leaderTimeoutMs,
    longestMs: Math.max(...machines.map((machine) => machine.leaderTimeoutMs)),
    bootstrap,
    isNew,
    hasWipes:
      options.schedule?.some(({ kind }) => kind === 'wipe') ??
      (mayWipe && (options.faults ?? FAULT_KINDS).includes('wipe')),
    latencyMs: options.latencyMs ?? latencyMs,
    alwaysCallsIsLeader,
    runsJobs: new SimRandom(seed, 'jobs').chance(0.5),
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

export function drawSchedule(options: SimOptions, cluster: Cluster, phases: number): readonly Fault[] {
  const { seed, faults = FAULT_KINDS } = options;
  const { groups, machines, leaderTimeoutMs } = cluster;
  const abandons = new SimRandom(seed, 'abandon').chance(0.4);
  const kinds = faults
    .filter((kind) => kind !== 'abandon' || abandons)
    .filter((kind) => kind !== 'wipe' || cluster.hasWipes)
    .filter((kind) => kind !== 'leave' || groups !== null)
    // Do not change priorities on hosts that rebalance: hosts that disagree about priorities would transfer
    // leadership back and forth forever.
    .filter((kind) => kind !== 'priority' || !groups?.options.balance);
  const peers = machines.length;
  const optionsOf = (phase: number): ScheduleOptions => {
    const from = phase * phaseMs(cluster);
    return { seed, peers, from, to: from + FAULT_PHASE_TIMEOUTS * leaderTimeoutMs, kinds, leaderTimeoutMs };
  };
  const schedule = [
    ...(kinds.includes('leave') ? drawLateJoins(options, cluster) : []),
    ...(cluster.isNew ? drawFirstStart(optionsOf(0)) : []),
    ...Array.from({ length: phases }, (_, phase) => drawFaults(optionsOf(phase))).flat(),
  ];
  const redelivers = new SimRandom(seed, 'queue').chance(0.5);
  return redelivers ? schedule.map((fault) => withRedelivery(fault, cluster)) : schedule;
}

/**
 * Makes a queue redeliver the last messages of a node that crashes. If the node stays down, that continues through
 * the fault-free phase, in which the others must elect a leader.
 */
function withRedelivery(fault: Fault, cluster: Cluster): Fault {
  const { kind, at, ms } = fault;
  if (kind === 'crash') return { ...fault, redeliverUntil: at + ms };
  const phaseEnd = Math.ceil(at / phaseMs(cluster)) * phaseMs(cluster);
  return kind === 'abandon' ? { ...fault, redeliverUntil: phaseEnd } : fault;
}

/** Generates faults that make one random host join late in some of the groups. */
function drawLateJoins(
  { seed }: SimOptions,
  { machines, groups, leaderTimeoutMs }: Cluster,
): readonly Fault[] {
  const random = new SimRandom(seed, 'late');
  return (groups?.names ?? []).flatMap((_, at, { length }) => {
    if (!random.chance(0.2)) return [];
    const ms = random.skewed(0.1, 20) * leaderTimeoutMs;
    const peer = random.below(machines.length);
    return { kind: 'leave', at: 0, ms, peer, other: peer, choice: (at + 0.5) / length } as const;
  });
}

export function describeCluster({
  machines,
  isNew,
  bootstrap,
  hasWipes,
  latencyMs,
  data,
  groups,
}: Cluster): string {
  const each = machines.map(({ member: { ip, observer, priority }, leaderTimeoutMs, rates }) => {
    const role = observer ? 'observer' : `priority ${priority}`;
    const clocks = `${rates.monotonic.toFixed(3)} ${rates.wall.toFixed(3)}`;
    return `${ip} (${role}, timeout ${leaderTimeoutMs} ms, clocks ${clocks})`;
  });
  return [
    `${each.join(', ')}; latency from ${latencyMs} ms`,
    isNew && ', from empty disks',
    bootstrap && ' with bootstrap',
    hasWipes && ', disks may be lost',
    data && `; data: ${JSON.stringify(data, rounded)}`,
    groups && `; ${groups.names.length} groups: ${JSON.stringify(groups.options)}`,
  ]
    .filter(Boolean)
    .join('');
}
