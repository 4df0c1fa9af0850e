import { stepDown } from './leader.ts';
import { save } from './persistence.ts';
import type { Core, UnlistedLeader } from './state.ts';

// A heartbeat from a node that is missing from a static member list proves that another list has a leader
// (section 3, unlisted leader). The quorums of the two lists need not intersect.

/**
 * Steps down, and stays out of elections until `leader.until`. A follower keeps following its own leader.
 *
 * Counterexample: B leads A, B and C. A restarts with the list A and C, and then with a list of itself alone. A
 * would elect itself, while B and C are still a quorum of the old list.
 */
export function yieldTo(core: Core, leader: UnlistedLeader): void {
  core.state.unlistedLeader = leader;
  core.state.round = null;
  if (core.self.state !== 'FOLLOWER') stepDown(core);
  // After a restart, the only voter must wait long enough to hear the next heartbeat. An empty store stays empty.
  if (core.peers.isAlone && core.state.rejoin === null) save(core, core.timing.leaderTimeoutMs);
}
