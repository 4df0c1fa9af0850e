import { RaftError } from '../core/errors.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { reasonOf } from '../runtime/reason.js';
import type { JobFault } from '../wire/metrics-reply.js';
import type { Loss, Run, State } from './state.js';

export const iso = (ms: number): string => new Date(ms).toISOString();

export interface ReportSinks {
  readonly warn: (warning: RaftWarning) => void;
  readonly onError: (error: RaftError) => void;
}

/** Reports one schedule's late and lost runs to the application, as events and in `health.jobFaults`. */
export class Reports {
  readonly #name: string;
  readonly #sinks: ReportSinks;
  /** Why the next run is late, or null if it is on time. */
  #delay: string | null = null;
  /** Lost runs that only this node knows about, because the stored state does not record them. */
  #localLoss: { readonly text: string; readonly isCleared: (state: State) => boolean } | null = null;

  constructor(name: string, sinks: ReportSinks) {
    this.#name = name;
    this.#sinks = sinks;
  }

  /** Returns the problem that `health.jobFaults` shows for this schedule, or null if there is none. */
  fault(state: State): JobFault | null {
    if (this.#localLoss?.isCleared(state) === true) this.#localLoss = null;
    if (this.#delay !== null) return this.#fault('retrying', this.#delay);
    if (this.#localLoss !== null) return this.#fault('failed', this.#localLoss.text);
    if (state.loss === undefined) return null;
    const verb = state.loss.cause === 'failed' ? 'gave up on' : 'skipped';
    return this.#fault('failed', `${verb} the ${runsOf(state.loss)}; use runNow() to make up for a run`);
  }

  hungFault({ scheduledAtMs }: Run): JobFault {
    return this.#fault(
      'hung',
      `is blocked, because the run for ${iso(scheduledAtMs)} has not ended although its signal was aborted; make the job return when the signal is aborted, or restart the process`,
    );
  }

  hung({ message }: JobFault): void {
    this.#sinks.warn({ code: 'JOB_NOT_RUNNING', message });
  }

  attemptEnded(run: Run, limit: number, what: string, cause?: unknown): void {
    const { attempt, scheduledAtMs, result, retryAtMs, startedAtMs } = run;
    const action = retryAtMs === null ? 'gave up on' : 'will retry';
    const condition = result === 'timedOut' && retryAtMs !== null ? ' once the job has returned' : '';
    const summary = `${action} the run for ${iso(scheduledAtMs)}${condition}`;
    const text = `${summary}; attempt ${attempt} of ${Math.max(attempt, limit)} ${what}`;
    // Also remember the failed run in memory, so that `health` shows it. The outage that made the run fail
    // may also prevent the failure from being stored.
    const isCleared = (state: State): boolean =>
      state.loss !== undefined || (state.lastSuccessAtMs ?? 0) > startedAtMs;
    if (retryAtMs === null) this.#localLoss ??= { text: summary, isCleared };
    if (result === 'interrupted' && retryAtMs !== null) this.warn('SCHEDULE_INTERRUPTED', text);
    else this.#sinks.onError(new RaftError('JOB_FAILED', this.#message(text), { cause }));
  }

  skipped(loss: Loss, reason: string): void {
    this.warn('SCHEDULE_SKIPPED', `skipped the missed ${runsOf(loss)}; ${reason}`);
  }

  /**
   * Warns about lost runs that the stored state does not record. They also appear in `health.jobFaults` until
   * `isCleared` returns true.
   */
  lostLocally(code: RaftWarning['code'], text: string, isCleared: (state: State) => boolean): void {
    this.#localLoss = { text, isCleared };
    this.warn(code, text);
  }

  /**
   * Emits a warning that the next run is late. The delay also appears in `health.jobFaults` until `onTime` is
   * called.
   */
  delayed(code: RaftWarning['code'], text: string): void {
    this.#delay = text;
    this.warn(code, text);
  }

  /**
   * Emits an error because the leader cannot read or write the schedule's state. The problem also appears in
   * `health.jobFaults` until `onTime` is called.
   */
  stateUnavailable(cause: unknown): void {
    this.#delay = `is paused until its state can be read and written: ${reasonOf(cause)}`;
    this.#stateError(this.#delay, cause);
  }

  onTime(): void {
    this.#delay = null;
  }

  outcomeNotRecorded(cause: unknown): void {
    this.#stateError(`could not record its last attempt, which may be repeated: ${reasonOf(cause)}`, cause);
  }

  warn(code: RaftWarning['code'], text: string): void {
    this.#sinks.warn({ code, message: this.#message(text) });
  }

  #stateError(text: string, cause: unknown): void {
    this.#sinks.onError(new RaftError('SCHEDULE_STATE_FAILED', this.#message(text), { cause }));
  }

  #fault(state: JobFault['state'], text: string): JobFault {
    return { state, message: this.#message(text), schedule: this.#name };
  }

  #message(text: string): string {
    return `schedule ${JSON.stringify(this.#name)} ${text}`;
  }
}

export function runsOf({ firstMs, lastMs }: Pick<Loss, 'firstMs' | 'lastMs'>): string {
  return firstMs === lastMs ? `run for ${iso(firstMs)}` : `runs from ${iso(firstMs)} through ${iso(lastMs)}`;
}
