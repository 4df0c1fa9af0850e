import { localPeerReply, resetTimers } from './follower.ts';
import { advance } from './input.ts';
import type { Beat, BeatReply } from './messages.ts';
import { makePromise } from './promise.ts';
import type { Core } from './state.ts';

// This file is a fast path for `RaftCore.receivedBeat`, and adds no rules. Almost every heartbeat is routine,
// and a host receives one for each active group. `npm run bench -- hot` measures this path.

/**
 * Whether a heartbeat is routine: it comes from the current leader, and this node does not have to reject it
 * or to save, fetch or announce anything.
 */
export function isSteady(core: Core, { peer, leaderTimeoutMs = 0 }: Beat): boolean {
  const { state, term, voteFor } = core.self;
  return (
    state === 'FOLLOWER' &&
    peer?.state === 'LEADER' && // `RaftPeerSet.normalized` explains a missing peer.
    peer.term === term &&
    peer.ip === core.peers.leader?.ip &&
    voteFor !== null &&
    leaderTimeoutMs <= core.state.saving.promisedMs &&
    core.state.openSaves === 0 &&
    core.peers.state.leaderCount === 1 &&
    core.registry === null &&
    core.nacosDatums === null
  );
}

/** Runs only those steps of `receivedBeat` that have an effect when `isSteady` is true. */
export function acceptSteady(core: Core, beat: Beat, now: number): BeatReply {
  advance(core, now);
  makePromise(core, beat);
  resetTimers(core, beat);
  core.peers.update(beat.peer);
  return localPeerReply(core, beat, undefined);
}
