import type { StoredDatum } from '../../core/registry/datum.ts';
import type { RegistryLimits } from '../../core/registry/limits.ts';
import type { Stored } from '../../runtime/store/store.ts';
import type { ClientOptions } from './clients.ts';
import { SimRandom } from './random.ts';

export interface DataPlan {
  readonly limits: Partial<RegistryLimits>;
  readonly snapshotProbability: number;
  readonly clients: ClientOptions;
  /** The number of keys on the disks at the start. The last `lagging` nodes start without these keys. */
  readonly preloaded: number;
  readonly lagging: number;
  /** The number of nodes that join later. Any value above 0 enables membership changes. */
  readonly joiners: number;
  /**
   * Whether heartbeats omit data while nothing is written. When this option is on, the clients stop halfway
   * through each fault phase, so that the run includes such heartbeats.
   */
  readonly sendBeatOnly: boolean;
  /** Whether the cluster must recover from its last faults under continuous writes; see `Load`. */
  readonly hasLoad: boolean;
}

/**
 * Smaller messages would replicate fewer writes than `Load` makes. Each readmission step would then wait behind
 * a full backlog, so the recovery time would depend on `maxTailSize` instead of the election timeout.
 */
const MIN_MESSAGE_SIZE_UNDER_LOAD = 1_000;

export function drawData(seed: number, voters: number, isNew: boolean): DataPlan {
  const random = new SimRandom(seed, 'data');
  const isSmall = random.chance(0.75);
  const limits = {
    maxHistorySize: Math.round(random.skewed(200, 20_000)),
    maxMessageSize: Math.round(random.skewed(100, 5_000)),
    maxTailSize: Math.round(random.skewed(500, 20_000)),
  };
  const isPreloaded = random.chance(0.2) && !isNew;
  const preloaded = isPreloaded ? random.pick([3, 120, 1_100]) : 0;
  // Raise the message size limit for large snapshots. At one key per message, copying a snapshot would
  // outlast the fault-free phase.
  limits.maxMessageSize = Math.max(limits.maxMessageSize, 2 * preloaded);
  const plan = {
    snapshotProbability: random.pick([1, 0.2, 0.05, 0]),
    clients: {
      clients: 1 + random.below(5),
      keys: 1 + random.below(6),
      thinkMs: random.skewed(20, 500),
      padding: random.pick([0, 20, 400]),
      burst: random.pick([1, 3, 20]),
    },
    preloaded,
    lagging: random.below(Math.ceil(voters / 2)),
    joiners: random.chance(voters < 3 ? 0.9 : 0.5) ? Math.max(1, 4 - voters) : 0,
    sendBeatOnly: random.chance(0.15),
    hasLoad: random.chance(0.35),
  };
  if (plan.hasLoad) limits.maxMessageSize = Math.max(limits.maxMessageSize, MIN_MESSAGE_SIZE_UNDER_LOAD);
  return { ...plan, limits: isSmall ? limits : {} };
}

/** Returns the initial disk contents. The last `lagging` nodes lack the preloaded data. */
export function disks(plan: DataPlan | null, peers: number): readonly Stored[] {
  const { preloaded = 0, lagging = 0 } = plan ?? {};
  const empty = { term: 0, voteFor: null, promisedMs: 0 };
  if (preloaded === 0) return Array.from({ length: peers }, () => empty);
  const datums = new Map<string, StoredDatum>();
  for (let seq = 1; seq <= preloaded; seq++) {
    const key = `p${seq}`;
    datums.set(key, { key, value: JSON.stringify(key), timestamp: 1, revision: { term: 1, seq } });
  }
  const base = { revision: { term: 1, seq: preloaded }, stampFloor: 0, datums };
  const full = { ...empty, term: 1, data: { base, tail: [] } };
  return Array.from({ length: peers }, (_, at) => (at < peers - lagging ? full : empty));
}
