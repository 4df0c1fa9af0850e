import type { PeerSnapshot, RaftRequest } from 'raftbeat';
import { H, L } from '../constants.js';

/** Returns the snapshot that a node sends about itself in a message. By default it describes a follower at term 0. */
export function peer(ip: string, fields: Partial<PeerSnapshot> = {}): PeerSnapshot {
  return { ip, state: 'FOLLOWER', term: 0, voteFor: null, leaderDueMs: L, heartbeatDueMs: H, ...fields };
}

/** A heartbeat from `ip` as the leader of `term`. */
export function beat(ip: string, term: number): RaftRequest {
  return {
    type: 'beat',
    peer: peer(ip, { state: 'LEADER', term, voteFor: ip }),
    datums: [],
    leaderTimeoutMs: L,
    sentAt: 0,
  };
}
