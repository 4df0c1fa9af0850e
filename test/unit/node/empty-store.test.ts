import { describe, expect, test } from 'vitest';
import { A, B, C, forbidUnhandledRejections, L, Lab, LOSE } from './virtual.js';

forbidUnhandledRejections();

describe('a node with an empty store', () => {
  test('retries soon after a rejection, but waits four election timeouts for a silent peer', async () => {
    const lab = new Lab([A, B, C], { stored: null });
    lab.network.treat((_, to) => (to === B ? LOSE : { does: 'reject', cause: new Error('not there yet') }));
    await lab.node(A).start();
    await lab.advance(L);
    const asked = (ip: string): number => lab.sent(A, 'peer').filter(({ to }) => to === ip).length;
    expect([asked(B), asked(C)]).toEqual([1, 1]);
    await lab.advance(3.95 * L);
    expect(asked(B)).toBe(1);
    expect(asked(C)).toBeGreaterThan(5);
    await lab.advance(0.2 * L);
    expect(asked(B)).toBe(2);
  });

  test('accepts a reply that takes much longer than an election timeout', async () => {
    const lab = new Lab([A, B, C], { stored: null });
    lab.network.treat((_from, _to, { type }) =>
      type === 'peer' ? { does: 'carry', replyMs: 3.9 * L } : null,
    );
    await lab.start();
    // The startup wait, one round to found the cluster, and one to confirm that the others have.
    await lab.until(() => lab.leaders.length === 1, 9.5 * L);
    expect(lab.leaders).toHaveLength(1);
  });
});
