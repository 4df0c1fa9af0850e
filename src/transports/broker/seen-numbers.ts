const GENERATION_SIZE = 4_096;

/**
 * The numbers of the messages that one process has sent to this node. Its size does not depend on the message
 * rate: a message that thousands of others have overtaken counts as seen, and is therefore lost.
 */
export class SeenNumbers {
  #current = new Set<number>();
  #previous = new Set<number>();
  #highestForgotten = 0;
  #newestTimeMs = 0;

  /** The latest time at which any of the messages was signed. */
  get newestTimeMs(): number {
    return this.#newestTimeMs;
  }

  /** Records a message. Returns false if it may have been recorded before. */
  add(number: number, timeMs: number): boolean {
    if (number <= this.#highestForgotten || this.#current.has(number) || this.#previous.has(number))
      return false;
    if (this.#current.size >= GENERATION_SIZE) {
      this.#highestForgotten = Math.max(this.#highestForgotten, ...this.#previous);
      this.#previous = this.#current;
      this.#current = new Set();
    }
    this.#current.add(number);
    this.#newestTimeMs = Math.max(this.#newestTimeMs, timeMs);
    return true;
  }
}
