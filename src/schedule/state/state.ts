// The stored state of one schedule, and its pure transitions. Times are in ms since the epoch.
import { RaftError } from '../../core/errors.ts';
import type { LostRuns, RunRange } from '../../wire/lost-runs.ts';
import type { ScheduleRunStatus } from '../../wire/metrics-reply.ts';

export const FORMAT_VERSION = 1;

/**
 * How long a schedule's previous cron expression and time zone are remembered. Without this limit, a rollback
 * to an old expression would catch up on every run since that expression was replaced.
 */
const DEPLOY_WINDOW_MS = 3_600_000;

export interface State {
  readonly version: typeof FORMAT_VERSION;
  /**
   * Identifies a leader's write, so that the leader can recognize it if the reply is lost. An operator's
   * writes leave the id unchanged. A new id also renews a run lease.
   */
  readonly writeId: string;
  /**
   * Every run that was due up to this time has been started or skipped, even if the cron expression has
   * changed since. Never decreases.
   */
  readonly cursorMs: number;
  /**
   * The combinations of cron expression and time zone that the schedule has used. The current one comes
   * first, followed by those that were replaced recently.
   */
  readonly definitions: readonly Definition[];
  readonly run: Run | null;
  readonly lastSuccessAtMs: number | null;
  readonly pausedAtMs?: number | undefined;
  readonly resumedAtMs?: number | undefined;
  /** The `scheduledAt` of a manual run that has yet to start. */
  readonly requestedRunAtMs?: number | undefined;
  /**
   * The `attemptId` that was current when an operator canceled its run. The next claim removes it. A stored
   * state can still name an earlier attempt, so read it with `isCanceled`.
   */
  readonly canceled?: string | undefined;
  readonly loss?: Loss | undefined;
  /** Who made the current attempt, and whether it was aborted. Read it with `notesOf`, which validates it. */
  readonly notes?: unknown;
  /** The history, which `isState` does not validate. Read it with `recentOf`. */
  readonly recent?: unknown;
}

export type Runs = RunRange;

/**
 * The runs that will not complete by themselves. They are stored in the state, so that every node's health
 * shows them, even after a deploy. `isState` does not validate `ranges`, so read them with `rangesOf`.
 */
export interface Loss extends LostRuns {
  readonly cause: 'failed' | 'skipped' | 'mixed';
  /**
   * The health report lists these lost runs until they are made up for, or a later run succeeds. A regular run
   * counts only if it was due at or after this time.
   */
  readonly clearedFromMs: number;
  /** Set if a later run has succeeded, but was due too early to count. The next loss of regular runs replaces this one. */
  readonly isOvertaken?: boolean;
}

interface Definition {
  readonly id: string;
  readonly firstSeenAtMs: number;
  readonly replacedAtMs: number | null;
}

export interface Run extends ScheduleRunStatus {
  readonly attemptId: string;
  /** The term of the leader that started the run's latest attempt; null after it has begun a handover. */
  readonly term?: number | null | undefined;
  /** How many of the attempts were cut short by a graceful handover. */
  readonly handovers?: number | undefined;
}

export const INITIAL: State = {
  version: FORMAT_VERSION,
  writeId: '',
  cursorMs: 0,
  definitions: [],
  run: null,
  lastSuccessAtMs: null,
};

/** Returns 48 random bits. Every write replicates two such ids, so a whole UUID would be a tenth of it. */
export function randomId(): string {
  return crypto.randomUUID().slice(-12);
}

/**
 * Validates a stored state. Returns the initial state if nothing is stored.
 * @throws RaftError `STORE_TOO_NEW`, `STORE_CORRUPT`
 */
export function decodeState(value: unknown): State {
  if (value === undefined) return INITIAL;
  if (isState(value)) return value;
  checkVersion(value);
  throw new RaftError('STORE_CORRUPT', 'the stored state is invalid; reset it with deleteState()');
}

