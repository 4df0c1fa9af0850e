import type { Clock } from './clock.ts';

/** Fewer failures schedule nothing, so that an occasional failure leaves no timer behind in a user's test. */
const UNWATCHED_FAILURES = 20;
const MAX_FAILURES_PER_TURN = 100;

/**
 * Keeps a retry loop without a delay from freezing the process. A call that rejects without I/O resumes its caller
 * in a microtask, so such a loop would block the very save or heartbeat that ends the failure.
 */
export class RejectionThrottle {
  readonly #clock: Clock;
  #failures = 0;
  /** Resumes the calls whose rejections are delayed. */
  readonly #delayed: (() => void)[] = [];
  #channel: InstanceType<typeof MessageChannel> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `call` synchronously. After many failures in one turn of the event loop, a rejection waits for the next. */
  async run<T>(call: () => Promise<T>): Promise<T> {
    // Concurrent calls that fail together began before the limit, so they are not delayed, and keep their order.
    const wasThrottled = this.#isThrottled;
    try {
      return await call();
    } catch (error) {
      if (wasThrottled && this.#isThrottled) await this.#delay();
      else if (++this.#failures === UNWATCHED_FAILURES) this.#watchTurn();
      throw error;
    }
  }

  get #isThrottled(): boolean {
    return this.#failures >= UNWATCHED_FAILURES + MAX_FAILURES_PER_TURN;
  }

  /** Keeps throttling while the loop lasts. A new burst of slow tries in every turn would still stall an election. */
  #watchTurn(): void {
    this.#clock.afterMail(() => {
      if (this.#delayed.length === 0) this.#failures = 0;
      else this.#watchTurn();
      this.#release();
    });
  }

  /** Fake timers can hold `afterMail` back forever, but they do not replace `MessageChannel`. */
  #delay(): Promise<void> {
    if (this.#channel === null) {
      this.#channel = new MessageChannel();
      this.#channel.port1.addEventListener('message', () => this.#release());
      this.#channel.port1.start();
      this.#channel.port2.postMessage(null);
    }
    return new Promise((resolve) => this.#delayed.push(resolve));
  }

  #release(): void {
    this.#channel?.port1.close();
    this.#channel = null;
    for (const resume of this.#delayed.splice(0)) resume();
  }
}
