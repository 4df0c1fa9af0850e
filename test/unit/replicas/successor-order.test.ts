import { expect, test } from 'vitest';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { gate } from '../../support/promises.ts';
import { seeds } from '../../support/sweeps.ts';
import { ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

const fail = (): Promise<never> => Promise.reject(new Error('the pool is closed'));
const ignore = (): void => {};

/**
 * Starts replicas that poll at random offsets. A retried job works only on the one labeled `able`, where another job
 * has failed. `leaders` lists the leaders from the moment when the others register the retried job.
 */
async function withOneAbleReplica(size: number, seed: number) {
  const cluster = new ReplicaCluster(seed);
  const able = cluster.start({ label: 'able' }).replica;
  void able.whileLeader(untilAborted);
  await cluster.run(2 * TIMEOUT);
  for (let count = 1; count < size; count++) {
    cluster.start().replica.elect().catch(ignore);
    await cluster.run(cluster.random.next() * TIMEOUT);
  }
  able.whileLeader(fail, { retry: false }).catch(ignore);
  await cluster.run((1 + cluster.random.next()) * TIMEOUT);
  const leaders = [cluster.leader?.replica.label];
  for (const { replica } of cluster.processes) {
    replica.on('error', ignore);
    replica.on('makeLeader', () => void (replica.isLeader() && leaders.push(replica.label)));
    if (replica !== able) void replica.whileLeader(fail);
  }
  return { cluster, able, leaders };
}

test.each(seeds(30))(
  'a replica with another failed job goes after the healthy ones, and before those that have tried this job (seed %i)',
  async (seed) => {
    const { cluster, leaders } = await withOneAbleReplica(4, seed);
    await cluster.run(2 * TIMEOUT);
    expect(leaders.slice(0, 3).toSorted()).toEqual(['replica-1', 'replica-2', 'replica-3']);
    expect(leaders[3]).toBe('able');
  },
);

test('a job runs most of the time on the only replica where it works, although another job has failed there', async () => {
  const { cluster, able } = await withOneAbleReplica(2, 1);
  let leading = 0;
  for (let sample = 0; sample < 100; sample++) {
    await cluster.run(TIMEOUT);
    if (able.isLeader()) leading++;
  }
  expect(leading).toBeGreaterThanOrEqual(85);
});

test.each(seeds(20))(
  'after one error, a job returns to the only replica where it works (seed %i)',
  async (seed) => {
    const cluster = new ReplicaCluster(seed);
    const error = gate();
    let runs = 0;
    for (let count = 1; count <= 5; count++) {
      const process = cluster.start();
      process.link = () => ({ requestMs: 1 + cluster.random.below(20) });
      const job = count < 5 ? fail : () => ++runs === 1 && error.shut.then(fail);
      void process.replica.on('error', ignore).whileLeader(job);
      await cluster.run((2 + cluster.random.next()) * TIMEOUT);
    }
    await cluster.run(80 * TIMEOUT);
    expect(runs).toBe(1);
    error.open();
    // A broken replica can win a close race, and then keeps the lease for its cooldown of up to 60 timeouts.
    await cluster.run(70 * TIMEOUT);
    expect(runs).toBe(2);
  },
);
