import type { Clock } from '../../runtime/clock.ts';
import type { LeaderContext } from '../../runtime/jobs/types.ts';
import { Backlog } from '../calendar/backlog.ts';
import { Calendar } from '../calendar/calendar.ts';
import { missedRuns } from '../calendar/missed-runs.ts';
import type { Registration } from '../registration.ts';
import { iso } from '../reporting/reports.ts';
import { joinLoss } from '../state/loss.ts';
import { withRun } from '../state/outcomes.ts';
import { withClaim } from '../state/recent.ts';
import {
  isCanceled,
  isUnfinished,
  type Loss,
  manualRunTime,
  type Run,
  type Runs,
  randomId,
  resumeAfter,
  type State,
  withDefinition,
} from '../state/state.ts';
import type { Transition } from '../state/transition.ts';
import { countsFromMs, restoredState } from './restore.ts';
import { attemptLimit, backoffMs, failedRun, retryDelayMs } from './retries.ts';
import { replacesFromMs } from './switch.ts';

/** The interval between warnings that a schedule's stored time is in the future. */
const SKEW_CHECK_MS = 60_000;

const NO_RESULT_CAUSES =
  '. Its process may have crashed, stalled or lost its connection, or been killed without receiving SIGTERM, as under npm start or a shell-form CMD';

interface Claim extends Transition {
  readonly claim: Run;
}

/** A decision to wait until a wall-clock time. Nothing is due before that time, unless the state changes. */
export interface Wait {
  readonly untilMs: number;
}

/**
 * Chooses the next state transition of one schedule while this node is not running the schedule's job. A new
 * planner is created each time this node becomes the leader.
 *
 * A late run normally counts as missed, and `catchUp` decides whether it starts. There are three excuses:
 * - `#wasDueInFailover`: no leader could start it. Otherwise any deploy could cost a run.
 * - `#isQueuedByFailover`: it waited for such a run. This extends the failover, so that the first excuse applies.
 * - `#extraAttemptEndMs`: it waited for a manual run or a delayed retry, which must not displace a regular run.
 *   This matters only for `catchUp: 'none'`. `#skipMissed` first removes the runs that did not wait.
 */
export class Planner {
  readonly leader: LeaderContext;
  readonly #schedule: Registration;
  readonly #clock: Clock;
  readonly #backlog: Backlog;
  /** The prefix of the id of every attempt that this planner creates. */
  readonly #id: string = randomId();
  #claims = 0;
  /**
   * The `cursorMs` that this node first read after it became the leader, and the wall-clock time of that
   * read.
   */
  #inherited: { readonly cursorMs: number; readonly atMs: number } | null = null;
  /**
   * The wall-clock interval during which the failover to this leader may have been in progress. Runs that
   * were due in this interval do not count as missed. It grows while further runs queue behind them.
   */
  #failover: { readonly from: number; readonly until: number } | null = null;
  /** Whether this planner has ever found no run due, which means that the failover delays no more runs. */
  #hasCaughtUp = false;
  /** When this planner first saw that an attempt waits for its retry, on the monotonic clock. */
  #backoff: { readonly attemptId: string; readonly since: number } | null = null;
  #reportedAttemptId: string | null = null;

  constructor(schedule: Registration, leader: LeaderContext) {
    this.#schedule = schedule;
    this.leader = leader;
    this.#clock = schedule.clock;
    this.#backlog = new Backlog(schedule.calendar, Math.max(1, schedule.maxCatchUp), schedule.clock);
  }

  /**
   * Whether this node has been the leader ever since this planner first read the state. If so, no other node
   * of the cluster can have started a run.
   */
  get hasSeenAll(): boolean {
    return this.#inherited !== null && !this.leader.signal.aborted;
  }

  /**
   * Detects and reports a run that was started by another service that uses the same shared record. A former
   * leader never starts a new run during this leader's lease. A new run that this leader did not start must
   * therefore come from outside the cluster. Call this method with every state that is read.
   */
  onRead({ cursorMs, run }: State): void {
    this.#inherited ??= { cursorMs, atMs: this.#clock.wallNow() };
    if (run === null || cursorMs <= this.#inherited.cursorMs || run.startedAtMs < this.#inherited.atMs)
      return;
    const wasExecuted = run.result === 'succeeded' || run.result === 'failed' || run.result === 'timedOut';
    if (!wasExecuted || this.#isOwn(run) || run.attemptId === this.#reportedAttemptId || !this.hasSeenAll)
      return;
    this.#reportedAttemptId = run.attemptId;
    this.#schedule.reports.lostLocally(
      'SCHEDULE_CONFLICT',
      `lost the run for ${iso(run.scheduledAtMs)} to a process outside this cluster, which has a schedule of the same name in the same record; give each service its own record`,
      (state) => state.run?.result === 'succeeded' && this.#isOwn(state.run),
    );
  }

  async next(state: State): Promise<Transition | Wait> {
    const { calendar, seen } = this.#schedule;
    const now = this.#clock.wallNow();
    if (seen.resetAtMs !== null) return this.#restore(state, seen.resetAtMs, now);
    const after = resumeAfter(state, calendar.id);
    if (after === null) return this.#redefine(state, now);
    const { run, requestedRunAtMs } = state;
    if (isUnfinished(run)) return this.#end({ state }, run, now) ?? this.#retry(state, run, now);
    if (requestedRunAtMs !== undefined) {
      const write = this.#claim(
        { ...state, requestedRunAtMs: undefined },
        { scheduledAtMs: requestedRunAtMs, attempt: 0, isManual: true },
      );
      return this.#skipMissed(write, state, now);
    }
    return state.pausedAtMs === undefined ? this.#nextTick(state, after, now) : { untilMs: Infinity };
  }

