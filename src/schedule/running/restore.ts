// Rebuilds a schedule's state after a deletion or a restore from backup.
import type { Registration } from '../registration.ts';
import { type State, withDefinition } from '../state/state.ts';

/** Returns a state with which no leader repeats a run, or forgets a run that was already due. */
export function restoredState(schedule: Registration, state: State, cursorMs: number): State {
  const { calendar, clock, seen } = schedule;
  const now = Math.floor(clock.wallNow());
  const { pausedAtMs, resumedAtMs } = seen.beforeReset;
  // Without a last success, the oldest due time counts from here. No run up to `cursorMs` starts in any case.
  const firstSeenAtMs = Math.max(countsFromMs(schedule), cursorMs);
  return {
    ...withDefinition(state, calendar.id, firstSeenAtMs, now),
    cursorMs,
    // Drop any run that came from a backup, because it ended long ago.
    run: null,
    resumedAtMs: pausedAtMs === undefined ? resumedAtMs : now,
  };
}

/**
 * The time at which this node's cron expression and time zone took effect. By default, this is
 * `SeenState.activeSinceMs`. The lost state may have had the same expression and time zone with an earlier
 * `firstSeenAtMs`. That earlier time is then used instead.
 */
export function countsFromMs({ calendar, clock, seen }: Registration): number {
  const { definitions } = withDefinition(seen.beforeReset, calendar.id, Infinity, clock.wallNow());
  return Math.min(seen.activeSinceMs, definitions[0]?.firstSeenAtMs ?? Infinity);
}
