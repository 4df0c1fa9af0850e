import type { RaftWarning } from '../../runtime/health/warnings.js';

const LIMIT = 3;

/**
 * Notices that the runs on one instance keep failing. A failed run does not move leadership, so a fault of this
 * instance, such as a dead connection pool, would otherwise stop the schedules for good.
 */
export class FailedRuns {
  readonly #warn: (warning: RaftWarning) => void;
  /** The runs of any schedule that have failed since the last success of any schedule. */
  #count = 0;
  /** The schedule that caused the last warning. Its next success ends the streak. */
  #reported: string | null = null;

  constructor(warn: (warning: RaftWarning) => void) {
    this.#warn = warn;
  }

  /**
   * @param ownCount how many runs of this schedule have failed in a row. It counts too, or a schedule that does not
   *   need the broken resource would hide the streak
   */
  onFailed(schedule: string, ownCount: number): void {
    const count = Math.max(++this.#count, ownCount);
    if (count < LIMIT || this.#reported !== null) return;
    this.#reported = schedule;
    this.#warn({
      code: 'SCHEDULE_KEEPS_FAILING',
      message: `${count} scheduled runs in a row have failed on this instance, the last one of schedule ${JSON.stringify(schedule)}. A failed run does not move leadership. If the cause may be local, such as a broken connection pool, add a whileLeader job with retry: true (@WhileLeader in NestJS) that checks it every ten seconds and throws, so that another instance takes over`,
    });
  }

  onSucceeded(schedule: string): void {
    this.#count = 0;
    if (schedule === this.#reported) this.#reported = null;
  }
}
