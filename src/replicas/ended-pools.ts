import type { ScheduleHost } from '../runtime/jobs/schedule-host.ts';
import type { SharedRecord } from './record.ts';

/** The key of a function on a PostgreSQL record. All copies of the package use the same key. */
const HAS_POOL_ENDED = Symbol.for('raftbeat: has pool ended');

const WARNING =
  'this replica cannot run its schedules, because their PostgreSQL pool has ended. Await stop() before you call pool.end(). If this process is a script, see "Scripts" in postgres.md';

/** Lets a replica find out when the pool behind `record` has ended. */
export function withEndedPoolCheck(record: SharedRecord, hasEnded: () => boolean): SharedRecord {
  return Object.defineProperty(record, HAS_POOL_ENDED, { value: hasEnded, writable: true });
}

/**
 * Notices that the application has ended the pools of all of a replica's schedules, as a finished script does. The
 * lease has a connection of its own, so such a replica could otherwise lead forever without starting a run.
 */
export class EndedPools {
  readonly #host: ScheduleHost;
  #hasWarned = false;

  constructor(host: ScheduleHost) {
    this.#host = host;
  }

  /** Whether the replica has schedules, and all of them are on ended pools. */
  get blockAllSchedules(): boolean {
    const { schedules } = this.#host;
    for (const { record } of schedules.values()) if (!hasPoolEnded(record)) return false;
    return schedules.size > 0;
  }

  warnOnce(): void {
    if (this.#hasWarned || !this.blockAllSchedules) return;
    this.#hasWarned = true;
    this.#host.warn({ code: 'JOB_NOT_RUNNING', message: WARNING });
  }
}

function hasPoolEnded(record: object | undefined): boolean {
  try {
    // Read only an own property, because a proxied record may treat every key as a method.
    return Object.getOwnPropertyDescriptor(record ?? {}, HAS_POOL_ENDED)?.value() === true;
  } catch {
    // A proxy of a pool may throw once its target is gone. That must not interrupt the renewal of the lease.
    return false;
  }
}
