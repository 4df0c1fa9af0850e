// Fits the histories of all schedules in a shared record into a number of bytes.
import { isIncomplete } from '../../wire/attempts.js';
import type { ScheduleAttempt } from '../../wire/metrics-reply.js';
import { recentOf, withEntries } from './recent.js';
import type { State } from './state.js';

/** The space for all history in one record. Every write replaces the whole record, so it must stay small. */
export const HISTORY_BYTES: number = 32 * 1_024;

const FIELD_BYTES = ',"recent":[]'.length;

const encoder = new TextEncoder();

export const byteLength = (text: string): number => encoder.encode(text).length;

/**
 * Returns `states` with at most `budgetBytes` of history. Entries are evicted from the longest lists first,
 * and successes before failures.
 */
export function fitHistory(
  states: ReadonlyMap<string, unknown>,
  budgetBytes: number,
): ReadonlyMap<string, unknown> {
  const ranked = [...states.values()]
    .flatMap((state) => byValue(recentOf(state)).map((entry, depth) => ({ entry, depth })))
    .sort(
      (a, b) =>
        a.depth - b.depth || rankOf(a.entry) - rankOf(b.entry) || b.entry.startedAtMs - a.entry.startedAtMs,
    );
  const kept = new Set<ScheduleAttempt>();
  let bytes = 0;
  for (const { entry, depth } of ranked) {
    bytes += byteLength(JSON.stringify(entry)) + (depth === 0 ? FIELD_BYTES : ','.length);
    if (bytes > budgetBytes) break;
    kept.add(entry);
  }
  if (kept.size === ranked.length) return states;
  const evict = (state: unknown): unknown => {
    const entries = recentOf(state);
    const left = entries.filter((entry) => kept.has(entry));
    return left.length === entries.length ? state : withEntries(state as State, left);
  };
  return new Map([...states].map(([name, state]) => [name, evict(state)]));
}

/**
 * Orders one schedule's entries by how much an operator needs them: the latest failure, the attempt in
 * progress, the earlier failures, the failures that a later attempt made up for, and the successes.
 */
function byValue(entries: readonly ScheduleAttempt[]): readonly ScheduleAttempt[] {
  const withRank = (rank: number): ScheduleAttempt[] =>
    entries.filter((entry) => rankOf(entry) === rank).reverse();
  const failures = withRank(FAILURE);
  return [
    ...failures.slice(0, 1),
    ...withRank(RUNNING),
    ...failures.slice(1),
    ...withRank(SUPERSEDED),
    ...withRank(SUCCESS),
  ];
}

const [FAILURE, RUNNING, SUPERSEDED, SUCCESS] = [0, 1, 2, 3];

/** A success after an abort ranks as a failure, because its work may be incomplete. */
function rankOf(entry: ScheduleAttempt): number {
  if (isIncomplete(entry)) return entry.isSuperseded === true ? SUPERSEDED : FAILURE;
  return entry.result === 'running' ? RUNNING : SUCCESS;
}
