import { RaftError } from '../../core/errors.ts';
import { OVERLAP_REMEDY } from '../../runtime/jobs/handover.ts';
import { LeaseAbortController } from '../../runtime/jobs/lease-signal.ts';
import type { LeaderContext, RunningAttempt, TaskHooks } from '../../runtime/jobs/types.ts';
import { shortError } from '../../runtime/short-error.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { Registration } from '../registration.ts';
import { withOutcome, withRun } from '../state/outcomes.ts';
import { type AttemptNotes, withLateEntry } from '../state/recent.ts';
import { isCanceled, type Run, type State } from '../state/state.ts';
import type { Transition } from '../state/transition.ts';
import { restoredState } from './restore.ts';
import { attemptLimit, failedRun } from './retries.ts';
import { RunLease } from './run-lease.ts';

const TIMEOUT_REMEDY = 'make the job throw when the signal is aborted, or raise timeoutMs';
const CANCEL_REMEDY = 'make the job throw when the signal is aborted';
const LEASE_REMEDY = 'make the job throw when the signal is aborted, or raise runLeaseMs on every instance';
const BLOCKED_REMEDY =
  'a blocked event loop kept the run lease from being renewed, so shorten the synchronous steps, or move them to a worker thread or a child process';

interface Failure {
  readonly cause: unknown;
}

/** What to report if the job function is still running at the time `from`, after its signal was aborted. */
interface Hang {
  readonly from: number;
  readonly fault: JobFault;
  readonly remedy: string;
}

export interface AttemptOptions {
  readonly schedule: Registration;
  readonly hooks: TaskHooks;
  /** Called when the attempt has an update or a renewal to store, is aborted, or has settled. */
  readonly onChange: () => void;
}

/**
 * One call of the job function. An attempt begins when the leader marks it as running in the stored state. It
 * ends when the call has settled or is abandoned, and the result is recorded.
 */
export class Attempt {
  /** The latest update to this attempt that still has to be stored, or null if there is none. */
  unsaved: Run | null = null;
  /** Whether the job function has returned or thrown, which can happen long after its timeout, or is abandoned. */
  isSettled = false;
  #run: Run;
  #notes: AttemptNotes;
  readonly #options: AttemptOptions;
  readonly #controller = new LeaseAbortController(() => this.checkLeadership());
  #leader: LeaderContext | null = null;
  readonly #since: number;
  /** Set by any abort but a cancel. The run lease and the timer of the timeout have then ended. */
  #hang: Hang | null = null;
  /** Set once this instance has read an operator's cancel. */
  #canceled: Hang | null = null;
  #cancelTimeout: () => void = () => {};
  /** Makes a handover stop waiting for the job function. */
  #release: () => void = () => {};
  /** Makes `stop()` stop waiting for a leased job function. */
  #releaseStop: () => void = () => {};
  /** The run as it was claimed, without the note of a handover. */
  readonly #claim: Run;
  /** Null without a run lease, and once the instance has dropped it, as after a crash. */
  #lease: RunLease | null = null;
  /** Emits the event for the result. It is null before the result is known, and once the event is emitted. */
  #announce: ((state: State) => void) | null = null;

