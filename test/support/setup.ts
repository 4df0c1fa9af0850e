import { afterEach, vi } from 'vitest';
import { cleanups } from './cleanups.js';

// It runs for each test file. A hook in a helper module would not: files that share a worker share the module, too.
afterEach(async () => {
  vi.restoreAllMocks();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});