/**
 * Checks the format version of a stored state.
 * @throws RaftError `STORE_TOO_NEW` if the format is newer than this node supports
 */
export function checkVersion(value: unknown): void {
  const { version } = Object(value);
  if (version > FORMAT_VERSION)
    throw new RaftError(
      'STORE_TOO_NEW',
      `the stored state has format ${version}; upgrade raftbeat on this node`,
    );
}

/** Whether `ms` is within the range of a `Date`. */
export function isTime(ms: unknown): boolean {
  return typeof ms === 'number' && Math.abs(ms) <= 8.64e15;
}

export function isState(value: unknown): value is State {
  const { version, cursorMs, definitions, run, lastSuccessAtMs, loss, requestedRunAtMs } = Object(value);
  return (
    version === FORMAT_VERSION &&
    isTime(cursorMs) &&
    (lastSuccessAtMs === null || isTime(lastSuccessAtMs)) &&
    (requestedRunAtMs === undefined || isTime(requestedRunAtMs)) &&
    (loss === undefined || (isTime(loss?.firstMs) && isTime(loss.lastMs))) &&
    Array.isArray(definitions) &&
    definitions.every((definition) => isTime(definition?.firstSeenAtMs)) &&
    (run === null ||
      (isTime(run?.scheduledAtMs) &&
        Number.isInteger(run.attempt) &&
        (run.retryAtMs === null || isTime(run.retryAtMs))))
  );
}

/**
 * Returns the time from which the schedule resumes: only runs that are due later still have to start. Returns
 * null if `id` does not identify the currently stored cron expression and time zone.
 */
export function resumeAfter({ definitions: [current], cursorMs }: State, id: string): number | null {
  return current?.id === id ? Math.max(cursorMs, current.firstSeenAtMs) : null;
}

/**
 * Returns a copy of `state` whose current definition (a cron expression and time zone) is the one that `id`
 * identifies. If the schedule switches back to a recently used definition, that definition keeps its original
 * `firstSeenAtMs`.
 */
export function withDefinition(state: State, id: string, seenAtMs: number, now: number): State {
  const recent = state.definitions
    .map((definition) => ({ ...definition, replacedAtMs: definition.replacedAtMs ?? now }))
    .filter(({ replacedAtMs }) => now - replacedAtMs < DEPLOY_WINDOW_MS);
  const firstSeenAtMs = recent.find((definition) => definition.id === id)?.firstSeenAtMs ?? seenAtMs;
  const others = recent.filter((definition) => definition.id !== id);
  return { ...state, definitions: [{ id, firstSeenAtMs, replacedAtMs: null }, ...others] };
}

/**
 * Returns the `scheduledAt` of a manual run that is requested at `now`. It is never a whole second, as those of
 * regular runs are. Otherwise a job that deduplicates by `scheduledAt` could mistake one for the other.
 */
export function manualRunTime(now: number): number {
  const ms = Math.floor(now);
  return ms % 1_000 === 0 ? ms + 1 : ms;
}

/** Whether a run has an attempt in progress or a retry planned. */
export function isUnfinished(run: Run | null): run is Run {
  return run !== null && (run.result === 'running' || run.retryAtMs !== null);
}

/** Whether an operator has canceled the run during or after this attempt. */
export function isCanceled({ canceled }: State, { attemptId }: Run): boolean {
  return canceled !== undefined && canceled === attemptId;
}

/** Removes what only explains the runs to an operator. A store may do so at any time, rather than reject a write. */
export function withoutDetails({ recent: _recent, notes: _notes, ...state }: State): State {
  if (state.loss?.ranges === undefined) return state;
  const { ranges: _ranges, ...loss } = state.loss;
  return { ...state, loss };
}

/** Whether two copies of the state come from the same write. */
export function isSameWrite(a: State, b: State): boolean {
  return (
    a.writeId === b.writeId &&
    a.pausedAtMs === b.pausedAtMs &&
    a.requestedRunAtMs === b.requestedRunAtMs &&
    a.canceled === b.canceled
  );
}
