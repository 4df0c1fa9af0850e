import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { expect, test } from 'vitest';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { elected } from '../../support/schedules/service.ts';

test('a standby exports that it stands by, no due time, and only the runs that are lost', async () => {
  const service = await elected('replicas', { usesMayLead: true });
  service.add().add({ name: 'broken', cron: '30 * * * * *', retryDelaysMs: [1] }, fail);
  const [follower] = service.followers;
  const registry = new Registry();
  exportToPrometheus(follower.process, registry);
  const series = async () =>
    (await registry.metrics()).match(/^\w+(standby|next_run|oldest_due|lost_run).*/gm);
  await service.runTo(25);
  expect(await series()).toHaveLength(6);
  follower.mayLead = false;
  await service.runTo(26);
  expect(await series()).toEqual([
    `raftbeat_standby{ip="${follower.ip}"} 1`,
    `raftbeat_schedule_lost_run{ip="${follower.ip}",schedule="broken"} 1`,
  ]);
});
