/** The memory for the messages of all connections, as a multiple of the largest message. */
const BUDGET_MESSAGES = 64;
/**
 * A small `bodyLimitBytes` does not shrink the budget below this, because a single read from a socket can
 * hold many messages.
 */
const MIN_BUDGET_BYTES = 4 * 1_048_576;

/** A connection that buffers messages. */
export interface BudgetHolder {
  /** Terminates the connection and drops its buffers. */
  terminate(): void;
}

/**
 * Limits the memory that all connections of a transport use for messages: those partly received, those
 * waiting to be parsed, and replies that the other end has not read. A WebSocket cannot skip a message, so
 * the connection that holds the most is terminated.
 */
export class MessageBudget {
  readonly #limitBytes: number;
  readonly #held = new Map<BudgetHolder, number>();
  #totalBytes = 0;
  #lastParse: Promise<void> = Promise.resolve();

  constructor(maxMessageBytes: number) {
    this.#limitBytes = Math.max(MIN_BUDGET_BYTES, BUDGET_MESSAGES * maxMessageBytes);
  }

  add(holder: BudgetHolder): void {
    this.#held.set(holder, 0);
  }

  /** Frees the holder's share. Later charges for it are ignored. */
  remove(holder: BudgetHolder): void {
    this.#totalBytes -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }

  /** Adds to a holder's share, or frees part of it if `bytes` is negative. */
  charge(holder: BudgetHolder, bytes: number): void {
    const held = this.#held.get(holder);
    if (held === undefined) return;
    this.#held.set(holder, held + bytes);
    this.#totalBytes += bytes;
    if (this.#totalBytes <= this.#limitBytes) return;
    // Terminating one connection is enough, because the largest share is at least as large as this charge.
    const [largest] = [...this.#held].reduce((most, each) => (each[1] > most[1] ? each : most));
    this.remove(largest);
    largest.terminate();
  }

  /**
   * Runs `parse` after all earlier ones. Parsed JSON can be many times larger than its source, so long
   * messages are parsed one at a time.
   */
  enqueueParse(parse: () => Promise<void>): void {
    this.#lastParse = this.#lastParse.then(parse);
  }
}
