// Runs one schedule on the leader. Each arrow is a compare-and-swap:
//
//   tick is due ──> running ──> succeeded
//                    ^   └────> failed | timedOut | interrupted ──> (no attempts left: wait for the next tick)
//                    └──── after backoff ────┘
//
// An attempt that was recorded but never started, because leadership ended in between, becomes `pending` and does not count.
import { RaftError, type RaftErrorCode } from '../core/errors.js';
import { abortable } from '../replicas/abortable.js';
import type { Clock } from '../runtime/clock.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import type { LeaderContext } from '../runtime/jobs/job-runner.js';
import { LeaseAbortController } from '../runtime/jobs/lease-signal.js';
import type { ScheduleHost } from '../runtime/jobs/schedule-host.js';
import { reasonOf } from '../runtime/reason.js';
import { Backlog } from './backlog.js';
import type { ResolvedSchedule, ScheduleContext } from './options.js';
import { decodeState, type Run, resumeAfter, type State, withDefinition, withOutcome } from './state.js';
import type { StateStore } from './store.js';
import { sleep, type WallTimer } from './timers.js';

/** Conflicts are normal around a failover, when the former leader records its result. This many in a row are not. */
const MAX_QUIET_CONFLICTS = 3;
/** How often a schedule whose stored time is in the future repeats its warning and checks whether it was reset. */
const SKEW_CHECK_MS = 60_000;

const retryDelayMs = (attempt: number): number => Math.min(1_000 * 2 ** (attempt - 1), 60_000);
const storeDelayMs = (failures: number): number => Math.min(50 * 2 ** (failures - 1), 5_000);
const iso = (ms: number): string => new Date(ms).toISOString();

export interface RunnerOptions extends ResolvedSchedule {
  readonly job: (context: ScheduleContext) => unknown;
  readonly host: ScheduleHost;
  readonly store: StateStore;
  readonly timer: WallTimer;
  readonly onError: (error: RaftError) => void;
}

/** An action that must wait until a write is known to have taken effect. */
type Effect = (leader: LeaderContext) => unknown;

export class Runner {
  readonly #options: RunnerOptions;
  readonly #clock: Clock;
  readonly #backlog: Backlog;
  /** On the monotonic clock. */
  readonly #registeredAt: number;
  /** The longest delay that is attributed to a failover: a handover, then a few election rounds. */
  readonly #failoverMs: number;
  /** The wall-clock interval in which this node may have been waiting for its current leadership. */
  #failover: { readonly from: number; readonly until: number } | null = null;
  /** Null if it has to be read again. */
  #state: State | null = null;
  /** The last write whose outcome is unknown. */
  #inDoubt: { readonly writeId: string; readonly effect: Effect } | null = null;
  /** How the last attempt in this process ended. */
  #outcome: Run | null = null;
  #isOutcomeSaved = true;
  /** Resolves when the last attempt has settled, which can be long after its timeout. */
  #settled: Promise<void> = Promise.resolve();

  constructor(options: RunnerOptions) {
    const { clock, handoverMs, timing } = options.host.options;
    this.#options = options;
    this.#clock = clock;
    this.#backlog = new Backlog(options.calendar, Math.max(1, options.maxCatchUp), clock);
    this.#registeredAt = clock.now();
    this.#failoverMs = handoverMs + 4 * timing.leaderTimeoutMs;
  }

