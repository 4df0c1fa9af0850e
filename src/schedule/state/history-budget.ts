// Fits the histories of all schedules in a shared record into a number of bytes.
import { byteLength } from '../../wire/byte-length.ts';
import type { ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { rankAttempts } from './history-ranking.ts';
import { recentOf, withEntries } from './recent.ts';
import type { State } from './state.ts';

/** The space for all history in one record. Every write replaces the whole record, so it must stay small. */
export const HISTORY_BYTES: number = 32 * 1_024;

const FIELD_BYTES = ',"recent":[]'.length;

/**
 * Returns `states` with at most `budgetBytes` of history. Entries are evicted by rank, and within a rank
 * from the longest lists first.
 */
export function fitHistory(
  states: ReadonlyMap<string, unknown>,
  budgetBytes: number,
): ReadonlyMap<string, unknown> {
  const ranked = [...states.values()]
    .flatMap((state) =>
      rankAttempts(recentOf(state)).map(({ entry, rank }, depth) => ({ entry, rank, depth })),
    )
    .sort((a, b) => a.rank - b.rank || a.depth - b.depth || b.entry.startedAtMs - a.entry.startedAtMs);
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
