/** How long tests wait for what must happen, in ms: a busy machine takes long, and only a test that hangs may fail by it. */
export const PATIENCE_MS = 120_000;
