// The history of a schedule: its recent attempts, which are kept in the `recent` field of its state.
//
// Nothing depends on the history. A store may drop any entry to save space (`history-budget.ts`), and
// a damaged entry is ignored.
import { isIncomplete, UNKNOWN_INSTANCE } from '../../wire/attempts.ts';
import type { ScheduleAttempt } from '../../wire/metrics-reply.ts';
import { notesOf, withNotes } from './attempt-notes.ts';
import { rankAttempts } from './history-ranking.ts';
import { isCanceled, isTime, isUnfinished, type Run, type State } from './state.ts';

/** How many successes a schedule keeps. It separately keeps as many attempts that did not succeed. */
const KEPT = 5;

const RESULTS: readonly unknown[] = ['running', 'succeeded', 'failed', 'timedOut', 'interrupted'];

export const HISTORY_MODES = ['full', 'no-errors', 'none'] as const;
export type HistoryMode = (typeof HISTORY_MODES)[number];

/**
 * What only the instance that made an attempt knows about it. These fields must stay out of `Run`, because
 * `metrics()` copies the fields of a run to endpoints that need no authentication.
 */
export type AttemptNotes = Pick<ScheduleAttempt, 'instance' | 'wasAborted' | 'error'>;

/** Returns the valid entries of a stored state, oldest first. */
export function recentOf(state: unknown): readonly ScheduleAttempt[] {
  const { recent } = Object(state);
  return Array.isArray(recent) ? recent.filter(isAttempt) : [];
}

/** Returns the history, and the current attempt too if its entry was evicted or never stored. */
export function knownAttemptsOf(state: State): readonly ScheduleAttempt[] {
  const { run } = state;
  const entries = recentOf(state);
  if (run === null || entries.some((entry) => isEntryOf(run, entry))) return entries;
  const wasCanceled = isCanceled(state, run);
  // A cancel must show even without notes. The job may then have stopped early, so its return counts as aborted.
  const assumed = { instance: UNKNOWN_INSTANCE, wasAborted: run.result === 'succeeded' };
  const notes = notesOf(state) ?? (wasCanceled ? assumed : null);
  const entry = notes && entryOf(run, notes);
  if (entry === null) return entries;
  // After a former leader's late success, the current leader's retry is the newer attempt.
  const at = entries.findIndex((other) => isRetryOf(run, other) && other.startedAtMs > run.startedAtMs);
  return entries.toSpliced(at < 0 ? entries.length : at, 0, {
    ...entry,
    ...(wasCanceled && { wasCanceled }),
  });
}

/**
 * Returns the history as operators see it. Only the state's current attempt can still be running, or the
 * current leader's retry if a former leader has stored a late success.
 */
export function attemptsOf(state: State, leaderTerm: number | null = null): readonly ScheduleAttempt[] {
  const { run } = state;
  const isRunning = (entry: ScheduleAttempt): boolean => {
    if (run?.result === 'running') return isEntryOf(run, entry);
    return leaderTerm !== null && run?.term === leaderTerm && isRetryOf(run, entry);
  };
  return withSuperseded(knownAttemptsOf(state), state).map((entry) =>
    entry.result === 'running' && !isRunning(entry) ? { ...entry, result: 'unknown' } : entry,
  );
}

/**
 * Updates the history and the notes to match the state's current attempt.
 * @param own null unless this instance made that attempt. Another instance's entry is created only at its interruption
 */
export function withRecent(written: State, mode: HistoryMode, own: AttemptNotes | null): State {
  const state = withNotes(written, own);
  if (mode === 'none') return withEntries(state, []);
  const { run } = state;
  const entries =
    run === null ? recentOf(state) : trimmed(withSuperseded(updated(written, run, own), state), run);
  const kept = mode === 'full' ? entries : entries.map(({ error: _, ...entry }) => entry);
  return withCanceledEntry(withEntries(state, kept));
}

/** Marks the entry of the state's current attempt, if its run has been canceled. */
export function withCanceledEntry(state: State): State {
  const { run } = state;
  if (run === null || !isCanceled(state, run)) return state;
  const marked = recentOf(state).map((entry) =>
    isEntryOf(run, entry) ? { ...entry, wasCanceled: true } : entry,
  );
  return withEntries(state, marked);
}

/**
 * Adds the outcome of an attempt that no longer decides its run. Returns null if the history already has that
 * outcome, or lacks the attempt.
 */
export function withLateEntry(state: State, outcome: Run, notes: AttemptNotes): State | null {
  const entries = recentOf(state);
  const known = entries.find((entry) => isEntryOf(outcome, entry));
  if (known === undefined || [null, known.finishedAtMs].includes(outcome.finishedAtMs)) return null;
  return withEntries(state, entries.with(entries.indexOf(known), { ...known, ...entryOf(outcome, notes) }));
}

