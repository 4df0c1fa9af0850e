// Recognizes two record objects for the same stored value. `inPostgres` returns the same object instead.
import type { SharedRecord } from './record.ts';

interface Location {
  readonly name: string;
  /** Identifies the collection or namespace. It is a function, because a lazy collection may not be ready yet. */
  readonly container: () => unknown;
}

const locations = new WeakMap<object, Location>();

export function located(record: SharedRecord, location: Location): SharedRecord {
  locations.set(record, location);
  return record;
}

/** This is only a hint, because a location does not include the server. */
export function isSameLocation(one: object, other: object): boolean {
  const [a, b] = [locations.get(one), locations.get(other)];
  return a !== undefined && a.name === b?.name && a.container() === b.container();
}
