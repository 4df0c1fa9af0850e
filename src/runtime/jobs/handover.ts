import { systemClock } from '../clock.ts';
import { warnOnExit } from '../process/exit-warnings.ts';
import type { RunningJobs } from './running-jobs.ts';
import type { JobOwner, JobRunnerOptions } from './types.ts';

type HandoverOwner = Pick<JobOwner, 'label' | 'warn'>;

/**
 * One planned handover. Concurrent `resign()`, `removePeer()` and `stop()` calls share one handover, and
 * therefore one `handoverMs` deadline.
 */
export class Handover {
  /** Resolves when all jobs have ended, or after `handoverMs`. See also `onCrash`. */
  readonly drained: Promise<void>;
  /** True until `drained` resolves. Read-only outside this class. */
  isDraining = true;
  readonly #running: RunningJobs;
  /** Ends the ordinary wait for the jobs. */
  readonly #crash = new AbortController();
  #crashWait: Promise<unknown> | null = null;
  readonly #options: JobRunnerOptions;
  #transfers = 0;
  #onLastTransfer: () => void = () => {};

  constructor(running: RunningJobs, owner: HandoverOwner, options: JobRunnerOptions) {
    this.#running = running;
    this.#options = options;
    this.drained = this.#drain(owner);
  }

  /** Replaces the wait for the jobs with one of `waitMs`, from which no job is exempt. Idempotent. */
  onCrash(waitMs: number): void {
    this.#crashWait ??= this.#running.drainAll(waitMs);
    this.#crash.abort();
  }

  /**
   * The number of calls that are transferring leadership, including calls that are still waiting for the jobs
   * to end.
   */
  get transfers(): number {
    return this.#transfers;
  }

  beginTransfer(): void {
    this.#transfers++;
  }

  endTransfer(): void {
    if (--this.#transfers === 0) this.#onLastTransfer();
  }

  /**
   * Waits for the jobs, and then for pending transfers. The wait for transfers is limited to one election
   * timeout, so that a stalled disk cannot block a stop.
   */
  async finished(): Promise<void> {
    const { clock, timing } = this.#options;
    await this.drained;
    if (this.#transfers === 0) return;
    await new Promise<void>((resolve) => {
      const cancelTimer = clock.setTimer(resolve, timing.leaderTimeoutMs);
      this.#onLastTransfer = () => {
        cancelTimer();
        resolve();
      };
    });
  }

  /**
   * Waits for the jobs. A schedule must record that the handover interrupted its run, or the run would count
   * as a crash. Schedules therefore get one heartbeat interval to do so, even if `handoverMs` is shorter.
   */
  async #drain(owner: HandoverOwner): Promise<void> {
    const { handoverMs, timing } = this.#options;
    await this.#waitForJobs(owner);
    if (handoverMs < timing.heartbeatMs)
      await this.#running.drainHolds(timing.heartbeatMs - handoverMs, this.#crash.signal);
    if (this.#crashWait !== null) await this.#crashWait;
    this.isDraining = false;
  }

  async #waitForJobs(owner: HandoverOwner): Promise<void> {
    const running = this.#running;
    const { signal } = this.#crash;
    const { ip, clock, handoverMs } = this.#options;
    if (handoverMs === 0) return;
    if (!running.isDrained) {
      // Enable the exit warning only when the real clock is in use, because a simulation may abandon its
      // nodes at any point.
      const cancelExitWarning = clock === systemClock ? warnOnExit(owner.label?.() ?? ip) : null;
      const isDrained = await running.drain(handoverMs, signal);
      cancelExitWarning?.();
      if (signal.aborted) return;
      if (!isDrained)
        owner.warn('SLOW_JOB', running.awaitsJob ? slowJobText(handoverMs) : slowStateText(handoverMs));
    }
    running.skipExempt(() => owner.warn('JOB_NOT_AWAITED', NOT_AWAITED));
  }
}

/** How to keep a scheduled run from overlapping with its retry. */
export const OVERLAP_REMEDY: string =
  'make the job throw when the signal is aborted, or use a run lease (the default; see runLeaseMs)';

function slowJobText(handoverMs: number): string {
  return `a job is still running ${handoverMs} ms into a handover and may overlap with the next leader's job. A job must end when its signal is aborted, not on leaderLost, which is emitted only after this wait. If it needs more time, raise handoverMs. For a scheduled run, ${OVERLAP_REMEDY}`;
}

function slowStateText(handoverMs: number): string {
  return `a schedule has not stored its state ${handoverMs} ms into a handover, so the next leader may repeat its last run. Check whether the schedule's record or the registry is slow or unavailable`;
}

const NOT_AWAITED =
  "a handover did not wait for a job, because it was requested from that job's async context. The job is still running and may overlap with the next leader's job. If the job made the call, make it the last step. In an unhandledRejection or uncaughtException handler, call stop({ crashed: true }). Elsewhere, as in a route of a server that the job started, wrap the call: outsideJob(() => raft.stop())";
