/** The memory budget for the messages of all connections, as a multiple of the maximum message size. */
const BUDGET_MESSAGES = 64;
/**
 * The minimum memory budget. It applies even with a small `bodyLimitBytes`, because a single read from a
 * socket can hold many messages.
 */
const MIN_BUDGET_BYTES = 4 * 1_048_576;

/** A connection that buffers messages. */
export interface BudgetHolder {
  /** Terminates the connection and drops its buffers. */
  terminate(): void;
}

/**
 * Limits the memory that all connections of a transport use for messages. The budget covers partly received
 * messages, messages waiting to be parsed, and replies that the other end has not read. A WebSocket cannot
 * skip a message, so exceeding the budget terminates the connection that uses the most memory.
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

  /**
   * Frees all memory counted for the connection `holder`. Later `charge` calls for that connection are
   * ignored.
   */
  remove(holder: BudgetHolder): void {
    this.#totalBytes -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }

  /** Adds `bytes` to the memory counted for the connection `holder`. A negative value frees memory. */
  charge(holder: BudgetHolder, bytes: number): void {
    const held = this.#held.get(holder);
    if (held === undefined) return;
    this.#held.set(holder, held + bytes);
    this.#totalBytes += bytes;
    if (this.#totalBytes <= this.#limitBytes) return;
    // Terminating one connection is enough to get back within the budget, because the connection that uses
    // the most memory holds at least the `bytes` just added.
    const [largest] = [...this.#held].reduce((most, each) => (each[1] > most[1] ? each : most));
    this.remove(largest);
    largest.terminate();
  }

  /**
   * Runs `parse` after all previously queued parses have finished. Parsed JSON can be many times larger than
   * its source, so long messages are parsed one at a time.
   */
  enqueueParse(parse: () => Promise<void>): void {
    this.#lastParse = this.#lastParse.then(parse);
  }
}
