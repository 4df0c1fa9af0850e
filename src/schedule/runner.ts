// Runs one schedule. On the leader, each arrow is a compare-and-swap:
//
//   tick is due, or runNow() ──> running ──> succeeded
//                                 ^   └────> failed | timedOut | interrupted ──> (no attempts left: wait for the next tick)
//                                 └──── after backoff ────┘
//
// An attempt that was recorded but never started, because leadership ended in between, becomes `pending` and does not count.
//
// A due run completes, or an event and health say that it did not:
// - The leader reports failed and skipped runs, and stores the loss for every node's health (`Planner`, `Attempt`).
// - Any node reports a run that does not start (`OverdueWatch`, `AdoptionWatch`), and its own attempt that hangs (`HungWatch`).
import { RaftError, type RaftErrorCode } from '../core/errors.js';
import type { LeaderContext, Task, TaskHooks } from '../runtime/jobs/types.js';
import type { JobFault } from '../wire/metrics-reply.js';
import { AdoptionWatch } from './adoption.js';
import { Attempt } from './attempt.js';
import { HungWatch } from './hung-watch.js';
import { OverdueWatch } from './overdue.js';
import { Planner, type Write } from './planner.js';
import type { Registration } from './registration.js';
import { decodeState, INITIAL, isSameWrite, isState, type Run, type State, withOutcome } from './state.js';
import { Sleeper } from './timers.js';

/** Conflicts are normal around a failover, when the former leader records its result. This many in a row are not. */
const MAX_QUIET_CONFLICTS = 3;

const PREDECESSOR_POLL_MS = 100;

/** How long a step may wait for a silent record once the node has stopped. Meanwhile the process cannot exit. */
const STOPPED_STEP_MS = 5_000;

const storeDelayMs = (failures: number): number => Math.min(50 * 2 ** (failures - 1), 5_000);

/** One `schedule` call. It is a single loop, which keeps the async context of that call. */
export class Runner implements Task {
  readonly #schedule: Registration;
  readonly #hooks: TaskHooks;
  readonly #sleeper: Sleeper;
  readonly #overdue: OverdueWatch;
  readonly #hung: HungWatch;
  readonly #adoption: AdoptionWatch;
  /** Null unless this node is the leader. */
  #planner: Planner | null = null;
  #attempt: Attempt | null = null;
  /** The version that the next write is based on; null if it has to be read again. */
  #state: State | null = null;
  /** The version that the store announced last. */
  #announced: State | null = null;
  /** False while an earlier registration of the name may still be running its job. */
  #hasTurn = false;
  #isWriting = false;
  /** The last write whose outcome is unknown. */
  #inDoubt: Write | null = null;
  /** How many steps in a row have failed, and since when. */
  #failures: { count: number; readonly since: number } | null = null;
  /** Set when a former leader has stopped trying to record its attempt. It tries again as the leader. */
  #hasGivenUp = false;
  #releaseHandover: (() => void) | null = null;
  #isInStep = false;
  #cancelStepLimit: (() => void) | null = null;

  constructor(schedule: Registration, hooks: TaskHooks) {
    this.#schedule = schedule;
    this.#hooks = hooks;
    this.#sleeper = new Sleeper(schedule.clock, schedule.shared.timer, schedule.shared.pacer);
    this.#overdue = new OverdueWatch(schedule);
    this.#adoption = new AdoptionWatch(schedule);
    this.#hung = new HungWatch(schedule, hooks.options.handoverMs);
  }

