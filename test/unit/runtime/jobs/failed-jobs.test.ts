import { describe, expect, test } from 'vitest';
import { L } from '../../../support/constants.js';
import { PEER_CLUSTERS } from '../../../support/jobs/clusters.js';
import { startCluster } from '../../../support/jobs/suite.js';

describe.each(PEER_CLUSTERS)('%s: a job that failed without retry', (_, create) => {
  test('is reported until the same code is registered again', async () => {
    const { world, leader, others, untilFailover, warnings } = await startCluster(create(2));
    const faults = () => leader.service.metrics().health.jobFaults.map(({ state }) => state);
    const errors: string[] = [];
    leader.raft.on('error', ({ code }) => errors.push(code));
    const register = (fails: boolean) =>
      void leader.raft.whileLeader(() => fails && Promise.reject(new Error('down'))).catch(() => {});
    register(true);
    await untilFailover();
    await world.advance(L);

    void leader.raft.whileLeader(() => {});
    void others[0].raft.resign();
    await world.advance(4 * L);
    expect([faults(), warnings]).toEqual([['failed'], ['JOB_NOT_RUNNING']]);
    // The second job may be a fallback, so it is left to run.
    expect([leader.raft.isLeader(), errors]).toEqual([true, []]);

    register(false);
    expect(faults()).toEqual([]);
  });
});
