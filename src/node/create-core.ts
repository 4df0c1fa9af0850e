import { RaftCore } from '../core/core.ts';
import { NacosDatums } from '../core/nacos/datums.ts';
import type { StoredState } from '../core/outputs.ts';
import { RaftPeerSet } from '../core/peer-set.ts';
import type { Dues } from '../core/peer-table.ts';
import { Registry } from '../core/registry/registry.ts';
import { copyIncrementally } from '../runtime/store/registry-state.ts';
import type { Stored } from '../runtime/store/store.ts';
import type { ResolvedOptions } from './options.ts';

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
