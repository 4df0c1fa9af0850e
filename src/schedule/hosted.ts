// A schedule as the dashboard and the admin command see it.
import type { HostedSchedule, RerunOptions } from '../runtime/jobs/schedule-host.ts';
import type { JobFault, ScheduleAttempt, ScheduleStatus } from '../wire/metrics-reply.ts';
import type { UnreadableState } from '../wire/schedules.ts';
import { storeCancel } from './cancel.ts';
import type { ScheduleControl } from './control.ts';
import type { Registration } from './registration.ts';
import { blockedFault } from './reporting/overdue.ts';
import { statusOf, unreadableOf } from './reporting/status.ts';
import { runAgain } from './run-again.ts';
import { attemptsOf } from './state/recent.ts';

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
    this.fault = () => fault() ?? blockedFault(schedule);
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
