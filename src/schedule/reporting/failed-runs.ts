import type { RaftWarning } from '../../runtime/health/warnings.ts';

const LIMIT = 3;

/** The runs of any schedule that have failed since the last success of any schedule. */
interface Streak {
  count: number;
  isReported: boolean;
  readonly schedules: Set<string>;
}

/**
 * Notices that the runs on one instance keep failing. A failed run does not move leadership, so a fault of this
 * instance, such as a dead connection pool, would otherwise stop the schedules for good.
 */
export class FailedRuns {
  readonly #warn: (warning: RaftWarning) => void;
  #streak: Streak | null = null;
  /** The schedules that have failed in a reported streak. They cause no further warning until they succeed. */
  readonly #reported = new Set<string>();

  constructor(warn: (warning: RaftWarning) => void) {
    this.#warn = warn;
  }

  /**
   * @param ownCount how many runs of this schedule have failed in a row. It counts too, or a schedule that does not
   *   need the broken resource would hide the streak
   */
  onFailed(schedule: string, ownCount: number): void {
    this.#streak ??= { count: 0, isReported: false, schedules: new Set() };
    const streak = this.#streak;
    streak.schedules.add(schedule);
    const count = Math.max(++streak.count, ownCount);
    if (count < LIMIT || streak.isReported || this.#reported.has(schedule)) return;
    streak.isReported = true;
    this.#warn({
      code: 'SCHEDULE_KEEPS_FAILING',
      message: `${count} scheduled runs in a row have failed on this instance, the last one of schedule ${JSON.stringify(schedule)}. A failed run does not move leadership. If the cause may be local, such as a broken connection pool, add a whileLeader job (@WhileLeader in NestJS) that checks it every ten seconds and throws, so that another instance takes over`,
    });
  }

  onSucceeded(schedule: string): void {
    if (this.#streak?.isReported === true)
      for (const name of this.#streak.schedules) this.#reported.add(name);
    this.#streak = null;
    this.#reported.delete(schedule);
  }
}
