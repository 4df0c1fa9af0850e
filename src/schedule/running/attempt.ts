import { RaftError } from '../../core/errors.js';
import { LeaseAbortController } from '../../runtime/jobs/lease-signal.js';
import type { LeaderContext, RunningAttempt, TaskHooks } from '../../runtime/jobs/types.js';
import type { JobFault } from '../../wire/metrics-reply.js';
import type { Registration } from '../registration.js';
import type { AttemptNotes } from '../state/recent.js';
import { shortError } from '../state/short-error.js';
import type { Run } from '../state/state.js';
import { attemptLimit, failedRun } from './retries.js';

export interface AttemptOptions {
  readonly schedule: Registration;
  readonly hooks: TaskHooks;
  /** Called when the attempt has an update to store, is aborted, or has settled. */
  readonly onChange: () => void;
}

/**
 * One call of the job function. An attempt begins when the leader marks it as running in the stored state. It
 * ends when the call has settled and the result is recorded.
 */
export class Attempt {
  /** The latest update to this attempt that still has to be stored, or null if there is none. */
  unsaved: Run | null = null;
  /** Whether the job function has returned or thrown, which can happen long after its timeout. */
  isSettled = false;
  #run: Run;
  #notes: AttemptNotes;
  readonly #options: AttemptOptions;
  readonly #controller = new LeaseAbortController(() => this.checkLeadership());
  #leader: LeaderContext | null = null;
  readonly #since: number;
  #hang: { readonly from: number; readonly fault: JobFault } | null = null;
  #cancelTimeout: () => void = () => {};

  constructor(run: Run, options: AttemptOptions) {
    this.#run = run;
    this.#notes = { instance: options.schedule.instance };
    this.#options = options;
    this.#since = options.hooks.options.clock.now();
  }

