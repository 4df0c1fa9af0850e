import type { RaftError } from '../../core/errors.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import type { Waiters } from '../waiters.ts';
import type { RunningJobs } from './running-jobs.ts';

/** The argument of a `whileLeader` job, and the result of `elect`. */
export interface LeaderContext {
  /**
   * Aborted as soon as leadership is lost or a handover begins, and after the job throws. `aborted` and
   * `throwIfAborted()` check the lease on every call, so they are correct even in the first statement after a
   * process pause. `fetch`, timers and derived signals rely on the `abort` event, which comes slightly later.
   */
  readonly signal: AbortSignal;
  /**
   * The term of this leadership. Send it with each write, so that the receiver can reject writes from an
   * earlier leader.
   */
  readonly fencingToken: number;
}

/** Options of a call that waits. Abort `signal` to stop waiting. */
export interface WaitOptions {
  readonly signal?: AbortSignal;
}

/** Options of `whileLeader`. */
export interface JobOptions extends WaitOptions {
  /**
   * Identifies the job in errors, in `metrics()` and on the dashboard. The default is the name of the job
   * function, or `unnamed`. Jobs that share a name are numbered: `poll`, `poll #2`.
   *
   * If two jobs use the same function or method, as `a.run.bind(a)` and `b.run.bind(b)` do, give each its own
   * name. Otherwise, starting one clears the other's failure.
   */
  readonly name?: string | undefined;
  /**
   * Whether to run the job again after it throws. Either way, leadership is handed over so that every node
   * can try the job.
   *
   * With `true`, an `error` event (`JOB_FAILED`) reports the failure, and the job backs off on this node. The
   * backoff starts at 2 election timeouts and doubles with each failure, up to 20. A scheduled run in progress
   * delays the handover; see "Failed jobs" in protocol.md.
   *
   * With `false`, `whileLeader` rejects, so an outage that the job meets on every node can end every process.
   * If you catch the error, call `whileLeader` again with the same function. Until then, this node warns with
   * `JOB_NOT_RUNNING` whenever it leads, and hands over less and less often. A single node stays the leader,
   * and also emits `JOB_FAILED`.
   *
   * @default true
   */
  readonly retry?: boolean | undefined;
}

export type JobFunction = (context: LeaderContext) => unknown;

export type JobRunnerOptions = Pick<ResolvedRuntimeOptions, 'ip' | 'clock' | 'handoverMs' | 'timing'>;

/** The operations that a `JobRunner` needs from a running core. */
export interface Election {
  readonly term: number;
  /** Whether the lease is valid right now. Unlike `JobOwner.isLeader`, it stays true during a handover. */
  holdsLease(): boolean;
  /** Whether this node is the leader and has a voter that it could transfer leadership to. */
  canTransfer(): boolean;
  /** Returns the voters that may take over once they have caught up; see `allowedSuccessors`. */
  liveSuccessors(isCandidate?: (ip: string) => boolean): readonly string[];
  /** Whether a voter that may lead has neither answered nor failed a request in this term. */
  hasUnheardVoter(): boolean;
  /** Whether the peer `ip` is known to have a failed or hung job. */
  peerHasFault(ip: string): boolean;
  /** Whether the peer `ip` has reported that it has no job or schedule. */
  peerLacksJobs(ip: string): boolean;
  /** Returns the best live successor among the candidates that have reported a job or schedule. */
  successorWithJobs(isCandidate: (ip: string) => boolean): string | undefined;
  /** Gives up leadership without waiting for jobs, preferably to `to`. */
  transfer(to?: string, isCandidate?: (ip: string) => boolean): Promise<unknown>;
  /**
   * Steps down if this node still leads. A save in progress can delay this, so `isWanted` is checked
   * immediately before the node steps down.
   */
  stepDown(isWanted: () => boolean): Promise<void>;
}

/** The node or group that a `JobRunner` belongs to. */
export interface JobOwner {
  /** Returns the owner's name for use in messages. The name defaults to the node id. */
  label?(): string;
  /** Returns null while the owner is stopped. */
  election(): Election | null;
  /**
   * Whether the owner may act as the leader right now. If not, this method also calls
   * `JobRunner.onLeadershipLost`.
   */
  isLeader(): boolean;
  leaseLeftMs(): number;
  /**
   * A requested start can be delayed, for example by a stop that is still in progress. During that delay,
   * this method returns an object on which calls such as `whileLeader` wait until the start begins. Otherwise
   * it returns null.
   */
  pendingStart(): Waiters<void> | null;
  /** Whether the peer `ip` reports that its last attempt to run a `retry` job failed. */
  peerHasFailedJob(ip: string): boolean;
  /** See `TurnTaking.wasHandoverOneWay`. Only a replica knows this. */
  wasHandoverOneWay?(): boolean;
  /** Called when a job or schedule may have a new problem, which `JobRunner.faults` would return. */
  onFault?(): void;
  emitError(error: RaftError): void;
  warn(code: 'SLOW_JOB' | 'JOB_NOT_AWAITED' | 'JOB_NOT_RUNNING', message: string): void;
}

/** Work that a `JobRunner` starts and stops with leadership: a `whileLeader` job or a schedule. */
export interface Task {
  /** How a message refers to the task. */
  readonly subject: string;
  /** If true, `fault` returns null until the task calls `onActive`. */
  readonly isIdle?: boolean;
  /** Resolves once the task is closed and the application's function has ended. */
  run(): Promise<void>;
  /** Called when leadership begins or ends, when a peer is elected, and when the answer of `mayLead` changes. */
  update(): void;
  close(): void;
  /**
   * Returns the problem that keeps the task from doing its work, or null. While the task hangs, every call
   * returns the same object.
   */
  fault(isLeader: boolean): JobFault | null;
  /**
   * Describes a scheduled run that is late or lost, or returns null if there is none. Such a problem never
   * causes a failover. It appears only in the health report, because the task emits its own warning.
   */
  runFault?(): JobFault | null;
  /** Returns the scheduled attempt that a handover would abort now, or null if there is none. */
  runningAttempt?(): RunningAttempt | null;
}

/** An attempt of a scheduled run that has started, and has neither ended nor been aborted. */
export interface RunningAttempt {
  /** When it started, on the monotonic clock. */
  readonly since: number;
  /** Whether it is a retry or the run's only attempt, so that an interruption puts the run at risk. */
  readonly isCritical: boolean;
}

/** What a task needs from its runner. */
export interface TaskHooks {
  readonly options: JobRunnerOptions;
  readonly running: RunningJobs;
  /** Returns the current leadership if the lease is valid right now, and otherwise null. */
  leadership(): LeaderContext | null;
  leaseLeftMs(): number;
  /** Whether the node or group has started. */
  isRunning(): boolean;
  /** Whether leadership is ending in a planned handover. */
  isHandingOver(): boolean;
  /** The task must call this whenever it may have a new problem to report, such as a failure or a hang. */
  onFault(): void;
  /** The task must call this when `isIdle` becomes false. */
  onActive(): void;
}
