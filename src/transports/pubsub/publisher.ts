import { shortError } from '../../runtime/short-error.ts';

/** How long calls may stay unsettled before that is reported. */
const STALL_SECONDS = 5;

/** Calls the application's `publish` function, and reports when it fails or hangs. */
export class Publisher {
  readonly #publish: (text: string) => unknown;
  readonly #report: (message: string) => void;
  /** Time is counted in ticks, so that a blocked event loop does not look like a hung client. */
  readonly #ticks: ReturnType<typeof setInterval> = setInterval(() => this.#tick(), 1_000);
  /** The ticks since a call began, or null if any call has settled since then. */
  #waitingTicks: number | null = null;
  #lastCall: Promise<void> = Promise.resolve();

  constructor(publish: (text: string) => unknown, report: (message: string) => void) {
    this.#publish = publish;
    this.#report = report;
  }

  /** Never throws, because messages are also sent from timers and from the client's listeners. */
  publish(text: string): void {
    this.#waitingTicks ??= 0;
    this.#lastCall = Promise.try(() => this.#publish(text))
      .catch((cause) => this.#report(`the transport could not publish a message: ${shortError(cause)}`))
      .then(() => {
        this.#waitingTicks = null;
      });
  }

  /** Stops watching. Resolves when the last call has settled, which may never happen. */
  close(): Promise<void> {
    clearInterval(this.#ticks);
    return this.#lastCall;
  }

  #tick(): void {
    if (this.#waitingTicks === null || ++this.#waitingTicks <= STALL_SECONDS) return;
    this.#report(
      `no call to the transport's publish function has settled for ${STALL_SECONDS} s. Check the connection to the broker, and turn off the client's offline queue`,
    );
  }
}
