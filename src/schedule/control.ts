import { checkOption, RaftError, shortText } from '../core/errors.ts';
import { isBuiltIn } from '../runtime/built-in.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { checkTarget, findRegistration, type Registration, type ScheduleTarget } from './registration.ts';
import { iso } from './reporting/reports.ts';
import { decodeState, manualRunTime, type State } from './state/state.ts';

/**
 * How many times a `ScheduleControl` method retries its compare-and-swap. The limit is high because a leader
 * writes continuously while it catches up.
 */
const MAX_CONFLICTS = 50;

/** Options of {@link ScheduleControl.runNow}. */
export interface RunNowOptions {
  /**
   * The `scheduledAt` that the job receives. To redo a lost run, pass the time at which it was due. It must
   * not be in the future.
   * @default now
   */
  readonly scheduledAt?: Date | undefined;
}

/**
 * An operator's controls for one schedule. They change its stored state, so they work on any instance and
 * survive restarts.
 *
 * Each method resolves once the change is stored. If the write fails, the method rejects with the error of
 * the registry or shared record. After `OUTCOME_UNKNOWN` or an error from the shared record's database, the
 * change may still take effect.
 *
 * A pause takes effect at once. With a `record`, the leader notices the other changes at its next read, usually
 * within one election timeout.
 */
export interface ScheduleControl {
  /**
   * Asks the leader for an extra run, even during a pause. If another run is in progress, the extra run
   * starts after that run has finished. The extra run does not affect the times of regular runs.
   *
   * The run gets the usual attempts. If another run is waiting for a retry, that run gets its remaining attempts
   * first, after a short backoff. To retry a waiting run now, pass its `scheduledAt`. That ends its wait, and adds
   * no further run. If the schedule sets `maxAttempts` but not `retryDelaysMs`, it is an extra run instead.
   *
   * @returns the run's `scheduledAt`, without waiting for the run
   * @throws RaftError `BUSY` if an earlier request has not started yet
   */
  runNow(options?: RunNowOptions): Promise<Date>;
  /**
   * Stops new runs until `resume`. A run that has begun still finishes, with its retries, unless you call
   * {@link cancelRun}. Idempotent.
   */
  pause(): Promise<void>;
  /** Ends a pause. The `catchUp` option decides which of the missed runs still execute. Idempotent. */
  resume(): Promise<void>;
  /**
   * Deletes the stored state, which ends a pause and withdraws a manual run that has not started. A run that is
   * waiting for a retry is reported as lost. An attempt in progress continues, with its retries, unless a cancel has
   * already reached its job.
   *
   * A leader that still has the schedule stores the state again, and so does a leased attempt on a former leader.
   * To remove the state permanently, first abort the schedule on every instance, and let that attempt end. If its
   * instance has died, or it ended just before the deletion, the schedule waits for `runLeaseMs` and reports the
   * run as lost.
   *
   * Do not call this during a deploy or a restart, or within `runLeaseMs` before one. A new process could repeat a
   * run, and a retry or a due run could be dropped without a report.
   */
  deleteState(): Promise<void>;
}

/**
 * Returns the controls of the schedule with the given `name`. The schedule must be registered on `raft`. The
 * controls keep working after the schedule is aborted.
 *
 * @throws RaftError `BAD_OPTION` if there is no such schedule. That includes a schedule that has ended because
 *   `raft` has stopped. The error is synchronous, so call this function before a retry loop, not inside it
 *
 * @example
 * ```ts
 * import { controlSchedule } from 'raftbeat/schedule';
 *
 * const report = controlSchedule(raft, 'report'); // the name given to schedule()
 * await raft.waitForLeader(); // a registry accepts no writes without a leader
 * await report.pause();
 * await report.resume();
 * await report.runNow();
 * ```
 */
