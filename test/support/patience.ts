/** Generous, so that only a hang times out, even on a loaded machine. */
export const PATIENCE_MS = 120_000;
