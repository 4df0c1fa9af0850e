// Checks the manual's advice about schedules on three instances, on virtual time.
import { controlSchedule } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { hang } from '../support/schedules/schedule-cluster.js';
import { elected, type Instance, Service } from '../support/schedules/service.js';
import { recipesOf } from './documents.js';

describe.each(['nodes', 'replicas'] as const)('on %s, a first run at startup', (kind) => {
  const { code } = recipesOf('src/docs/scheduling.md')('firstSync');
  const declaration = code.slice(code.indexOf('async function'), code.indexOf('await jobs.whileLeader'));
  const load = new Function('jobs', 'controlSchedule', 'sleep', `${declaration} return firstSync;`);

  function start(instance: Instance, job?: () => unknown) {
    const sleep = (ms: number, _: null, { signal }: { signal: AbortSignal }) => instance.work(ms, signal);
    void instance.add({ name: 'sync', cron: '@every 6h' }, job);
    void instance.raft.whileLeader(load(instance.raft, controlSchedule, sleep), { retry: true });
  }

  test('does not run a paused schedule after a handover or a restart', async () => {
    const service = new Service(kind);
    for (const instance of service.instances) start(instance);
    await service.runTo(10);
    const ips = service.instances.map(({ ip }) => ip);
    await service.finish(controlSchedule(service.leader.raft, 'sync').pause());
    await service.stop(service.leader);
    await service.runTo(20);
    for (const instance of service.instances) await service.stop(instance);
    for (const ip of ips) start(Object.assign(service.launch(ip), { replyMs: () => 2_000 }));
    await service.runTo(60);
    expect(service.leader.status.pausedAtMs).toBeDefined();
    expect(service.starts).toHaveLength(1);
  });

  test('starts once, and again after a change of leader', async () => {
    const service = new Service(kind);
    for (const instance of service.instances) start(instance);
    await service.runTo(10);
    expect(service.starts).toHaveLength(1);
    await service.stop(service.leader);
    await service.runTo(20);
    expect(service.starts).toHaveLength(2);
    expect(service.codes).toEqual([]);
  });

  test('does not fail while an earlier request is waiting', async () => {
    const service = new Service(kind);
    for (const instance of service.instances) start(instance, hang);
    await service.runTo(10);
    await service.finish(controlSchedule(service.leader.raft, 'sync').runNow());
    service.kill(service.leader);
    await service.runTo(20);
    expect(service.leader.raft.isLeader()).toBe(true);
    expect(service.codes).not.toContain('JOB_FAILED');
  });
});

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

  test('jobs and runs are aborted within 5 s, and start again on the previous leader', async () => {
    const { service, jobs, setDown, aborted } = await runningService();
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

  test('a run with a lease of a minute is aborted after 50 to 55 s', async () => {
    const { service, setDown, aborted } = await runningService({ runLeaseMs: 60_000 });
    setDown(true);
    await service.runTo(41 + 50);
    expect(aborted()).toEqual({ job: true, run: false });
    await service.runTo(41 + 55);
    expect(aborted()).toEqual({ job: true, run: true });
  });
});
