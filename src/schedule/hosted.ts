// A schedule as the dashboard and the admin command see it.
import { RaftError } from '../core/errors.js';
import type { HostedSchedule } from '../runtime/jobs/schedule-host.js';
import type { JobFault, ScheduleAttempt, ScheduleStatus } from '../wire/metrics-reply.js';
import { Calendar } from './calendar.js';
import type { RunNowOptions, ScheduleControl } from './control.js';
import { attemptsOf, recentOf } from './recent.js';
import type { Registration } from './registration.js';
import { iso } from './reports.js';
import { statusOf } from './status.js';

export interface HostedParts extends Pick<HostedSchedule, 'namePrefix' | 'fault'> {
  readonly control: () => ScheduleControl;
}

export class Hosted implements HostedSchedule {
  readonly namePrefix: HostedSchedule['namePrefix'];
  readonly fault: () => JobFault | null;
  readonly #schedule: Registration;
  readonly #control: () => ScheduleControl;

  constructor(schedule: Registration, { namePrefix, fault, control }: HostedParts) {
    this.namePrefix = namePrefix;
    this.fault = fault;
    this.#schedule = schedule;
    this.#control = control;
  }

  status(): ScheduleStatus {
    return statusOf(this.#schedule);
  }

  attempts(): readonly ScheduleAttempt[] {
    return attemptsOf(this.#schedule.history.state);
  }

  get control(): HostedSchedule['control'] {
    return { ...this.#control(), runNow: (options) => this.#runNow(options) };
  }

  async #runNow({ scheduledAt }: RunNowOptions = {}): Promise<Date> {
    if (scheduledAt !== undefined) {
      checkTimeZone(this.#schedule, scheduledAt.getTime());
      if (isAboutToRetry(this.#schedule, scheduledAt.getTime())) return scheduledAt;
    }
    return this.#control().runNow({ scheduledAt });
  }
}

/**
 * Whether the run waits out a default backoff, which is short. `runNow` would then add a second run after the
 * retry, but an operator who asks for the failed run wants it to succeed once.
 */
function isAboutToRetry({ history, retryDelaysMs, clock }: Registration, ms: number): boolean {
  const { run } = history.state;
  // After `retryAtMs`, this node's copy may be out of date, and the run may have failed for good.
  return retryDelaysMs.length === 0 && run?.scheduledAtMs === ms && (run.retryAtMs ?? 0) > clock.wallNow();
}

/**
 * Rejects a local time that was typed as UTC. The job would get the wrong `scheduledAt`, and its success would
 * clear the fault of the run that is still lost.
 */
function checkTimeZone({ calendar, history }: Registration, ms: number): void {
  const isDueIn = (each: Calendar): boolean => each.next(ms - 1) === ms;
  const { run, loss } = history.state;
  const attempted = [run, ...recentOf(history.state)].map((each) => each?.scheduledAtMs);
  const isKnown = [...attempted, loss?.firstMs, loss?.lastMs].includes(ms);
  if (isKnown || isDueIn(calendar) || !isDueIn(new Calendar(calendar.cron, 'UTC'))) return;
  const [before = -Infinity] = calendar.backwards(0, ms);
  const after = calendar.next(ms);
  const nearest = ms - before <= after - ms ? before : after;
  throw new RaftError(
    'BAD_REQUEST',
    `no run was due at ${iso(ms)}, because the schedule's times are in ${calendar.timeZone}; the nearest one is ${iso(nearest)}`,
  );
}
