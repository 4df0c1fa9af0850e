import { stepDown } from '../leader.js';
import type { Beat } from '../messages.js';
import { refusal } from '../outgoing.js';
import type { Core } from '../state.js';
/**
 * Rejects a heartbeat from another cluster with the same founder. If this node is the one that founded a second cluster, it
 * also steps down for good, and keeps its data.
 */
export function checkFounder(core: Core, { peer, founder }: Beat): void {
  const { registry } = core;
  if (registry === null || founder === undefined) return;
  if (core.state.learner === undefined && registry.founder.mustYieldTo(founder)) {
    registry.yieldTo(peer.ip, core.self.term);
    stepDown(core);
  } else if (registry.founder.isSecondCluster(founder))
    throw refusal(core, 'UNKNOWN_PEER', `can not find peer: ${peer.ip}; it belongs to a second cluster`);
}