  /**
   * The problem to show in `health.jobFaults` if this attempt is hung, otherwise null. An attempt counts as
   * hung if the job function keeps running after its signal was aborted, for longer than a handover would
   * wait.
   */
  get fault(): JobFault | null {
    return !this.isSettled && this.msUntilHung <= 0 ? (this.#hang?.fault ?? null) : null;
  }

  /** The time left until the attempt counts as hung. It is Infinity while the signal has not been aborted. */
  get msUntilHung(): number {
    return (this.#hang?.from ?? Infinity) - this.#options.hooks.options.clock.now();
  }

  /** Null once the job function has ended or its signal has been aborted. */
  get running(): RunningAttempt | null {
    if (this.isSettled || this.#hang !== null) return null;
    const isCritical = this.#run.attempt > 1 || this.#options.schedule.maxAttempts === 1;
    return { since: this.#since, isCritical };
  }

  /** Returns the current state of the run if `leader` started this attempt, and null otherwise. */
  runUnder(leader: LeaderContext): Run | null {
    return this.#leader === leader ? this.#run : null;
  }

  /** Returns the details for the history if `run` describes this attempt, and null otherwise. */
  notesOn(run: Run | null): AttemptNotes | null {
    return run?.attemptId === this.#run.attemptId ? this.#notes : null;
  }

  start(leader: LeaderContext): void {
    const { schedule, hooks } = this.#options;
    this.#leader = leader;
    const { job, timeoutMs } = schedule;
    const { scheduledAtMs, attempt } = this.#run;
    if (timeoutMs < Infinity)
      this.#cancelTimeout = hooks.options.clock.setTimer(() => this.#timeOut(), timeoutMs);
    const { signal } = this.#controller;
    // A handover waits for this callback, so set the result inside the callback. Otherwise the handover could
    // finish before the runner has a result to record.
    void hooks.running.run(async () => {
      try {
        schedule.reports.attemptStarted(this.#run);
        await job({
          scheduledAt: new Date(scheduledAtMs),
          attempt,
          signal,
          fencingToken: leader.fencingToken,
        });
        this.#settle(null);
      } catch (cause) {
        this.#settle({ cause });
      }
    });
  }

  /**
   * Changes the attempt from `running` to `pending` without calling the job function. The attempt does not
   * count toward `maxAttempts`.
   */
  cancel(): void {
    const run = this.#run;
    this.isSettled = true;
    this.#record({ ...run, result: 'pending', attempt: run.attempt - 1, retryAtMs: run.startedAtMs });
  }

  /** Called when the stored state has the latest update, or has superseded it. */
  onSaved(): void {
    this.unsaved = null;
  }

  /** Aborts the signal if leadership has ended. */
  checkLeadership(): void {
    const signal = this.#leader?.signal;
    if (signal?.aborted === true) this.interrupt(signal.reason, this.#options.hooks.isHandingOver());
  }

  /**
   * Aborts the job's signal. If the cause is a handover, this method records the handover immediately,
   * because the process may exit before the job function ends.
   */
  interrupt(reason: unknown, isHandover: boolean): void {
    if (this.isSettled || this.#hang !== null) return;
    if (isHandover) this.#record({ ...this.#run, term: null, handovers: (this.#run.handovers ?? 0) + 1 });
    this.#abort(reason);
  }

  /**
   * Handles the deletion of the stored state. If the run needs a retry, this method reports the run as lost,
   * because the retry cannot be stored.
   */
  onStateDeleted(): void {
    const { seen, reports } = this.#options.schedule;
    const run = this.unsaved;
    if (run === null || run.result === 'running' || !seen.takeUnfinished(run)) return;
    if (run.retryAtMs !== null)
      reports.attemptEnded(
        { ...run, retryAtMs: null },
        run.attempt,
        'cannot be retried, because the state was deleted',
      );
  }

  #timeOut(): void {
    this.checkLeadership();
    if (this.#hang !== null) return;
    const cause = new RaftError('TIMEOUT', `timed out after ${this.#options.schedule.timeoutMs} ms`);
    this.#abort(cause);
    this.#fail('timedOut', cause);
  }

  #abort(reason: unknown): void {
    const { schedule, hooks, onChange } = this.#options;
    const { clock, handoverMs, timing } = hooks.options;
    const from = clock.now() + Math.max(handoverMs, timing.leaderTimeoutMs);
    this.#hang = { from, fault: schedule.reports.hungFault(this.#run) };
    // Cancel the job's timeout. If the job hangs, that timer would otherwise keep the process alive after a
    // shutdown.
    this.#cancelTimeout();
    this.#controller.abort(reason);
    onChange();
  }

  #settle(failure: { readonly cause: unknown } | null): void {
    this.checkLeadership();
    this.#cancelTimeout();
    this.isSettled = true;
    if (this.#run.result === 'timedOut') this.#options.onChange();
    else if (failure !== null) this.#fail(this.#hang === null ? 'failed' : 'interrupted', failure.cause);
    else this.#succeed();
  }

  /** A job that returns after an abort has succeeded too, because it may have finished its work. */
  #succeed(): void {
    const { schedule, hooks } = this.#options;
    const wasAborted = this.#hang !== null;
    this.#notes = { ...this.#notes, wasAborted };
    this.#record({ ...this.#run, result: 'succeeded', finishedAtMs: hooks.options.clock.wallNow() });
    schedule.reports.attemptSucceeded(this.#run, wasAborted);
  }

  #fail(result: Run['result'], cause: unknown): void {
    const { schedule, hooks } = this.#options;
    const now = hooks.options.clock.wallNow();
    const { nextDueMs } = schedule.seen;
    const limit = attemptLimit(schedule, this.#run, now >= nextDueMs);
    this.#notes = { ...this.#notes, error: shortError(cause) };
    this.#record(failedRun(schedule, this.#run, result, { now, nextDueMs }));
    schedule.reports.attemptFailed(this.#run, this.#notes, limit, cause);
  }

  #record(run: Run): void {
    this.#run = this.unsaved = run;
    this.#options.onChange();
  }
}
