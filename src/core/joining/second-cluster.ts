import { stepDown } from '../leader.js';
import type { Beat } from '../messages.js';
import { refusal } from '../outgoing.js';
import type { Core } from '../state.js';

/**
 * Rejects a heartbeat from a cluster with another founder id. If this node is the one that founded a second cluster, it
 * steps down permanently instead, and keeps its data.
 */
export function checkFounder(core: Core, { peer, founder }: Beat): void {
  const { registry } = core;
  if (registry === null || founder === undefined) return;
  if (core.state.learner === undefined && registry.founder.mustYieldTo(founder)) {
    registry.yieldTo(peer.ip, core.self.term);
    stepDown(core);
  } else if (registry.founder.supersededBy === undefined && registry.founder.isSecondCluster(founder)) {
    const reason = `${core.self.ip} holds the data of another cluster. Decide which data to keep, and start the other cluster's nodes with empty stores`;
    throw refusal(core, 'UNKNOWN_PEER', `can not find peer: ${peer.ip}; ${reason}`);
  }
}
