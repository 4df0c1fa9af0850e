import { SimRandom } from './random.ts';

/** Network conditions on a link. Probabilities range from 0 to 1. */
export interface LinkWeather {
  /** The probability that a message is dropped. */
  readonly loss?: number;
  /** The probability that a message is delivered twice. */
  readonly duplicate?: number;
  /** The probability that a message gets a heavy-tailed extra delay. */
  readonly late?: number;
  /** The maximum random extra delay, in ms. Jitter reorders messages. */
  readonly jitterMs?: number;
}

/**
 * The faults that the simulator can inject.
 *
 * - `weather`: message loss, duplication, jitter and heavy-tailed delays.
 * - `isolate`, `mute`, `deafen`: drops all, outgoing or incoming messages of a node.
 * - `cut`, `split`: a network partition between two nodes, or between two sets of nodes.
 * - `crash`, `crashAll`, `restart`: one node crashes, all crash, or one restarts gracefully.
 * - `wipe`: a crash that also erases the disk.
 * - `diskError`, `diskStall`: a write fails or hangs.
 * - `stall`: the event loop blocks.
 * - `suspend`: the machine is suspended, and one of its clocks stops.
 * - `wallStep`, `drift`: the wall clock jumps, or the clock rates change.
 * - `clone`: a second process starts with the same node id, and exits before its startup wait ends.
 * - `forge`: a node receives a message from its own id or an unknown one.
 * - `transfer`: the leader resigns. With `when`, this repeats on every trigger during the fault.
 * - `priority`: a node restarts with a different priority.
 * - `leave`: a `RaftHost` leaves one of its groups.
 * - `late`: a node that is not running stays down. At time 0, this delays its first start.
 * - `abandon`: a crash after which the node stays down even when the faults end.
 */
export type FaultKind =
  | 'weather'
  | 'isolate'
  | 'mute'
  | 'deafen'
  | 'cut'
  | 'split'
  | 'crash'
  | 'crashAll'
  | 'restart'
  | 'wipe'
  | 'diskError'
  | 'diskStall'
  | 'stall'
  | 'suspend'
  | 'wallStep'
  | 'drift'
  | 'clone'
  | 'forge'
  | 'transfer'
  | 'priority'
  | 'leave'
  | 'late'
  | 'abandon';

/** A node action that can trigger a fault. */
export type FaultTrigger = 'votes' | 'campaigns' | 'acknowledges' | 'wins' | 'saves' | 'resigns';

/** A scheduled fault. Schedules are plain data, so a run can be replayed with any subset. */
export interface Fault {
  readonly kind: FaultKind;
  /** The start, in ms of virtual time. */
  readonly at: number;
  /** The duration, in ms. */
  readonly ms: number;
  /** The index of the affected node, or `'leader'` for whichever node is the leader when the fault starts. */
  readonly peer: number | 'leader';
  /** The index of a second node: the other end of a `cut`, or the target of a `transfer`. */
  readonly other: number;
  /** Delays the fault until the affected node performs this action. The fault still ends at `at + ms`. */
  readonly when?: FaultTrigger;
  /**
   * A number in [0, 1) that selects the details, such as the partition's sides or the size of a clock jump.
   */
  readonly choice: number;
  readonly weather?: LinkWeather;
  /** Until this time, a queue keeps redelivering the node's last heartbeats and vote requests before the fault. */
  readonly redeliverUntil?: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly peers: number;
  readonly from: number;
  readonly to: number;
  readonly kinds: readonly FaultKind[];
  /** The election timeout, which scales all durations. */
  readonly leaderTimeoutMs: number;
}

const TRIGGERS = ['votes', 'campaigns', 'acknowledges', 'wins', 'saves', 'resigns'] as const;

/** Whether each kind of fault can wait for a {@link FaultTrigger}. */
const CAN_WAIT: Readonly<Record<FaultKind, boolean>> = {
  weather: false,
  isolate: true,
  mute: true,
  deafen: true,
  cut: false,
  split: false,
  crash: true,
  crashAll: false,
  restart: false,
  wipe: true,
  diskError: false,
  diskStall: true,
  stall: true,
  suspend: true,
  wallStep: false,
  drift: false,
  clone: false,
  forge: false,
  transfer: true,
  priority: false,
  leave: true,
  late: false,
  abandon: true,
};

/** Every {@link FaultKind}. */
export const FAULT_KINDS: readonly FaultKind[] = Object.keys(CAN_WAIT) as FaultKind[];

export function drawFaults(options: ScheduleOptions): readonly Fault[] {
  const { seed, peers, from, to, kinds, leaderTimeoutMs } = options;
  const random = new SimRandom(seed, `faults from ${from}`);
  const [first, ...rest] = kinds;
  if (first === undefined) return [];
  const gapMs = random.skewed(0.3, 6) * leaderTimeoutMs;
  const leaderShare = random.pick([0.2, 0.5, 0.8]);
  const faults: Fault[] = [];
  for (let at = from + random.next() * gapMs; at < to; at += random.skewed(0.02, 2) * gapMs) {
    const kind = random.pick([first, ...rest]);
    const ms = Math.min(to - at, random.skewed(0.02, 8) * leaderTimeoutMs);
    const peer = random.chance(leaderShare) ? 'leader' : random.below(peers);
    const other = random.below(peers);
    const fault: Fault = { kind, at, ms, peer, other, choice: random.next() };
    const when = random.pick(TRIGGERS);
    if (kind === 'weather')
      faults.push({ ...fault, ms: Math.min(to - at, ms * 4), weather: drawWeather(random) });
    else if (CAN_WAIT[kind] && random.chance(0.4))
      faults.push({ ...fault, ms: Math.min(to - at, ms * 2), when });
    else faults.push(fault);
  }
  return faults;
}

function drawWeather(random: SimRandom): LinkWeather {
  return {
    ...(random.chance(0.5) ? { loss: random.skewed(0.02, 0.6) } : {}),
    ...(random.chance(0.5) ? { duplicate: random.skewed(0.02, 0.5) } : {}),
    ...(random.chance(0.5) ? { late: random.skewed(0.02, 0.5) } : {}),
    ...(random.chance(0.5) ? { jitterMs: random.skewed(1, 200) } : {}),
  };
}

/** A JSON replacer that rounds numbers to three decimals. */
export function rounded(_key: string, value: unknown): unknown {
  return typeof value === 'number' ? Number(value.toFixed(3)) : value;
}
