// What `inMemory()` and `MemoryRecord` have in common.
import type { SharedRecord } from '../record.ts';
import { SCHEDULES_RECORD } from '../schedules-record.ts';

/** `inMemory()` serves one instance, whereas a `MemoryRecord` stands in for a database in tests. */
export type MemoryKind = 'inMemory' | 'MemoryRecord';

/** All copies of the package use the same key. */
const KIND = Symbol.for('raftbeat: memory record');

/**
 * Marks `record` as kept in memory, and gives it a second record for the schedules of `startJobs`.
 * @param createSchedules called once, when that record is first needed
 */
export function defineMemoryRecord(
  record: SharedRecord,
  kind: MemoryKind,
  createSchedules: () => SharedRecord,
): void {
  let schedules: SharedRecord | undefined;
  SCHEDULES_RECORD.define(record, () => {
    schedules ??= createSchedules();
    return schedules;
  });
  Object.defineProperty(record, KIND, { value: kind });
}

/** Reads the marker as an own property, because a proxy of a record may treat every property as a method. */
export function memoryKindOf(record: object | undefined): MemoryKind | undefined {
  return record && Object.getOwnPropertyDescriptor(record, KIND)?.value;
}

/** Stores `next` in `cell` only if it holds `expected`, and returns whether it did. */
export function swapValue(cell: { value: string | null }, expected: string | null, next: string): boolean {
  if (cell.value !== expected) return false;
  cell.value = next;
  return true;
}
