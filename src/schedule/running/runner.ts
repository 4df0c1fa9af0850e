// Runs one schedule. On the leader, each arrow is a compare-and-swap:
//
//    run is due, or runNow() ──> running ──> succeeded
//                                 ^   └────> failed | timedOut | interrupted ──> (no attempts left: wait for the next run)
//                                 └──── after backoff ────┘
//
// If leadership ends after an attempt is recorded but before it starts, the attempt becomes `pending` and
// does not count. A run that an operator cancels gets no further attempt.
//
// Every other due run either completes, or is reported by an event and in `health.jobFaults`:
// - The leader reports failed and skipped runs, and stores their times so that every node's health shows them
//   (`Planner`, `Attempt`).
// - Any node reports a run that does not start (`OverdueWatch`, `AdoptionWatch`).
// - A node whose own attempt hangs reports that attempt (`HungWatch`).
import { RaftError, type RaftErrorCode } from '../../core/errors.ts';
import type { LeaderContext, RunningAttempt, Task, TaskHooks } from '../../runtime/jobs/types.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { ActiveRunner, Registration } from '../registration.ts';
import { AdoptionWatch } from '../reporting/adoption.ts';
import { HungWatch } from '../reporting/hung-watch.ts';
import { OverdueWatch } from '../reporting/overdue.ts';
import type { OverdueMemory } from '../reporting/suspicion.ts';
import { withRecent } from '../state/recent.ts';
import {
  decodeState,
  INITIAL,
  isSameWrite,
  isState,
  type Run,
  randomId,
  type State,
} from '../state/state.ts';
import type { Transition } from '../state/transition.ts';
import { Attempt } from './attempt.ts';
import { Hold } from './hold.ts';
import { Planner } from './planner.ts';
import { renewalIntervalMs } from './run-lease.ts';
import { TakeoverWait } from './takeover-wait.ts';
import { Sleeper } from './timers.ts';

/**
 * The number of consecutive write conflicts at which an error is reported. A smaller number of conflicts is
 * normal around a failover, when the former leader records its result.
 */
const MAX_QUIET_CONFLICTS = 3;

const PREDECESSOR_POLL_MS = 100;

/**
 * How long the runner may wait for an unresponsive database after the node has stopped. The process cannot
 * exit during that wait.
 */
const STOPPED_STEP_MS = 5_000;

const storeDelayMs = (failures: number): number => Math.min(50 * 2 ** (failures - 1), 5_000);

/** The calls to `Runner.#step` that have failed in a row. */
interface Failures {
  count: number;
  readonly since: number;
  /** The first failure for which `stop()` was waiting to store a result. */
  awaitedSince?: number;
  /** Why the last call failed. */
  cause?: unknown;
  hasWarned?: boolean;
}

/**
 * Executes one `schedule` call. All work happens in a single loop, so the job runs in the async context of
 * that call.
 */
export class Runner implements Task, ActiveRunner {
  readonly #schedule: Registration;
  readonly #hooks: TaskHooks;
  readonly #sleeper: Sleeper;
  readonly #overdue: OverdueWatch;
  readonly #hung: HungWatch;
  readonly #adoption: AdoptionWatch;
  readonly #takeover: TakeoverWait;
  readonly #handoverHold: Hold;
  readonly #stopHold: Hold;
  /** Null unless this node is the leader. */
  #planner: Planner | null = null;
  #attempt: Attempt | null = null;
  /** The state that the next write is based on, or null if it has to be read again. */
  #state: State | null = null;
  /** The state that the store last passed to `#onChange`. */
  #announced: State | null = null;
  /**
   * Whether this runner may call the job. False while an earlier `schedule` call with the same name may still
   * be running its job.
   */
  #hasTurn = false;
  #isWriting = false;
  #failures: Failures | null = null;
  /**
   * Whether this node, after losing leadership, has stopped trying to store the result of its job attempt.
   * The node tries to store the result again if it is re-elected. See `#hasLateWork` for what continues.
   */
  #hasGivenUp = false;
  #isInStep = false;
  #cancelStepLimit: (() => void) | null = null;

  constructor(schedule: Registration, hooks: TaskHooks) {
    this.#schedule = schedule;
    this.#hooks = hooks;
    this.#sleeper = new Sleeper(schedule.clock, schedule.shared.timer, schedule.shared.pacer);
    this.#overdue = new OverdueWatch(schedule);
    this.#adoption = new AdoptionWatch(schedule);
    this.#hung = new HungWatch(schedule, hooks.options.handoverMs);
    this.#takeover = new TakeoverWait(schedule);
    this.#handoverHold = new Hold(hooks.running);
    this.#stopHold = new Hold({ hold: () => schedule.leaseTerms.runs.hold(schedule.reports.subject) });
  }

