import { RaftCore } from '../core/core.js';
import { NacosDatums } from '../core/nacos/datums.js';
import type { StoredState } from '../core/outputs.js';
import { RaftPeerSet } from '../core/peer-set.js';
import type { Dues } from '../core/peer-table.js';
import { Registry } from '../core/registry/registry.js';
import { copyIncrementally } from '../runtime/store/registry-state.js';
import type { Stored } from '../runtime/store/store.js';
import type { ResolvedOptions } from './options.js';

export function createPeers({ ip, members, rules, random, timing }: ResolvedOptions): RaftPeerSet {
  if (rules === 'raftbeat') return new RaftPeerSet({ local: ip, members, rules });
  const freshDues = (): Dues => ({
    leaderDueMs: random() * timing.leaderTimeoutMs,
    heartbeatDueMs: random() * timing.heartbeatMs,
  });
  return new RaftPeerSet({ local: ip, members, rules, freshDues });
}

/**
 * Builds a node's core from the contents of its store, with a registry or Nacos data if the options ask for
 * them.
 *
 * @param opened null if the store is empty
 * @returns the core, and the stored state without the registry data
 */
export async function createCore(
  options: ResolvedOptions,
  opened: Stored | null,
): Promise<{ readonly core: RaftCore; readonly stored: StoredState | null }> {
  const { clock, rules, registry, readmit, requireElectable } = options;
  // Separate the registry data from the stored state. The core keeps the stored state, and would otherwise
  // retain a second copy of the data.
  const { data, ...state } = opened ?? ({} as Stored);
  const stored = opened === null ? null : state;
  const own = data && (await copyIncrementally(data, () => new Promise<void>((run) => clock.afterMail(run))));
  const peers = createPeers(options);
  const keptDatums = (await options.nacosDatums?.open()) ?? [];
  const core = new RaftCore({
    ...options,
    peers,
    stored,
    registry:
      registry && ((host) => new Registry(host, { ...own, limits: registry, readmit, requireElectable })),
    nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host, keptDatums) : undefined,
  });
  return { core, stored };
}
