import { RaftError } from '../../core/errors.ts';
import type { JobFault } from '../../wire/metrics-reply.ts';
import type { EndedJobs } from './ended-jobs.ts';
import type { FailedJobs } from './failed-jobs.ts';
import type { JobOwner, JobRunnerOptions } from './types.ts';

/** How often the warning about a hung job is repeated. Nothing else would remind an operator of it. */
export const REPEAT_MS: number = 60_000;

/**
 * Warns about jobs that are not running although this node is the leader. Each period of leadership gets a
 * new instance.
 */
export class IdleWarnings {
  readonly #owner: JobOwner;
  readonly #options: JobRunnerOptions;
  readonly #failed: FailedJobs;
  readonly #ended: EndedJobs;
  /** The time by which a program that registers its jobs after its election should have done so. */
  readonly #registrationDue: number;
  /**
   * The time until which hung jobs are not reported: `handoverMs` after this node's election. A job from this
   * node's earlier leadership may still be hanging, for example because of a database outage. Such an outage
   * often ends just before the election, so the job may be about to finish.
   */
  readonly #graceUntil: number;
  readonly #quietUntil = new WeakMap<JobFault, number>();

  constructor(owner: JobOwner, options: JobRunnerOptions, failed: FailedJobs, ended: EndedJobs) {
    this.#owner = owner;
    this.#options = options;
    this.#failed = failed;
    this.#ended = ended;
    this.#registrationDue = options.clock.now() + options.timing.leaderTimeoutMs;
    this.#graceUntil = options.clock.now() + options.handoverMs;
  }

  report(faults: readonly JobFault[]): void {
    const now = this.#options.clock.now();
    const missing = now >= this.#registrationDue ? this.#ended.takeWarning() : null;
    if (missing !== null) this.#owner.warn('JOB_NOT_RUNNING', missing);
    for (const fault of faults) {
      const isHung = fault.state === 'hung';
      if (now < (this.#quietUntil.get(fault) ?? (isHung ? this.#graceUntil : now))) continue;
      this.#quietUntil.set(fault, isHung ? now + REPEAT_MS : Infinity);
      this.#warn(fault);
    }
  }

  #warn(fault: JobFault): void {
    const mayHelp = fault.state === 'failed' && this.#owner.election()?.canTransfer();
    const advice = mayHelp ? '. If another instance can run it, call resign()' : '';
    const message = `this node is the leader, but a job is not running: ${fault.message}${advice}`;
    const failed = this.#failed.all.find((job) => job.fault === fault);
    this.#owner.onFault?.();
    this.#owner.warn('JOB_NOT_RUNNING', message);
    if (failed?.mayBeReplaced === false)
      this.#owner.emitError(new RaftError('JOB_FAILED', message, { cause: failed.cause }));
  }
}