/**
 * Replaces the state's attempt with `claim`, and forgets its cancel. First it notes in the history whether the
 * replaced attempt completed its run, because that success may have been stored without its entry.
 */
export function withClaim(state: State, claim: Run): State {
  const { canceled: _, ...rest } = withEntries(state, withSuperseded(recentOf(state), state));
  return { ...rest, run: claim };
}

export function withEntries(state: State, recent: readonly ScheduleAttempt[]): State {
  return { ...state, recent: recent.length === 0 ? undefined : recent };
}

/** Returns the entry for an attempt, or null if the job was never called. */
export function entryOf(run: Run, { instance, wasAborted, error }: AttemptNotes): ScheduleAttempt | null {
  const { scheduledAtMs, attempt, result, startedAtMs, finishedAtMs, isManual } = run;
  if (result === 'pending') return null;
  return {
    scheduledAtMs,
    attempt,
    result,
    startedAtMs,
    finishedAtMs,
    instance,
    ...(isManual === true && { isManual }),
    ...(wasAborted === true && { wasAborted }),
    ...(error !== undefined && { error }),
  };
}

function updated(state: State, run: Run, own: AttemptNotes | null): readonly ScheduleAttempt[] {
  const entries = recentOf(state);
  const known = entries.find((entry) => isEntryOf(run, entry));
  // The entry of a long attempt may have been evicted, and its notes do not outlast the interruption.
  const notes = own ?? known ?? (run.result === 'interrupted' ? notesOf(state) : null);
  if (notes === null) return entries;
  const entry = entryOf(run, notes);
  if (entry === null) return entries.filter((other) => other !== known);
  // Another instance only knows when it noticed the interruption, which can be long after a crash.
  const isNoticed = own === null && entry.result === 'interrupted';
  const next = isNoticed ? { ...entry, finishedAtMs: known?.finishedAtMs ?? null } : entry;
  return known === undefined ? [...entries, next] : entries.with(entries.indexOf(known), next);
}

/**
 * Marks the earlier attempts of a run that has completed. They outlast its success in the history, and would
 * otherwise invite an operator to repeat the run.
 */
function withSuperseded(entries: readonly ScheduleAttempt[], state: State): readonly ScheduleAttempt[] {
  const { run } = state;
  if (run?.result !== 'succeeded' || notesOf(state)?.wasAborted) return entries;
  if (entries.some((entry) => entry.wasAborted && isEntryOf(run, entry))) return entries;
  const isEarlier = (entry: ScheduleAttempt): boolean =>
    entry.scheduledAtMs === run.scheduledAtMs && isIncomplete(entry);
  return entries.map((entry) => (isEarlier(entry) ? { ...entry, isSuperseded: true } : entry));
}

/** The attempts of an unfinished run displace no lost run, because a retry may still make up for them. */
function trimmed(entries: readonly ScheduleAttempt[], run: Run): readonly ScheduleAttempt[] {
  if (entries.length <= KEPT) return entries;
  const isOpen = (entry: ScheduleAttempt): boolean =>
    isUnfinished(run) && entry.scheduledAtMs === run.scheduledAtMs;
  // Two extra places hold that run's latest attempt and the one before, whose error explains the retry.
  const extra = entries.filter(isOpen).slice(-2);
  const ranked = rankAttempts(entries).flatMap(({ entry }) => (extra.includes(entry) ? [] : entry));
  const successes = ranked.filter(({ result }) => result === 'succeeded').slice(0, KEPT);
  const others = ranked.filter(({ result }) => result !== 'succeeded').slice(0, KEPT);
  const kept = [...extra, ...successes, ...others];
  return entries.filter((entry) => kept.includes(entry));
}

function isEntryOf(run: Run, entry: ScheduleAttempt): boolean {
  // A pending run has given back the attempt that it claimed.
  const attempt = run.result === 'pending' ? run.attempt + 1 : run.attempt;
  return (
    entry.startedAtMs === run.startedAtMs &&
    entry.scheduledAtMs === run.scheduledAtMs &&
    entry.attempt === attempt &&
    entry.isManual === run.isManual
  );
}

function isRetryOf(run: Run, { scheduledAtMs, isManual, attempt }: ScheduleAttempt): boolean {
  return scheduledAtMs === run.scheduledAtMs && isManual === run.isManual && attempt > run.attempt;
}

function isAttempt(value: unknown): value is ScheduleAttempt {
  const { scheduledAtMs, attempt, result, startedAtMs, finishedAtMs, instance, error } = Object(value);
  return (
    isTime(scheduledAtMs) &&
    Number.isInteger(attempt) &&
    RESULTS.includes(result) &&
    isTime(startedAtMs) &&
    (finishedAtMs === null || isTime(finishedAtMs)) &&
    typeof instance === 'string' &&
    (error === undefined || typeof error === 'string')
  );
}
