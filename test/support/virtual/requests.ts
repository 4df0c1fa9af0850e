import type { PeerSnapshot, RaftRequest } from 'raftbeat';
import type { Beats, GroupRequest } from '../../../src/core/messages.ts';
import { B, H, L } from '../constants.ts';

/**
 * Returns the description of itself that a node includes in its messages. The default describes a follower at
 * term 0.
 */
export function peer(ip: string, fields: Partial<PeerSnapshot> = {}): PeerSnapshot {
  return { ip, state: 'FOLLOWER', term: 0, voteFor: null, leaderDueMs: L, heartbeatDueMs: H, ...fields };
}

/** Returns a vote request from the candidate `ip` for `term`. */
export function vote(ip: string, term: number): GroupRequest {
  return { type: 'vote', peer: peer(ip, { state: 'CANDIDATE', term, voteFor: ip }) };
}

/** Returns a heartbeat that the node `ip` sends as the leader of `term`. */
export function beat(ip: string, term: number): RaftRequest {
  return {
    type: 'beat',
    peer: peer(ip, { state: 'LEADER', term, voteFor: ip }),
    datums: [],
    leaderTimeoutMs: L,
    sentAt: 0,
  };
}

/**
 * Returns a coalesced heartbeat. The default is host B's first heartbeat, which announces that host B leads
 * the group `g0` in term 1.
 */
export function beats(fields: Partial<Beats> = {}): RaftRequest {
  return {
    type: 'beats',
    ip: B,
    process: 1,
    leaderTimeoutMs: L,
    sentAt: 0,
    since: 0,
    version: 1,
    led: [{ group: 'g0', term: 1 }],
    unled: [],
    ...fields,
  };
}
