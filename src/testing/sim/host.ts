import type { Clock } from '../../runtime/clock.js';
import type { SimRandom } from './random.js';
import { type Scheduler, settle } from './scheduler.js';

/** A clock that can drift, stop and jump. */
export class SimClock {
  readonly #scheduler: Scheduler;
  #value: number;
  #since: number;
  #rate: number;
  #stands = false;

  constructor(scheduler: Scheduler, value: number, rate: number) {
    this.#scheduler = scheduler;
    this.#value = value;
    this.#since = scheduler.now;
    this.#rate = rate;
  }

  read(): number {
    return this.#stands ? this.#value : this.#value + (this.#scheduler.now - this.#since) * this.#rate;
  }

  get rate(): number {
    return this.#rate;
  }

  change({
    rate = this.#rate,
    stands = this.#stands,
    jumpMs = 0,
  }: {
    readonly rate?: number;
    readonly stands?: boolean;
    readonly jumpMs?: number;
  }): void {
    this.#value = this.read() + jumpMs;
    this.#since = this.#scheduler.now;
    this.#rate = rate;
    this.#stands = stands;
  }
}

/** Clock rates relative to real time; 1 is exact. */
export interface ClockRates {
  readonly monotonic: number;
  readonly wall: number;
}

/** An event loop task. It may return a callback to run after its microtasks. */
type Step = () => unknown;

/** The clocks and event loop of one process. As in Node, timers run first, then I/O, then immediates. */
export class SimHost implements Clock {
  readonly monotonic: SimClock;
  readonly wall: SimClock;
  /** False once the process has crashed or exited. */
  isAlive = true;
  /** Whether the machine is suspended. Unlike a blocked process, it cannot even call `isLeader()`. */
  isSuspended = false;
  /** Whether messages that queued up during a stall are still being processed. */
  hasUnreadMail = false;
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #onStep: () => void;
  #stalls = 0;
  #isResuming = false;
  readonly #overdue: Step[] = [];
  readonly #mail: Step[] = [];
  readonly #checks: (() => void)[] = [];
  #clocksSeen = true;

  /** @param onStep Called after each task and its microtasks. */
  constructor(scheduler: Scheduler, random: SimRandom, rates: ClockRates, onStep: () => void) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#onStep = onStep;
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
    const luck = this.#random.next();
    const late = luck < 0.01 ? luck * 3_000 : luck < 0.03 ? -0.8 : luck * 0.5;
    this.#scheduler.after(Math.max(0, ms / this.monotonic.rate + late), () => {
      if (!isSet) return undefined;
      return this.#do(this.#overdue, () => {
        if (isSet) run();
      });
    });
    return () => {
      isSet = false;
    };
  }

  afterMail(run: () => void): void {
    this.#checks.push(run);
  }

  /** Resolves after `ms`, without timer jitter. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#scheduler.after(ms, () => this.#do(this.#overdue, resolve));
    });
  }

  get isStalled(): boolean {
    return this.#stalls > 0;
  }

  /** Runs `run` as an I/O callback. */
  post(run: Step): Promise<void> | undefined {
    return this.#do(this.#mail, run);
  }

  /** Blocks the event loop, so that timers and messages queue up. */
  stall(): void {
    this.#stalls++;
  }

  /** Undoes one `stall`. The last one drains the queues. */
  async resume(): Promise<void> {
    this.#stalls--;
    if (this.#stalls > 0) return;
    this.#isResuming = true;
    const mail = this.#mail.splice(0);
    this.hasUnreadMail = mail.length > 0;
    for (const run of this.#overdue.splice(0)) await this.#do(this.#overdue, run);
    for (const run of mail) await this.#do(this.#mail, run);
    this.hasUnreadMail = false;
    this.#isResuming = false;
    await this.#afterMail();
  }

  stepWall(ms: number): void {
    this.wall.change({ jumpMs: ms });
    this.#clocksSeen = false;
  }

  /** Suspends the machine and stops `clock`. Returns a function that resumes it. */
  suspend(clock: SimClock): () => Promise<void> {
    this.isSuspended = true;
    clock.change({ stands: true });
    this.stall();
    return async () => {
      clock.change({ stands: false });
      this.isSuspended = false;
      this.#clocksSeen = false;
      await this.resume();
    };
  }

  /**
   * Whether the process has read its clocks since the last jump or suspension. Clock faults wait for this,
   * because two in a row could cancel out in a way that no program can detect.
   */
  get hasSeenClocks(): boolean {
    return this.#clocksSeen && !this.isSuspended;
  }

  #do(queue: Step[], run: Step): Promise<void> | undefined {
    if (!this.isAlive) return undefined;
    if (this.#stalls > 0) {
      queue.push(run);
      return undefined;
    }
    const after = run();
    const settled = settle().then(this.#stepped);
    return typeof after === 'function' ? settled.then(after as () => void) : settled;
  }

  readonly #stepped = (): Promise<void> | undefined => {
    this.#onStep();
    return this.#checks.length > 0 && !this.#isResuming ? this.#afterMail() : undefined;
  };

  async #afterMail(): Promise<void> {
    while (this.#checks.length > 0 && this.isAlive && this.#stalls === 0) {
      for (const run of this.#checks.splice(0)) run();
      await settle();
      this.#onStep();
    }
  }
}
