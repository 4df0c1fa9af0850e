import { checkOption } from '../core/errors.ts';
import { defineMemoryRecord, swapValue } from '../replicas/memory/shared.ts';
import type { RecordCallOptions, SharedRecord } from '../replicas/record.ts';
import { callerOf } from '../replicas/record-client.ts';

/**
 * An in-memory `SharedRecord` for tests. Pass the same instance to every replica or schedule that should
 * share it. With `startJobs`, it supplies a second record for the schedules, which `isolate` covers too.
 *
 * @example
 * ```ts
 * import { Replica } from 'raftbeat/replicas';
 * import { MemoryRecord } from 'raftbeat/testing';
 *
 * const record = new MemoryRecord();
 * const replicas = ['a', 'b'].map((label) => new Replica({ record, label }));
 * await Promise.all(replicas.map((replica) => replica.start()));
 * ```
 */
export class MemoryRecord implements SharedRecord {
  /** The stored value. Assign to it to simulate a deletion or a restore from backup. */
  value: string | null = null;
  /** @internal Plain data, because a private field or a `Set` would not work through a `Proxy`. */
  declare isolatedLabels?: readonly (string | undefined)[];

  constructor() {
    defineMemoryRecord(this, 'MemoryRecord', () =>
      Object.defineProperty(new MemoryRecord(), 'isolatedLabels', { get: () => this.isolatedLabels }),
    );
  }

  /**
   * Disconnects the replica with this `label`, or the node with this id, until `heal` is called. Its calls fail,
   * including those of its schedules. Give each replica a `label`, because the default is the same for a whole
   * process.
   *
   * @throws RaftError `BAD_OPTION` unless `label` is a string
   */
  isolate(label: string): void {
    checkLabel(label);
    this.isolatedLabels = [...(this.isolatedLabels ?? []), label];
  }

  /**
   * Reconnects the replica with this `label`, or every isolated replica.
   * @throws RaftError `BAD_OPTION` unless `label` is a string
   */
  heal(label?: string): void {
    if (label !== undefined) checkLabel(label);
    this.isolatedLabels =
      label === undefined ? [] : (this.isolatedLabels ?? []).filter((one) => one !== label);
  }

  async read(options: RecordCallOptions): Promise<string | null> {
    admit(this, options);
    return this.value;
  }

  async swap(expected: string | null, next: string, options: RecordCallOptions): Promise<boolean> {
    admit(this, options);
    return swapValue(this, expected, next);
  }
}

function admit({ isolatedLabels }: MemoryRecord, options: RecordCallOptions): void {
  options.signal.throwIfAborted();
  const caller = callerOf(options);
  if (isolatedLabels?.includes(caller)) throw new Error(`${caller} is isolated from this MemoryRecord`);
}

function checkLabel(label: string): void {
  checkOption('label', typeof label === 'string', "a replica's label", label);
}
