import { test } from 'vitest';
import type { Size } from './cluster.ts';
import { soak } from './soak.ts';

/**
 * The most that an idle leader may hold. Five samples are too few for a trend, so this test finds only what leaks
 * with each request. `run.ts` and the aging test find slower leaks.
 */
const LIMITS: Size = { heap: 20e6, buffers: 10e6, sockets: 40, handles: 20, descriptors: 70, files: 1e6 };

test.concurrent.for(['http', 'websocket'] as const)(
  'a short soak run over %s stays within its limits on memory, handles and files',
  { timeout: 600_000 },
  async (transport, { expect }) => {
    const { writes, elections, samples } = await soak({ ms: 0, transport });
    expect(writes).toBeGreaterThan(0);
    expect(elections).toBeGreaterThan(5);
    const sizes = samples.flatMap((sample) => sample.sizes);
    expect(sizes).toHaveLength(10);
    for (const size of sizes) {
      expect(size.heap).toBeGreaterThan(1e6);
      for (const name of Object.keys(LIMITS) as (keyof Size)[])
        expect(size[name], name).toBeLessThanOrEqual(LIMITS[name]);
    }
  },
);
