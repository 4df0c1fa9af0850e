import { createRequire } from 'node:module';
import { RaftNode } from 'raftbeat';
import { controlSchedule } from 'raftbeat/schedule';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { elected } from '../../support/schedules/service.ts';

test('controlSchedule() gives a clear error for a schedule registered through another installed copy of raftbeat', async () => {
  const other = createRequire(import.meta.url)('../../../dist/cjs/schedule.cjs');
  const raft = new RaftNode({ ip: 'a', registry: true });
  cleanups.push(() => raft.stop());
  await raft.start();
  void other.schedule(raft, { name: 'report', cron: '0 3 * * *' }, () => {});
  expect(() => controlSchedule(raft, 'report')).toThrow(/another copy of raftbeat.*serverExternalPackages/);
});

test('a sole member does not repeat its live run when a reloaded module registers the schedule again', async () => {
  const service = await elected('nodes', { members: [{ ip: A }] });
  const reload = new AbortController();
  const options = { name: 'report', cron: '@yearly' };
  service.add({ ...options, firstRun: 'at-startup', signal: reload.signal }, (_, instance) =>
    instance.work(15_000),
  );
  await service.runTo(6);
  vi.resetModules();
  const { schedule } = await import('raftbeat/schedule');
  const job = vi.fn();
  reload.abort();
  void schedule(service.leader.raft, options, job);
  await service.runTo(100);
  expect([service.starts.length, job.mock.calls, service.codes]).toEqual([1, [], []]);
});
