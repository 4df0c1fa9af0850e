import { checkUnknownOptions } from './unknown-options.ts';

/** Options of `stop()` on a node, host or replica. */
export interface StopOptions {
  /**
   * Set this if the process is about to exit because of an uncaught error. The stop then waits for every job,
   * for at most one heartbeat interval, and hands over only if they have all ended. Otherwise the lease
   * expires, as after any crash. So does the lease of a leader that was elected less than one election timeout
   * ago. An interrupted scheduled attempt counts toward `maxAttempts`.
   *
   * @default false
   */
  readonly crashed?: boolean | undefined;
}

/**
 * Returns a promise that rejects with `BAD_OPTION` if `stop()` has an unknown option, and otherwise null.
 * `stop()` cannot be an async function, because it returns a promise of its own making.
 */
export function rejectUnknownStopOptions(options: StopOptions | undefined): Promise<never> | null {
  try {
    checkUnknownOptions('stop', options, ['crashed']);
    return null;
  } catch (error) {
    return Promise.reject(error);
  }
}
