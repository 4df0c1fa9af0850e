import type { Clock } from '../../runtime/clock.ts';
import type { Activation } from '../activation.ts';
import type { Calendar } from '../calendar/calendar.ts';
import { SeenLoss } from './seen-loss.ts';
import { INITIAL, isUnfinished, type Run, resumeAfter, type State } from './state.ts';

/**
 * Remembers what this process has seen of a schedule's state. This determines the next scheduled time
 * when the stored state is not enough. That happens when a schedule is new or has changed, and after the
 * state was deleted or restored from a backup.
 */
export class SeenState {
  /** The state that was seen last. */
  state: State = INITIAL;
  readonly loss: SeenLoss;
  /**
   * Runs that were due at or before this time must not start. The field is set only while recorded runs are
   * missing from the stored state, which happens after a deletion or a restore from backup.
   */
  resetAtMs: number | null = null;
  /** The last state seen before the deletion or restore. */
  beforeReset: State = INITIAL;
  /**
   * The `scheduledAt` of a run that was unfinished when the state was lost. The field is cleared after the
   * run has been reported.
   */
  unfinishedMs: number | null = null;
  /**
   * The `cursorMs` of the last complete state that this node saw. A state is complete if it includes every
   * recorded run. The value is null until a leader has written the state.
   */
  #cursorMs: number | null = null;
  /** The last successful attempts that this node has seen, of a regular and of a manual run. */
  readonly #successes: { regular?: Run; manual?: Run } = {};
  readonly #calendar: Calendar;
  readonly #clock: Clock;
  readonly #maxSkewMs: number;
  readonly #activation: Activation;

  /**
   * @param maxSkewMs how far in the future a stored time may be. A time further ahead counts as a clock
   *   error, and is forgotten when the state is deleted
   */
  constructor(calendar: Calendar, clock: Clock, maxSkewMs: number, activation: Activation) {
    this.loss = new SeenLoss(calendar);
    this.#calendar = calendar;
    this.#clock = clock;
    this.#maxSkewMs = maxSkewMs;
    this.#activation = activation;
  }

  /** When `schedule` was called, converted to the current wall clock. */
  get registeredAtMs(): number {
    return Math.round(this.#activation.registeredAtMs);
  }

  /**
   * The time from which a new schedule or expression counts. If a former standby counted from its registration, it
   * would repeat work that the other stack has done under another expression.
   */
  get activeSinceMs(): number {
    return Math.round(this.#activation.sinceMs);
  }

  /** Every run that was due up to this time is known to have been started or skipped. */
  get recordedUntilMs(): number {
    return Math.max(this.#cursorMs ?? 0, this.state.cursorMs);
  }

  /**
   * When the next regular run is due, according to this node's cron expression and time zone; Infinity during
   * a pause.
   */
  get nextDueMs(): number {
    return this.nextDueIn(this.state);
  }

  /** Returns what `nextDueMs` will be once `state` is stored. */
  nextDueIn(state: State): number {
    if (state.pausedAtMs !== undefined) return Infinity;
    const after = resumeAfter(state, this.#calendar.id) ?? Math.max(state.cursorMs, this.activeSinceMs);
    return this.#calendar.next(Math.max(after, this.resetAtMs ?? 0));
  }

  /**
   * Returns the attempt with which the unfinished `run` is known to have succeeded, or null. A backup that was
   * taken during a run has the latest `cursorMs`, so restoring it is not detected as a reset.
   */
  successOf(run: Run): Run | null {
    const success = this.#successes[kindOf(run)];
    if (success?.scheduledAtMs !== run.scheduledAtMs) return null;
    // A time can be requested again, and the new run then counts its attempts from 1.
    const isEarlierAttempt = run.attempt < success.attempt && run.startedAtMs <= success.startedAtMs;
    return run.attemptId === success.attemptId || isEarlierAttempt ? success : null;
  }

  /** Returns whether `run` was unfinished when the state was lost. If so, the caller now has to report it. */
  takeUnfinished({ scheduledAtMs }: Run): boolean {
    if (scheduledAtMs !== this.unfinishedMs) return false;
    this.unfinishedMs = null;
    return true;
  }

  /**
   * Records a state that this process has seen, and detects a deletion or a restore from backup.
   * @param hasSeenAll true if this node has been the leader since it last read the state, and therefore knows
   *   of every recorded run
   */
  observe(state: State, hasSeenAll: boolean): void {
    const previous = this.state;
    this.state = state;
    this.loss.observe(state);
    if (state.run?.result === 'succeeded') this.#successes[kindOf(state.run)] = state.run;
    const [current] = state.definitions;
    const seenMs = this.#cursorMs;
    const neededMs = Math.min(seenMs ?? 0, this.resetAtMs ?? Infinity);
    if (current !== undefined && Math.max(state.cursorMs, current.firstSeenAtMs) >= neededMs) {
      this.#cursorMs = state.cursorMs;
      this.resetAtMs = this.unfinishedMs = null;
    } else if (seenMs !== null && this.resetAtMs === null) {
      this.resetAtMs = this.#resetTime(seenMs, hasSeenAll);
      this.beforeReset = previous;
      this.unfinishedMs = isUnfinished(previous.run)
        ? previous.run.scheduledAtMs
        : (previous.requestedRunAtMs ?? null);
    }
  }

  #resetTime(seenMs: number, hasSeenAll: boolean): number {
    const now = Math.floor(this.#clock.wallNow());
    if (seenMs - now > this.#maxSkewMs) return now;
    return hasSeenAll ? seenMs : Math.max(seenMs, now);
  }
}

function kindOf({ isManual }: Run): 'regular' | 'manual' {
  return isManual === true ? 'manual' : 'regular';
}
