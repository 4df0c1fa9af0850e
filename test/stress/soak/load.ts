import { setTimeout as delay } from 'node:timers/promises';
import type { RaftNode } from 'raftbeat';

/** Who works at the same time. */
const WRITERS = 8;
const KEYS = 500;
const VALUE = 'x'.repeat(100);
/** After a call that failed, in ms. */
const PAUSE_MS = 20;

/** Calls everything that a service calls, as fast as it is answered. */
export class Load {
  readonly #raft: RaftNode;
  /** For the whole life of the process, as that of a service. */
  readonly #signal = new AbortController().signal;
  #count = 0;
  #written = 0;
  #working: readonly Promise<void>[] = [];
  #isOver = true;

  constructor(raft: RaftNode) {
    this.#raft = raft;
  }

  begin(): void {
    this.#isOver = false;
    this.#written = 0;
    this.#working = Array.from({ length: WRITERS }, () => this.#work());
  }

  /** Resolves with how much was written, when the last call is over. */
  async end(): Promise<number> {
    this.#isOver = true;
    await Promise.all(this.#working);
    return this.#written;
  }

  async #work(): Promise<void> {
    while (!this.#isOver) {
      try {
        await this.#call(this.#count++);
        this.#written++;
      } catch {
        await delay(PAUSE_MS);
      }
    }
  }

  /** Mostly writes; now and then a removal, a condition that does not hold, a read, a listener, or a look at the leader. */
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
