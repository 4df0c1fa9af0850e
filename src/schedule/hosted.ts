// A schedule as the dashboard and the admin command see it.
import type { HostedSchedule, RerunOptions } from '../runtime/jobs/schedule-host.js';
import type { JobFault, ScheduleAttempt, ScheduleStatus } from '../wire/metrics-reply.js';
import type { UnreadableState } from '../wire/schedules.js';
import { storeCancel } from './cancel.js';
import type { ScheduleControl } from './control.js';
import type { Registration } from './registration.js';
import { statusOf, unreadableOf } from './reporting/status.js';
import { runAgain } from './run-again.js';
import { attemptsOf } from './state/recent.js';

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

  get record(): HostedSchedule['record'] {
    return this.#schedule.record;
  }

  status(): ScheduleStatus {
    return statusOf(this.#schedule);
  }

  attempts(): readonly ScheduleAttempt[] {
    return attemptsOf(this.#schedule.seen.state, this.#schedule.leaderTerm());
  }

  unreadable(): UnreadableState | null {
    return unreadableOf(this.#schedule);
  }

  get control(): HostedSchedule['control'] {
    return { ...this.#control(), runNow: (options) => this.#runNow(options) };
  }

  cancelRun(scheduledAtMs: number): Promise<void> {
    return storeCancel(this.#schedule, scheduledAtMs);
  }

  async #runNow({ scheduledAt, ifIncomplete = false }: RerunOptions = {}): Promise<Date> {
    if (scheduledAt === undefined) return this.#control().runNow();
    await runAgain(this.#schedule, scheduledAt.getTime(), ifIncomplete);
    return scheduledAt;
  }
}
