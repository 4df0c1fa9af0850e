// Checks the manual's advice about schedules on three instances, on virtual time.
import { Cron } from 'croner';
import type { RaftNode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { elected, Service } from '../support/schedules/service.ts';
import { HOLD } from '../support/virtual/network.ts';
import { readDocument } from './documents.ts';

test('a time that differs between the instances runs a job twice', async () => {
  // Virtual time starts at 22:13:20.
  const service = await elected('replicas', { leaderTimeoutMs: 4_000 });
  service.add({ cron: '14 22 * * *' }, undefined, [service.leader]);
  service.add({ cron: '15 22 * * *' }, undefined, service.followers);
  await service.runTo(50);
  await service.stop(service.leader);
  await service.runTo(110);
  expect(service.ticks).toEqual([40, 100]);
});

test('schedules with different expressions overlap at a time that matches both', async () => {
  const service = await elected('replicas');
  service.add({ name: 'even', cron: '*/2 * * * *' }, (_, instance) => instance.work(5_000));
  service.add({ name: 'late', cron: '14,15 22 * * *' }, (_, instance) => instance.work(5_000));
  await service.runTo(41);
  expect(service.ticks).toEqual([40, 40]);
  await service.runTo(170);
  expect(service.ticks).toEqual([40, 40, 100, 160]);
});

test.for(['UTC', 'Europe/Berlin', 'Pacific/Auckland', 'America/Los_Angeles'])(
  'the condition for every second Sunday keeps its rhythm through new years and daylight saving in %s',
  (timeZone) => {
    const { text } = readDocument('src/docs/scheduling.md');
    const [, cron = '', condition] = /Every second Sunday of `(.+?)` \| `(.+?)`/.exec(text) ?? [];
    const isSkipped = new Function('scheduledAt', `return ${condition}`);
    const sundays = new Cron(cron, { timezone: timeZone }).nextRuns(120, new Date('2026-12-01'));
    const skipped = sundays.map((sunday) => isSkipped(sunday));
    expect(skipped).toEqual(sundays.map((_, week) => (week % 2 === 0 ? skipped[0] : !skipped[0])));
  },
);

describe('when the database is down', () => {
  async function runningService(options: object = {}) {
    const service = new Service('replicas', { leaderTimeoutMs: 5_000 });
    const jobs: AbortSignal[] = [];
    for (const { raft } of service.instances) void raft.whileLeader(({ signal }) => jobs.push(signal));
    service.add({ cron: '14 22 * * *', ...options }, ({ signal }, instance) =>
      instance.work(600_000, signal),
    );
    await service.runTo(41);
    const setDown = (isDown: boolean) => {
      for (const instance of service.instances) instance.isDisconnected = isDown;
    };
    const aborted = () => ({ job: jobs[0]?.aborted, run: service.starts[0]?.signal.aborted });
    return { service, jobs, setDown, aborted };
  }

  test.for([41, 41.3, 41.6, 41.9])('two seconds from %d s go unnoticed', async (from) => {
    const { service, setDown, aborted } = await runningService();
    await service.runTo(from);
    setDown(true);
    await service.runTo(from + 2);
    setDown(false);
    await service.runTo(60);
    expect(aborted()).toEqual({ job: false, run: false });
  });

  test('jobs and runs without a lease are aborted within 5 s, and start again on the previous leader', async () => {
    const { service, jobs, setDown, aborted } = await runningService({ runLeaseMs: 0 });
    const { leader } = service;
    setDown(true);
    await service.runTo(46);
    expect(aborted()).toEqual({ job: true, run: true });
    await service.runTo(70);
    setDown(false);
    await service.runTo(71.5);
    expect(service.leader).toBe(leader);
    await service.runTo(80);
    expect(jobs).toHaveLength(2);
    expect(service.ticks).toEqual([40, 40]);
  });

  test('by default, a run is aborted after 50 to 55 s', async () => {
    const { service, setDown, aborted } = await runningService();
    setDown(true);
    await service.runTo(41 + 50);
    expect(aborted()).toEqual({ job: true, run: false });
    await service.runTo(41 + 55);
    expect(aborted()).toEqual({ job: true, run: true });
  });
});

test.each([
  { usesIfTimestamp: true, cursor: 2 },
  { usesIfTimestamp: false, cursor: 1 },
])(
  "only ifTimestamp keeps a write in flight from undoing its retry's: %o",
  async ({ usesIfTimestamp, cursor }) => {
    const service = await elected('nodes');
    const holder = service.leader;
    service.add({ cron: '30 * * * * *' }, async ({ attempt, signal }, instance) => {
      const node = instance.process as RaftNode;
      const last = await node.readDatum('cursor');
      await instance.work(2_000);
      signal.throwIfAborted();
      await node.publish('cursor', attempt, usesIfTimestamp ? { ifTimestamp: last?.timestamp ?? 0 } : {});
    });
    await service.runTo(10.5);
    await service.finish<unknown>(holder.raft.resign());
    service.network.treatType('writes', (_from, _to, request) =>
      JSON.stringify(request).includes('"key":"cursor"') ? HOLD : null,
    );
    await service.runTo(30);
    const stored = () => (service.leader.process as RaftNode).getDatum('cursor')?.value;
    expect(stored()).toBe(2);
    service.network.release();
    await service.runTo(31);
    expect(stored()).toBe(cursor);
  },
);