  /** The `whileLeader` job. It never rejects, because that would cost the node its leadership. */
  async lead(leader: LeaderContext): Promise<void> {
    this.#state = null;
    this.#failover = null;
    let failures = 0;
    while (!leader.signal.aborted) {
      try {
        await this.#step(leader);
        failures = 0;
      } catch (cause) {
        failures++;
        const isQuiet = hasCode(cause, 'CONFLICT') && failures < MAX_QUIET_CONFLICTS;
        if (!isQuiet && !leader.signal.aborted)
          this.#reportStore('is paused until its state can be read and written', cause);
        await sleep(this.#clock, storeDelayMs(failures), leader.signal);
      }
    }
    await this.#drain(leader);
    await this.#settled;
  }

  /** Records the last outcome after leadership has ended, so that the next leader does not repeat a finished run. */
  async #drain(leader: LeaderContext): Promise<void> {
    const deadline = this.#clock.now() + this.#options.host.options.handoverMs;
    let failures = 0;
    while (!this.#isOutcomeSaved || this.#inDoubt !== null) {
      try {
        await this.#step(leader);
      } catch (cause) {
        const delayMs = storeDelayMs(++failures);
        if (hasCode(cause, 'NOT_RUNNING') || this.#clock.now() + delayMs >= deadline)
          return this.#reportStore('could not record its last attempt, which may be repeated', cause);
        await sleep(this.#clock, delayMs);
      }
    }
  }

  /** Makes one transition, or waits until one is due. */
  async #step(leader: LeaderContext): Promise<unknown> {
    const { store, calendar } = this.#options;
    this.#state ??= decodeState(await store.read());
    const state = this.#state;
    const inDoubt = this.#inDoubt;
    if (inDoubt?.writeId === state.writeId) {
      this.#inDoubt = null;
      return inDoubt.effect(leader);
    }
    const finished = this.#outcome && withOutcome(state, this.#outcome);
    if (finished !== null) return this.#write(finished, leader);
    this.#isOutcomeSaved = true;
    await this.#settled;
    if (leader.signal.aborted) {
      this.#inDoubt = null;
      return;
    }
    const now = this.#clock.wallNow();
    const after = resumeAfter(state, calendar.id);
    if (after === null)
      return this.#write(withDefinition(state, calendar.id, this.#waitingSince(now), now), leader);
    const { run } = state;
    if (run?.result === 'running') return this.#markInterrupted(state, run, leader);
    if (run !== null && run.retryAtMs !== null) return this.#retry(state, run, run.retryAtMs - now, leader);
    return this.#nextTick(state, after, now, leader);
  }

  #markInterrupted(state: State, run: Run, leader: LeaderContext): Promise<void> {
    const ended = this.#ended(run, 'interrupted');
    return this.#write({ ...state, run: ended }, leader, () =>
      this.#reportAttempt(ended, 'has no recorded result'),
    );
  }

  async #retry(state: State, run: Run, waitMs: number, leader: LeaderContext): Promise<void> {
    // A deploy may have lowered the limit since the retry was planned.
    if (run.attempt >= this.#options.maxAttempts) {
      const last = { ...run, retryAtMs: null };
      return this.#write({ ...state, run: last }, leader, () => this.#reportAttempt(last, 'did not succeed'));
    }
    // The cap keeps another node's fast clock from stretching the backoff.
    if (waitMs > 0) await sleep(this.#clock, Math.min(waitMs, retryDelayMs(run.attempt)), leader.signal);
    return this.#claim(state, run.scheduledAtMs, run.attempt + 1, leader);
  }

  async #nextTick(state: State, after: number, now: number, leader: LeaderContext): Promise<void> {
    const { calendar, timer, maxCatchUp } = this.#options;
    this.#failover ??= { from: this.#waitingSince(now), until: now };
    const first = calendar.next(after);
    if (after - now > this.#failoverMs) return this.#waitOutSkew(after, now, leader);
    if (first > now) return timer.until(first, leader.signal);
    const isDueToFailover = first > this.#failover.from && first <= this.#failover.until;
    const tick = isDueToFailover ? first : await this.#backlog.oldest(first, now);
    if (maxCatchUp === 0 && !isDueToFailover && now - tick > this.#failoverMs)
      return this.#write({ ...state, cursorMs: tick }, leader, () => this.#reportSkipped(first, tick));
    return this.#claim({ ...state, cursorMs: tick }, tick, 1, leader, () =>
      this.#reportSkipped(first, tick - 1),
    );
  }

  /** Only an operator can tell which clock was wrong. If it is this node's, moving the cursor back would repeat finished runs. */
  #waitOutSkew(storedMs: number, now: number, leader: LeaderContext): Promise<void> {
    this.#warn(
      'SCHEDULE_CLOCK_SKEW',
      `will not run until after its stored time ${iso(storedMs)}, but this node's clock reads ${iso(now)}; correct the clock or, if it is right, delete ${this.#options.store.location}`,
    );
    this.#state = null;
    return this.#options.timer.until(Math.min(storedMs, now + SKEW_CHECK_MS), leader.signal);
  }

  /** Returns the earliest time from which this node can have been waiting for a failover. */
  #waitingSince(now: number): number {
    return Math.round(now - Math.min(this.#failoverMs, this.#clock.now() - this.#registeredAt));
  }

  /** Records an attempt, then runs it. */
  async #claim(
    state: State,
    scheduledAtMs: number,
    attempt: number,
    leader: LeaderContext,
    onClaimed?: () => void,
  ): Promise<void> {
    if (leader.signal.aborted) return;
    const run: Run = {
      attemptId: crypto.randomUUID(),
      scheduledAtMs,
      attempt,
      result: 'running',
      startedAtMs: this.#clock.wallNow(),
      finishedAtMs: null,
      retryAtMs: null,
    };
    await this.#write({ ...state, run }, leader, async (current) => {
      onClaimed?.();
      this.#outcome = current.signal.aborted
        ? { ...run, result: 'pending', attempt: attempt - 1, retryAtMs: run.startedAtMs }
        : await this.#execute(run, current);
      this.#isOutcomeSaved = false;
    });
  }

  /** Resolves with the outcome when the job settles or times out. */
  async #execute(run: Run, leader: LeaderContext): Promise<Run> {
    const { job, timeoutMs } = this.#options;
    const timeout = new AbortController();
    // AbortSignal.any() would retain every attempt for as long as the leadership lasts.
    const sources = [timeout.signal, leader.signal];
    const follow = (): void => {
      const source = sources.find(({ aborted }) => aborted);
      if (source !== undefined) controller.abort(source.reason);
    };
    const controller = new LeaseAbortController(follow);
    const { signal } = controller;
    for (const source of sources) source.addEventListener('abort', follow);
    const onTimeout = (): void => timeout.abort(new RaftError('TIMEOUT', `timed out after ${timeoutMs} ms`));
    const cancelTimeout = timeoutMs === Infinity ? () => {} : this.#clock.setTimer(onTimeout, timeoutMs);
    // The timer of a hung job must not keep the process alive after a shutdown.
    signal.addEventListener('abort', cancelTimeout);
    const { fencingToken } = leader;
    const running = (async () => {
      await job({ scheduledAt: new Date(run.scheduledAtMs), attempt: run.attempt, signal, fencingToken });
    })();
    this.#settled = running.catch(() => {});
    try {
      await abortable(timeout.signal, () => running);
      return { ...run, result: 'succeeded', finishedAtMs: this.#clock.wallNow() };
    } catch (cause) {
      const failure = leader.signal.aborted ? 'interrupted' : 'failed';
      const ended = this.#ended(run, timeout.signal.aborted ? 'timedOut' : failure);
      this.#reportAttempt(ended, `failed: ${reasonOf(cause)}`, cause);
      return ended;
    } finally {
      cancelTimeout();
      leader.signal.removeEventListener('abort', follow);
    }
  }

  #ended(run: Run, result: Run['result']): Run {
    const finishedAtMs = this.#clock.wallNow();
    const retryAtMs =
      run.attempt < this.#options.maxAttempts ? finishedAtMs + retryDelayMs(run.attempt) : null;
    return { ...run, result, finishedAtMs, retryAtMs };
  }

  async #write(next: State, leader: LeaderContext, effect: Effect = () => {}): Promise<void> {
    const state = { ...next, writeId: crypto.randomUUID() };
    this.#state = null;
    try {
      await this.#options.store.write(state);
    } catch (cause) {
      if (!hasCode(cause, 'CONFLICT')) this.#inDoubt = { writeId: state.writeId, effect };
      throw cause;
    }
    this.#state = state;
    this.#inDoubt = null;
    await effect(leader);
  }

  #reportAttempt({ attempt, scheduledAtMs, result, retryAtMs }: Run, what: string, cause?: unknown): void {
    const { maxAttempts, onError } = this.#options;
    const action = retryAtMs === null ? 'gave up on' : 'will retry';
    const text = `${action} the run for ${iso(scheduledAtMs)}; attempt ${attempt} of ${maxAttempts} ${what}`;
    if (result === 'interrupted' && retryAtMs !== null) this.#warn('SCHEDULE_INTERRUPTED', text);
    else onError(new RaftError('JOB_FAILED', this.#message(text), { cause }));
  }

  #reportSkipped(first: number, until: number): void {
    if (until < first) return;
    const [last] = this.#options.calendar.backwards(first, until);
    const runs =
      last === undefined ? `run for ${iso(first)}` : `runs from ${iso(first)} through ${iso(last)}`;
    this.#warn('SCHEDULE_SKIPPED', `skipped the missed ${runs}; raise catchUp to run more of them`);
  }

  #warn(code: RaftWarning['code'], text: string): void {
    this.#options.host.warn({ code, message: this.#message(text) });
  }

  #reportStore(text: string, cause: unknown): void {
    this.#options.onError(
      new RaftError('SCHEDULE_STATE_FAILED', this.#message(`${text}: ${reasonOf(cause)}`), { cause }),
    );
  }

  #message(text: string): string {
    return `schedule ${JSON.stringify(this.#options.name)} ${text}`;
  }
}

function hasCode(cause: unknown, code: RaftErrorCode): boolean {
  return cause instanceof RaftError && cause.code === code;
}
