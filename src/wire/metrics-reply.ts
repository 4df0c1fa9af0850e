import type { RaftErrorCode } from '../core/errors.js';
import type { RaftRequest } from '../core/messages.js';
import type { PeerState } from '../core/peer.js';
import type { Revision } from '../core/revision.js';

/** Counters by name. A missing name stands for 0. */
export type Tally<Name extends string> = Readonly<Partial<Record<Name, number>>>;

/** How the requests of one kind ended that this process sent. */
export interface SentMetrics {
  readonly answered: number;
  /** The other peer refused the request. */
  readonly refused: number;
  readonly timedOut: number;
  /** The other peer could not be reached, or this one stopped meanwhile. */
  readonly failed: number;
}

/** How the requests of one kind ended that this process received. */
export interface ReceivedMetrics {
  readonly answered: number;
  readonly refused: number;
}

/** The connection to another peer, judged by its answers. A leader knows most, because it asks the others all the time. */
export interface LinkMetrics {
  readonly ip: string;
  /** The time from the newest beat to its answer, including saves on the other side; null before the first answer. */
  readonly roundTripMs: number | null;
  /** The same, smoothed: each new value counts for an eighth. */
  readonly smoothedRoundTripMs: number | null;
  /** The time since its last answer; null if it never answered. */
  readonly silentMs: number | null;
  /** Why it does not take part, as far as this peer knows; null if it does. */
  readonly problem: PeerProblem | null;
}

/** Why another peer does not take part, as far as this one sees. */
export interface PeerProblem {
  readonly code: RaftErrorCode;
  readonly message: string;
  /** For how many ms it has been so. */
  readonly sinceMs: number;
}

/** The state of the cluster as one node or host sees it. The leader knows most, because only it talks to every member. */
export interface Health {
  /** True if there is a leader (on a host, in every group), and `missing` and `nonVoting` are empty. */
  readonly ok: boolean;
  /** A summary for operators: who the leader is, what is wrong, and what to do. The wording may change. */
  readonly text: string;
  /**
   * How many more voters can fail while the rest can still elect a leader. It is 0 without a leader, and null on a follower or a
   * stopped node, which cannot know. On a host it is a lower bound for the groups that the host leads.
   */
  readonly failuresTolerated: number | null;
  /** The members that do not respond or that reject this node's requests. */
  readonly missing: readonly string[];
  /** The voters that respond but cannot vote, for example after losing their store. */
  readonly nonVoting: readonly string[];
  /** Set for a minute after event loop delay in this process has threatened a lease. It does not affect `ok`. */
  readonly eventLoopDelay: EventLoopDelay | null;
  /** The jobs in this process that have failed, are waiting for a retry or are hung. They do not affect `ok`. */
  readonly jobFaults: readonly JobFault[];
}

/** Event loop delay that is too long for the election timeout. */
export interface EventLoopDelay {
  /** The measured length of one block, or of a typical turn under sustained load. */
  readonly delayMs: number;
  /** A `leaderTimeoutMs` that would have kept the lease. */
  readonly suggestedTimeoutMs: number;
}

/** Another member of the cluster of a node. */
export interface PeerMetrics extends LinkMetrics {
  /** As this peer last heard of it. */
  readonly state: PeerState;
  readonly term: number;
  readonly isVoter: boolean;
  /**
   * The newest seq of this leader's data that it is known to hold. Null if that is unknown: before its first answer, if this peer does
   * not lead, or without a registry.
   */
  readonly matchSeq: number | null;
  /** Whether it has reported to this leader that it lost its data and does not vote (see `RaftMetrics.learning`). */
  readonly isLearner: boolean;
}

/** The successful saves of a store. Failed ones are counted as errors. */
export interface SaveMetrics {
  readonly count: number;
  readonly totalMs: number;
  readonly longestMs: number;
}

/** A leader was announced or lost. */
export interface LeaderChange {
  /** When this peer noticed it: ms since 1970, by the wall clock. */
  readonly atMs: number;
  /** Null if the leader was lost. */
  readonly leader: string | null;
  readonly term: number;
}

