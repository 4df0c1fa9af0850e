import type { DatumKey } from '../messages.ts';

interface Missing {
  /** The newest timestamp that a leader has announced. */
  readonly timestamp: number;
  readonly absentAt: Set<string>;
}

/**
 * Tracks datums that a leader has announced but this node does not have. While any datum is missing, this
 * node must not become the leader, because its first heartbeat would delete that datum from every node.
 */
export class MissingDatums {
  readonly #missing = new Map<string, Missing>();

  get size(): number {
    return this.#missing.size;
  }

  keys(): readonly string[] {
    return [...this.#missing.keys()];
  }

  /** Records that a leader has this version of `key`. */
  note({ key, timestamp }: DatumKey): void {
    if ((this.#missing.get(key)?.timestamp ?? -1) < timestamp)
      this.#missing.set(key, { timestamp, absentAt: new Set() });
  }

  /** Records that this node now has this version of `key`. */
  received({ key, timestamp }: DatumKey): void {
    if ((this.#missing.get(key)?.timestamp ?? -1) <= timestamp) this.#missing.delete(key);
  }

  forget(key: string): void {
    this.#missing.delete(key);
  }

  clear(): void {
    this.#missing.clear();
  }

  /**
   * Records that the voter `from`, like this node, lacks `key`. Once a quorum lacks the datum, this node
   * stops waiting for it, because the write cannot have been acknowledged. If nodes waited forever, a leader
   * that crashed during a publish could leave no node eligible for election.
   */
  absentAt(from: string, key: string, majority: number): void {
    const missing = this.#missing.get(key);
    missing?.absentAt.add(from);
    // Count this node too.
    if (missing !== undefined && missing.absentAt.size + 1 >= majority) this.#missing.delete(key);
  }
}
