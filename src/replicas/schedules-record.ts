import { RaftError } from '../core/errors.ts';
import { HiddenGetter } from '../runtime/hidden-getter.ts';
import type { SharedRecord } from './record.ts';

/**
 * The record in which `startJobs` keeps the schedules, if the lease is in this one. It is always the same object,
 * because schedules compare records by identity to share their queries. Custom records do not define this getter.
 */
export const SCHEDULES_RECORD: HiddenGetter<SharedRecord> = new HiddenGetter('schedules record');

export const SCHEDULES_SUFFIX = '-schedules';

/** The longest name that a database accepts. */
export type NameLimit = readonly [max: number, unit: 'bytes' | 'characters'];

/**
 * Defines {@link SCHEDULES_RECORD} on the record called `name`.
 * @param open returns the record with another name in the same table, collection or namespace
 */
export function withSchedulesRecord(
  record: SharedRecord,
  name: string,
  open: (name: string) => SharedRecord,
  [max, unit]: NameLimit = [Infinity, 'characters'],
): SharedRecord {
  let opened: SharedRecord | undefined;
  SCHEDULES_RECORD.define(record, () => {
    const length = unit === 'bytes' ? Buffer.byteLength(name) : name.length;
    if (length + SCHEDULES_SUFFIX.length > max)
      throw new RaftError(
        'BAD_OPTION',
        `record: the lease's name must have at most ${max - SCHEDULES_SUFFIX.length} ${unit} to leave room for "${SCHEDULES_SUFFIX}", but has ${length}. Pass each schedule a record with a shorter name`,
      );
    opened ??= open(name + SCHEDULES_SUFFIX);
    return opened;
  });
  return record;
}
