import type { Clock } from '../../runtime/clock.ts';
import type { SimRandom } from './random.ts';
import { type Scheduler, settle } from './scheduler.ts';

/** A clock that can drift, stop and jump. */
export class SimClock {
  readonly #scheduler: Scheduler;
  #value: number;
  #since: number;
  #rate: number;
  #isStopped = false;

  constructor(scheduler: Scheduler, value: number, rate: number) {
    this.#scheduler = scheduler;
    this.#value = value;
    this.#since = scheduler.now;
    this.#rate = rate;
  }

  read(): number {
    return this.#isStopped ? this.#value : this.#value + (this.#scheduler.now - this.#since) * this.#rate;
  }

  get rate(): number {
    return this.#rate;
  }

  change({
    rate = this.#rate,
    isStopped = this.#isStopped,
    jumpMs = 0,
  }: {
    readonly rate?: number;
    readonly isStopped?: boolean;
    readonly jumpMs?: number;
  }): void {
    this.#value = this.read() + jumpMs;
    this.#since = this.#scheduler.now;
    this.#rate = rate;
    this.#isStopped = isStopped;
  }
}

/** Clock rates relative to real time; 1 is exact. */
export interface ClockRates {
  readonly monotonic: number;
  readonly wall: number;
}

/** An event loop task. It may return a callback to run after its microtasks. */
type Task = () => unknown;

/** The clocks and event loop of one process. As in Node, timers run first, then I/O, then immediates. */
export class SimRuntime implements Clock {
  readonly monotonic: SimClock;
  readonly wall: SimClock;
  /** False once the process has crashed or exited. */
  isAlive = true;
  /**
   * Whether the machine is suspended. The checkers call `isLeader()` on a blocked process, but not on a
   * suspended one.
   */
  isSuspended = false;
  /** Whether the process is still handling messages that queued up while its event loop was blocked. */
  hasQueuedMessages = false;
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #onTask: () => void;
  #stalls = 0;
  #isResuming = false;
  readonly #timerQueue: Task[] = [];
  readonly #ioQueue: Task[] = [];
  readonly #immediates: (() => void)[] = [];
  #clocksSeen = true;

  /** @param onStep Called after each task and its microtasks. */
  constructor(scheduler: Scheduler, random: SimRandom, rates: ClockRates, onTask: () => void) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#onTask = onTask;
    this.monotonic = new SimClock(scheduler, random.between(0, 1e6), rates.monotonic);
    this.wall = new SimClock(scheduler, 1.7e12 + random.between(0, 1e6), rates.wall);
  }

  now(): number {
    return this.monotonic.read();
  }

  wallNow(): number {
    this.#clocksSeen = true;
    return this.wall.read();
  }

  /** Timers usually fire slightly late, and occasionally very late or slightly early. */
  setTimer(run: () => void, ms: number): () => void {
    let isSet = true;
    const roll = this.#random.next();
    const late = roll < 0.01 ? roll * 3_000 : roll < 0.03 ? -0.8 : roll * 0.5;
    this.#scheduler.after(Math.max(0, ms / this.monotonic.rate + late), () => {
      if (!isSet) return undefined;
      return this.#runTask(this.#timerQueue, () => {
        if (isSet) run();
      });
    });
    return () => {
      isSet = false;
    };
  }

  afterMail(run: () => void): void {
    this.#immediates.push(run);
  }

  /** Resolves after `ms`, without timer jitter. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#scheduler.after(ms, () => this.#runTask(this.#timerQueue, resolve));
    });
  }

  get isStalled(): boolean {
    return this.#stalls > 0;
  }

  /** Runs `run` as an I/O callback. */
  post(run: Task): Promise<void> | undefined {
    return this.#runTask(this.#ioQueue, run);
  }

  /** Blocks the event loop, so that timers and messages queue up. */
  stall(): void {
    this.#stalls++;
  }

  /** Undoes one call to `stall`. When no stall remains, runs the queued timers and I/O callbacks. */
  async resume(): Promise<void> {
    this.#stalls--;
    if (this.#stalls > 0) return;
    this.#isResuming = true;
    const callbacks = this.#ioQueue.splice(0);
    this.hasQueuedMessages = callbacks.length > 0;
    for (const run of this.#timerQueue.splice(0)) await this.#runTask(this.#timerQueue, run);
    for (const run of callbacks) await this.#runTask(this.#ioQueue, run);
    this.hasQueuedMessages = false;
    this.#isResuming = false;
    await this.#runImmediates();
  }

  stepWall(ms: number): void {
    this.wall.change({ jumpMs: ms });
    this.#clocksSeen = false;
  }

  /** Suspends the machine and stops `clock`. Returns a function that resumes the machine. */
  suspend(clock: SimClock): () => Promise<void> {
    this.isSuspended = true;
    clock.change({ isStopped: true });
    this.stall();
    return async () => {
      clock.change({ isStopped: false });
      this.isSuspended = false;
      this.#clocksSeen = false;
      await this.resume();
    };
  }

  /**
   * Whether the process has read its clocks since the last jump or suspension. While this is false, further
   * clock faults are skipped, because two consecutive faults could cancel out in a way that no program can
   * detect.
   */
  get hasSeenClocks(): boolean {
    return this.#clocksSeen && !this.isSuspended;
  }

  #runTask(queue: Task[], run: Task): Promise<void> | undefined {
    if (!this.isAlive) return undefined;
    if (this.#stalls > 0) {
      queue.push(run);
      return undefined;
    }
    const after = run();
    const settled = settle().then(this.#afterTask);
    return typeof after === 'function' ? settled.then(after as () => void) : settled;
  }

  readonly #afterTask = (): Promise<void> | undefined => {
    this.#onTask();
    return this.#immediates.length > 0 && !this.#isResuming ? this.#runImmediates() : undefined;
  };

  async #runImmediates(): Promise<void> {
    while (this.#immediates.length > 0 && this.isAlive && this.#stalls === 0) {
      for (const run of this.#immediates.splice(0)) run();
      await settle();
      this.#onTask();
    }
  }
}
