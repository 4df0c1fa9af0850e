import { expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { Service } from '../../support/schedules/service.ts';
import { LOSE } from '../../support/virtual/network.ts';

test.each(['nodes', 'groups'] as const)(
  'new %s soon elect a leader if each link loses its first message',
  async (kind) => {
    const service = new Service(kind);
    const connected = new Set<string>();
    service.network.treat((from, to) => {
      if (connected.has(from + to)) return null;
      connected.add(from + to);
      return LOSE;
    });
    await service.world.until(() => service.leader !== undefined, 10 * L);
    expect(service.world.now).toBeLessThan(2 * L);
  },
);

test.each(['nodes', 'groups'] as const)('new %s accept a first reply that is merely slow', async (kind) => {
  const service = new Service(kind);
  service.network.treat(() => ({ does: 'carry', replyMs: L / 3 }));
  await service.runTo(2);
  expect(service.network.sent).not.toEqual([]);
  expect(service.network.sent.filter(({ signal }) => signal.aborted)).toEqual([]);
});
