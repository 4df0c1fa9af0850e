/**
 * The timeout for waits in real time. It is generous, so that only a hang times out, even on a loaded
 * machine.
 */
export const PATIENCE_MS = 120_000;

/**
 * The election timeout for real-time tests in which the leader must keep its lease. A loaded machine can pause a
 * process for longer than the default of 500 ms.
 */
export const STEADY_TIMEOUT_MS = 3_000;
