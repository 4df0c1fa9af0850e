import type { RecordCallOptions, SharedRecord } from '../replicas/record.js';

/**
 * An in-memory `SharedRecord` for tests. Pass the same instance to every replica or schedule that should
 * share it.
 */
export class MemoryRecord implements SharedRecord {
  /** The stored value. Assign to it to simulate a deletion or a restore from backup. */
  value: string | null = null;

  async read({ signal }: RecordCallOptions): Promise<string | null> {
    signal.throwIfAborted();
    return this.value;
  }

  async swap(expected: string | null, next: string, { signal }: RecordCallOptions): Promise<boolean> {
    signal.throwIfAborted();
    if (this.value !== expected) return false;
    this.value = next;
    return true;
  }
}
