import { encodeEntry } from '../../../src/replicas/lease-entry.ts';
import { connect } from './open.ts';

/** A released lease spares the first leader its wait. */
export const RELEASED = encodeEntry({
  state: 'released',
  writer: 'w',
  sequence: 1,
  label: 'old',
  term: 1,
  timeoutMs: 1,
});

/** Creates a record unless it exists. */
export async function create(url: string, name: string, value: string): Promise<void> {
  const records = connect(url);
  await records.open(name).swap(null, value, new AbortController()).finally(records.close);
}

/** Lets the first replica on this record lead at once, instead of after an election timeout. */
export function createReleasedLease(url: string, name: string): Promise<void> {
  return create(url, name, RELEASED);
}
