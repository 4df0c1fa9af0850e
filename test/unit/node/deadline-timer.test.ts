import { describe, expect, test } from 'vitest';
import { H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

describe('the timer for heartbeats and elections', () => {
  test('causes no extra heartbeats if it fires early', async () => {
    const cluster = new NodeCluster();
    for (const { host } of cluster.peers) {
      const { setTimer } = host;
      host.setTimer = (run, ms) => setTimer.call(host, run, Math.max(0, ms - 0.8));
    }
    const { leader } = await cluster.elect();
    const beats = cluster.sent(leader.ip, 'beat').length;
    await cluster.advance(10 * L);
    const perHeartbeat = (cluster.sent(leader.ip, 'beat').length - beats) / ((10 * L) / H);
    expect(perHeartbeat).toBeGreaterThan(1.9);
    expect(perHeartbeat).toBeLessThan(2.1);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('can fire 30 ms late without ending leadership', async () => {
    const cluster = new NodeCluster();
    for (const { host } of cluster.peers) {
      const { setTimer } = host;
      host.setTimer = (run, ms) => setTimer.call(host, run, ms + 30);
    }
    const { leader } = await cluster.elect();
    await cluster.advance(20 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(cluster.peers.map(({ node }) => node.term)).toEqual([1, 1, 1]);
  });

  test('is the only timer on an idle node, apart from request timeouts', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(10 * L);
    for (const { host, ip } of cluster.peers)
      expect(host.timers).toBeLessThanOrEqual(ip === leader.ip ? 3 : 1);
  });
});
