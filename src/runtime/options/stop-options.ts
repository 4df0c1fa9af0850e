/**
 * Options of `stop()` on a node, host or replica. Any other field is ignored, because a shutdown hook may pass its
 * own argument to a bound `stop`.
 */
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