  /** It never rejects, because that would end the `schedule` call. */
  async run(): Promise<void> {
    const { name, signal, shared, store } = this.#schedule;
    // Listen on a derived signal: Node warns about more than ten listeners, and many schedules may share one signal.
    const cancelled = signal && AbortSignal.any([signal]);
    const close = (): void => this.close();
    if (signal?.aborted === true) return;
    cancelled?.addEventListener('abort', close);
    store.watch((value) => this.#onChange(value));
    // An aborted schedule of the same name may still be running its job.
    while (!this.#isClosed && shared.runners.has(name)) {
      this.#sleeper.reset();
      await this.#sleep({ forMs: PREDECESSOR_POLL_MS });
    }
    if (!this.#isClosed) {
      shared.runners.set(name, this);
      this.#hasTurn = true;
      await shared.pacer.turn();
      while (!this.#isClosed || this.#hasUnsaved || this.#attempt?.isSettled === false) await this.#tryStep();
      shared.runners.delete(name);
    }
    cancelled?.removeEventListener('abort', close);
  }

  update(): void {
    this.#attempt?.checkLeadership();
    this.#sleeper.wake();
  }

  close(): void {
    this.#schedule.isOver = true;
    this.#sleeper.wakeNow();
    this.#attempt?.checkLeadership();
    this.#attempt?.interrupt(this.#schedule.signal?.reason, true);
    this.#limitStep();
  }

  /** The job that blocks this schedule may belong to an earlier registration. Only the latest one lists it. */
  fault(): JobFault | null {
    // Every heartbeat asks this of thousands of schedules.
    if (this.#hasTurn && this.#attempt === null) return null;
    const { name, shared } = this.#schedule;
    const fault = shared.runners.get(name)?.hungFault ?? null;
    return shared.registrations.get(name) === this.#schedule ? fault : null;
  }

  runFault(): JobFault | null {
    const { reports, history } = this.#schedule;
    return this.#isClosed || this.fault() !== null ? null : reports.fault(history.state);
  }

  get hungFault(): JobFault | null {
    return this.#attempt?.fault ?? null;
  }

  get #isClosed(): boolean {
    return this.#schedule.isOver;
  }

  get #leader(): LeaderContext | null {
    return this.#isClosed ? null : this.#hooks.leadership();
  }

  /** Whether there is something to record even after leadership has ended, so that the next leader does not repeat a finished run. */
  get #hasUnsaved(): boolean {
    return !this.#hasGivenUp && (this.#inDoubt !== null || (this.#attempt?.unsaved ?? null) !== null);
  }

  async #tryStep(): Promise<void> {
    this.#sleeper.reset();
    this.#isInStep = true;
    this.#limitStep();
    try {
      const untilMs = await this.#step();
      this.#endStep();
      this.#failures = null;
      this.#holdHandover();
      await (untilMs === null ? this.#schedule.shared.pacer.turn() : this.#sleep({ untilMs }));
    } catch (cause) {
      this.#endStep();
      await this.#backOff(cause);
    }
  }

  /** Closing the store makes its calls reject with `NOT_RUNNING`. */
  #limitStep(): void {
    const { clock, store } = this.#schedule;
    if (this.#isInStep && this.#isClosed && !this.#hooks.isRunning())
      this.#cancelStepLimit ??= clock.setTimer(() => store.close(), STOPPED_STEP_MS);
  }

