import type { Member, RaftNode } from 'raftbeat';
import { cancelRun, controlSchedule, type ScheduleOptions } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import type { RaftGroup } from '../../../src/host/group.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { elected, type Instance, type Kind, type Service } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

const YEARLY = { cron: '@yearly' };
const membersOf = (...ips: string[]): readonly Member[] => ips.map((ip) => ({ ip }));

/** Starts a run that does `work`, and returns at 7 s. `result` is what the work returned, or the code that it threw. */
async function running(
  service: Service,
  work: (instance: Instance, node: RaftNode) => Promise<unknown>,
  options: Partial<ScheduleOptions> = {},
) {
  const state: { result?: unknown } = {};
  service.add({ ...YEARLY, name: 'other' });
  for (const each of service.instances)
    each
      .add({ ...YEARLY, ...options }, async (_, instance) => {
        await instance.work(7_000 - service.world.now);
        state.result = await work(instance, instance.process as RaftNode).catch(({ code }) => code);
      })
      .catch(() => {}); // A failed store makes the call reject.
  const holder = service.leader;
  await service.finish(holder.control.runNow());
  await service.runTo(7);
  return { holder, node: holder.process as RaftNode, state };
}

const ELECTORS: readonly (readonly [string, Kind, object])[] = [
  ['one node with a registry', 'nodes', { members: membersOf(A) }],
  ['three nodes with a registry', 'nodes', {}],
  ['nodes with a record', 'nodes', { usesRecord: true }],
  ['groups', 'groups', {}],
  ['replicas', 'replicas', {}],
];

describe.each(ELECTORS)('while stop() waits for a run on %s,', (_, kind, options) => {
  /** Makes `call` from the run, a second after its instance has begun to stop. */
  async function during(call: (instance: Instance) => Promise<unknown>, restarts = false) {
    const service = await elected(kind, options);
    const { holder, state } = await running(service, (instance) =>
      instance.work(1_000).then(() => call(instance)),
    );
    const stopped = holder.process.stop();
    if (restarts) void holder.process.start();
    await service.finish(stopped);
    await service.runTo(10);
    return { service, holder, result: state.result };
  }

  test.each([false, true])('waitForLeader() resolves (a start is queued: %s)', async (restarts) => {
    const { service, holder, result } = await during(({ raft }) => raft.waitForLeader(), restarts);
    const hasSuccessor = !service.usesRecord && service.members.length > 1;
    expect(result).toMatchObject({ state: 'LEADER', ip: hasSuccessor ? service.leader.ip : holder.ip });
    expect(service.codes.join()).not.toMatch(/FAILED|INTERRUPTED/);
  });

  test('a waitForLeader() from the handover resolves', async () => {
    const service = await elected(kind, options);
    const { holder, state } = await running(service, async (instance) => {
      await instance.work(100);
      return instance.raft.waitForLeader();
    });
    void holder.raft.whileLeader(() => holder.work(700));
    await service.runTo(7.05);
    await service.finish(holder.process.stop());
    expect(state.result).toMatchObject({ state: 'LEADER' });
  });

  test('the run can control another schedule, until the stop has ended', async () => {
    const { service, holder, result } = await during(async ({ raft }) => {
      const control = controlSchedule(raft, 'other');
      await control.pause();
      const code = await cancelRun(raft, 'other', new Date(0)).catch((error) => error.code);
      await control.runNow();
      return code;
    });
    expect(result).toBe('BUSY');
    expect(() => controlSchedule(holder.raft, 'other')).toThrow('this instance has stopped');
    service.kill(holder);
    service.add({ ...YEARLY, name: 'other' }, undefined, [service.launch(holder.ip)]);
    await service.runTo(15);
    expect(service.starts).toHaveLength(2);
  });

  test('whileLeader() and schedule() end at once', async () => {
    const job = vi.fn();
    const { result } = await during(async (instance) => {
      await instance.raft.whileLeader(job);
      await instance.add({ name: 'late' }, job);
      return 'ended';
    });
    expect([result, job.mock.calls]).toEqual(['ended', []]);
  });

  test.each([
    ['elect', ({ raft }: Instance) => raft.elect()],
    ['start', ({ process }: Instance) => process.start()],
  ])('%s() is rejected, and restarts nothing', async (_, call) => {
    const { holder, result } = await during(call);
    expect([result, holder.process.metrics().isRunning]).toEqual(['NOT_RUNNING', false]);
  });

  test('other callers still wait for the next start', async () => {
    const service = await elected(kind, options);
    const { holder } = await running(service, (instance) => instance.work(3_000));
    void holder.process.stop();
    await service.runTo(8);
    void holder.process.start();
    await service.finish(holder.raft.waitForLeader());
    expect(service.world.now).toBeGreaterThanOrEqual(10_000);
  });
});

test.each(ELECTORS)('on %s, a run can stop its instance and start it again', async (_, kind, options) => {
  const service = await elected(kind, options);
  const { holder } = await running(service, ({ process }) => Promise.all([process.stop(), process.start()]));
  await service.runTo(12);
  expect(holder.process.metrics().isRunning).toBe(true);
});

