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
 * The argument of `stop()`. Anything but {@link StopOptions} is ignored, because programs pass `stop` as a
 * callback, wrap it, and override it with a parameter of their own.
 */
export type StopArgument = StopOptions | NonNullable<unknown> | null;

/** The parameter of each `stop()` defaults to null, because Mocha passes a callback if `stop.length` is 1. */
export function isCrash(options: StopArgument): boolean {
  try {
    return (options as StopOptions | null)?.crashed === true;
  } catch {
    return false; // A callback's argument can be anything, including a proxy that throws.
  }
}
