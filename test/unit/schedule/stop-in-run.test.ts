import { outsideJob } from 'raftbeat';
import { expect, test } from 'vitest';
import { A } from '../../support/constants.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';

test('if a job stops its own node through outsideJob(), the run is recorded and is not repeated', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({}, (_, { node }) => void outsideJob(() => node.stop()));
  await cluster.runTo(11);
  expect(cluster.node(A).metrics().isRunning).toBe(false);
  await cluster.start();
  void cluster.add();
  await cluster.runTo(19);
  expect([cluster.ticks(), cluster.errorCodes]).toEqual([[10], []]);
});
