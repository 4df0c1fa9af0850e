import { Logger } from '@nestjs/common';
import { reasonOf } from '../runtime/reason.ts';
import { LOG_CONTEXT, type ModuleElector } from './elector.ts';

/** How long after its bootstrap an application may take to add a job through the injected elector. */
const GRACE_MS = 10_000;
const REMINDER_MS = 60_000;

const NO_JOB =
  'this instance can become the leader, but has no job. While it leads, the jobs of other instances do not run. ' +
  'Give every instance the same jobs, or keep this one from leading: set priority: 0 on its replica or member, ' +
  'or enabled: false in RaftbeatModule. Ignore this if you use only elect(), isLeader() or events';

/** Logs why a started application runs no jobs. Its timers do not keep the process alive. */
export class ElectorWatch {
  readonly #elector: ModuleElector;
  readonly #logger = new Logger(LOG_CONTEXT);
  readonly #grace = setTimeout(() => this.#checkForJobs(), GRACE_MS).unref();
  readonly #reminder = setInterval(() => void this.#checkForFailure(), REMINDER_MS).unref();
  #jobsFailure: unknown = null;

  constructor(elector: ModuleElector) {
    this.#elector = elector;
  }

  /** Records the failure that ended the decorated jobs. A restart of the elector does not bring them back. */
  onJobsFailed(error: unknown): void {
    this.#jobsFailure = error;
    void this.#checkForFailure();
  }

  close(): void {
    clearTimeout(this.#grace);
    clearInterval(this.#reminder);
  }

  #checkForJobs(): void {
    // A test may have replaced the elector with a stub that has no `metrics`.
    const { isRunning, jobs = [], schedules = [] } = this.#elector.metrics?.() ?? {};
    if (isRunning && jobs.length + schedules.length === 0 && canLead(this.#elector))
      this.#logger.warn(NO_JOB);
  }

  async #checkForFailure(): Promise<void> {
    const failure = this.#jobsFailure ?? (await failureOf(this.#elector));
    if (failure !== null)
      this.#logger.error(
        `the elector has failed, so this instance runs no jobs until you restart it: ${reasonOf(failure)}`,
      );
  }
}

function canLead(elector: ModuleElector): boolean {
  if (!('members' in elector)) return elector.internalHasPriority;
  return elector.members.some(({ ip, priority, observer }) => ip === elector.ip && priority > 0 && !observer);
}

/**
 * Returns the failure that stopped the elector, or null. A failed elector rejects every wait with it. An `error`
 * listener would not do, because it keeps an elector without a logger from printing its errors.
 */
async function failureOf(elector: ModuleElector): Promise<unknown> {
  try {
    await elector.waitForLeader({ signal: AbortSignal.abort() });
    return null;
  } catch (error) {
    return ['STORE_FAILED', 'INTERNAL'].includes(Object(error).code) ? error : null;
  }
}
