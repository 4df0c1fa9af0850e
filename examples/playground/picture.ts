/**
 * A node's role. An `elected` node has won the election but has no lease yet. An `expired` node has lost its
 * lease but has not stepped down yet.
 */
export type Mode = 'down' | 'follower' | 'candidate' | 'elected' | 'leads' | 'expired';

/** A node's state as the simulator sees it. */
export interface PeerView {
  readonly ip: string;
  readonly mode: Mode;
  /** Whether the process is paused, as by SIGSTOP. */
  readonly isPaused: boolean;
  readonly term: number;
  readonly voteFor: string | null;
  /** The number of votes that the node received in the current term, including its own. */
  readonly votes: number;
  readonly leader: string | null;
  /** The result of the node's `isLeader()`. */
  readonly isLeader: boolean;
  readonly leaseLeftMs: number;
  /** The leader that this node supports by refusing to vote for anyone else, for the next `boundMs`. */
  readonly boundTo: string | null;
  readonly boundMs: number;
}

export type MessageKind = 'beat' | 'pre-vote' | 'vote' | 'order' | 'yes' | 'no' | 'other';

export interface MessageView {
  readonly number: number;
  readonly from: string;
  readonly to: string;
  readonly kind: MessageKind;
  readonly text: string;
  readonly sentAt: number;
  /** When the message arrives, or would arrive if it were not lost. */
  readonly arrivesAt: number;
  /** When the message was lost, or Infinity if it was not. */
  readonly lostAt: number;
}

export type LinkFault = 'cut' | 'slow' | 'lossy';

/** Everything that is needed to draw the cluster at one moment. */
export interface Picture {
  readonly now: number;
  readonly leaderTimeoutMs: number;
  readonly leaseMs: number;
  readonly peers: readonly PeerView[];
  /** In-flight messages, plus those recently delivered or lost. */
  readonly messages: readonly MessageView[];
  /** Injected network faults, such as `cut:a` or `slow:a-b`. */
  readonly faults: ReadonlySet<string>;
  /** Returns whether one direction of a link has this fault. */
  hasFault(fault: LinkFault, from: string, to: string): boolean;
}

export function isInFlight({ sentAt, arrivesAt, lostAt }: MessageView, now: number): boolean {
  return sentAt <= now && now < Math.min(arrivesAt, lostAt);
}

/** Returns the fraction of its path that a message has traveled, from 0 to 1. */
export function progressOf({ sentAt, arrivesAt }: MessageView, now: number): number {
  return Math.min(1, Math.max(0, (now - sentAt) / (arrivesAt - sentAt)));
}

/** Returns the peer whose `isLeader()` is true, or null. */
export function leaderOf({ peers }: Picture): PeerView | null {
  return peers.find(({ isLeader }) => isLeader) ?? null;
}

/** Formats a node's role and vote count. */
export function modeText({ mode, votes, isPaused }: PeerView, { peers }: Picture): string {
  const name = mode === 'expired' ? 'lease expired' : mode === 'leads' ? 'leader' : mode;
  if (isPaused) return `${name}, paused`;
  return mode === 'expired' || votes === 0 ? name : `${name}, ${votes} of ${peers.length} votes`;
}
