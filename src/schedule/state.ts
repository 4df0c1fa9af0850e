// The stored state of one schedule, and its pure transitions. Times are in ms since the epoch.
import { RaftError } from '../core/errors.js';
import type { ScheduleRunStatus, ScheduleStatus } from '../wire/metrics-reply.js';
import type { Calendar } from './calendar.js';

export const FORMAT_VERSION = 1;

/** How long a replaced definition is remembered. If it were kept forever, a rollback would catch up on all the time in between. */
const DEPLOY_WINDOW_MS = 3_600_000;

export interface State {
  readonly version: typeof FORMAT_VERSION;
  /** Unique per write, so that a writer can recognize its own write after losing the reply. */
  readonly writeId: string;
  /** Every tick up to this time has been claimed or skipped, under any definition. Never decreases. */
  readonly cursorMs: number;
  /** The current definition first, then recently replaced ones. */
  readonly definitions: readonly Definition[];
  readonly run: Run | null;
  readonly lastSuccessAtMs: number | null;
}

interface Definition {
  readonly id: string;
  readonly firstSeenAtMs: number;
  readonly replacedAtMs: number | null;
}

export interface Run extends ScheduleRunStatus {
  readonly attemptId: string;
}

const INITIAL: State = {
  version: FORMAT_VERSION,
  writeId: '',
  cursorMs: 0,
  definitions: [],
  run: null,
  lastSuccessAtMs: null,
};

/** @throws RaftError `STORE_TOO_NEW`, `STORE_CORRUPT` */
export function decodeState(value: unknown): State {
  if (value === undefined) return INITIAL;
  if (isState(value)) return value;
  checkVersion(value);
  throw new RaftError('STORE_CORRUPT', 'the stored state is invalid; rename the schedule to reset it');
}

/** @throws RaftError `STORE_TOO_NEW` */
export function checkVersion(value: unknown): void {
  const { version } = Object(value);
  if (version > FORMAT_VERSION)
    throw new RaftError(
      'STORE_TOO_NEW',
      `the stored state has format ${version}; upgrade raftbeat on this node`,
    );
}

function isState(value: unknown): value is State {
  const { version, cursorMs, definitions, run, lastSuccessAtMs } = Object(value);
  const isTime = (ms: unknown): boolean => typeof ms === 'number' && !Number.isNaN(new Date(ms).getTime());
  return (
    version === FORMAT_VERSION &&
    isTime(cursorMs) &&
    (lastSuccessAtMs === null || isTime(lastSuccessAtMs)) &&
    Array.isArray(definitions) &&
    definitions.every((definition) => isTime(definition?.firstSeenAtMs)) &&
    (run === null ||
      (isTime(run?.scheduledAtMs) &&
        Number.isInteger(run.attempt) &&
        (run.retryAtMs === null || isTime(run.retryAtMs))))
  );
}

/** Returns the time after which ticks are still to run, or null if `id` is not the current definition. */
export function resumeAfter({ definitions: [current], cursorMs }: State, id: string): number | null {
  return current?.id === id ? Math.max(cursorMs, current.firstSeenAtMs) : null;
}

/** Makes `id` the current definition. One that was current recently keeps its first-seen time. */
export function withDefinition(state: State, id: string, seenAtMs: number, now: number): State {
  const recent = state.definitions
    .map((definition) => ({ ...definition, replacedAtMs: definition.replacedAtMs ?? now }))
    .filter(({ replacedAtMs }) => now - replacedAtMs < DEPLOY_WINDOW_MS);
  const firstSeenAtMs = recent.find((definition) => definition.id === id)?.firstSeenAtMs ?? seenAtMs;
  const others = recent.filter((definition) => definition.id !== id);
  return { ...state, definitions: [{ id, firstSeenAtMs, replacedAtMs: null }, ...others] };
}

/** Applies the outcome of an attempt. Returns null if it is already recorded or has been superseded. */
export function withOutcome(state: State, outcome: Run): State | null {
  const { run } = state;
  if (run?.scheduledAtMs !== outcome.scheduledAtMs || run.result === 'succeeded') return null;
  // A success counts even after a successor has begun a retry: it prevents further retries.
  if (outcome.result === 'succeeded')
    return { ...state, run: outcome, lastSuccessAtMs: outcome.finishedAtMs };
  // A successor cannot know that an attempt never started, and records it as interrupted.
  const isOpen = run.result === 'running' || (run.result === 'interrupted' && outcome.result === 'pending');
  return isOpen && run.attemptId === outcome.attemptId ? { ...state, run: outcome } : null;
}

/** Never throws: unreadable state is reported by the leader, and must not break `metrics()`. */
export function statusOf(name: string, calendar: Calendar, value: unknown, now: number): ScheduleStatus {
  const state = isState(value) ? value : INITIAL;
  const next = calendar.next(resumeAfter(state, calendar.id) ?? Math.max(state.cursorMs, now));
  const withoutId = ({ attemptId: _, ...run }: Run): ScheduleRunStatus => run;
  return {
    name,
    cron: calendar.cron,
    timeZone: calendar.timeZone,
    lastRun: state.run && withoutId(state.run),
    lastSuccessAtMs: state.lastSuccessAtMs,
    nextRunAtMs: next === Infinity ? null : next,
  };
}

/** Returns the time before which the leader is not expected to change the stored `value`. */
export function stableUntil(calendar: Calendar, value: unknown): number {
  if (!isState(value) || value.run?.result === 'running') return 0;
  const after = resumeAfter(value, calendar.id);
  return after === null ? 0 : (value.run?.retryAtMs ?? calendar.next(after));
}