  #endStep(): void {
    this.#isInStep = false;
    this.#cancelStepLimit?.();
    this.#cancelStepLimit = null;
  }

  /** Makes one transition and returns null, or returns the wall-clock time until which there is nothing to do. */
  async #step(): Promise<number | null> {
    const planner = this.#currentPlanner();
    if (planner === null && !this.#hasUnsaved) return this.#watch(false);
    const state = this.#state ?? (await this.#read());
    if (planner !== null && (await this.#restoreAttempt(planner, state))) return null;
    if (await this.#recordAttempt(state)) return null;
    if (planner === null) {
      this.#inDoubt = null;
      return null;
    }
    if (this.#attempt !== null) return this.#watch(true);
    this.#overdue.reset();
    if (this.#failures === null) this.#schedule.reports.onTime();
    // The history may have seen another version meanwhile, but the plan must be consistent with the one that it replaces.
    this.#observe(state);
    this.#adoption.check();
    const next = await planner.next(state);
    if ('untilMs' in next) return this.#failures === null ? next.untilMs : null;
    if (this.#leader === planner.leader) await this.#write(next);
    return null;
  }

  #currentPlanner(): Planner | null {
    const leader = this.#leader;
    if (leader === (this.#planner?.leader ?? null)) return this.#planner;
    this.#planner = leader && new Planner(this.#schedule, leader);
    this.#state = null;
    this.#failures = null;
    if (leader !== null) this.#hasGivenUp = false;
    return this.#planner;
  }

  /** Stores the current attempt again if the state was deleted under it. Returns whether it did. */
  async #restoreAttempt(planner: Planner, state: State): Promise<boolean> {
    const run = this.#attempt?.runUnder(planner.leader) ?? null;
    if (run === null) return false;
    this.#observe(state);
    const { resetAtMs } = this.#schedule.history;
    if (resetAtMs !== null) await this.#write(planner.restoreDuring(state, resetAtMs, run));
    return resetAtMs !== null;
  }

  /** Completes a write that was in doubt, or stores the news of the attempt. Returns whether it did either. */
  async #recordAttempt(state: State): Promise<boolean> {
    const attempt = this.#attempt;
    if (this.#inDoubt?.state.writeId === state.writeId) {
      await this.#onWritten(this.#inDoubt);
      return true;
    }
    const next = attempt?.unsaved ? withOutcome(state, attempt.unsaved) : null;
    if (next === null && this.#schedule.history.resetAtMs !== null) attempt?.onStateDeleted();
    if (next !== null) await this.#write({ state: next });
    else if (attempt?.isSettled === true) this.#attempt = null;
    else if (attempt !== null) attempt.unsaved = null;
    return next !== null;
  }

  async #watch(isBlocked: boolean): Promise<number | null> {
    const { clock } = this.#schedule;
    if (this.#isClosed && this.#attempt?.isSettled !== false) return null;
    // A timer would keep the process alive if the node never starts, or has stopped.
    if (!this.#hooks.isRunning()) return Infinity;
    if (!this.#isClosed) this.#adoption.check();
    const untilMs = this.#isClosed ? Infinity : await this.#overdue.check(isBlocked, () => this.#read());
    const forMs = this.#hung.check(this.#attempt, this.#hooks.leadership() !== null);
    return Math.min(untilMs, clock.wallNow() + Math.ceil(forMs));
  }

  async #read(): Promise<State> {
    this.#state = this.#announced = null;
    const state = decodeState(await this.#schedule.store.read());
    this.#observe(state);
    this.#planner?.onRead(state);
    // A version that was announced during the read may be the newer one.
    if (isSameWrite(this.#announced ?? state, state)) this.#state = state;
    // Thousands of reads can be answered at once.
    await this.#schedule.shared.pacer.turn();
    return state;
  }

  #observe(state: State): void {
    this.#schedule.history.observe(state, this.#planner?.hasSeenAll === true);
  }

  async #write(next: Write): Promise<void> {
    const write = { ...next, state: { ...next.state, writeId: crypto.randomUUID() } };
    // Set beforehand, so that `#onChange` recognizes this write, and clears it if another one follows.
    this.#state = write.state;
    this.#isWriting = true;
    this.#holdHandover();
    try {
      await this.#schedule.store.write(write.state);
      await this.#onWritten(write);
    } catch (cause) {
      this.#state = null;
      if (!hasCode(cause, 'CONFLICT')) this.#inDoubt = write;
      throw cause;
    } finally {
      this.#isWriting = false;
    }
  }

  async #onWritten({ report, claim }: Write): Promise<void> {
    report?.();
    if (claim !== undefined) await this.#start(claim);
    this.#inDoubt = null;
  }

  async #start(claim: Run): Promise<void> {
    const schedule = this.#schedule;
    // Thousands of claims can be committed at once.
    await schedule.shared.pacer.turn();
    const leader = this.#leader;
    const onChange = (): void => {
      this.#hasGivenUp = false;
      this.#holdHandover();
      this.#sleeper.wake();
    };
    this.#attempt = new Attempt(claim, { schedule, hooks: this.#hooks, onChange });
    if (leader !== null && leader.fencingToken === claim.term) this.#attempt.start(leader);
    else this.#attempt.cancel();
  }

  /** Wakes the loop for a version that this runner has neither read nor written, such as an operator's. */
  #onChange(value: unknown): void {
    const state = value === undefined ? INITIAL : value;
    if (isState(state)) {
      this.#announced = state;
      this.#observe(state);
      if (this.#state !== null && isSameWrite(this.#state, state)) return;
    }
    this.#state = null;
    this.#sleeper.wake();
  }

  async #backOff(cause: unknown): Promise<void> {
    const { clock, reports } = this.#schedule;
    this.#failures ??= { count: 0, since: clock.now() };
    const { since } = this.#failures;
    const count = ++this.#failures.count;
    const forMs = storeDelayMs(count);
    if (this.#planner === null) {
      this.#hasGivenUp =
        hasCode(cause, 'NOT_RUNNING') || clock.now() + forMs >= since + this.#hooks.options.handoverMs;
      if (this.#hasGivenUp) reports.outcomeNotRecorded(cause);
    } else if (this.#leader !== null && !(hasCode(cause, 'CONFLICT') && count < MAX_QUIET_CONFLICTS))
      reports.stateUnavailable(cause);
    this.#holdHandover();
    if (!this.#hasGivenUp) await this.#sleep({ forMs });
  }

  /** Makes a handover wait while there is something to record. It waits for the job function in any case. */
  #holdHandover(): void {
    if (this.#isWriting || this.#hasUnsaved) this.#releaseHandover ??= this.#hooks.running.hold();
    else {
      this.#releaseHandover?.();
      this.#releaseHandover = null;
    }
  }

  #sleep(time: { readonly untilMs: number } | { readonly forMs: number }): Promise<void> {
    if ((this.fault() ?? this.runFault()) !== null) this.#hooks.onFault();
    return 'forMs' in time ? this.#sleeper.for(time.forMs) : this.#sleeper.until(time.untilMs);
  }
}

function hasCode(cause: unknown, code: RaftErrorCode): boolean {
  return cause instanceof RaftError && cause.code === code;
}
