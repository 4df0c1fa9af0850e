/**
 * The timeout for waits in real time. It is generous, so that only a hang times out, even on a loaded
 * machine.
 */
export const PATIENCE_MS = 120_000;

/** How long a loaded machine can pause every process. An upper bound on real time needs room for one pause. */
export const PAUSE_MS = 3_200;

/**
 * The election timeout for real-time tests in which the leader must keep its lease. The lease lasts 90% of the
 * timeout and is renewed every 20%, so at least 3.5 s remain when a pause begins.
 */
export const STEADY_TIMEOUT_MS = 5_000;

/** Removes the warnings that a pause causes in a program with the default timeouts. */
export function withoutPauseWarnings(stderr: string): string {
  return stderr.replace(
    /^raftbeat \S+ (EVENT_LOOP_DELAY: |RECORD_UNAVAILABLE: .*no response within ).*\n/gm,
    '',
  );
}
