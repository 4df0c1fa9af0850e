import { expect, test } from 'vitest';
import { L } from '../../support/constants.js';
import { delayTransferReplies, groupCluster } from '../../support/jobs/clusters.js';
import { startCluster } from '../../support/jobs/suite.js';
import { outcome } from '../../support/promises.js';

test('resign() resolves if the successor takes over but its reply times out', async () => {
  const cluster = groupCluster(3);
  const { world, leader, untilFailover } = await startCluster(cluster);
  delayTransferReplies(cluster.network, () => 5 * L);
  const resigned = leader.raft.resign();
  resigned.catch(() => {});
  await untilFailover(L / 2);
  await world.advance(2 * L);
  expect(await outcome(resigned)).toBe('resolved');
});
