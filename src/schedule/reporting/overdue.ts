import { REPEAT_MS } from '../../runtime/jobs/idle-warnings.ts';
import { reasonOf } from '../../runtime/reason.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { Registration } from '../registration.ts';
import type { State } from '../state/state.ts';
import { iso } from './reports.ts';
import { unreadableOf } from './status.ts';
import type { Election, OverdueMemory, Suspicion } from './suspicion.ts';

/**
 * Losing a leader and electing one each restart the wait for a run, but only this many times. Otherwise leaders that
 * replace each other faster than they can start the run would hide it forever.
 */
const MAX_RESTARTS = 4;

/** How long after its due time a run is first suspected, as a share of `failoverMs`. */
const FIRST_CHECK = 1 / 4;

const STILL_RUNNING = 'the previous run has not ended';

/** A run that the leader should start at `fromMs` or later. */
interface Due {
  readonly scheduledAtMs: number;
  readonly fromMs: number;
}

/** What this node knows about why a due run has to wait. */
export interface Obstacles {
  /** Whether this node is the leader and waits for an attempt to end. */
  readonly isBlocked: boolean;
  /** Whether this node is itself still calling the job. */
  readonly hasCall: boolean;
}

/**
 * Reports a due run that does not start. The check is active on nodes that cannot start the run themselves:
 * on followers, and on a leader whose previous run has not ended. Only a follower can notice that the leader
 * lacks the schedule. A lasting lack of a leader is not reported, because `NO_LEADER` covers that case.
 * The warning is repeated for as long as the run waits.
 */
export class OverdueWatch {
  readonly #schedule: Registration;
  #memory: OverdueMemory = { suspicion: null };
  /** The `since` of the last suspicion that this watch has reported, and when to repeat that report. */
  #reported: { readonly since: number; readonly repeatAt: number } | null = null;

  constructor(schedule: Registration) {
    this.#schedule = schedule;
  }

  get memory(): OverdueMemory {
    return this.#memory;
  }

  /** Continues the wait of another watch. Otherwise frequent reloads would hide a run that hangs. */
  continueFrom(memory: OverdueMemory): void {
    this.#memory = memory;
  }

