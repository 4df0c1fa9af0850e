import { stepDown } from '../leader.js';
import type { Beat } from '../messages.js';
import { refusal } from '../outgoing.js';
import { promisedForMs } from '../promise.js';
import type { Core } from '../state.js';

/**
 * Rejects a heartbeat from another cluster. A voter that creates a cluster alone gives the cluster a random
 * id, so a heartbeat with a different id comes from another cluster. In two cases, such a heartbeat is not
 * rejected:
 * - This node created the sender's cluster, lost its store and then created a second cluster. This node steps
 *   down permanently and keeps its data.
 * - The sender is the only voter in this node's member list, so no other leader is possible. This node
 *   follows the sender, but does not accept the sender's data.
 */
export function checkFounder(core: Core, { peer, founder }: Beat): void {
  const { registry } = core;
  if (registry === null || registry.founder.supersededBy !== undefined) return;
  if (founder !== undefined && core.state.learner === undefined && registry.founder.mustYieldTo(founder)) {
    registry.yieldTo(peer.ip, core.self.term);
    stepDown(core);
    return;
  }
  const isSecondCluster = founder !== undefined && registry.founder.isSecondCluster(founder);
  if (isSecondCluster && !mayFollowWithoutData(core, peer.ip)) {
    const reason = `${core.self.ip} holds the data of another cluster. Decide which data to keep, and start the other cluster's nodes with empty stores`;
    throw refusal(core, 'UNKNOWN_PEER', `can not find peer: ${peer.ip}; ${reason}`);
  }
  if (isSecondCluster) registry.founder.secondFounder = peer.ip;
  else if (registry.founder.secondFounder === peer.ip) registry.founder.secondFounder = undefined;
}

function mayFollowWithoutData(core: Core, ip: string): boolean {
  const { voters } = core.peers;
  return voters.length === 1 && voters[0]?.ip === ip && promisedForMs(core, ip, false) === 0;
}