test('a run does not wait for a group that its host has left', async () => {
  const service = await elected('groups');
  const { holder, state } = await running(service, async (instance) => {
    await instance.work(1_000);
    await controlSchedule(instance.raft, 'other').pause();
    return instance.raft.waitForLeader();
  });
  await service.finish((holder.raft as RaftGroup).leave());
  await service.runTo(9);
  expect(state.result).toMatchObject({ ip: holder.ip });
});

test('a waiting node names the leader even to a caller that has lost the context of its run', async () => {
  const service = await elected('nodes');
  const { node } = await running(service, (instance) => instance.work(5_000));
  void node.stop();
  await service.runTo(8);
  expect(await node.waitForLeader()).toMatchObject({ ip: service.leader.ip });
});

test('if all nodes stop, waitForLeader() returns the last leader after an election timeout, and the run ends', async () => {
  const service = await elected('nodes');
  const { state } = await running(service, async (instance) => {
    await instance.work(3_000);
    return instance.raft.waitForLeader();
  });
  for (const { process } of service.instances) void process.stop();
  await service.runTo(12);
  expect(state.result).toMatchObject({ state: 'LEADER' });
});

describe('the registry calls of a run', () => {
  /** Writes 1, 2, 3 and so on for two seconds, without waiting for the outcomes. */
  async function count(instance: Instance, node: RaftNode) {
    const writes = [];
    for (let value = 1; value <= 1_000; value++) {
      writes.push(
        node.publish('cursor', value).then(
          ({ timestamp }) => timestamp,
          ({ code }) => code,
        ),
      );
      await instance.work(2);
    }
    return Promise.all(writes);
  }
  const IN_ORDER = Array.from({ length: 1_000 }, (_, at) => at + 1);

  test.each([
    [3, membersOf(A, B, C)],
    [5, membersOf(A, B, C, 'd:1', 'e:1')],
  ])('take effect once and in order through two handovers among %d nodes', async (_, members) => {
    const service = await elected('nodes', { members });
    const { node, state } = await running(service, count);
    await service.runTo(7.5);
    const stopped = node.stop();
    await service.runTo(8.5);
    await service.finish<unknown>(service.leader.raft.resign());
    await service.finish(stopped);
    expect(state.result).toEqual(IN_ORDER);
  });

  test('work at every moment while the next leader stops too', async () => {
    const outcomes = [];
    for (let offsetMs = -2; offsetMs < 10; offsetMs += 0.5) {
      const service = await elected('nodes');
      const { node, state } = await running(service, async (instance, node) => {
        await instance.work(1_000 + offsetMs);
        return Promise.all([node.publish('cursor', 1), node.readDatum('other')]).then(() => 'done');
      });
      void node.stop();
      await service.runTo(7.5);
      const next = service.leader;
      next.clock.setTimer(() => void next.process.stop(), 500);
      await service.runTo(11);
      outcomes.push(state.result);
    }
    expect(outcomes).toEqual(outcomes.map(() => 'done'));
  });

  test('wait until a node that gets no heartbeats has found the leader', async () => {
    const service = await elected('nodes');
    const { node, state } = await running(service, async (instance, node) => {
      await instance.work(10);
      return [
        (await node.waitForLeader()).ip,
        await node.publish('cursor', 1),
        await node.readDatum('cursor'),
      ];
    });
    service.network.detach(node.ip);
    await service.finish(node.stop());
    expect(state.result).toMatchObject([service.leader.ip, { timestamp: 1 }, { value: 1 }]);
  });

  test('fail after one election timeout without a leader, while other calls fail at once', async () => {
    const service = await elected('nodes');
    const { node, state } = await running(service, async (instance, node) => {
      await instance.work(3_000);
      const calls = await Promise.allSettled([node.publish('cursor', 1), node.readDatum('cursor')]);
      return [service.world.now, ...calls.map((call) => call.status === 'rejected' && call.reason.code)];
    });
    service.network.isolate(node.ip);
    await service.runTo(10.5);
    await expect(node.publish('other', 1)).rejects.toMatchObject({ code: 'NO_LEADER' });
    await service.runTo(12);
    expect(state.result).toEqual([10_000 + L, 'NO_LEADER', 'NO_LEADER']);
  });

  test('that are waiting fail when the core stops', async () => {
    const service = await elected('nodes');
    const { node, holder, state } = await running(service, async (instance, node) => {
      await instance.work(3_000);
      const calls = await Promise.allSettled([node.publish('cursor', 1), node.waitForLeader()]);
      return calls.map((call) => call.status === 'rejected' && call.reason.code);
    });
    service.network.isolate(node.ip);
    await service.runTo(10.5);
    await service.finish(node.stop({ crashed: true }));
    await service.runTo(10.6);
    expect([state.result, holder.clock.timers]).toEqual([['NOT_RUNNING', 'NOT_RUNNING'], 0]);
  });
});
