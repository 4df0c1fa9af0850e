import { afterAll, afterEach, vi } from 'vitest';
import { disableAsyncStorages } from './async-storages.js';
import { cleanups } from './cleanups.js';

// The hook is registered here because this file runs for each test file, whereas a helper module loads once
// per worker.
afterEach(async () => {
  vi.restoreAllMocks();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

afterAll(disableAsyncStorages);
