import { Logger } from '@nestjs/common';
import { reasonOf } from '../runtime/reason.ts';
import { LOG_CONTEXT, type ModuleElector } from './elector.ts';

const REMINDER_MS = 60_000;

/** Logs why a started application runs no jobs. Its timer does not keep the process alive. */
export class ElectorWatch {
  readonly #elector: ModuleElector;
  readonly #logger = new Logger(LOG_CONTEXT);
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
    clearInterval(this.#reminder);
  }

  async #checkForFailure(): Promise<void> {
    const failure = this.#jobsFailure ?? (await failureOf(this.#elector));
    if (failure !== null)
      this.#logger.error(
        `the elector has failed, so this instance runs no jobs until you restart it: ${reasonOf(failure)}`,
      );
  }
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
