import type { RaftCore } from '../../core/core.ts';
import type { LeaderLostEvent } from '../../core/events.ts';

/** Why each leader was lost. A reason completes the log line "... is no longer the leader, because". */
export const LOSS_REASONS: WeakMap<LeaderLostEvent, string> = new WeakMap();

/**
 * Explains a `leaderLost` event of `core`.
 *
 * @param ifVoluntary returns the reason to give if this node gave up a valid lease
 */
export function explainLoss(event: LeaderLostEvent, core: RaftCore, ifVoluntary: () => string): string {
  const { leader, local } = event;
  const { peers, state } = core;
  const isOwn = leader.ip === local.ip;
  if (isOwn && state.now >= state.lease.stepDownDue) return 'it could not renew its lease in time';
  if (peers.leader !== null) return 'a new leader was elected';
  // Under the Nacos rules, writes raise the term too.
  if (local.term > leader.term && !peers.isNacos) return 'a new election has begun';
  if (!isOwn) return 'this node no longer hears from it';
  if (core.registry?.soleFounder.supersededBy !== undefined) return 'it had founded a second cluster';
  return core.votes ? ifVoluntary() : 'it was removed from the cluster';
}
