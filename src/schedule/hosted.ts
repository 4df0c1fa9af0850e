// A schedule as the dashboard and the admin command see it.
import type { HostedSchedule, RerunOptions } from '../runtime/jobs/schedule-host.ts';
import { rangesOf } from '../wire/lost-runs.ts';
import type { JobFault, ScheduleAttempt, ScheduleStatus } from '../wire/metrics-reply.ts';
import { MAX_COUNTED_RUNS, type UnreadableState } from '../wire/schedules.ts';
import { storeCancel } from './cancel.ts';
import type { ScheduleControl } from './control.ts';
import type { Registration } from './registration.ts';
import { blockedFault } from './reporting/overdue.ts';
import { statusOf, unreadableOf } from './reporting/status.ts';
import { runAgain } from './run-again.ts';
import { attemptsOf } from './state/recent.ts';
import { countRuns } from './state/run-ranges.ts';

export interface HostedParts extends Pick<HostedSchedule, 'namePrefix' | 'fault'> {
  readonly control: () => ScheduleControl;
}

export class Hosted implements HostedSchedule {
  readonly namePrefix: HostedSchedule['namePrefix'];
  readonly fault: () => JobFault | null;
  readonly #schedule: Registration;
  readonly #control: () => ScheduleControl;
  /** The last count of lost runs, because an open page asks for it every second. */
  #counted = { key: '', count: 0 };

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

  lostRunCount(): number {
    const { seen, calendar } = this.#schedule;
    const ranges = seen.state.loss === undefined ? [] : rangesOf(seen.state.loss);
    const key = JSON.stringify(ranges);
    if (key !== this.#counted.key)
      this.#counted = { key, count: countRuns(ranges, calendar, MAX_COUNTED_RUNS) };
    return this.#counted.count;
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
