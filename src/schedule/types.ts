import type { SharedRecord } from '../replicas/record.ts';

/**
 * Options of {@link schedule}.
 *
 * An unknown option or an invalid value is a `BAD_OPTION` error.
 */
export interface ScheduleOptions {
  /**
   * Identifies the schedule across nodes and deploys; 1 to 256 characters. A new name starts with no history.
   */
  readonly name: string;
  /**
   * A cron expression, an alias such as `@daily` or `@weekdays`, or an interval such as `@every 1h30m`.
   *
   * An expression has five fields, or six if the first is the seconds. It may use `?`, `L`, steps, and short or
   * full names, but no year. Sunday is 0 or 7. Either day field is enough, unless the weekday starts with `+`. A
   * step is not an interval: `0/59` in the minutes means minutes 0 and 59 of every hour. An expression
   * that other schedulers read differently is rejected, with a spelling for each reading.
   *
   * An interval takes the units `d`, `h`, `m` and `s`, and must total whole seconds. It is due at its multiples
   * since 1970, so a restart does not move it.
   */
  readonly cron: string;
  /**
   * The IANA time zone of `cron`, not an abbreviation such as `EST`. It does not affect an interval.
   *
   * The zone's rules come from Node. After they change, the first deploy on a newer Node can repeat the latest
   * run, with another `scheduledAt`.
   * @default 'UTC'
   */
  readonly timeZone?: string | undefined;
  /**
   * The shared record in which to keep the schedule's state. Required without a registry or `startJobs`, as with
   * groups or the `raftbeat witness` command. Up to 500 schedules of one service may share a record object, and
   * thereby its queries and connections. Do not use the record that holds a replica's lease, or a record that
   * another service uses.
   *
   * Every instance reads the record once per election timeout, but at most once a second. A record above 100 kB
   * is read less often, down to once a minute, which delays `runNow`.
   *
   * @default the registry, under `raftbeat/schedules/`; with `startJobs`, the record `<name>-schedules` beside
   * the lease
   */
  readonly record?: SharedRecord | undefined;
  /**
   * How many times a run may start, across all nodes. 1 means at most once.
   *
   * If this option is not set, attempts that were interrupted by a graceful handover do not count toward the
   * limit until the next run is due.
   *
   * @default 3, or the length of `retryDelaysMs` plus one
   */
  readonly maxAttempts?: number | undefined;
  /**
   * How long to wait after each attempt that fails or times out, in ms. The last delay repeats if
   * `maxAttempts` allows more attempts. A wait ends early when the next run is due or `runNow` is called, but
   * is never cut below the backoff, which starts at 1 s and doubles up to 1 minute.
   *
   * For example, if an hourly job fails at 01:00 with a two-hour delay, it is retried at 02:00, just before the
   * 02:00 run. An attempt that a crash or a handover cut short is retried after the backoff instead, because
   * the job itself did not fail.
   *
   * @default `[1_000, 600_000]`, or the backoff if `maxAttempts` is set
   */
  readonly retryDelaysMs?: readonly number[] | undefined;
  /**
   * What the state keeps about the last five successes and the last five other attempts. `'full'` includes
   * up to 200 characters of each error, which anyone with access to the state or its backups can read.
   * @default 'full', or 'no-errors' in a registry that HTTP or WebSocket serves without authentication
   */
  readonly history?: 'full' | 'no-errors' | 'none' | undefined;
  /**
   * Which missed runs to execute late. `'latest'` executes only the most recent missed run, and `'none'`
   * skips them all. A number n executes up to n of the most recent missed runs, oldest first. A run that is
   * late only because of a failover does not count as missed.
   * @default 'latest'
   */
  readonly catchUp?: 'latest' | 'none' | number | undefined;
  /**
   * With `'at-startup'`, an instance makes one extra, manual run when it first leads. It makes none if any
   * instance has started an attempt, or the schedule has been paused, since it first registered this name. A
   * missed run that is caught up therefore serves as that run, as does a pending retry, which keeps its delay.
   *
   * A deploy usually causes one or two such runs, and one can come hours later. A reload causes none.
   * The job must be safe to run at any time, because each of these runs has its own `scheduledAt`. Clock skew
   * can add or drop one.
   *
   * @default 'when-due'
   */
  readonly firstRun?: 'when-due' | 'at-startup' | undefined;
  /**
   * After this many ms an attempt's signal is aborted, and the attempt counts as failed. This instance still
   * waits for the job to end, unless `maxAbandoned` is set. Without a limit, a hung job is reported only when the
   * next run is overdue.
   *
   * A job that keeps working after a timeout or a change of leader can overlap with a retry on another instance.
   * The history then keeps both results. A success of either prevents further retries, so the next run can start
   * while the other attempt is still working.
   *
   * @default no limit
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Lets the schedule go on without a call that has not ended at `timeoutMs`, even if a handover aborted it
   * earlier. While this many of the schedule's abandoned calls are pending on this instance, the next such call
   * blocks it until one ends. Give a frequent job `Infinity` if it holds no connection. A stopped instance
   * abandons nothing.
   *
   * An abandoned call counts as neither hung nor running. Its result is ignored, and `stop()` does not wait for
   * it. It keeps working, so a job that is merely slow overlaps its retry. It also keeps its database connection,
   * which delays `pool.end()`, so keep the limit well below the size of the pool.
   *
   * @default 0
   */
  readonly maxAbandoned?: number | undefined;
  /**
   * The length of the run lease, which lets an attempt finish where it started, even if leadership moves. Another
   * instance takes over only after this process has been silent for this many ms. Use at least two election
   * timeouts.
   *
   * `stop()` waits for the attempt, so also set `timeoutMs`. It then tries to store the result for up to
   * `runLeaseMs` in a record, or two election timeouts in the registry.
   *
   * A crash blocks the schedule for this long, so give a frequent one 10,000. All calls to its
   * record time out after a sixth of this value, between 1 and 10 s, so that one hung call cannot use up the
   * lease.
   *
   * With 0, there is no run lease: an attempt is aborted when leadership ends, and the next leader retries the run.
   *
   * @default 60,000 or two election timeouts, whichever is longer
   */
  readonly runLeaseMs?: number | undefined;
  /** Abort this signal to stop the schedule on this node. An attempt that has a run lease still finishes. */
  readonly signal?: AbortSignal | undefined;
}

/** The argument of a scheduled job. */
export interface ScheduleContext {
  /**
   * When the run was due, or was requested by `runNow` or `firstRun`. It is the same for every attempt, so
   * use it as the idempotency key.
   */
  readonly scheduledAt: Date;
  /**
   * The number of this attempt. It starts at 1, and includes attempts on other nodes. Unless you set
   * `maxAttempts`, it can exceed the default limit after a handover has interrupted the run.
   */
  readonly attempt: number;
  /**
   * Aborted when the job should stop. To stop early and be retried, the job must throw. A job that returns has
   * succeeded.
   *
   * `timeoutMs`, the loss of the run lease and `stop({ crashed: true })` abort it, and end the wait in `stop()`.
   * With `runLeaseMs: 0`, it is also aborted when leadership ends or the schedule stops.
   *
   * {@link cancelRun} aborts it too, with the code `ABORTED`. The run is then not retried.
   */
  readonly signal: AbortSignal;
  /**
   * The term of this leadership. Send it with each write, so that the receiver can reject a former leader.
   */
  readonly fencingToken: number;
}