  /**
   * Returns the write that replaces the stored cron expression and time zone with this node's. Runs that were
   * still due under the previous schedule are reported as skipped.
   */
  #redefine(state: State, now: number): Transition {
    const fromMs = replacesFromMs(this.#schedule, state, now);
    const write = { state: withDefinition(state, this.#schedule.calendar.id, fromMs, now) };
    const redefined = this.#skipOtherDefinition(write, state, now, 'the schedule has changed since', fromMs);
    // End a crashed attempt in the same write, because a write that leaves it running would renew its run lease.
    return (state.run?.result === 'running' ? this.#end(redefined, state.run, now) : null) ?? redefined;
  }

  /** Extends `write` to skip the runs that are still due in `state`, if it has another definition than this node. */
  #skipOtherDefinition(
    write: Transition,
    state: State,
    now: number,
    reason: string,
    fromMs: number = this.#schedule.seen.activeSinceMs,
  ): Transition {
    const { calendar, seen } = this.#schedule;
    const previous = Calendar.fromId(state.definitions[0]?.id);
    if (previous === null || previous.id === calendar.id) return write;
    const resumesAfter = resumeAfter(withDefinition(state, calendar.id, fromMs, now), calendar.id) ?? now;
    const missed = missedRuns(
      { calendar: previous, after: resumeAfter(state, previous.id) ?? now },
      { calendar, after: resumesAfter },
      Math.max(resumesAfter, seen.activeSinceMs),
    );
    return missed === null ? write : this.#skipRuns(write, missed, reason);
  }

  /** Reports the run that was unfinished when the state was lost, and the runs that may have started since. */
  #restore(state: State, cursorMs: number, now: number): Transition {
    const { calendar, seen } = this.#schedule;
    const { unfinishedMs } = seen;
    const reason = 'its state was deleted, so the outcome is unknown';
    const restored = { state: restoredState(this.#schedule, state, cursorMs) };
    const write = this.#skipOtherDefinition(restored, seen.beforeReset, now, reason);
    const unseen = calendar.next(Math.max(seen.recordedUntilMs, countsFromMs(this.#schedule)));
    if (unfinishedMs === null) return this.#skip(write, unseen, cursorMs, reason);
    if (unseen <= cursorMs && calendar.next(unfinishedMs) === unseen)
      return this.#skip(write, unfinishedMs, cursorMs, reason);
    // A manual run can have any time, so one range could include runs that have completed or will be caught up.
    const lost = this.#lose(write, { firstMs: unfinishedMs, lastMs: unfinishedMs }, reason, true);
    return this.#skip(lost, unseen, cursorMs, reason);
  }

  /**
   * Extends `write` to end the unfinished `run`, or its attempt that has no result. Returns null if the run is
   * waiting for a retry.
   */
  #end(write: Transition, run: Run, now: number): Transition | null {
    const { calendar, reports, seen } = this.#schedule;
    const { state } = write;
    const success = seen.successOf(run);
    if (success !== null) return { ...write, state: withRun(state, success, calendar) };
    const nextDueMs = seen.nextDueIn(state);
    const limit = attemptLimit(this.#schedule, run, now >= nextDueMs);
    const end = (ended: Run, what: string, causes = ''): Transition => ({
      state: withRun(state, ended, calendar),
      report: () => {
        write.report?.();
        if (isCanceled(state, run)) reports.canceled(ended, what);
        else reports.attemptEnded(ended, limit, what + causes);
      },
    });
    if (run.retryAtMs === null) {
      const interrupted = failedRun(this.#schedule, run, 'interrupted', { now, nextDueMs });
      return end(interrupted, 'has no recorded result', NO_RESULT_CAUSES);
    }
    // Give up if the attempt limit has been lowered since the retry was planned, or if the stored state has
    // a retry despite a cancel.
    const isOver = run.attempt >= limit || isCanceled(state, run);
    return isOver ? end({ ...run, retryAtMs: null }, 'did not succeed') : null;
  }

  /** Continues a run that was interrupted or has failed. */
  #retry(state: State, run: Run, now: number): Transition | Wait {
    const otherRunMs = state.requestedRunAtMs === undefined ? this.#schedule.seen.nextDueMs - now : 0;
    const waitMs = this.#backoffLeftMs(run, (run.retryAtMs ?? now) - now, otherRunMs);
    if (waitMs > 0) return { untilMs: now + Math.ceil(waitMs) };
    // An operator who asks for the run that waits for `retryDelaysMs` means this retry, not a further run.
    const isSameRun = this.#schedule.retryDelaysMs.length > 0 && state.requestedRunAtMs === run.scheduledAtMs;
    const write = this.#claim(isSameRun ? { ...state, requestedRunAtMs: undefined } : state, run);
    return this.#skipMissed(write, state, now);
  }

  /**
   * Returns the time until `run` may be retried. It is also measured on this node's clock, because the stored
   * times are too late if the node that stored them had a fast clock.
   *
   * @param storedMs the time until the stored `retryAtMs`
   * @param otherRunMs the time until another run is due, which cuts the wait down to the backoff
   */
  #backoffLeftMs(run: Run, storedMs: number, otherRunMs: number): number {
    const clock = this.#clock;
    if (this.#backoff?.attemptId !== run.attemptId)
      this.#backoff = { attemptId: run.attemptId, since: clock.now() };
    const seenMs = clock.now() - this.#backoff.since;
    const waitedMs = Math.max(seenMs, clock.wallNow() - (run.finishedAtMs ?? Infinity));
    const cutMs = Math.max(otherRunMs, backoffMs(run) - waitedMs);
    return Math.min(storedMs, retryDelayMs(this.#schedule, run) - seenMs, cutMs);
  }

  async #nextTick(state: State, after: number, now: number): Promise<Transition | Wait> {
    const { calendar, seen, failoverMs } = this.#schedule;
    // Time as a standby counts here, or a run that is due during a switch could be lost.
    this.#failover ??= { from: Math.max(now - failoverMs, seen.registeredAtMs), until: now };
    const first = calendar.next(after);
    if (after - now > failoverMs) return this.#waitOutSkew(after, now);
    this.#hasCaughtUp ||= first > now;
    if (first > now) return this.#claimStartupRun(state, now) ?? { untilMs: first };
    if (this.#isQueuedByFailover(state, first, now))
      this.#failover = { ...this.#failover, until: Math.max(this.#failover.until, first) };
    const isDueToFailover = this.#wasDueInFailover(state, first);
    const tick = isDueToFailover ? first : await this.#backlog.oldest(first, now);
    const advanced = { ...state, cursorMs: tick };
    const advice = skipAdvice(state, tick);
    if (!isDueToFailover && this.#isTooLate(state, tick, now))
      return this.#skip({ state: advanced }, first, tick, advice);
    return this.#skip(this.#claim(advanced, { scheduledAtMs: tick, attempt: 0 }), first, tick - 1, advice);
  }

  /** Call this only when no other run is due, because any other attempt serves as the run at startup. */
  #claimStartupRun(state: State, now: number): Transition | null {
    const { startupRun } = this.#schedule;
    if (startupRun?.isPending !== true) return null;
    const write = this.#claim(state, { scheduledAtMs: manualRunTime(now), attempt: 0, isManual: true });
    return { ...write, report: () => startupRun.end() };
  }

  /** A run that was due during a pause is not excused, because it would not have started anyway. */
  #wasDueInFailover({ resumedAtMs = 0 }: State, tick: number): boolean {
    const failover = this.#failover;
    return failover !== null && tick > Math.max(failover.from, resumedAtMs) && tick <= failover.until;
  }

  /**
   * Whether the run scheduled for the time `tick` is late only because the failover delayed the previous run.
   * A run that needed a retry, or took longer than the time between the two, would have delayed it anyway.
   */
  #isQueuedByFailover({ run }: State, tick: number, now: number): boolean {
    if (this.#hasCaughtUp || this.#failover === null || run?.attempt !== 1) return false;
    const { scheduledAtMs, startedAtMs, finishedAtMs } = run;
    const wasDelayed = scheduledAtMs > this.#failover.from && scheduledAtMs <= this.#failover.until;
    const wasShort = (finishedAtMs ?? now) - startedAtMs < tick - scheduledAtMs;
    return wasDelayed && wasShort && now - tick <= this.#schedule.failoverMs;
  }

  /** Whether `run` is a manual run, or a retry after `retryDelaysMs`, which can last until the next run is due. */
  #isExtra({ attempt, result, isManual }: Run): boolean {
    // A pending run has given back the attempt that it claimed.
    const isRetry = attempt > (result === 'pending' ? 0 : 1);
    return isManual === true || (isRetry && this.#schedule.retryDelaysMs.length > 0);
  }

  /** Returns until when an extra attempt and its backoff kept other runs waiting, or 0 if `run` is not extra. */
  #extraAttemptEndMs(run: Run | null, now: number): number {
    if (run === null || !this.#isExtra(run)) return 0;
    const endMs = run.finishedAtMs ?? run.startedAtMs;
    if (run.retryAtMs === null) return endMs;
    // After a timeout, the schedule also waits for the job to return, and that time is not stored.
    return run.result === 'timedOut' ? now : endMs + backoffMs(run);
  }

  /**
   * Extends the claim of an extra attempt to skip the runs that are already too late in `state`. They did not wait
   * for that attempt, but its end would excuse them.
   */
  #skipMissed(write: Claim, state: State, now: number): Transition {
    const { calendar, seen } = this.#schedule;
    const first = seen.nextDueMs;
    if (first > now || !this.#isExtra(write.claim) || this.#wasDueInFailover(state, first)) return write;
    const [tick = first] = calendar.backwards(first, now);
    if (!this.#isTooLate(state, tick, now)) return write;
    const advanced = { ...write, state: { ...write.state, cursorMs: tick } };
    return this.#skip(advanced, first, tick, skipAdvice(state, tick));
  }

  /** Whether the run scheduled for the time `tick` is too late to start under `catchUp: 'none'`. */
  #isTooLate({ run, resumedAtMs = 0 }: State, tick: number, now: number): boolean {
    const { maxCatchUp, failoverMs } = this.#schedule;
    const couldStartAt = Math.max(tick, this.#extraAttemptEndMs(run, now));
    return maxCatchUp === 0 && (tick <= resumedAtMs || now - couldStartAt > failoverMs);
  }

  /**
   * Extends `write` to record and report that the runs due from `first` to `until` are skipped. Returns
   * `write` unchanged if there are no such runs.
   */
  #skip(write: Transition, first: number, until: number, reason: string): Transition {
    if (until < first) return write;
    const [last = first] = this.#schedule.calendar.backwards(first, until);
    return this.#skipRuns(write, { firstMs: first, lastMs: last }, reason);
  }

  /** Runs that were due during a pause are not a fault, so they get only a warning. */
  #skipRuns(write: Transition, runs: Runs, reason: string): Transition {
    const { pausedAtMs, resumedAtMs = 0 } = write.state;
    return this.#lose(write, runs, reason, pausedAtMs === undefined && runs.lastMs > resumedAtMs);
  }

  #lose(write: Transition, runs: Runs, reason: string, isFault: boolean): Transition {
    const loss: Loss = { cause: 'skipped', ...runs, clearedFromMs: this.#clock.wallNow() + 1 };
    const report = (): void => {
      write.report?.();
      this.#schedule.reports.skipped(loss, reason, isFault);
    };
    const all = joinLoss(write.state.loss, loss, this.#schedule.calendar);
    return { ...write, state: isFault ? { ...write.state, loss: all } : write.state, report };
  }

  /**
   * Handles a stored time that is ahead of this node's clock: logs a warning and returns a decision to wait.
   * Either this clock is slow or the clock that stored the time was fast, and only an operator can tell
   * which. The planner does not move `cursorMs` back, because that would repeat finished runs if this clock
   * is slow.
   */
  #waitOutSkew(storedMs: number, now: number): Wait {
    const { reports, failoverMs } = this.#schedule;
    reports.delayed(
      'SCHEDULE_CLOCK_SKEW',
      `will not run until after its stored time ${iso(storedMs)}, but this node's clock reads ${iso(now)}; correct the clock or, if it is right, reset the schedule with deleteState()`,
    );
    return { untilMs: Math.min(storedMs - failoverMs, now + SKEW_CHECK_MS) };
  }

  /** Returns the write that marks the attempt after `previous` as running on this leader. */
  #claim(state: State, previous: Pick<Run, 'scheduledAtMs' | 'attempt' | 'handovers' | 'isManual'>): Claim {
    const claim: Run = {
      ...previous,
      attemptId: `${this.#id}:${++this.#claims}`,
      attempt: previous.attempt + 1,
      term: this.leader.fencingToken,
      result: 'running',
      startedAtMs: this.#clock.wallNow(),
      finishedAtMs: null,
      retryAtMs: null,
    };
    return { state: withClaim(state, claim), claim };
  }

  #isOwn({ attemptId }: Run): boolean {
    return String(attemptId).startsWith(this.#id);
  }
}

function skipAdvice({ resumedAtMs = 0 }: State, tick: number): string {
  return tick <= resumedAtMs
    ? 'the schedule was paused, and catchUp allows no more'
    : 'raise catchUp to run more of them';
}