  constructor(run: Run, options: AttemptOptions) {
    this.#run = this.#claim = run;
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
    return !this.isSettled && this.msUntilHung <= 0 ? (this.#aborted?.fault ?? null) : null;
  }

  /** The time left until the attempt counts as hung. It is Infinity while the signal has not been aborted. */
  get msUntilHung(): number {
    return (this.#aborted?.from ?? Infinity) - this.#options.hooks.options.clock.now();
  }

  get isCanceled(): boolean {
    return this.#canceled !== null;
  }

  get #aborted(): Hang | null {
    return this.#canceled ?? this.#hang;
  }

  /** Whether the rules of `runLeaseMs` apply to this attempt and its result. */
  get isLeased(): boolean {
    return this.#lease !== null;
  }

  /** The run, for as long as its job function is running under a run lease. Otherwise null. */
  get leasedRun(): Run | null {
    return this.#lease?.isHeld === true ? this.#run : null;
  }

  /** The result of a leased attempt, for as long as it still has to be stored. Otherwise null. */
  get leasedResult(): Run | null {
    return this.isLeased && this.unsaved?.result !== 'running' ? this.unsaved : null;
  }

  get needsRenewal(): boolean {
    return this.#lease?.needsRenewal === true;
  }

  /** Null unless a handover would abort the job function. */
  get running(): RunningAttempt | null {
    if (this.isSettled || this.#aborted !== null || this.isLeased) return null;
    const isCritical = this.#run.attempt > 1 || this.#options.schedule.maxAttempts === 1;
    return { since: this.#since, isCritical };
  }

  /** See `LeasedRun.holdsLease`. */
  holdsLease(): boolean {
    this.checkLeadership();
    return this.leasedRun !== null;
  }

  /** See `LeasedRun.hasSucceeded`. */
  get hasSucceeded(): boolean {
    return this.#run.result === 'succeeded' && this.#hang === null;
  }

  /** Whether no other instance can have taken the run over. `leader` is this node's current leadership. */
  ownsRun(leader: LeaderContext | undefined): boolean {
    this.checkLeadership();
    if (this.#leader === leader) return true;
    const isLeaseLost = this.#hang !== null && this.#run.result !== 'timedOut';
    return this.#lease?.isFresh === true && !isLeaseLost && (this.leasedRun ?? this.unsaved) !== null;
  }

  /** Returns the write that stores this attempt again, or null unless the state was deleted or restored. */
  restore(state: State): Transition | null {
    const { schedule } = this.#options;
    const { resetAtMs, beforeReset } = schedule.seen;
    // A leader that never saw the attempt may already have stored a fresh state.
    if (resetAtMs === null && !(this.isLeased && state.run === null)) return null;
    // A run lease has kept every instance from starting a later run, so those runs are still due.
    const cursorMs = Math.min(resetAtMs ?? Infinity, this.isLeased ? beforeReset.cursorMs : Infinity);
    const base = resetAtMs === null ? state : restoredState(schedule, state, cursorMs);
    return { state: withRun(this.#withCancel(base), this.#run, schedule.calendar) };
  }

  /** Returns the details for the history if `run` describes this attempt, and null otherwise. */
  notesOn(run: Run | null): AttemptNotes | null {
    return run?.attemptId === this.#run.attemptId ? this.#notes : null;
  }

  start(leader: LeaderContext): void {
    const { schedule, hooks } = this.#options;
    this.#leader = leader;
    const { timeoutMs, runLeaseMs } = schedule;
    if (timeoutMs < Infinity)
      this.#cancelTimeout = hooks.options.clock.setTimer(() => this.#timeOut(), timeoutMs);
    if (runLeaseMs === undefined) void this.#callJob(leader);
    else void this.#callLeasedJob(leader, runLeaseMs);
  }

  /**
   * Changes the attempt from `running` to `pending` without calling the job function. The attempt does not
   * count toward `maxAttempts`.
   */
  giveBack(): void {
    const run = this.#run;
    this.isSettled = true;
    this.#record({ ...run, result: 'pending', attempt: run.attempt - 1, retryAtMs: run.startedAtMs });
    if (this.isCanceled) this.#options.schedule.reports.canceled(run, 'did not start');
  }

  /**
   * Aborts the job's signal if `state` cancels this attempt. The run lease, the timeout and the wait in `stop()`
   * continue, or a job that ignores its signal would overlap with the next run.
   */
  observe(state: State): void {
    if (this.isCanceled || !isCanceled(state, this.#run)) return;
    const { schedule, onChange } = this.#options;
    const fault = schedule.reports.ignoredCancelFault(this.#run);
    this.#canceled = { from: this.#hang?.from ?? this.#hungFrom(), fault, remedy: CANCEL_REMEDY };
    if (this.isSettled) return;
    this.#controller.abort(new RaftError('ABORTED', 'an operator canceled the run'));
    onChange();
  }

  /**
   * Stops waiting for a call that has outlasted `timeoutMs`, if `maxAbandoned` allows it. The attempt then ends as
   * if the job had thrown. An abort cancels the timer of the timeout, so the runner has to call this method.
   *
   * @returns the ms until the call reaches `timeoutMs`, or Infinity if there is no such time to wait for
   */
  abandonIfDue(): number {
    const { name, timeoutMs, maxAbandoned, shared, reports, clock } = this.#options.schedule;
    const count = shared.abandonedCalls.countOf(name);
    if (this.isSettled || this.#hang === null || count >= maxAbandoned) return Infinity;
    const leftMs = this.#since + timeoutMs - clock.now();
    if (leftMs > 0 && this.#run.result !== 'timedOut') return leftMs;
    shared.abandonedCalls.add(name);
    this.#settle({ cause: timedOut(timeoutMs) });
    this.#release();
    reports.abandoned(this.#run, count + 1);
    return Infinity;
  }

  /** Returns the write that stores `unsaved`, or null if `state` has it already or has no place for it. */
  save(state: State): Transition | null {
    if (this.unsaved === null) return null;
    const { calendar } = this.#options.schedule;
    const base = state.run?.attemptId === this.#run.attemptId ? this.#withCancel(state) : state;
    const next = withOutcome(base, this.unsaved, calendar, this.#notes.wasAborted);
    const isResult = this.unsaved.result !== 'running';
    if (next !== null) return { state: next, report: () => isResult && this.announce(state) };
    const late = withLateEntry(state, this.unsaved, this.#notes);
    this.announce(state);
    return late && { state: late, report: () => this.onSaved() };
  }

  /**
   * Returns the write that renews the run lease, or null if none is due. Only the start of another attempt is a
   * takeover. A leader without a run lease may give up on the run, which this attempt can then still complete.
   */
  renew(state: State): Transition | null {
    this.checkLeadership();
    if (!this.needsRenewal) return null;
    if (state.run?.attemptId !== this.#run.attemptId) {
      this.#abort(leaseLost('another attempt has taken its place'));
      return null;
    }
    const lease = this.#lease as RunLease;
    const sentAt = lease.now();
    return { state, report: () => lease.onRenewed(sentAt) };
  }

  /** Emits the event for the result, if one is waiting. `state` tells whether a retry will follow. */
  announce(state: State): void {
    const announce = this.#announce;
    this.#announce = null;
    announce?.(state);
  }

  /** Called when the stored state has the latest update, or has superseded it. */
  onSaved(): void {
    this.unsaved = null;
    this.#options.schedule.kept.forget();
  }

  /**
   * Keeps a leased result in the node's own store, unless this node leads. That cannot wait until `stop()` gives
   * up, because the process may be killed by then.
   */
  keepResult(): void {
    const { schedule, hooks } = this.#options;
    const run = this.leasedResult;
    if (run !== null && hooks.leadership() === null) schedule.kept.keep(run, this.#notes.wasAborted === true);
  }

  /** Aborts the signal if leadership has ended or, with a run lease, if the run lease has expired. */
  checkLeadership(): void {
    const signal = this.#leader?.signal;
    if (signal?.aborted === true) this.interrupt(signal.reason, this.#options.hooks.isHandingOver());
    else this.#lease?.followLeaderLease();
    if (this.#lease?.hasExpired === true) this.#expire(this.#lease.blockedMs);
  }

  /**
   * Aborts the job's signal or, with a run lease, begins the renewals. A handover is recorded immediately,
   * because the process may exit before the job function ends.
   */
  interrupt(reason: unknown, isHandover: boolean): void {
    if (this.isSettled || this.#hang !== null) return;
    if (isHandover && this.#run.term !== null)
      this.#record({ ...this.#run, term: null, handovers: (this.#run.handovers ?? 0) + 1 });
    if (this.#lease === null) this.#abort(reason);
    else this.#lease.detach();
  }

  /**
   * Handles the deletion of the stored state. If the run needs a retry, this method reports the run as lost,
   * because the retry cannot be stored.
   */
  onStateDeleted(): void {
    const { seen, reports } = this.#options.schedule;
    const run = this.unsaved;
    if (run === null || run.result === 'running' || !seen.takeUnfinished(run)) return;
    if (run.retryAtMs !== null && !this.isCanceled)
      reports.attemptEnded(
        { ...run, retryAtMs: null },
        run.attempt,
        'cannot be retried, because the state was deleted',
      );
  }

  /** A cancel that has reached the job must outlast a deletion or a restore of the state. */
  #withCancel(state: State): State {
    return this.isCanceled ? { ...state, canceled: this.#run.attemptId } : state;
  }

  #callJob({ fencingToken }: LeaderContext): Promise<void> {
    const { job, reports } = this.#options.schedule;
    const { scheduledAtMs, attempt } = this.#run;
    const { signal } = this.#controller;
    // A handover waits for this callback, so set the result inside the callback. Otherwise the handover could
    // finish before the runner has a result to record.
    const work = async (): Promise<void> => {
      try {
        reports.attemptStarted(this.#run);
        await job({ scheduledAt: new Date(scheduledAtMs), attempt, signal, fencingToken });
        this.#onCallEnded(null);
      } catch (cause) {
        this.#onCallEnded({ cause });
      }
    };
    const { promise: released, resolve } = Promise.withResolvers<void>();
    this.#release = resolve;
    return this.#options.hooks.running.run(
      () => Promise.race([work(), released]),
      () => this.leasedRun !== null,
      reports.subject,
    );
  }

  #onCallEnded(failure: Failure | null): void {
    if (this.isSettled) this.#onAbandonedCallEnded(failure);
    else this.#settle(failure);
  }

  /** The result changes no state, but it makes room to abandon a call that is blocking the schedule. */
  #onAbandonedCallEnded(failure: Failure | null): void {
    const { name, shared, reports, clock } = this.#options.schedule;
    shared.abandonedCalls.remove(name);
    reports.abandonedCallEnded(this.#run, clock.now() - this.#since, failure);
    // Calls that waited for one lock end together, so let the blocking call end by itself if it can.
    clock.afterMail(() => shared.runners.get(name)?.update());
  }

  /** Calls the job, and makes `stop()` wait until it has ended or has lost its run lease. */
  #callLeasedJob(leader: LeaderContext, runLeaseMs: number): Promise<void> {
    const { schedule, hooks, onChange } = this.#options;
    this.#lease = new RunLease(runLeaseMs, hooks, () => {
      this.checkLeadership();
      if (this.needsRenewal) onChange();
    });
    const { promise: released, resolve } = Promise.withResolvers<void>();
    this.#releaseStop = resolve;
    return schedule.leaseTerms.runs.run(
      () => Promise.race([this.#callJob(leader), released]),
      (reason) => this.#dropLease(reason),
      schedule.reports.subject,
      this,
    );
  }

  #dropLease(reason: string): void {
    this.#lease?.end();
    this.#lease = null;
    this.interrupt(new RaftError('NOT_RUNNING', reason), false);
  }

  #expire(blockedMs: number | null): void {
    const reason = 'it was not renewed within runLeaseMs';
    if (blockedMs === null) this.#abort(leaseLost(reason));
    else {
      const cause = `the event loop was blocked, or the process paused, for ${Math.round(blockedMs)} ms of that time`;
      this.#abort(leaseLost(`${reason}: ${cause}`), BLOCKED_REMEDY);
    }
  }

  #timeOut(): void {
    this.checkLeadership();
    if (this.#hang !== null) return;
    const { timeoutMs, maxAbandoned, clock } = this.#options.schedule;
    const cause = timedOut(timeoutMs);
    this.#abort(cause, TIMEOUT_REMEDY);
    this.#fail('timedOut', cause);
    // A job that throws as soon as its signal is aborted need not be abandoned.
    if (maxAbandoned > 0) clock.afterMail(() => this.abandonIfDue());
  }

  #abort(reason: unknown, remedy: string = this.isLeased ? LEASE_REMEDY : OVERLAP_REMEDY): void {
    const { schedule, onChange } = this.#options;
    this.#hang = { from: this.#hungFrom(), remedy, fault: schedule.reports.hungFault(this.#run, remedy) };
    // Cancel the job's timeout. If the job hangs, that timer would otherwise keep the process alive after a
    // shutdown.
    this.#cancelTimeout();
    this.#lease?.end();
    this.#releaseStop();
    this.#controller.abort(reason);
    onChange();
  }

  /** Returns when a job whose signal is aborted now begins to count as hung. */
  #hungFrom(): number {
    const { clock, handoverMs, timing } = this.#options.hooks.options;
    return clock.now() + Math.max(handoverMs, timing.leaderTimeoutMs);
  }

  #settle(failure: Failure | null): void {
    this.checkLeadership();
    this.#cancelTimeout();
    this.#lease?.end();
    this.isSettled = true;
    if (this.#run.result === 'timedOut') this.#options.onChange();
    else if (failure !== null) this.#fail(this.#aborted === null ? 'failed' : 'interrupted', failure.cause);
    else this.#succeed();
  }

  /** A job that returns after an abort has succeeded too, because it may have finished its work. */
  #succeed(): void {
    const { schedule, hooks } = this.#options;
    const hang = this.#aborted;
    this.#notes = { ...this.#notes, wasAborted: hang !== null };
    this.#record({ ...this.#run, result: 'succeeded', finishedAtMs: hooks.options.clock.wallNow() });
    schedule.reports.attemptSucceeded(this.#run);
    if (hang !== null)
      this.#announce = (state) => schedule.reports.announceAbortedSuccess(this.#run, state, hang.remedy);
  }

  #fail(result: Run['result'], cause: unknown): void {
    const { schedule, hooks } = this.#options;
    const now = hooks.options.clock.wallNow();
    const { nextDueMs } = schedule.seen;
    // A handover excuses only an attempt that was cut short, and not one that went on and failed by itself.
    const run = result === 'interrupted' ? this.#run : this.#claim;
    const limit = attemptLimit(schedule, run, now >= nextDueMs);
    this.#notes = { ...this.#notes, error: shortError(cause) };
    this.#record(failedRun(schedule, run, result, { now, nextDueMs }));
    schedule.reports.attemptFailed(this.#run, this.#notes);
    const announce = (stored: Run | null): void =>
      this.isCanceled
        ? schedule.reports.announceCanceled(this.#run, cause)
        : schedule.reports.announceFailure(this.#run, stored, limit, cause);
    // If another leader may have made an attempt too, only the stored state can tell what follows.
    if (run.attempt === 1 && this.#leader?.signal.aborted === false) announce(null);
    else this.#announce = (state) => announce(schedule.seen.resetAtMs === null ? state.run : null);
  }

  #record(run: Run): void {
    this.#run = this.unsaved = run;
    this.keepResult();
    this.#options.onChange();
  }
}

function timedOut(timeoutMs: number): RaftError {
  return new RaftError('TIMEOUT', `timed out after ${timeoutMs} ms`);
}

function leaseLost(reason: string): RaftError {
  return new RaftError('NOT_LEADER', `the attempt lost its run lease, because ${reason}`);
}
