import { afterAll, afterEach, vi } from 'vitest';
import { cleanups } from './cleanups.ts';

// The hook is registered here because this file runs for each test file, whereas a helper module loads once
// per worker.
afterEach(async () => {
  vi.restoreAllMocks();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

// A worker runs many files, so a stubbed variable would otherwise reach the next one.
afterAll(() => void vi.unstubAllEnvs());