  /**
   * Runs the schedule until it is closed. Errors are reported instead of thrown, because a rejection would
   * end the `schedule` call.
   */
  async run(): Promise<void> {
    const { name, signal, shared, store } = this.#schedule;
    // Listen on a derived signal: Node warns about more than ten listeners, and many schedules may share one
    // signal.
    const cancelled = signal && AbortSignal.any([signal]);
    const close = (): void => this.close();
    if (signal?.aborted === true) return;
    cancelled?.addEventListener('abort', close);
    store.watch((value) => this.#onChange(value));
    // Wait for any aborted schedule of the same name, because its job may still be running.
    while (!this.#isClosed && shared.runners.has(name)) {
      this.#sleeper.reset();
      await this.#sleep({ forMs: PREDECESSOR_POLL_MS });
      await this.#watchPredecessor();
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
    this.#attempt?.keepResult();
    this.#sleeper.wake();
  }

  close(): void {
    this.#schedule.end();
    this.#sleeper.wakeNow();
    this.#attempt?.checkLeadership();
    this.#attempt?.interrupt(this.#schedule.signal?.reason, true);
    this.#limitStep();
    const run = this.#attempt?.leasedRun;
    if (this.#hooks.isRunning()) return;
    if (run) this.#schedule.reports.stopWaits(run, this.#schedule.timeoutMs);
    this.#watchStopHold();
    // The process may exit as soon as `stop()` resolves, so an event can no longer wait for the store.
    this.#attempt?.announce(this.#schedule.seen.state);
  }

  /**
   * Describes the hung job that blocks this schedule, or returns null if there is none.
   *
   * The application can call `schedule` more than once with the same name. Only the most recent of those
   * schedules reports the hung job, even if an earlier schedule started the job. The earlier schedules return
   * null.
   */
  fault(): JobFault | null {
    if (this.isIdle) return null;
    const { name, shared } = this.#schedule;
    const fault = shared.runners.get(name)?.hungFault ?? null;
    return shared.registrations.get(name) === this.#schedule ? fault : null;
  }

  runFault(): JobFault | null {
    const { reports, seen } = this.#schedule;
    return this.#isClosed || this.fault() !== null ? null : reports.fault(seen.state);
  }

  runningAttempt(): RunningAttempt | null {
    return this.#attempt?.running ?? null;
  }

  get isIdle(): boolean {
    return this.#hasTurn && this.#attempt === null;
  }

  get subject(): string {
    return this.#schedule.reports.subject;
  }

  get hungFault(): JobFault | null {
    return this.#attempt?.fault ?? null;
  }

  get overdueMemory(): OverdueMemory {
    return this.#overdue.memory;
  }

  abandonIfDue(): number {
    return this.#attempt?.abandonIfDue() ?? Infinity;
  }

  get #isClosed(): boolean {
    return this.#schedule.isOver();
  }

  get #leader(): LeaderContext | null {
    return this.#isClosed ? null : this.#hooks.leadership();
  }

  /**
   * Whether a result still has to be recorded. Results are recorded even after leadership ends, so that the
   * next leader does not repeat a finished run.
   */
  get #hasUnsaved(): boolean {
    const { needsRead } = this.#schedule.inDoubt;
    return !this.#hasGivenUp && (needsRead || (this.#attempt?.unsaved ?? null) !== null);
  }

