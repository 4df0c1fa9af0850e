// A file store's calls wait in libuv's thread pool, behind the service's own work. raftbeat only warns of that,
// because both ways around the pool are worse. Synchronous calls would block the service on a stalled volume. A
// worker thread costs every node 10 MB, leaks a thread per Jest file and bypasses mocks of `fs`. In that thread, a
// stalled sync also delays the lock's heartbeat, which can lose an acknowledged write.
import type { Timing } from '../../core/timing.ts';
import { type Clock, systemClock } from '../clock.ts';
import { JITTER_MS, QUIET_MS } from './event-loop.ts';
import type { RaftWarning } from './warnings.ts';

/** A task may wait this part of the election timeout. Each save of an election makes up to nine calls in a row. */
const TOLERATED_SHARE = 1 / 25;

/** Shorter election timeouts are sampled like this one, which limits idle CPU and ignores short bursts. */
const MIN_SAMPLING_SCALE_MS = 5_000;

/**
 * A full pool has a free thread for a moment whenever one of the service's tasks ends. The next task of a sample
 * therefore waits this long before it is submitted, and only several quick tasks show that the queue is gone.
 */
const TASK_GAP_MS = 5;
const QUICK_TASKS_TO_END = 4;

interface Owner {
  readonly clock: Clock;
  readonly timing: Timing;
  readonly store: { readonly durable: boolean };
}

/**
 * Monitors the pool for a node or host that has a durable store. Call this before the store opens, which also
 * waits for the pool. Returns a function that ends the monitoring.
 */
export function monitorThreadPool(
  { clock, timing, store }: Owner,
  warn: (warning: RaftWarning) => void,
): () => void {
  const pool = store.durable && clock === systemClock ? findThreadPool() : null;
  if (pool === null) return () => {};
  const monitor = new ThreadPoolMonitor(clock, pool, timing, (message) =>
    warn({ code: 'THREAD_POOL_DELAY', message }),
  );
  return () => monitor.stop();
}

/** What the monitor needs from the platform. */
export interface ThreadPool {
  /** Runs a trivial task in the pool. */
  runTask(): Promise<unknown>;
  /** Monotonic time in ms, from a source that fake timers leave alone. */
  realNow(): number;
}

interface Platform {
  readonly crypto?: {
    readonly subtle?: { digest(algorithm: string, data: Uint8Array<ArrayBuffer>): Promise<unknown> };
  };
  readonly process?: { uptime?(): number };
}

/** Returns null on a platform that has no such pool, such as a browser. */
export function findThreadPool({ crypto, process }: Platform = globalThis as Platform): ThreadPool | null {
  const subtle = crypto?.subtle;
  const uptime = process?.uptime?.bind(process);
  if (subtle === undefined || uptime === undefined) return null;
  // Bun hashes fewer than 64 bytes inline, without the pool.
  const data = new Uint8Array(64);
  return {
    // A file call would blame the pool for a slow disk, and tracers would record it as a span.
    runTask: async () => subtle.digest('SHA-256', data),
    realNow: () => 1_000 * uptime(),
  };
}

/** A series of tasks, only one of which is in the pool at a time. */
interface Sample {
  /** How many timer ticks have found one of the tasks still waiting. */
  ticks: number;
  /** The longest wait of a task that has ended. */
  longestMs: number;
  quickTasksInRow: number;
}

interface Task {
  readonly submittedAt: number;
  hasEnded: boolean;
}

/**
 * Detects a queue in the thread pool that would slow the store's saves enough to endanger an election.
 *
 * A sample ends at once if its first task is quick, so an idle pool gets one task per interval. The monitor warns
 * when the tasks of a sample have waited for half an election timeout in all. It counts timer ticks instead of
 * elapsed time, which would blame the pool for a paused process or a slow event loop.
 */
export class ThreadPoolMonitor {
  readonly #clock: Clock;
  readonly #pool: ThreadPool;
  readonly #warn: (message: string) => void;
  readonly #intervalMs: number;
  /** A task that ends before its first tick is quick. */
  readonly #tickMs: number;
  readonly #ticksToWarn: number;
  #cancel: () => void = () => {};
  #isStopped = false;
  #warnedAt = -Infinity;

  constructor(clock: Clock, pool: ThreadPool, { leaderTimeoutMs }: Timing, warn: (message: string) => void) {
    this.#clock = clock;
    this.#pool = pool;
    this.#warn = warn;
    const scaleMs = Math.max(leaderTimeoutMs, MIN_SAMPLING_SCALE_MS);
    // The interval and the ticks add up to less than the timeout, after which a full pool can cost a scheduled run.
    this.#intervalMs = Math.ceil(0.4 * scaleMs);
    this.#tickMs = Math.max(JITTER_MS, Math.ceil(TOLERATED_SHARE * leaderTimeoutMs));
    this.#ticksToWarn = Math.floor((0.5 * scaleMs) / this.#tickMs);
    this.#scheduleSample();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #scheduleSample(): void {
    this.#scheduleTask({ ticks: 0, longestMs: 0, quickTasksInRow: 0 }, this.#intervalMs);
  }

  #scheduleTask(sample: Sample, delayMs: number): void {
    this.#cancel = this.#clock.setTimer(() => void this.#timeTask(sample), delayMs);
  }

  async #timeTask(sample: Sample): Promise<void> {
    const earlierTicks = sample.ticks;
    const task: Task = { submittedAt: this.#clock.now(), hasEnded: false };
    this.#scheduleTick(sample, task);
    // Only the wait matters, and a failed task must not end the process.
    await this.#pool.runTask().catch(() => {});
    task.hasEnded = true;
    if (this.#isStopped) return;
    this.#cancel();
    sample.longestMs = this.#longestWaitMs(sample, task);
    sample.quickTasksInRow = sample.ticks > earlierTicks ? 0 : sample.quickTasksInRow + 1;
    const hasQueue = sample.ticks > 0 && sample.quickTasksInRow < QUICK_TASKS_TO_END;
    if (hasQueue && sample.ticks < this.#ticksToWarn) this.#scheduleTask(sample, TASK_GAP_MS);
    else this.#scheduleSample();
  }

  #scheduleTick(sample: Sample, task: Task): void {
    const scheduledAt = this.#pool.realNow();
    const tick = async (): Promise<void> => {
      // Fake timers give the task no chance to end. They fire early, or while the test blocks the event loop. In
      // the second case, this await lasts until the test yields.
      await Promise.resolve();
      const isEarly = this.#pool.realNow() - scheduledAt < this.#tickMs / 2;
      if (this.#isStopped || task.hasEnded || isEarly) return;
      this.#scheduleTick(sample, task);
      if (++sample.ticks >= this.#ticksToWarn) this.#report(this.#longestWaitMs(sample, task));
    };
    // After a blocked event loop, the timer fires before the result of a task that ended long ago is read.
    this.#cancel = this.#clock.setTimer(() => this.#clock.afterMail(() => void tick()), this.#tickMs);
  }

  #longestWaitMs(sample: Sample, task: Task): number {
    return Math.max(sample.longestMs, Math.round(this.#clock.now() - task.submittedAt));
  }

  #report(waitMs: number): void {
    const now = this.#clock.now();
    if (now - this.#warnedAt < QUIET_MS) return;
    this.#warnedAt = now;
    this.#warn(
      `Node's thread pool is busy, and a task has waited ${waitMs} ms for a thread. A file store's saves wait there too, which can delay or prevent elections ` +
        'and skip or repeat scheduled runs that use the registry. Limit how many sharp, bcrypt, zlib or file tasks run at once, or start Node with UV_THREADPOOL_SIZE above that number',
    );
  }
}
