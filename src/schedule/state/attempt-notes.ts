// Keeps the instance of the current attempt beside `run`, because its history entry may be evicted at any time.
import type { ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { isCanceled, type State } from './state.ts';

/** The notes that are small enough to keep for every schedule. */
type KeptNotes = Pick<ScheduleAttempt, 'instance' | 'wasAborted'>;

/** Returns the notes on the current attempt, or null. A state that an older release stored can hold an earlier attempt's. */
export function notesOf({ run, notes }: State): KeptNotes | null {
  const { attemptId, instance, wasAborted } = Object(notes);
  if (attemptId !== run?.attemptId || typeof instance !== 'string') return null;
  return { instance, wasAborted: wasAborted === true };
}

/**
 * Updates the notes to match the current attempt. An attempt that has ended by itself needs none. In a record of
 * hundreds of failing schedules, their notes would leave no room for any error.
 * @param own null unless this instance made that attempt
 */
export function withNotes(state: State, own: KeptNotes | null): State {
  const { run } = state;
  const { instance, wasAborted = false } = own ?? notesOf(state) ?? {};
  const isPlain = run === null || (run.result !== 'running' && !wasAborted && !isCanceled(state, run));
  if (isPlain || instance === undefined) return { ...state, notes: undefined };
  return { ...state, notes: { attemptId: run.attemptId, instance, ...(wasAborted && { wasAborted }) } };
}
