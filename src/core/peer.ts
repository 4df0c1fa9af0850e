/** The role of a peer. */
export type PeerState = 'FOLLOWER' | 'CANDIDATE' | 'LEADER';

/** The state of a peer as messages carry it: the same JSON as in Nacos. */
export interface PeerSnapshot {
  /** The identity, `host:port`, or any other name that the transport knows. */
  readonly ip: string;
  readonly state: PeerState;
  /** The number of elections that this peer knows of: an integer from 0 to 2^53 - 1. */
  readonly term: number;
  /** The ip that it voted for in that term. */
  readonly voteFor: string | null;
  /** Ms until it starts an election. */
  readonly leaderDueMs: number;
  /** Ms until it sends the next beat, if it leads. */
  readonly heartbeatDueMs: number;
}

/** One member of the cluster, as this process knows it. */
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

  /** A new peer with the contents of `snapshot`. */
  static from(snapshot: PeerSnapshot): RaftPeer {
    return new RaftPeer(snapshot.ip).assign(snapshot);
  }

  /** Copies everything but the ip. */
  assign(snapshot: PeerSnapshot): this {
    this.state = snapshot.state;
    this.term = snapshot.term;
    this.voteFor = snapshot.voteFor;
    this.leaderDueMs = snapshot.leaderDueMs;
    this.heartbeatDueMs = snapshot.heartbeatDueMs;
    return this;
  }

  /** Whether both are the same member. */
  equals(other: PeerSnapshot): boolean {
    return this.ip === other.ip;
  }

  /** A copy, which does not change with this peer. */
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

/** The peer fields of `reply`, attributed to the node that was asked, whichever id the reply names (D6). */
export function reportedBy(ip: string, reply: PeerSnapshot): PeerSnapshot {
  const { voteFor, term, leaderDueMs, heartbeatDueMs, state } = reply;
  return { ip, voteFor, term, leaderDueMs, heartbeatDueMs, state };
}
