/**
 * The timeout for waits in real time. It is generous, so that only a hang times out, even on a loaded
 * machine.
 */
export const PATIENCE_MS = 120_000;