  /** Call this method when this node is free to start the next run itself. It may still lose leadership first. */
  onOwnTurn(): void {
    if (this.#isReported) this.#memory.suspicion = null;
    this.#updateSuspicion(false);
  }

  /**
   * Reports the next run if it is overdue.
   * @param refresh reads the state, because the copy in this process may be stale
   * @returns the wall-clock time at which to check again, unless the state changes
   */
  async check(obstacles: Obstacles, refresh: () => Promise<unknown>): Promise<number> {
    const { clock, runLeaseMs, reports } = this.#schedule;
    const { isBlocked } = obstacles;
    const untilMs = this.#updateSuspicion(isBlocked);
    const { suspicion } = this.#memory;
    if (!this.#isReported) reports.onTime();
    if (suspicion === null || clock.now() < this.#reportAt(suspicion)) return untilMs;
    if (!suspicion.hasLeader && suspicion.changes <= MAX_RESTARTS) return untilMs;
    const reason = await refresh().then(
      () => reasonFor(suspicion, obstacles, runLeaseMs),
      (cause) => `this node cannot read its state, so the leader may have started it: ${reasonOf(cause)}`,
    );
    const nextMs = this.#updateSuspicion(isBlocked);
    if (this.#memory.suspicion?.since !== suspicion.since) return nextMs;
    this.#reported = { since: suspicion.since, repeatAt: clock.now() + REPEAT_MS };
    reports.delayed('SCHEDULE_OVERDUE', describeDelay(suspicion.scheduledAtMs, reason));
    return Math.min(nextMs, clock.wallNow() + REPEAT_MS);
  }

  get #isReported(): boolean {
    return this.#reported !== null && this.#memory.suspicion?.since === this.#reported.since;
  }

  /** Returns when the next warning about a suspicion is due, on the monotonic clock. */
  #reportAt({ since }: Suspicion): number {
    return this.#reported?.since === since ? this.#reported.repeatAt : since + this.#schedule.failoverMs;
  }

  /** Updates which run is suspected of being overdue, and returns the wall-clock time of the next check. */
  #updateSuspicion(isBlocked: boolean): number {
    const { clock, failoverMs, runLeaseMs, seen, leaderTerm, latestTerm } = this.#schedule;
    const now = clock.wallNow();
    const term = leaderTerm();
    const due = this.#due(seen.state, term, isBlocked);
    const known = this.#memory.suspicion;
    this.#memory.suspicion = null;
    if (due === null) return now + failoverMs;
    // Check slightly after the due time, so that a run that starts on time causes no extra wakeup on
    // followers.
    const checkMs = due.fromMs + failoverMs * FIRST_CHECK;
    if (now < checkMs) return checkMs;
    const { scheduledAtMs } = due;
    const attempt = seen.state.run?.attempt;
    const isRunning = runLeaseMs !== undefined && seen.state.run?.result === 'running';
    const isSame =
      known?.scheduledAtMs === scheduledAtMs && known.isRunning === isRunning && known.attempt === attempt;
    const election = { term: latestTerm(), hasLeader: term !== null };
    this.#memory.suspicion = isSame
      ? afterElection(known, election, clock.now())
      : { scheduledAtMs, attempt, isRunning, ...election, changes: 0, since: clock.now() };
    const leftMs = this.#reportAt(this.#memory.suspicion) - clock.now();
    return now + (leftMs > 0 ? Math.min(Math.ceil(leftMs), failoverMs) : failoverMs);
  }

  /**
   * Returns the next run that the leader should start. Returns null on a follower while the leader is running
   * an attempt, because that leader reports its own delays. Returns null on a standby too, because the live stack
   * may have other schedules.
   */
  #due({ run, requestedRunAtMs }: State, term: number | null, isBlocked: boolean): Due | null {
    if (this.#schedule.activation.isStandby) return null;
    if (run?.result === 'running' && !isBlocked) {
      const isAbandoned = run.term !== undefined && run.term !== term;
      if (!isAbandoned) return null;
      // An attempt with a run lease outlives its term, so only the next run can be overdue.
      if (this.#schedule.runLeaseMs === undefined) return { scheduledAtMs: run.scheduledAtMs, fromMs: 0 };
    }
    if (run !== null && run.retryAtMs !== null)
      return { scheduledAtMs: run.scheduledAtMs, fromMs: run.retryAtMs };
    if (requestedRunAtMs !== undefined) return { scheduledAtMs: requestedRunAtMs, fromMs: 0 };
    const tick = this.#schedule.seen.nextDueMs;
    return { scheduledAtMs: tick, fromMs: tick };
  }
}

/**
 * Returns the fault of a run that has waited too long for a leader, or for an attempt on any instance, judging by the
 * stored times. `OverdueWatch` reports neither on a follower, but an operator may be looking at one.
 */
export function blockedFault(schedule: Registration): JobFault | null {
  const { name, seen, clock, failoverMs, activation, reports, leaderTerm } = schedule;
  const { run, requestedRunAtMs = -Infinity } = seen.state;
  const isRunning = run?.result === 'running';
  if ((!isRunning && leaderTerm() !== null) || activation.isStandby || schedule.isOver()) return null;
  const startedAtMs = run?.startedAtMs ?? 0;
  // The time of a request is stored only if it is for the current time.
  const dueMs = Math.min(seen.nextDueMs, requestedRunAtMs > startedAtMs ? requestedRunAtMs : Infinity);
  const waitedMs = clock.wallNow() - Math.max(dueMs, startedAtMs);
  if (waitedMs < failoverMs * (1 + FIRST_CHECK) || unreadableOf(schedule) !== null) return null;
  return {
    state: 'retrying',
    message: `${reports.subject} ${describeDelay(dueMs, isRunning ? STILL_RUNNING : 'this instance knows of no leader')}`,
    schedule: name,
  };
}

function describeDelay(scheduledAtMs: number, reason: string): string {
  return `is overdue with the run for ${iso(scheduledAtMs)}; ${reason}`;
}

function afterElection(suspicion: Suspicion, { term, hasLeader }: Election, now: number): Suspicion {
  if (suspicion.term === term && suspicion.hasLeader === hasLeader) return suspicion;
  const changed = { ...suspicion, term, hasLeader, changes: suspicion.changes + 1 };
  return changed.changes > MAX_RESTARTS ? changed : { ...changed, since: now };
}

function reasonFor(
  { isRunning, changes }: Suspicion,
  { isBlocked, hasCall }: Obstacles,
  runLeaseMs: number | undefined,
): string {
  if (isRunning && !hasCall)
    return `${STILL_RUNNING}, and the schedule is waiting for another process's run lease. If that process has died, the lease expires after ${runLeaseMs} ms without a renewal (runLeaseMs)`;
  if (isBlocked || isRunning) return STILL_RUNNING;
  if (changes > MAX_RESTARTS)
    return 'the leader keeps changing (see "The leader keeps changing" in troubleshooting.md)';
  return 'the leader lacks this schedule, has another definition of it, or is blocked';
}