export function controlSchedule(raft: ScheduleTarget, name: string): ScheduleControl {
  const found = registrationOf(raft, name);
  const { throttle } = found.shared;
  const current = (): Registration => findRegistration(raft, name) ?? found;
  const now = (): number => Math.floor(current().clock.wallNow());
  const change = (edit: (state: State) => State): Promise<void> =>
    throttle.run(() => update(current(), (value) => edit(decodeState(value))));
  return {
    runNow: (options = {}) => throttle.run(() => runNow(current(), options)),
    pause: () =>
      change((state) => (state.pausedAtMs === undefined ? { ...state, pausedAtMs: now() } : state)),
    resume: () =>
      change((state) =>
        state.pausedAtMs === undefined ? state : { ...state, pausedAtMs: undefined, resumedAtMs: now() },
      ),
    deleteState: () => throttle.run(() => update(current(), () => undefined)),
  };
}

/** @throws RaftError `BAD_OPTION` if `raft` has no such schedule */
export function registrationOf(raft: ScheduleTarget, name: string): Registration {
  checkTarget(raft);
  const found = typeof name === 'string' ? findRegistration(raft, name) : undefined;
  if (found === undefined) throw notRegistered(raft, name);
  return found;
}

function notRegistered(raft: ScheduleTarget, name: unknown): RaftError {
  const { host, namePrefix = '' } = raft.internalScheduling;
  if (hasStopped(raft))
    return new RaftError(
      'BAD_OPTION',
      `cannot control schedule ${shortText(name)}, because this instance has stopped, and its schedules have ended`,
    );
  const message =
    typeof name === 'string' && host.schedules.has(namePrefix + name)
      ? `name: ${shortText(name)} was registered through another copy of raftbeat. Load only one; in Next.js, set serverExternalPackages: ['raftbeat']`
      : `name: expected the name of a schedule that is registered on this instance, got ${shortText(name)}`;
  return new RaftError('BAD_OPTION', message);
}

function hasStopped(raft: ScheduleTarget): boolean {
  // A group has no metrics of its own, but its term is 0 while it is stopped.
  const isRunning = 'metrics' in raft ? raft.metrics().isRunning : raft.term > 0;
  return !isRunning && raft.internalScheduling.generation() > 0;
}

async function runNow(schedule: Registration, options: RunNowOptions): Promise<Date> {
  checkOption(
    'options',
    typeof options === 'object' && options !== null && !isBuiltIn(options, 'Date'),
    'an object such as { scheduledAt }',
    options,
  );
  const { scheduledAt } = options;
  checkUnknownOptions('runNow', options, ['scheduledAt']);
  const now = Math.floor(schedule.clock.wallNow());
  const isPast = scheduledAt === undefined || scheduledAt?.getTime?.() <= now;
  checkOption('scheduledAt', isPast, 'a Date that is not in the future', scheduledAt);
  const requestedRunAtMs = scheduledAt?.getTime() ?? manualRunTime(now);
  await update(schedule, (value) => withRequest(schedule, decodeState(value), requestedRunAtMs));
  return new Date(requestedRunAtMs);
}

/** @throws RaftError `BUSY` if an earlier request has not started yet */
export function withRequest({ name }: Registration, state: State, requestedRunAtMs: number): State {
  if (state.requestedRunAtMs === undefined) return { ...state, requestedRunAtMs };
  const waiting = `a manual run for ${iso(state.requestedRunAtMs)} that has not started yet`;
  throw new RaftError('BUSY', `schedule ${JSON.stringify(name)} already has ${waiting}`);
}

/** Replaces the stored value with the result of `edit`, by compare-and-swap. */
export async function update(
  { openStore }: Registration,
  edit: (value: unknown) => State | undefined,
): Promise<void> {
  const store = openStore();
  try {
    for (let conflicts = 0; ; conflicts++) {
      const value = await store.read();
      try {
        const next = edit(value);
        return next === value ? undefined : await store.write(next);
      } catch (error) {
        if ((error as RaftError).code !== 'CONFLICT' || conflicts === MAX_CONFLICTS) throw error;
      }
    }
  } finally {
    store.close();
  }
}
