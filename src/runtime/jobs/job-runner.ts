import { RaftError, textOf } from '../../core/errors.js';
import type { PeerSnapshot } from '../../core/peer.js';
import type { ResolvedOptions } from '../../node/options.js';
import { notRunning } from '../errors.js';
import { Waiters } from '../waiters.js';
import { anySignal, Leadership } from './lease-signal.js';
import { Jobs } from './running-jobs.js';

/** The argument of the function that `whileLeader` runs. */
export interface LeaderContext {
  /**
   * Aborted the moment this peer no longer leads. `aborted` and `throwIfAborted()` are computed from the lease at the call, so they
   * are right even in the first statement after a pause of the process. `fetch`, timers and signals derived from this one notice it
   * only by its event, a little later.
   */
  readonly signal: AbortSignal;
  /** The term of this leadership. Send it with each write, so that the receiver can refuse writes of an older leader. */
  readonly fencingToken: number;
}

/** Options of a call that waits. Abort `signal` to stop waiting. */
export interface WaitOptions {
  readonly signal?: AbortSignal;
}

export interface JobOptions extends WaitOptions {
  /**
   * What happens if the job throws while its process leads. `false`: another process takes over, and `whileLeader` rejects. `true`:
   * another process takes over, and an `error` event (`JOB_FAILED`) reports why. This process does not lead again for 2 L, then 4 L,
   * up to 20 L; when it leads again, it runs the job again. @default false
   */
  readonly retry?: boolean;
}

export interface LeadingPeer {
  /** Whether this peer leads, computed from the lease. If not, it calls `Leading.over`. */
  isLeader(): boolean;
  leaseLeftMs(): number;
  /** Hands leadership to another peer, once its jobs have ended. */
  resign(): Promise<unknown>;
  /** Gives up leadership, and does not lead again for `ms`. */
  standBack(ms: number): Promise<void>;
  emit(name: 'error', error: RaftError): unknown;
  warn(code: 'SLOW_JOB', message: string): void;
}

export type LeadingOptions = Pick<ResolvedOptions, 'clock' | 'handoverMs' | 'timing'>;

/** The time from a start of the peer to its next stop. */
class Run {
  isOver = false;
  /** How many planned handovers are under way. */
  handovers = 0;
  /** Why the peer stopped by itself, if it did. */
  error: RaftError | null = null;
  /** The callers that wait for this failure. */
  readonly failure = new Waiters<never>();
}

/**
 * Everything that waits for a leader or for leadership, and the jobs that run while this peer leads.
 *
 * A leadership ends here when the lease does, or earlier: when a planned handover begins. The core then leads on until the jobs have
 * ended, so that no other process starts its own job meanwhile.
 */
export class Leading {
  readonly #peer: LeadingPeer;
  readonly #options: LeadingOptions;
  readonly #jobs: Jobs;
  readonly #leader = new Waiters<PeerSnapshot>();
  readonly #leadership = new Waiters<Leadership>();
  #current: Leadership | null = null;
  #cancelAlarm: () => void = () => {};
  #run = new Run();
  /** Why the last job failed; null after `whileLeader` is called again. A leader without a job reports it. */
  #failure: { readonly cause: unknown } | null = null;

  constructor(peer: LeadingPeer, options: LeadingOptions) {
    this.#peer = peer;
    this.#options = options;
    this.#jobs = new Jobs(options.clock);
  }

  /** Whether a planned handover is under way. Then this peer must not begin anything that only a leader may do. */
  get isHandingOver(): boolean {
    return this.#run.handovers > 0;
  }

