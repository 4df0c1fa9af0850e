import type { Clock } from './clock.js';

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
  #nextTurn: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `call` synchronously. After many failures in one turn of the event loop, a rejection waits for the next. */
  async run<T>(call: () => Promise<T>): Promise<T> {
    // Decide before the call, so that concurrent calls that fail together are not delayed, and keep their order.
    const isThrottled = this.#failures >= UNWATCHED_FAILURES + MAX_FAILURES_PER_TURN;
    try {
      return await call();
    } catch (error) {
      if (isThrottled) await this.#yield();
      else if (++this.#failures === UNWATCHED_FAILURES) this.#clock.afterMail(() => this.#reset());
      throw error;
    }
  }

  #yield(): Promise<void> {
    this.#nextTurn ??= nextTurn(this.#clock).then(() => {
      this.#nextTurn = null;
      this.#reset();
    });
    return this.#nextTurn;
  }

  #reset(): void {
    this.#failures = 0;
  }
}

/** Fake timers can hold `afterMail` back forever, but they do not replace `MessageChannel`. */
function nextTurn(clock: Clock): Promise<void> {
  const { port1, port2 } = new MessageChannel();
  return new Promise<void>((resolve) => {
    clock.afterMail(resolve);
    port1.addEventListener('message', () => resolve());
    port1.start();
    port2.postMessage(null);
  }).finally(() => port1.close());
}
