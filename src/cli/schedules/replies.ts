// Validates the replies to `raftbeat schedules`, and explains its failures.
import { RaftError, type RaftErrorCode } from '../../core/errors.ts';
import { Fields } from '../../wire/fields.ts';
import type { ActionReply, JobsReport, ScheduleAction, SchedulesRequest } from '../../wire/schedules.ts';

/** A report without the metrics, which `raftbeat state` covers. */
export type Report = Omit<JobsReport, 'metrics'>;

const ANY = Number.MAX_SAFE_INTEGER;

/** Returns the error that a reply describes, or null. A newer release may send any code. */
export function errorIn(reply: unknown): RaftError | null {
  const { code, message } = Object(reply);
  const isError = typeof code === 'string' && /^[A-Z_]+$/.test(code) && typeof message === 'string';
  return isError ? new RaftError(code as RaftErrorCode, message) : null;
}

export function withAdvice(cause: RaftError, advice: string): RaftError {
  return new RaftError(cause.code, `${cause.message}; ${advice}`, { cause });
}

/** Returns the error for a request that may have arrived, although its reply did not. */
export function lostReply(error: RaftError, { action }: SchedulesRequest): RaftError {
  if (action === undefined) return error;
  return withAdvice(error, 'the action may still take effect, so check the schedule before you repeat it');
}

/**
 * Checks the fields that the command prints, and keeps any others for `--json`.
 *
 * @throws RaftError `BAD_REPLY`
 */
export function readReport(raw: unknown): Report {
  const fields = new Fields(raw, 'reply', 'BAD_REPLY');
  fields.text('instance', ANY);
  fields.list('jobFaults', ANY, checkFault);
  if (fields.has('jobs')) fields.list('jobs', ANY, (job) => job.text('name', ANY));
  fields.list('schedules', ANY, (schedule) => {
    schedule.text('name', ANY);
    if (schedule.has('fault')) checkFault(schedule.object('fault'));
    if (schedule.has('lastRun')) checkAttempt(schedule.object('lastRun'));
    if (schedule.has('unreadable')) schedule.object('unreadable').boolean('wasRead');
    schedule.list('attempts', ANY, checkAttempt);
  });
  const { metrics: _metrics, ...report } = raw as JobsReport;
  return report;
}

/** @throws RaftError `BAD_REPLY` */
export function readActionReply(raw: unknown, action: ScheduleAction, cancel: boolean = false): ActionReply {
  const fields = new Fields(raw, 'reply', 'BAD_REPLY');
  const schedule = fields.text('schedule', ANY);
  if (cancel) return { action, schedule, scheduledAtMs: fields.integer('scheduledAtMs'), cancel };
  return { action, schedule, ...(action === 'runNow' && { scheduledAtMs: fields.integer('scheduledAtMs') }) };
}

function checkFault(fault: Fields): void {
  for (const name of ['state', 'message']) fault.text(name, ANY);
}

function checkAttempt(attempt: Fields): void {
  attempt.text('result', ANY);
  for (const name of ['scheduledAtMs', 'startedAtMs']) attempt.number(name);
}
