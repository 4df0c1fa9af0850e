import { type BeatReply, Membership, type PeerSnapshot, RaftCore, RaftPeerSet, type Timing } from 'raftbeat';
import { resolveTiming } from '../../../src/core/timing.ts';

export const TERM = 7;
/** The core's time when measurement starts. It is fractional, like a real clock reading. */
export const READY_AT = 200_000_000.125;

/** Returns a member list of `count` nodes. The first member is the node under test. */
export function membersOf(count: number): Membership {
  return Membership.of(Array.from({ length: count }, (_, at) => `10.0.0.${at + 1}:7001`));
}

/** All cores share one timing object, as they do in a `RaftHost`. */
const TIMING = resolveTiming();

export function snapshot(ip: string, state: PeerSnapshot['state'], term: number = TERM): PeerSnapshot {
  const voteFor = state === 'FOLLOWER' ? null : ip;
  return { ip, voteFor, term, leaderDueMs: 540.5, heartbeatDueMs: 100.25, state };
}

/** Returns a core whose stored vote is `voteFor`. The core can vote at the time `READY_AT`. */
export function started(members: Membership, voteFor: string | null, timing: Timing = TIMING): RaftCore {
  const peers = new RaftPeerSet({ local: members.ips[0] as string, members });
  const stored = { term: TERM, voteFor, promisedMs: 0 };
  const core = new RaftCore({ peers, random: Math.random, stored, timing });
  core.tick(0);
  return core;
}

/** Returns a core that follows the second member. */
export function follower(members: Membership): RaftCore {
  const core = started(members, null);
  core.receivedBeat({ peer: snapshot(members.ips[1] as string, 'LEADER'), datums: [], sentAt: 1 }, READY_AT);
  runOutputs(core);
  return core;
}

/** Returns a core that holds the lease. */
export function leader(members: Membership, timing: Timing = TIMING): RaftCore {
  const core = started(members, null, timing);
  const others = members.ips.slice(1);
  core.tick(READY_AT);
  const [round] = core.takeOutputs().flatMap((output) => {
    const vote = output.type === 'send' && output.request.type === 'vote' ? output.request : undefined;
    return vote?.round === undefined ? [] : [vote.round];
  });
  if (round === undefined) throw new Error('no pre-vote request was sent');
  for (const ip of others)
    core.receivedVoteReply(ip, { ...snapshot(ip, 'FOLLOWER'), granted: true, round }, READY_AT);
  runOutputs(core);
  const { ip: voteFor } = core.peers.self;
  for (const ip of others)
    core.receivedVoteReply(ip, { ...snapshot(ip, 'FOLLOWER', TERM + 1), voteFor, granted: true }, READY_AT);
  for (const ip of others) core.receivedBeatReply(ip, acknowledgement(ip, READY_AT), READY_AT);
  runOutputs(core);
  if (!core.isLeader(READY_AT)) throw new Error('the node did not become the leader');
  return core;
}

/** Returns the reply from `ip` to the heartbeat that was sent at `sentAt`. */
export function acknowledgement(ip: string, sentAt: number): BeatReply {
  return { ...snapshot(ip, 'FOLLOWER', TERM + 1), requestTerm: TERM + 1, sentAt };
}

/** Completes pending saves and discards other outputs. */
function runOutputs(core: RaftCore): void {
  for (const output of core.takeOutputs()) if (output.type === 'save') core.saved(output.state, READY_AT);
}
