import type { Clock } from 'raftbeat';
import { settle } from '../promises.ts';

const WALL_START = 1_700_000_000_000;

/** A process that reads its clock this often at one instant is considered to be in a busy loop. */
const MAX_READS = 1_000_000;

interface Timer {
  readonly due: number;
  readonly run: () => void;
}

interface Mail {
  readonly at: number;
  readonly run: () => void;
}

/**
 * A virtual process with its own clocks and event loop. As in Node.js, each iteration of the loop runs due
 * timers, then I/O ("mail"), then `afterMail` callbacks.
 */
export class VirtualProcess implements Clock {
  readonly #time: () => number;
  readonly #timers = new Set<Timer>();
  #mail: Mail[] = [];
  #checks: (() => void)[] = [];
  #isStalled = false;
  #suspendedAt: number | null = null;
  #lostMs = 0;
  #wallAheadMs = 0;
  #readAt = 0;
  #reads = 0;

  constructor(time: () => number) {
    this.#time = time;
  }

  now(): number {
    this.#countRead();
    return (this.#suspendedAt ?? this.#time()) - this.#lostMs;
  }

  /**
   * A loop that yields only once some time has passed never yields on virtual time, so not even the test's
   * timeout would end it. The clock keeps throwing afterward, so that the test fails.
   */
  #countRead(): void {
    if (this.#reads > MAX_READS)
      throw new Error(`virtual time is stuck in a busy loop at ${this.#readAt} ms`);
    this.#reads = this.#time() === this.#readAt ? this.#reads + 1 : 1;
    this.#readAt = this.#time();
  }

  wallNow(): number {
    return WALL_START + this.#time() + this.#wallAheadMs;
  }

  setTimer(run: () => void, ms: number): () => void {
    const timer: Timer = { due: this.now() + ms, run };
    this.#timers.add(timer);
    return () => {
      this.#timers.delete(timer);
    };
  }

  afterMail(run: () => void): void {
    this.#checks.push(run);
  }

  /** How many timers are set. */
  get timers(): number {
    return this.#timers.size;
  }

  /** Blocks the event loop, delaying timers and I/O. */
  stall(): void {
    this.#isStalled = true;
  }

  /**
   * Resumes the process after `stall()` or `suspend()`. Pending work runs the next time the clock advances.
   */
  resume(): void {
    this.#isStalled = false;
    if (this.#suspendedAt !== null) this.#lostMs += this.#time() - this.#suspendedAt;
    this.#suspendedAt = null;
  }

  /** Suspends the machine. Nothing runs and the monotonic clock stops, but the wall clock keeps advancing. */
  suspend(): void {
    this.stall();
    this.#suspendedAt = this.#time();
  }

  /** Moves the wall clock by `ms`. */
  stepWall(ms: number): void {
    this.#wallAheadMs += ms;
  }

  /** Schedules `run` as an I/O callback for the virtual time `at`. */
  post(at: number, run: () => void): void {
    this.#mail.push({ at, run });
  }

  /** Returns the time of the next timer, I/O or callback, or infinity while the process is stalled. */
  nextAt(): number {
    if (this.#isStalled) return Number.POSITIVE_INFINITY;
    if (this.#checks.length > 0) return Number.NEGATIVE_INFINITY;
    let next = Number.POSITIVE_INFINITY;
    for (const { due } of this.#timers) next = Math.min(next, due);
    const due = next;
    next += this.#lostMs;
    // After rounding, this process's clock could otherwise stay just short of the timer for good.
    if (next - this.#lostMs < due) next += 1e-6;
    for (const { at } of this.#mail) next = Math.min(next, at);
    return next;
  }

  /** Runs one iteration of the event loop. */
  async turn(): Promise<void> {
    if (this.#isStalled) return;
    const due = [...this.#timers].filter((timer) => timer.due <= this.now());
    for (const timer of due.toSorted((a, b) => a.due - b.due)) {
      if (!this.#timers.delete(timer)) continue;
      timer.run();
      await settle();
    }
    const arrived = this.#mail.filter((mail) => mail.at <= this.#time());
    this.#mail = this.#mail.filter((mail) => mail.at > this.#time());
    for (const mail of arrived.toSorted((a, b) => a.at - b.at)) {
      mail.run();
      await settle();
    }
    for (const check of this.#checks.splice(0)) {
      check();
      await settle();
    }
  }
}

/** The virtual time that all processes of a test share. */
export class World {
  now = 0;
  readonly hosts: VirtualProcess[] = [];

  host(): VirtualProcess {
    const host = new VirtualProcess(() => this.now);
    this.hosts.push(host);
    return host;
  }

  /** Advances time by `ms`. */
  async advance(ms: number): Promise<void> {
    await this.until(() => false, ms);
  }

  /** Advances time until `promise` settles, and returns its value. Throws if that takes longer than `ms`. */
  async settle<T>(promise: Promise<T>, ms: number): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    if (!(await this.until(() => isSettled, ms))) throw new Error(`a promise did not settle within ${ms} ms`);
    return promise;
  }

  /**
   * Advances time by at most `ms`, stopping as soon as the predicate `holds` returns true. Returns whether
   * the condition was met.
   */
  async until(holds: () => boolean, ms: number): Promise<boolean> {
    const end = this.now + ms;
    let turns = 0;
    await settle();
    while (!holds()) {
      const at = Math.min(...this.hosts.map((host) => host.nextAt()));
      if (at > end) {
        this.now = end;
        return holds();
      }
      turns = at > this.now ? 0 : turns + 1;
      if (turns > 1_000) throw new Error(`virtual time is stuck in a busy loop at ${this.now} ms`);
      this.now = Math.max(this.now, at);
      for (const host of this.hosts) if (host.nextAt() <= this.now) await host.turn();
    }
    return true;
  }
}
