import { setTimeout as delay } from 'node:timers/promises';
import type { RaftNode } from 'raftbeat';

const WRITERS = 8;
const KEYS = 500;
const VALUE = 'x'.repeat(100);
/** The backoff after a failed call. */
const PAUSE_MS = 20;

/** Exercises the public API in a closed loop. */
export class Load {
  readonly #raft: RaftNode;
  /** This signal lives as long as the process, so that leaked abort listeners would accumulate. */
  readonly #signal = new AbortController().signal;
  #count = 0;
  #written = 0;
  #working: readonly Promise<void>[] = [];
  #isStopped = true;

  constructor(raft: RaftNode) {
    this.#raft = raft;
  }

  begin(): void {
    this.#isStopped = false;
    this.#written = 0;
    this.#working = Array.from({ length: WRITERS }, () => this.#work());
  }

  /** Waits for pending calls and resolves with the number of writes. */
  async end(): Promise<number> {
    this.#isStopped = true;
    await Promise.all(this.#working);
    return this.#written;
  }

  async #work(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#call(this.#count++);
        this.#written++;
      } catch {
        await delay(PAUSE_MS);
      }
    }
  }

  /**
   * Makes one call. Most calls are writes; the rest are removals, failing compare-and-swaps, reads, listeners
   * and leader queries.
   */
  async #call(count: number): Promise<unknown> {
    const key = `soak/${count % KEYS}`;
    const raft = this.#raft;
    switch (count % 50) {
      case 10:
        return raft.remove(key);
      case 20:
        return raft.publish(key, VALUE, { ifTimestamp: 1 });
      case 30:
        return raft.readDatum(key);
      case 40:
        return this.#listen(key);
      case 45:
        return raft.waitForLeader({ signal: this.#signal });
      default:
        return raft.publish(key, VALUE);
    }
  }

  async #listen(key: string): Promise<void> {
    const listener = (): void => {};
    this.#raft.listen(key, listener);
    await this.#raft.publish(key, VALUE).finally(() => this.#raft.unlisten(key, listener));
    this.#raft.metrics();
  }
}