  /** There is a new leader; `isOwn` if it is this peer. */
  made(leader: PeerSnapshot, isOwn: boolean): void {
    if (isOwn) {
      this.#current = new Leadership(leader.term, () => this.#peer.isLeader());
      this.#setAlarm();
      this.#leadership.resolveAll(this.#current);
      if (this.#failure !== null) this.#reportIdle(this.#failure.cause);
    }
    this.#leader.resolveAll(leader);
  }

  /** This peer leads no longer; safe to call again. */
  over(): void {
    const over = this.#current;
    this.#current = null;
    this.#cancelAlarm();
    over?.end();
  }

  started(): void {
    if (this.#run.error !== null) this.#run = new Run();
  }

  /** The peer stops, because of `error` if there is one. Ends everything that waits. */
  stopped(error: RaftError | null = null): void {
    this.over();
    const run = this.#run;
    run.isOver = true;
    run.error = error;
    this.#failure = null;
    this.#leadership.rejectAll(error ?? notRunning('node'));
    this.#leader.rejectAll(error ?? notRunning('node'));
    if (error === null) this.#run = new Run();
    // Let jobs finish their step first: many programs exit as soon as `whileLeader` rejects.
    else void this.#jobs.ended(this.#options.handoverMs).then(() => run.failure.rejectAll(error));
  }

  /**
   * Begins a planned handover: aborts the signals of the jobs, and makes `isLeader()` false. Resolves when the jobs have ended, or after
   * `handoverMs`. Only then may the core give up its lease.
   */
  async letGo(): Promise<void> {
    this.#run.handovers++;
    this.over();
    const { handoverMs } = this.#options;
    if ((await this.#jobs.ended(handoverMs)) || handoverMs === 0) return;
    this.#peer.warn(
      'SLOW_JOB',
      `a job of whileLeader still runs ${handoverMs} ms after its signal was aborted, and another process may lead: end the job when its signal is aborted, or raise handoverMs`,
    );
  }

  /** Waits for the jobs to end, then calls `give` to hand over. If that fails, leadership is given up all the same. */
  async handOver<T>(give: () => Promise<T>): Promise<T> {
    const run = this.#run;
    await this.letGo();
    try {
      return await give();
    } catch (error) {
      await this.#peer.standBack(0);
      throw error;
    } finally {
      run.handovers--;
    }
  }

  /** Resolves with the next leader. @throws RaftError `ABORTED`, `NOT_RUNNING`, or why the peer stopped by itself */
  async nextLeader(signal?: AbortSignal): Promise<PeerSnapshot> {
    this.#checkRuns();
    return this.#leader.next(signal);
  }

  /** Resolves with the leadership of this peer, at once while it leads. @throws RaftError as `nextLeader` */
  async leadership(signal?: AbortSignal): Promise<LeaderContext> {
    this.#failure = null;
    return this.#nextLeadership(signal);
  }

  /** Runs `job` once for each leadership; see `RaftNode.whileLeader`. */
  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    this.#checkRuns();
    this.#failure = null;
    const run = this.#run;
    await Promise.race([this.#work(job, options), run.failure.next()]);
    if (run.error !== null && options.signal?.aborted !== true) throw run.error;
  }

  async #work(
    job: (context: LeaderContext) => unknown,
    { signal, retry = false }: JobOptions,
  ): Promise<void> {
    const run = this.#run;
    const { clock } = this.#options;
    const { leaderTimeoutMs } = this.#options.timing;
    const longestMs = 20 * leaderTimeoutMs;
    let standBackMs = 2 * leaderTimeoutMs;
    while (!run.isOver && signal?.aborted !== true) {
      const leadership = await this.#nextLeadership(signal).catch(() => null);
      if (leadership === null) return;
      const over = signal === undefined ? leadership.signal : anySignal(leadership.signal, signal);
      const begunAt = clock.now();
      try {
        await this.#jobs.run(() => job({ signal: over, fencingToken: leadership.fencingToken }));
      } catch (cause) {
        if (over.aborted) this.#failedLate(cause, over);
        else if (retry) {
          if (clock.now() - begunAt > longestMs) standBackMs = 2 * leaderTimeoutMs;
          await this.#standBack(cause, standBackMs);
          standBackMs = Math.min(2 * standBackMs, longestMs);
        } else {
          await this.#makeWay(cause);
          throw cause;
        }
      }
      await untilAborted(over);
    }
  }

  /** Skips a leadership that is over already: the process may have been paused since it began. */
  async #nextLeadership(signal: AbortSignal | undefined): Promise<Leadership> {
    for (;;) {
      this.#checkRuns();
      const leads = this.#peer.isLeader();
      const leadership =
        leads && this.#current !== null ? this.#current : await this.#leadership.next(signal);
      if (!leadership.signal.aborted) return leadership;
    }
  }

  #checkRuns(): void {
    if (this.#run.error !== null) throw this.#run.error;
  }

  /** Sets a timer for the lease alone, so that no save, no message and no listener can delay its end. */
  #setAlarm(): void {
    const { clock, timing } = this.#options;
    // The lease of a single voter has no end, but gets one when a second voter joins.
    const waitMs = Math.min(this.#peer.leaseLeftMs(), timing.leaderTimeoutMs);
    this.#cancelAlarm = clock.setTimer(() => {
      if (this.#peer.isLeader()) this.#setAlarm();
    }, waitMs);
  }

  #failedLate(cause: unknown, signal: AbortSignal): void {
    const isAbort = cause instanceof Error && cause.name === 'AbortError';
    if (isAbort || cause === signal.reason) return;
    const message = `the job of whileLeader failed after its leadership: ${textOf(cause)}`;
    this.#peer.emit('error', new RaftError('LISTENER_FAILED', message, { cause }));
  }

  async #standBack(cause: unknown, ms: number): Promise<void> {
    const message = `the job of whileLeader failed: ${textOf(cause)}; this process stands back for ${ms} ms, then it may lead and run the job again`;
    this.#peer.emit('error', new RaftError('JOB_FAILED', message, { cause }));
    await this.handOver(() => this.#peer.standBack(ms)).catch(() => {});
  }

  /** Lets another process do the work. If there is none, this peer goes on leading, and reports that nobody works. */
  async #makeWay(cause: unknown): Promise<void> {
    this.#failure = { cause };
    await this.#peer.resign().catch(() => {});
    if (this.#peer.isLeader()) this.#reportIdle(cause);
  }

  #reportIdle(cause: unknown): void {
    const message = `this process leads without working, because its job of whileLeader has failed: ${textOf(cause)}; call whileLeader again, for example with retry: true, or end the process`;
    this.#peer.emit('error', new RaftError('JOB_FAILED', message, { cause }));
  }
}

function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', () => resolve());
  });
}
