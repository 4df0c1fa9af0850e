import { textOf } from '../../core/errors.js';
import type { JobFault } from '../../wire/metrics-reply.js';
import type { JobFunction } from './types.js';

export interface FailedJob {
  readonly work: JobFunction;
  readonly signal: AbortSignal | undefined;
  readonly cause: unknown;
  readonly fault: JobFault;
}

/** The jobs that threw without `retry`. Each is a fault until the application replaces it or aborts its signal. */
export class FailedJobs {
  #jobs: FailedJob[] = [];

  get all(): readonly FailedJob[] {
    this.#jobs = this.#jobs.filter(({ signal }) => signal?.aborted !== true);
    return this.#jobs;
  }

  add(work: JobFunction, signal: AbortSignal | undefined, cause: unknown): void {
    const message = `the whileLeader job failed: ${textOf(cause)}; call whileLeader again, use retry: true, or restart the process`;
    this.#jobs.push({ work, signal, cause, fault: { state: 'failed', message } });
  }

  /** A new job replaces the failed one with the same function. Inline functions never match, so otherwise it replaces the oldest. */
  replaceWith(work: JobFunction): void {
    const index = this.all.findIndex((failed) => failed.work === work);
    this.#jobs.splice(Math.max(0, index), 1);
  }

  clear(): void {
    this.#jobs = [];
  }
}