  /**
   * Whether a write in doubt has taken effect, a claim has yet to be given back, or a result is left from before a
   * restart. This work continues after the runner has given up, or the attempt would count as a crash. It ends when
   * the schedule does.
   */
  get #hasLateWork(): boolean {
    const { inDoubt, kept } = this.#schedule;
    const hasWork = inDoubt.stored !== null || this.#attempt?.unsaved?.result === 'pending' || kept.isPending;
    return hasWork && !this.#isClosed;
  }

  /** Reports the runs that are waiting for the job of an earlier `schedule` call, which no longer reports them. */
  async #watchPredecessor(): Promise<void> {
    const predecessor = this.#schedule.shared.runners.get(this.#schedule.name);
    if (predecessor === undefined || this.#isClosed) return;
    // The predecessor sets no timer once its node has stopped, even if the node has started again since.
    predecessor.abandonIfDue();
    this.#overdue.continueFrom(predecessor.overdueMemory);
    // Rely on the watched copy. A read could outlast `stop()`, because the predecessor keeps the store open.
    const peek = async (): Promise<unknown> => this.#schedule.store.peek();
    await this.#overdue.check({ isBlocked: this.#leader !== null, hasCall: true }, peek);
  }

  async #tryStep(): Promise<void> {
    this.#sleeper.reset();
    this.#isInStep = true;
    this.#limitStep();
    try {
      const untilMs = await this.#step();
      this.#endStep();
      this.#failures = null;
      this.#updateHolds();
      await (untilMs === null ? this.#schedule.shared.pacer.turn() : this.#sleep({ untilMs }));
    } catch (cause) {
      this.#endStep();
      await this.#backOff(cause);
    }
  }

  /**
   * After the node has stopped, limits how long the runner waits for the store. Closing the store makes its
   * pending calls reject with `NOT_RUNNING`. A leased attempt has its own limit, in `#backOff`.
   */
  #limitStep(): void {
    if (this.#attempt?.isLeased === true) return;
    const { clock, store } = this.#schedule;
    if (this.#isInStep && this.#isClosed && !this.#hooks.isRunning())
      this.#cancelStepLimit ??= clock.setTimer(() => store.close(), STOPPED_STEP_MS);
  }

  #endStep(): void {
    this.#isInStep = false;
    this.#cancelStepLimit?.();
    this.#cancelStepLimit = null;
  }

  /**
   * Makes one state transition and returns null. If there is nothing to do, returns the wall-clock time to
   * sleep until. The first of these exits that applies ends the step:
   *
   * 1. A follower with nothing to store or renew only watches. This comes before the read, to save a query.
   *    If it has only late work, it watches and then goes on, because that work can fail for a whole outage.
   * 2. The state was deleted under an attempt of this leader, or one with a run lease: store the attempt again.
   *    Exit 3 would otherwise find no run to update, and drop its result.
   * 3. A write in doubt took effect, or the attempt has an update or a renewal: record it. This comes before
   *    exit 4, because a former leader must still store its result, or the next leader repeats the run.
   * 4. A former leader has nothing left to store. A write in doubt can still take effect, but nothing waits for it.
   * 5. The job is still running, here or under another instance's run lease: watch it. The planner would take
   *    it for a crashed attempt, and retry it.
   * 6. Nothing is due: sleep. After a store failure, step once more first, which clears the fault.
   * 7. Write what the planner chose, unless leadership changed while it was planning.
   */
  async #step(): Promise<number | null> {
    const planner = this.#currentPlanner();
    if (planner === null && !this.#hasUnsaved && !this.#attempt?.needsRenewal) {
      const untilMs = await this.#watch(false);
      if (!this.#hasLateWork) return untilMs;
    }
    const state = this.#state ?? (await this.#read());
    if (await this.#restoreAttempt(planner, state)) return null;
    if (await this.#recordAttempt(state)) return null;
    if (planner === null) {
      this.#schedule.inDoubt.needsRead = false;
      return null;
    }
    if (this.#attempt !== null) return this.#watch(true);
    // Observe `state` again, because this process may have seen another version in the meantime.
    // The next write replaces `state`, so the write must be planned from `state`.
    this.#observe(state);
    const leasedMs = this.#takeover.check(true);
    if (leasedMs > 0) return this.#watch(true, leasedMs);
    this.#overdue.onOwnTurn();
    if (this.#failures === null) this.#schedule.reports.onTime();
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

  /**
   * Stores the current attempt again if the state was deleted while it ran. Returns whether it wrote
   * anything.
   */
  async #restoreAttempt(planner: Planner | null, state: State): Promise<boolean> {
    const attempt = this.#attempt;
    if (attempt?.ownsRun(planner?.leader) !== true) return false;
    this.#observe(state);
    const next = attempt.restore(state);
    if (next !== null) await this.#write(next);
    return next !== null;
  }

  /**
   * Records the progress of the attempt. An earlier write may have taken effect even though it failed. If
   * this instance has seen it in the state, this method handles that write as a success. Otherwise it stores
   * any unsaved update, renewal or kept result. Returns false if there was nothing to do.
   */
  async #recordAttempt(state: State): Promise<boolean> {
    const attempt = this.#attempt;
    const { inDoubt, kept } = this.#schedule;
    const { stored } = inDoubt;
    if (stored !== null) {
      await this.#onWritten(stored, state.run?.attemptId !== stored.claim?.attemptId);
      return true;
    }
    const next =
      attempt === null ? kept.save(state, this.#schedule) : (attempt.save(state) ?? attempt.renew(state));
    if (next === null && this.#schedule.seen.resetAtMs !== null) attempt?.onStateDeleted();
    if (next !== null) await this.#write(next);
    else {
      attempt?.onSaved();
      if (attempt?.isSettled === true) this.#attempt = null;
    }
    return next !== null;
  }

  async #watch(isBlocked: boolean, maxMs: number = Infinity): Promise<number | null> {
    const { clock } = this.#schedule;
    const abandonMs = this.abandonIfDue();
    if (this.#isClosed && this.#attempt?.isSettled !== false) return null;
    // Set no timer unless the node is running, because a timer would keep the process alive.
    if (!this.#hooks.isRunning()) return Infinity;
    if (!this.#isClosed) this.#adoption.check();
    const wait = { isBlocked, hasCall: this.#attempt !== null };
    const untilMs = this.#isClosed ? Infinity : await this.#overdue.check(wait, () => this.#read());
    const hungMs = this.#hung.check(this.#attempt, this.#hooks.leadership() !== null);
    // Poll for the end of a leased attempt's term, because a replica is not woken by every election.
    const termMs =
      this.#takeover.check(false) === Infinity ? this.#hooks.options.timing.leaderTimeoutMs : Infinity;
    return Math.min(untilMs, clock.wallNow() + Math.ceil(Math.min(hungMs, abandonMs, termMs, maxMs)));
  }

  async #read(): Promise<State> {
    this.#state = this.#announced = null;
    const state = decodeState(await this.#schedule.store.read());
    this.#observe(state);
    this.#planner?.onRead(state);
    // Do not cache the result if `#onChange` received a different version during the read, because that
    // version may be newer.
    if (isSameWrite(this.#announced ?? state, state)) this.#state = state;
    // Yield to the pacer, because thousands of reads can complete at once.
    await this.#schedule.shared.pacer.turn();
    return state;
  }

  #observe(state: State): void {
    this.#schedule.seen.observe(state, this.#planner?.hasSeenAll === true);
    this.#schedule.inDoubt.observe(state);
    this.#schedule.startupRun?.observe(state);
    this.#attempt?.observe(state);
    this.#schedule.reports.observe(state);
  }

  async #write(next: Transition): Promise<void> {
    const { currentHistoryMode, instance, inDoubt, seen } = this.#schedule;
    const own = next.claim === undefined ? (this.#attempt?.notesOn(next.state.run) ?? null) : { instance };
    const state = withRecent({ ...next.state, writeId: randomId() }, currentHistoryMode(), own);
    const write = { ...next, state };
    // Set `#state` before writing, so that `#onChange` recognizes this write. If someone else's write
    // follows, `#onChange` clears `#state`.
    this.#state = write.state;
    this.#isWriting = true;
    this.#updateHolds();
    try {
      await this.#schedule.store.write(write.state);
      await this.#onWritten(write);
    } catch (cause) {
      this.#state = null;
      if (!hasCode(cause, 'CONFLICT')) inDoubt.add(write);
      // The store may have announced the write before it failed, and will not announce it again.
      inDoubt.observe(seen.state);
      throw cause;
    } finally {
      this.#isWriting = false;
    }
  }

  /** @param isReplaced whether the state has lost the claim since, for example to a former leader's late success */
  async #onWritten({ report, claim }: Transition, isReplaced: boolean = false): Promise<void> {
    report?.();
    if (claim !== undefined) await this.#start(claim, isReplaced);
    this.#schedule.inDoubt.clear();
  }

  async #start(claim: Run, isReplaced: boolean): Promise<void> {
    const schedule = this.#schedule;
    // Wait for the pacer before starting the run. One commit can release thousands of runs at once, and
    // starting them all in one event loop turn would let the lease expire.
    await schedule.shared.pacer.turn();
    const leader = this.#leader;
    const onChange = (): void => {
      this.#hasGivenUp = false;
      this.#updateHolds();
      this.#sleeper.wake();
    };
    this.#attempt = new Attempt(claim, { schedule, hooks: this.#hooks, onChange });
    this.#hooks.onActive();
    this.#attempt.observe(schedule.seen.state);
    if (leader !== null && leader.fencingToken === claim.term && !this.#attempt.isCanceled && !isReplaced)
      this.#attempt.start(leader);
    else this.#attempt.giveBack();
  }

  /** Wakes the loop if someone else, such as an operator, has changed the state. */
  #onChange(value: unknown): void {
    const state = value === undefined ? INITIAL : value;
    if (isState(state)) {
      this.#announced = state;
      this.#observe(state);
      if (this.#state !== null && isSameWrite(this.#state, state)) {
        // Keep the stored copy, because the store may have shortened its history.
        this.#state = state;
        return;
      }
    }
    this.#state = null;
    this.#sleeper.wake();
  }

  async #backOff(cause: unknown): Promise<void> {
    const { clock, reports, seen, leaseTerms, runLeaseMs = Infinity } = this.#schedule;
    this.#failures ??= { count: 0, since: clock.now() };
    const failures = this.#failures;
    const count = ++failures.count;
    failures.cause = cause;
    if (this.#awaitedResult !== null) failures.awaitedSince ??= clock.now();
    const isQuiet = hasCode(cause, 'CONFLICT') && count < MAX_QUIET_CONFLICTS;
    const attempt = this.#attempt;
    // Retry a leased attempt's writes often, or the backoff would use up what an outage leaves of the lease.
    const forMs = Math.min(
      storeDelayMs(count),
      attempt?.isLeased ? renewalIntervalMs(runLeaseMs) / 4 : Infinity,
    );
    if (!isQuiet) attempt?.announce(seen.state);
    if (!attempt?.leasedRun) {
      const isHopeless = hasCode(cause, 'NOT_RUNNING') || clock.now() + forMs >= this.#saveDeadline(failures);
      if (this.#planner === null && isHopeless) this.#giveUp(cause);
      if (this.#planner !== null && this.#leader !== null && !isQuiet) reports.stateUnavailable(cause);
    }
    this.#updateHolds();
    if (!isQuiet && clock.now() >= failures.since + leaseTerms.quietMs) {
      const awaited = this.#awaitedResult;
      if (awaited !== null) reports.resultDelaysStop(awaited, cause);
      else failures.hasWarned ||= this.#warnAsHolder(cause);
    }
    if (!this.#hasGivenUp || this.#hasLateWork) await this.#sleep({ forMs });
  }

  /** Warns that a leased attempt cannot renew, or cannot store its result. Returns whether there is such an attempt. */
  #warnAsHolder(cause: unknown): boolean {
    const { reports, leaseTerms } = this.#schedule;
    const attempt = this.#attempt;
    const result = this.#planner === null && this.#hooks.isRunning() ? attempt?.leasedResult : null;
    if (attempt?.leasedRun) reports.renewalFailed(attempt.leasedRun, cause);
    else if (result && !leaseTerms.reportsFailures) reports.resultNotStored(result, cause);
    else return false;
    return true;
  }

  /** The result that `stop()` is waiting to store, or null if there is none. */
  get #awaitedResult(): Run | null {
    const run = this.#attempt?.unsaved ?? null;
    return this.#stopHold.isOn && !this.#hooks.isRunning() ? run : null;
  }

  #watchStopHold(): void {
    this.#schedule.reports.stopWaitsForResult(this.#awaitedResult, this.#failures?.cause);
  }

  /** Returns until when a former leader keeps trying to store a result. */
  #saveDeadline({ since, awaitedSince = Infinity }: Failures): number {
    const { runLeaseMs, leaseTerms } = this.#schedule;
    if (runLeaseMs === undefined || !this.#attempt?.isLeased) return since + this.#hooks.options.handoverMs;
    if (this.#hooks.isRunning()) return Infinity;
    return Math.min(since + runLeaseMs, awaitedSince + leaseTerms.stoppedSaveMs);
  }

  /** Each failure of late work calls this method again, but only the first call reports the result. */
  #giveUp(cause: unknown): void {
    const { inDoubt, kept, reports, seen } = this.#schedule;
    const isRepeat = this.#hasGivenUp;
    this.#hasGivenUp = true;
    inDoubt.needsRead = false;
    this.#attempt?.announce(seen.state);
    // A claim that is in doubt, or was given back, has never called the job.
    const result = this.#attempt?.unsaved?.result ?? 'pending';
    if (result !== 'pending' && !isRepeat) reports.outcomeNotRecorded(cause, kept.isDurable);
  }

  /**
   * Makes a handover wait until all updates to the state are stored, except while a job runs under its run
   * lease, and makes `stop()` wait for the result of such a job. Both already wait for the job function itself.
   */
  #updateHolds(): void {
    const attempt = this.#attempt;
    const isPending = this.#isWriting || this.#hasUnsaved;
    this.#handoverHold.set(isPending && !attempt?.leasedRun);
    this.#stopHold.set(isPending && Boolean(attempt?.leasedResult));
    this.#watchStopHold();
  }

  #sleep(time: { readonly untilMs: number } | { readonly forMs: number }): Promise<void> {
    if ((this.fault() ?? this.runFault()) !== null) this.#hooks.onFault();
    return 'forMs' in time ? this.#sleeper.for(time.forMs) : this.#sleeper.until(time.untilMs);
  }
}

function hasCode(cause: unknown, code: RaftErrorCode): boolean {
  return cause instanceof RaftError && cause.code === code;
}
