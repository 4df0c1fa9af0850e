import type { PeerReply } from './messages.js';
import type { Rejoin } from './rejoin.js';
import { type Core, save } from './state.js';

// A peer that finds its store empty may have voted or promised something and forgotten it. So it asks the others before it
// takes part (section 3, empty store).

/** Also asks a leader that beats to this peer: the members in its options may all be gone. */
export function askAsEmpty(core: Core, leader: string): void {
  if (core.state.rejoin === null || core.registry === null) return;
  core.peers.output({ type: 'fetchPeer', from: leader, id: core.state.rejoin.id });
}

export function tickRejoin(core: Core, rejoin: Rejoin): void {
  if (rejoin.recovers(core.state.now)) recover(core, rejoin);
  else
    for (const from of rejoin.questions(core.state.now))
      core.peers.output({ type: 'fetchPeer', from, id: rejoin.id });
}

/** Takes the state that another peer reports, which may be the last one that is needed. */
export function answeredEmpty(core: Core, rejoin: Rejoin, from: string, reply: PeerReply): void {
  rejoin.answered(from, reply);
  if (rejoin.recovers(core.state.now)) recover(core, rejoin);
}

/** Adopts the highest term that the others know, with its vote there spent, because it may have voted in it. */
function recover(core: Core, rejoin: Rejoin): void {
  core.state.rejoin = null;
  core.state.founders = rejoin.founders;
  if (rejoin.areAllEmpty && !rejoin.learnsOnly) core.state.foundingTerm = rejoin.highestTerm;
  if (rejoin.learnsOnly) core.state.learner = rejoin.id;
  core.self.term = rejoin.highestTerm;
  core.self.voteFor = core.self.ip;
  save(core, rejoin.longestPromiseMs);
  core.state.electionDue = core.timeouts.after(core.state.now);
}

/** The role of `ip` in this node's member list. */
export function roleOf(core: Core, ip: string): NonNullable<PeerReply['senderRole']> {
  const member = core.peers.member(core.peers.spelled(ip));
  if (member === null) return 'unlisted';
  return member.observer ? 'observer' : 'voter';
}
