import { test } from 'vitest';
import { soak } from './soak.js';

const SIZES = ['heap', 'buffers', 'sockets', 'handles', 'descriptors', 'files'];

test.concurrent.for(['http', 'websocket'] as const)(
  'a short soak run over %s performs writes, changes leaders and measures resource usage',
  { timeout: 600_000 },
  async (transport, { expect }) => {
    const { writes, elections, slopes } = await soak({ ms: 0, transport });
    expect(writes).toBeGreaterThan(0);
    expect(elections).toBeGreaterThan(5);
    const measured = slopes.map(({ peer, of }) => `${peer} ${of}`);
    expect(measured).toEqual([0, 1].flatMap((peer) => SIZES.map((size) => `${peer} ${size}`)));
    for (const { perHour, error } of slopes) expect([perHour, error].every(Number.isFinite)).toBe(true);
    expect(slopes.find(({ of }) => of === 'heap')?.mean).toBeGreaterThan(1e6);
  },
);
