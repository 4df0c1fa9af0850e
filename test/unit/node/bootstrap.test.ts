import { expect, test } from 'vitest';
import { A, B, C, forbidUnhandledRejections, L, Lab, smallNumbers } from './virtual.js';

forbidUnhandledRejections();

test('bootstrap: true does not start a new cluster while a reachable member still has data', async () => {
  const random = smallNumbers();
  const lab = new Lab([A, B, C], { stored: null, bootstrap: true, registry: true, random });
  await lab.start();
  await lab.until(() => lab.leaders.length === 1);
  const written = lab.node(A).publish('k', 1);
  await lab.advance(L);
  await written;
  for (const ip of [A, B]) {
    const stopped = lab.node(ip).stop();
    await lab.advance(L);
    await stopped;
    Object.assign(lab.peer(ip).store, { state: null, kept: null });
  }
  // The surviving node replies more slowly than the empty ones.
  lab.network.treat((_, to) => (to === C ? { does: 'carry', replyMs: 5 } : null));
  await Promise.all([A, B].map((ip) => lab.node(ip).start()));
  await lab.advance(20 * L);
  expect(lab.node(C).getDatum('k')?.value).toBe(1);
  expect(lab.leaders).toEqual([]);
});
