/** A node's role. */
export type PeerState = 'FOLLOWER' | 'CANDIDATE' | 'LEADER';

/** A node's state as sent in messages, in the same JSON format as Nacos. */
export interface PeerSnapshot {
  /** The node id: `host:port`, or another name that the transport can reach. */
  readonly ip: string;
  readonly state: PeerState;
  /** The current election term, an integer from 0 to 2^53 - 1. */
  readonly term: number;
  /** The candidate that the node voted for in this term, or null. */
  readonly voteFor: string | null;
  /** Milliseconds until the node's election timer expires. */
  readonly leaderDueMs: number;
  /** Milliseconds until the node's next heartbeat, if the node is the leader. */
  readonly heartbeatDueMs: number;
}

/** The last known state of a cluster member. */
export class RaftPeer implements PeerSnapshot {
  readonly ip: string;
  state: PeerState = 'FOLLOWER';
  term = 0;
  voteFor: string | null = null;
  leaderDueMs = 0;
  heartbeatDueMs = 0;

  constructor(ip: string) {
    this.ip = ip;
  }

  /** Creates a peer with the contents of `snapshot`. */
  static from(snapshot: PeerSnapshot): RaftPeer {
    return new RaftPeer(snapshot.ip).assign(snapshot);
  }

  /** Copies every field except `ip` from `snapshot`. */
  assign(snapshot: PeerSnapshot): this {
    this.state = snapshot.state;
    this.term = snapshot.term;
    this.voteFor = snapshot.voteFor;
    this.leaderDueMs = snapshot.leaderDueMs;
    this.heartbeatDueMs = snapshot.heartbeatDueMs;
    return this;
  }

  /** Whether `other` has the same node id. */
  equals(other: PeerSnapshot): boolean {
    return this.ip === other.ip;
  }

  /** Returns a copy of the current state. */
  snapshot(): PeerSnapshot {
    return {
      ip: this.ip,
      voteFor: this.voteFor,
      term: this.term,
      leaderDueMs: this.leaderDueMs,
      heartbeatDueMs: this.heartbeatDueMs,
      state: this.state,
    };
  }
}

/**
 * Returns the peer fields of `reply`. The result always has the id `ip` of the node that was asked, even if
 * the reply names an alias (D6).
 */
export function reportedBy(ip: string, reply: PeerSnapshot): PeerSnapshot {
  const { voteFor, term, leaderDueMs, heartbeatDueMs, state } = reply;
  return { ip, voteFor, term, leaderDueMs, heartbeatDueMs, state };
}
