import { controlSchedule, schedule } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { MemoryRecord } from '../../../src/testing/memory-record.ts';
import { ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

test.each([2, -1, 0.5, '0', false, null])('a replica rejects the priority %j', (priority) => {
  expect(() => new ReplicaCluster().create({ priority: priority as number })).toThrow(
    /^priority: expected .*0.*1/,
  );
});

test.each([0, 1, undefined])('only priority 0 keeps a replica from leading (%s)', async (priority) => {
  const world = new ReplicaCluster();
  const { replica } = world.start({ priority });
  await world.run(3 * TIMEOUT);
  expect(replica.isLeader()).toBe(priority !== 0);
});

test('alone, a replica with priority 0 polls once per heartbeat, and elect() waits until the stop', async () => {
  const world = new ReplicaCluster();
  const web = world.create({ priority: 0 });
  const outcomes: unknown[] = [];
  void web.replica
    .elect()
    .catch(({ code }) => code)
    .then((outcome) => outcomes.push(outcome));
  await world.run(10 * TIMEOUT);
  expect([world.tokens, outcomes]).toEqual([[], []]);
  expect(web.calls).toBeLessThanOrEqual(53);
  expect(web.replica.metrics().health).toMatchObject({
    ok: false,
    text: expect.stringMatching(/priority 0 and may not lead/),
  });
  void web.replica.stop();
  await world.run(TIMEOUT);
  expect(outcomes).toEqual(['NOT_RUNNING']);
});

test.each(['stops', 'crashes'])(
  'a replica with priority 0 does not succeed a leader that %s, and its request runs on the next one',
  async (end) => {
    const world = new ReplicaCluster();
    const record = new MemoryRecord();
    const runs: string[] = [];
    const start = (label: string, priority: number) => {
      const process = world.start({ label, priority });
      void schedule(process.replica, { name: 'report', cron: '0 3 * * *', record }, () => runs.push(label));
      return process;
    };
    const [{ replica: web }, first] = [start('web', 0), start('first', 1)];
    await world.run(2 * TIMEOUT);
    expect([web.leader?.ip, web.metrics().health.ok]).toEqual(['first', true]);
    if (end === 'stops') void first.replica.stop();
    else first.pausedUntil = Infinity;
    await world.run(4 * TIMEOUT);
    expect([web.leader, world.tokens.length]).toEqual([null, 1]);
    const leader = web.waitForLeader();
    void controlSchedule(web, 'report').runNow();
    start('second', 1);
    await world.run(10 * TIMEOUT);
    expect([(await leader).ip, runs]).toEqual(['second', ['second']]);
    expect(web.metrics().schedules?.[0]?.lastRun?.result).toBe('succeeded');
  },
);

test('a replica with priority 0 does not request a turn from a leader whose job fails', async () => {
  const world = new ReplicaCluster();
  const worker = world.start().replica.on('error', () => {});
  await world.run(2 * TIMEOUT);
  void worker.whileLeader(() => Promise.reject(new Error('broken')));
  // The first failure causes one handover, even without another replica. Wait until its cooldown has ended.
  await world.run(70 * TIMEOUT);
  const { term } = worker;
  void world.start({ priority: 0 }).replica.whileLeader(() => {});
  await world.run(70 * TIMEOUT);
  expect(worker.fencingToken).toBe(term);
  const other = world.start();
  void other.replica.whileLeader(() => {});
  await world.run(70 * TIMEOUT);
  expect(other.replica.isLeader()).toBe(true);
});
