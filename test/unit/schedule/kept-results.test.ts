import { type Member, MemoryStore } from 'raftbeat';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { type Results, type StoredResults, UNCLAIMED_MS } from '../../../src/runtime/store/kept-results.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { type Instance, type Job, Service } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

const YEARLY = { cron: '@yearly' };
const succeeds: Job = (_, instance) => instance.work(3_000);

/** A durable store whose results the test can inspect and break. */
class Disk extends MemoryStore {
  override readonly durable = true as never;
  results: Results = [];
  readonly load = vi.fn(async () => this.results);
  readonly replace = vi.fn(async (results: Results) => {
    this.results = JSON.parse(JSON.stringify(results));
  });

  override get internalResults(): StoredResults {
    return this;
  }
}

/** Starts a run at 5 s, which ends at 8 s, and returns at 6 s. */
async function running(options: Partial<ScheduleOptions> = {}, job = succeeds, members?: readonly Member[]) {
  const service = new Service('nodes', members && { members });
  const start = (ip: string): Instance => {
    const instance = service.launch(ip);
    void instance.add({ ...YEARLY, ...options }, job);
    return instance;
  };
  for (const instance of service.instances) {
    service.kill(instance);
    await instance.process.stop();
    service.stores.set(instance.ip, new Disk());
    start(instance.ip);
  }
  await service.runTo(5);
  const holder = service.leader;
  const others = service.followers.map(({ ip }) => ip);
  await service.finish(holder.control.runNow());
  await service.runTo(6);
  const stopAll = () => service.finish(Promise.all(service.instances.map((each) => service.stop(each))));
  const startAll = () => [...others, holder.ip].map(start);
  return { service, holder, others, disk: service.stores.get(holder.ip) as Disk, start, stopAll, startAll };
}

describe('a run that finishes while all nodes stop', () => {
  test.each([undefined, 1])('takes place once (maxAttempts: %s)', async (maxAttempts) => {
    const { service, holder, disk, stopAll, startAll } = await running({ maxAttempts });
    await stopAll();
    expect(service.unrecorded).toMatchObject([
      { message: expect.stringContaining("kept in this node's store") },
    ]);
    startAll();
    await service.runTo(100);
    expect(service.leader.attempts).toMatchObject([{ result: 'succeeded', attempt: 1, instance: holder.ip }]);
    expect([service.starts.length, service.codes, disk.results]).toEqual([1, ['SCHEDULE_STATE_FAILED'], []]);
  });

  test('is kept as soon as it ends, and stored by a follower', async () => {
    const { service, holder, others, start } = await running();
    for (const { process } of service.instances) void process.stop();
    await service.runTo(8.1);
    for (const instance of service.instances) service.kill(instance);
    for (const ip of others) start(ip);
    await service.runTo(50);
    const { raft } = start(holder.ip);
    await service.runTo(52);
    expect([raft.isLeader(), service.leader.status.lastRun?.result]).toEqual([false, 'succeeded']);
  });

  test('is kept when its node stops leading, if it ended before that', async () => {
    const { service, holder, disk } = await running();
    await service.runTo(7.9);
    for (const follower of service.followers) service.kill(follower);
    await service.runTo(8.2);
    expect(disk.results).toEqual([]);
    void holder.process.stop();
    await service.runTo(8.21);
    expect(disk.results).toMatchObject([['report', { run: { result: 'succeeded' } }]]);
    await service.runTo(20);
    expect(disk.replace).toHaveBeenCalledOnce();
  });

  test('keeps its failure and its retry delay, but not its error', async () => {
    const fails: Job = (_, instance) => instance.work(3_000).then(() => Promise.reject(new Error('secret')));
    const { service, disk, stopAll, startAll } = await running({ retryDelaysMs: [600_000] }, fails);
    await stopAll();
    expect(JSON.stringify(disk.results)).not.toContain('secret');
    startAll();
    await service.runTo(200);
    expect([service.leader.status.lastRun?.result, service.starts.length]).toEqual(['failed', 1]);
  });

  test('keeps the note that its signal was aborted', async () => {
    const { service, holder, stopAll, startAll } = await running();
    const [hosted] = holder.raft.internalScheduling.host.schedules.values();
    await service.finish(hosted!.cancelRun(service.starts[0]!.scheduledAt.getTime()));
    await stopAll();
    startAll();
    await service.runTo(30);
    expect(service.leader.attempts).toMatchObject([{ result: 'succeeded', wasAborted: true }]);
  });

  test('is repeated if its node returns too late, and the old result does not end the retry', async () => {
    const { service, holder, others, disk, start, stopAll } = await running();
    await stopAll();
    for (const ip of others) start(ip);
    await service.world.until(() => service.starts.length === 2, 100_000);
    start(holder.ip);
    await service.world.advance(2_000);
    expect([service.leader.status.lastRun, disk.results]).toMatchObject([
      { result: 'running', attempt: 2 },
      [],
    ]);
  });

  test('is said to be repeated if the store is not durable', async () => {
    const { service, disk, stopAll } = await running();
    Object.assign(disk, { durable: false });
    await stopAll();
    expect(service.unrecorded).toMatchObject([{ message: expect.stringContaining('may be repeated') }]);
  });
});

