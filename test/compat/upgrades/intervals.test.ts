// Version 0.4.0 cannot parse an interval, but finds one in the stored state after a rollback.
import * as current from 'raftbeat/replicas';
import * as currentSchedule from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { Previous } from '../../support/previous-release.js';
import { attemptsOn, wallMs } from '../../support/schedules/schedule-cluster.js';
import { World } from '../../support/virtual/time.js';

test('a schedule alternates between an interval and a cron expression on 0.4.0, and keeps its history', async () => {
  using previous = new Previous('0.4.0');
  const withInterval = { ...current, ...currentSchedule, cron: '@every 25s' };
  const old = {
    ...(await previous.import<typeof current>('./replicas')),
    ...(await previous.import<typeof currentSchedule>('./schedule')),
    cron: '*/20 * * * * *',
  };
  const world = new World();
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  const runs: number[] = [];
  const errors: Error[] = [];

  async function runUntil(seconds: number, { Replica, schedule, cron }: typeof old): Promise<void> {
    const raft = new Replica({ record: lease, clock: world.host(), leaderTimeoutMs: 1_000 });
    raft.on('warning', () => {}).on('error', (error) => errors.push(error));
    void raft.start();
    void schedule(raft, { name: 'sync', cron, record }, ({ scheduledAt }) =>
      runs.push(scheduledAt.getTime()),
    );
    await world.advance(seconds * 1_000 - world.now);
    expect(attemptsOn(raft).map(({ scheduledAtMs }) => scheduledAtMs)).toEqual(runs);
    expect(raft.metrics().health.jobFaults).toEqual([]);
    await world.settle(raft.stop(), 5_000);
  }

  await runUntil(30, withInterval);
  await runUntil(45, old);
  await runUntil(55, withInterval);
  await runUntil(85, old);
  expect(runs).toEqual([25, 40, 50, 60, 80].map(wallMs));
  expect(errors).toEqual([]);
});