/** The metrics that nodes and hosts have in common, counted since they were created. A host counts all its groups together. */
export interface CommonMetrics {
  readonly ip: string;
  readonly isRunning: boolean;
  /** L, in ms. */
  readonly leaderTimeoutMs: number;
  /** How many leaders were announced. */
  readonly leaderChanges: number;
  /** How often this peer began an election, and how often it won one. */
  readonly electionsBegun: number;
  readonly electionsWon: number;
  /** How often this peer stopped leading, because it lost its lease or handed over. */
  readonly leadershipsLost: number;
  /** By type of request; `beat` comes from the leader of a node's cluster, `beats` from a host. */
  readonly sent: Readonly<Partial<Record<RaftRequest['type'], SentMetrics>>>;
  /** The same for received requests; `unknown` counts those that could not be read. */
  readonly received: Readonly<Partial<Record<RaftRequest['type'] | 'unknown', ReceivedMetrics>>>;
  readonly saves: SaveMetrics;
  /** The schedules registered with `raftbeat/schedule`; absent if there are none. */
  readonly schedules?: readonly ScheduleStatus[];
  /** The `error` events: `STORE_FAILED`, `LISTENER_FAILED`, `CONFLICTING_LEADER`, ... */
  readonly errors: Tally<RaftErrorCode>;
}

/** The result of `RaftNode.metrics`: the present state, and counters since the node was created. It can be written as JSON. */
export interface RaftMetrics extends CommonMetrics {
  /** The result of `isLeader()`. */
  readonly isLeader: boolean;
  readonly state: PeerState;
  readonly term: number;
  /** Who leads, as far as this peer knows. */
  readonly leader: string | null;
  /** When this peer learned of that leader: ms since 1970, by the wall clock; null while there is none. */
  readonly leaderSinceMs: number | null;
  /** The state of the cluster, as far as this peer knows; a leader knows most. */
  readonly health: Health;
  /** How many ms of the lease are left: 0 if this peer does not lead, null if the lease has no end (one voter, rules of Nacos). */
  readonly leaseLeftMs: number | null;
  /** Whether this peer recovers from an empty store, and does not take part yet. */
  readonly rejoining: boolean;
  /**
   * Whether this peer came with an empty store to a cluster that holds data. Then it receives the data, but does not vote until it is
   * removed, added again and promoted.
   */
  readonly learning: boolean;
  /** How many requests and answers wait for their turn, or for a save. */
  readonly queueLength: number;
  /** How many writes and reads at this leader have no outcome yet. */
  readonly callsWaiting: number;
  /** The newest batch of the registry here, committed or not, and the newest that is. */
  readonly last: Revision;
  readonly committed: Revision;
  /** How many keys there are. */
  readonly datums: number;
  /** The outcomes of `publish` and `remove`, and of `readDatum`, on this peer: `ok`, or the code of the error. */
  readonly writes: Tally<RaftErrorCode | 'ok'>;
  readonly reads: Tally<RaftErrorCode | 'ok'>;
  /** The other members. */
  readonly peers: readonly PeerMetrics[];
  /** The last changes of leader, the newest last. */
  readonly changes: readonly LeaderChange[];
}

/** The result of `RaftHost.metrics`, for all its groups together. */
export interface HostMetrics extends CommonMetrics {
  /** How many groups it takes part in, and how many of them it leads. */
  readonly groups: number;
  readonly leads: number;
  /** How many of its groups have no leader. */
  readonly leaderless: number;
  /** The shortest remaining lease of the groups it leads: 0 if it leads none, null if it is the only voter. */
  readonly leaseLeftMs: number | null;
  /** The state of all its groups. */
  readonly health: Health;
  /** The other hosts. */
  readonly peers: readonly LinkMetrics[];
}

/** The cluster-wide status of a schedule, which may lag slightly on a follower. Times are in ms since the epoch. */
export interface ScheduleStatus {
  /** For a group, `group/name`. */
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  readonly lastRun: ScheduleRunStatus | null;
  /** When the last successful attempt finished. */
  readonly lastSuccessAtMs: number | null;
  /** When the next run is due. It is in the past while the schedule is behind. */
  readonly nextRunAtMs: number | null;
}

/** The latest attempt of a scheduled run. Times are in ms since the epoch. */
export interface ScheduleRunStatus {
  readonly scheduledAtMs: number;
  /** How many attempts the run has used. */
  readonly attempt: number;
  /** `pending` means that leadership ended just before the attempt could start. */
  readonly result: 'pending' | 'running' | 'succeeded' | 'failed' | 'timedOut' | 'interrupted';
  readonly startedAtMs: number;
  readonly finishedAtMs: number | null;
  /** When the next attempt is due; null if none is planned. */
  readonly retryAtMs: number | null;
}

/** A `whileLeader` job that a node would not be running as the leader. */
export interface JobFault {
  /** `failed`: it threw without `retry`. `retrying`: it threw and will be retried. `hung`: it did not end on its signal. */
  readonly state: 'failed' | 'retrying' | 'hung';
  /** The cause and what to do about it. */
  readonly message: string;
  /** On a host, the job's group. */
  readonly group?: string;
}