test('a stable leader keeps nothing', async () => {
  const { service, disk, stopAll } = await running();
  await service.runTo(10);
  await stopAll();
  expect(disk.replace).not.toHaveBeenCalled();
});

test('a rolling deploy leaves nothing behind', async () => {
  const { service, holder, disk } = await running();
  await service.stop(holder);
  expect([disk.replace.mock.calls.length, disk.results]).toEqual([2, []]);
});

test('a sole member stores its result before it would retry', async () => {
  const { service, holder, start } = await running({ maxAttempts: 1 }, succeeds, [{ ip: A }]);
  void holder.process.stop();
  vi.spyOn(service.stores.get(A)!, 'save').mockReturnValueOnce(new Promise(() => {}));
  await service.runTo(9);
  service.kill(holder);
  start(A);
  await service.runTo(20);
  expect([service.leader.status.lastRun?.result, service.codes]).toEqual(['succeeded', []]);
});

test('one write covers all the results before it, and stop() waits for the last', async () => {
  const { service, holder, disk, stopAll } = await running();
  for (let at = 0; at < 200; at++)
    void holder.add({ ...YEARLY, name: `${at}`, firstRun: 'at-startup' }, () => holder.work(2_000 + at));
  await service.runTo(7);
  disk.replace.mockImplementation(async (results) => {
    await holder.work(3_000);
    disk.results = results;
  });
  await stopAll();
  expect([disk.replace.mock.calls.length, disk.results.length]).toEqual([2, 201]);
});

test('a result that cannot be kept is reported, and its run is retried', async () => {
  const { service, disk, stopAll, startAll } = await running();
  disk.replace.mockRejectedValue(new Error('ENOSPC'));
  await stopAll();
  expect(service.messages('RECORD_UNAVAILABLE')).toContainEqual(
    expect.stringMatching(/cannot keep .*ENOSPC/),
  );
  expect(service.unrecorded).toMatchObject([{ message: expect.stringContaining('may be repeated') }]);
  startAll();
  await service.runTo(100);
  expect(service.starts).toHaveLength(2);
});

test('results that cannot be loaded are reported, and the node starts', async () => {
  const { service, disk, stopAll, startAll } = await running();
  await stopAll();
  disk.load.mockRejectedValue(new Error('EIO'));
  startAll();
  await service.runTo(100);
  expect(service.messages('RECORD_UNAVAILABLE')).toContainEqual(expect.stringMatching(/cannot load .*EIO/));
  expect(service.instances.map(({ process }) => process.metrics().isRunning)).toEqual([true, true, true]);
});

test.each([{ result: 'running' }, { finishedAtMs: 'late' }, { attempt: null }])(
  'an invalid result is dropped: %j',
  async (damage) => {
    const { service, disk, stopAll, startAll } = await running();
    await stopAll();
    Object.assign(Object(disk.results[0]?.[1]).run, damage);
    startAll();
    await service.runTo(30);
    expect([service.leader.status.lastRun, disk.results]).toMatchObject([
      { result: 'running', attempt: 1 },
      [],
    ]);
  },
);

test('after an hour, a node drops only the results of schedules that were not registered again', async () => {
  const service = new Service('nodes', { leaderTimeoutMs: 600_000 });
  const disk = new Disk();
  disk.results = [
    ['report', {}],
    ['removed', {}],
  ];
  for (const instance of service.instances) service.kill(instance);
  service.stores.set(A, disk);
  const instance = service.launch(A);
  void instance.add(YEARLY);
  await service.world.advance(UNCLAIMED_MS - 1);
  expect(disk.results).toHaveLength(2);
  await service.world.advance(2);
  expect(disk.results).toEqual([['report', {}]]);
});

test('a node that stops does not drop unclaimed results later', async () => {
  const service = new Service('nodes');
  const disk = new Disk();
  disk.results = [['removed', {}]];
  for (const instance of service.instances) service.kill(instance);
  service.stores.set(A, disk);
  const instance = service.launch(A);
  await service.runTo(1);
  await service.finish(instance.process.stop());
  expect([instance.clock.timers, disk.results]).toEqual([0, [['removed', {}]]]);
});

test('a stored result that cannot be removed is not reported, because it can only end its own attempt', async () => {
  const { service, disk, stopAll, startAll } = await running();
  await stopAll();
  disk.replace.mockRejectedValue(new Error('ENOSPC'));
  startAll();
  await service.runTo(30);
  expect(disk.replace).toHaveBeenLastCalledWith([]);
  expect(service.messages('RECORD_UNAVAILABLE').join()).not.toContain('ENOSPC');
});
