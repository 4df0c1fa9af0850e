import { checkOption, RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { encodeEntry } from '../lease-entry.ts';
import type { SharedRecord } from '../record.ts';
import { defineMemoryRecord, memoryKindOf, swapValue } from './shared.ts';

/** Options of {@link inMemory}. */
export interface InMemoryOptions {
  /**
   * Whether each start of the replica warns that every process runs every job.
   * @default true
   */
  readonly warn?: boolean | undefined;
}

const NOT_SHARED: RaftWarning = {
  code: 'RECORD_NOT_DURABLE',
  message:
    'inMemory() coordinates nothing: every process runs every job, and a restart forgets retries, pauses and missed runs. With more than one instance, use a shared record such as inPostgres(). If this is intended, pass inMemory({ warn: false })',
};

/**
 * Returns a new record that exists only in this process, for development, for installations with one process,
 * and for jobs that belong in every process. A replica on it becomes the leader at once.
 *
 * It coordinates nothing, so every process runs every job. Choose it by an explicit setting, never because a
 * database URL is missing. A restart forgets the state of the schedules. The lease and its schedules must both
 * use `inMemory()`, or neither.
 *
 * Leases still expire: an event loop that is blocked for about an election timeout restarts `whileLeader`
 * jobs, and a block that outlasts the run lease aborts a run.
 *
 * @throws RaftError `BAD_OPTION`
 *
 * @example
 * ```ts
 * import { startJobs } from 'raftbeat/jobs';
 * import { inMemory } from 'raftbeat/replicas';
 *
 * const jobs = await startJobs({ record: inMemory() });
 * jobs.schedule({ name: 'report', cron: '0 3 * * *' }, () => console.log('sending the report'));
 * ```
 */
export function inMemory(options: InMemoryOptions = {}): SharedRecord {
  // The message omits the rejected argument, which may be a database URL with a password.
  if (typeof options !== 'object')
    throw new RaftError('BAD_OPTION', 'inMemory takes no name or URL, only options such as { warn: false }');
  const { warn: shouldWarn = true } = options ?? {};
  checkUnknownOptions('inMemory', options, ['warn']);
  checkOption('warn', typeof shouldWarn === 'boolean', 'a boolean', shouldWarn);

  const cell: { value: string | null } = { value: null };
  const calls: Pick<SharedRecord, 'read' | 'swap'> = {
    async read({ signal }) {
      signal.throwIfAborted();
      return cell.value;
    },
    async swap(expected, next, { signal }) {
      signal.throwIfAborted();
      return swapValue(cell, expected, next);
    },
  };
  const record: SharedRecord = {
    ...calls,
    // Only a starting replica calls this, so a record that holds schedules stays empty and silent.
    dedicated(warn) {
      cell.value ??= releasedLease();
      if (shouldWarn) warn?.({ ...NOT_SHARED });
      return { ...calls, close() {} };
    },
  };
  defineMemoryRecord(record, 'inMemory', inMemory);
  return record;
}

/** An empty record would make the replica wait for an earlier leader, which cannot exist here. */
function releasedLease(): string {
  return encodeEntry({ state: 'released', writer: '', sequence: 0, label: '', term: 0, timeoutMs: 1 });
}

/**
 * Rejects a mix of `inMemory()` and shared storage. With only the lease in memory, every process would compete
 * for the runs. With only the schedule in memory, each failover would lose its state.
 *
 * @param lease the replica's record, or undefined on a node or group
 * @throws RaftError `BAD_OPTION`
 */
export function checkBothInMemory(scheduleName: string, record: object, lease: object | undefined): void {
  const isInMemory = memoryKindOf(record) === 'inMemory';
  if (isInMemory === (memoryKindOf(lease) === 'inMemory')) return;
  const schedule = `schedule ${JSON.stringify(scheduleName)}`;
  const [user, other] = isInMemory ? [schedule, 'the election'] : ['the election', schedule];
  throw new RaftError(
    'BAD_OPTION',
    `record: ${user} uses inMemory(), but ${other} does not. Use it for both or for neither, and without a wrapper. For jobs that belong in every process, call startJobs a second time, with inMemory()`,
  );
}
