import type { AnswerOutput } from '../outputs.ts';
import type { CatchUp } from './catch-up.ts';
import type { StoredDatum } from './datum.ts';
import type { Progress } from './progress.ts';
import type { Snapshot } from './snapshot.ts';
import type { Waiting } from './writes.ts';

export interface RegistryProgress {
  // ---- Volatile, leader only

  /** The sequence number of this leader's first batch; Infinity on a follower. */
  ownSince: number;
  savedSeq: number;
  /** The commit point announced in the latest heartbeat. */
  announcedCommitSeq: number;
  readonly progress: Map<string, Progress>;
  /** The callers that are waiting for a commit, in ascending order of sequence number. */
  readonly waiting: Map<number, Waiting[]>;
  /** The reads that are waiting until leadership is confirmed. */
  reads: Read[];
  /** The snapshot pinned for lagging followers. */
  pinned: Snapshot | null;
  /** When a follower last requested the pinned snapshot. */
  pinnedAskedAt: number;

  // ---- Volatile, follower only

  catchUp: CatchUp | null;
  /** The values that earlier catch-ups fetched, which the next catch-up can reuse. */
  reusable: ReadonlyMap<string, StoredDatum>;
}

/**
 * A linearizable read, or a write that changes nothing. The leader confirms that it is still the leader
 * before it answers, because a deposed leader could return a stale result.
 */
export interface Read {
  readonly id: number;
  readonly result: () => AnswerOutput['result'];
  /** A quorum must acknowledge a heartbeat sent after this time. */
  readonly after: number;
}
