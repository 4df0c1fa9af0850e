import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { NodeCluster } from '../../support/virtual/node-cluster.js';

forbidUnhandledRejections();

test.each([150, 250, 350, 450])(
  'a cluster elects a stable leader when replies take %i ms instead of the expected 100 ms',
  async (replyMs) => {
    let draw = 1;
    const random = (): number => {
      draw = (draw * 16_807) % 2_147_483_647;
      return draw / 2_147_483_647;
    };
    const cluster = new NodeCluster([A, B, C, 'd:1', 'e:1'], { random });
    cluster.network.treat(() => ({ does: 'carry', replyMs }));
    await cluster.start();
    await cluster.until(() => cluster.leaders.length === 1, 20 * L);
    const { leaders } = cluster;
    await cluster.advance(20 * L);
    expect(cluster.leaders).toEqual(leaders);
  },
);
