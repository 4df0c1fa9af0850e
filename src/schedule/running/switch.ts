import { Calendar } from '../calendar/calendar.ts';
import { MAX_COMPARED_TICKS } from '../calendar/missed-runs.ts';
import type { Registration } from '../registration.ts';
import { resumeAfter, type State } from '../state/state.ts';

/**
 * Returns the time from which this instance's expression counts when it replaces the stored one. That is normally
 * `SeenState.activeSinceMs`, with two exceptions:
 *
 * - A new spelling of the same times resumes where the old one stopped, or respelling could lose a run.
 * - The old stack may stand by just before a run, and the new stack notice the switch just after it. If both
 *   expressions contain that run, it is still due.
 */
export function replacesFromMs(
  { calendar, seen, failoverMs }: Registration,
  state: State,
  now: number,
): number {
  const { registeredAtMs, activeSinceMs } = seen;
  const previous = Calendar.fromId(state.definitions[0]?.id);
  if (previous === null) return activeSinceMs;
  const stoppedAtMs = resumeAfter(state, previous.id) ?? now;
  if (previous.next(stoppedAtMs) <= activeSinceMs && haveSameTicks(previous, calendar, stoppedAtMs))
    return stoppedAtMs;
  let tick = previous.next(Math.max(stoppedAtMs, registeredAtMs, activeSinceMs - failoverMs));
  for (let compared = 0; tick <= activeSinceMs && compared < MAX_COMPARED_TICKS; compared++) {
    if (calendar.next(tick - 1) === tick) return tick - 1;
    tick = previous.next(tick);
  }
  return activeSinceMs;
}

function haveSameTicks(one: Calendar, other: Calendar, after: number): boolean {
  let tick = after;
  for (let compared = 0; tick < Infinity && compared < MAX_COMPARED_TICKS; compared++) {
    if (one.next(tick) !== other.next(tick)) return false;
    tick = one.next(tick);
  }
  return true;
}
