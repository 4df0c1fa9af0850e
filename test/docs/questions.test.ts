// Checks the manual's answers to common questions.

import { RaftNode } from 'raftbeat';
import { startJobs } from 'raftbeat/jobs';
import { inMemory, Replica } from 'raftbeat/replicas';
import { cancelRun, schedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { Calendar } from '../../src/schedule/calendar/calendar.ts';
import { A, B, C, H, L } from '../support/constants.ts';
import { fakeTimers } from '../support/fake-timers.ts';
import { EVERY_MINUTE, elected, KINDS } from '../support/schedules/service.ts';
import { electedCluster, NodeCluster, registryCluster } from '../support/virtual/node-cluster.ts';

const DEFAULTS = { leaderTimeoutMs: 5_000, handoverMs: 5_000 };

describe('a run that outlasts its interval', () => {
  test.for([
    { catchUp: 'latest', ticks: [40, 160, 220] },
    { catchUp: 2, ticks: [40, 100, 160, 220] },
    { catchUp: 'none', ticks: [40, 220] },
  ] as const)('is followed by $ticks with catchUp $catchUp', async ({ catchUp, ticks }) => {
    const service = await elected('replicas', DEFAULTS);
    service.add(
      { ...EVERY_MINUTE, catchUp },
      (_, instance) => service.starts.length === 1 && instance.work(150_000),
    );
    await service.runTo(189);
    expect(service.ticks).toEqual([40]);
    expect(service.starts[0]?.signal.aborted).toBe(false);
    expect(service.codes).toContain('SCHEDULE_OVERDUE');
    await service.runTo(230);
    expect(service.ticks).toEqual(ticks);
    expect(service.codes.includes('SCHEDULE_SKIPPED')).toBe(catchUp !== 2);
  });
});

test('an environment that shares the record takes the runs without a warning', async () => {
  const service = await elected('replicas', DEFAULTS);
  await service.runTo(10);
  const staging = service.leader;
  service.add(EVERY_MINUTE);
  await service.runTo(170);
  expect(service.starts.map(({ instance }) => instance)).toEqual([staging, staging, staging]);
  expect(service.codes).toEqual([]);
});

describe('when every instance is paused', () => {
  async function pauseAll(workMs: number) {
    const service = await elected('replicas', DEFAULTS);
    service.add({ ...EVERY_MINUTE, cron: '14,16,18 22 * * *' }, (_, instance) => instance.work(workMs));
    await service.runTo(45);
    for (const { clock } of service.instances) clock.stall();
    await service.runTo(400);
    expect(service.ticks).toEqual([40]);
    expect(service.leader).toBeUndefined();
    for (const { clock } of service.instances) clock.resume();
    await service.runTo(500);
    return service;
  }

  test('only the latest missed run starts afterwards', async () => {
    expect((await pauseAll(0)).ticks).toEqual([40, 280]);
  });

  test('a run in progress loses its lease', async () => {
    const service = await pauseAll(20_000);
    expect(service.starts[0]?.signal.aborted).toBe(true);
  });
});

test.for<object>([
  { cron: '61 * * * *' },
  { cron: '0 0 10 ? * 2-6' },
  { runLeaseMs: -1 },
  { retryDelaysMs: 1 },
  { history: 1 },
  { maxAbandoned: -1 },
  { timezone: 'UTC' },
  { maxAttemps: 1 },
  { timeout: 5 },
])('the mistake %j gives BAD_OPTION from the method and from the function', async (mistake) => {
  const options = { name: 'report', cron: '@daily', record: inMemory(), ...mistake };
  await using jobs = await startJobs({ record: inMemory({ warn: false }), stopOnSignals: false });
  expect(() => jobs.schedule(options, () => {})).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
  await expect(schedule(jobs, options, () => {})).rejects.toMatchObject({ code: 'BAD_OPTION' });
});

test('a listener of raftbeat:members hears of each membership change, on the leader and on a follower', async () => {
  const { cluster, leader, followers } = await registryCluster({ durable: true });
  const [{ ip }, other] = followers;
  await cluster.advance(L);
  const heard = [leader, other].map(({ node }) => {
    const roles: string[] = [];
    node.listen('raftbeat:members', () => {
      const member = node.members.find((one) => one.ip === ip);
      roles.push(member === undefined ? 'absent' : member.observer ? 'observer' : 'voter');
    });
    return roles;
  });
  for (const change of ['removePeer', 'addPeer', 'promote'] as const) {
    await cluster.settle(leader.node[change](ip));
    await cluster.advance(2 * L);
  }
  for (const roles of heard) expect(roles).toEqual(['voter', 'absent', 'observer', 'voter']);
});

test('a removed follower still lists itself as a member', async () => {
  const { cluster, leader, followers } = await registryCluster({ durable: true });
  await cluster.advance(L);
  await cluster.settle(leader.node.removePeer(followers[0].ip));
  await cluster.advance(5 * L);
  expect(followers.map(({ node }) => node.members.length)).toEqual([3, 2]);
});

test("after a follower's own publish(), only readDatum has the value", async () => {
  const { cluster, followers } = await registryCluster({ durable: true });
  const [{ node }] = followers;
  const reads = node
    .publish('limit', 10)
    .then(() => Promise.all([node.getDatum('limit'), node.readDatum('limit')]));
  const [local, latest] = await cluster.settle(reads);
  expect({ local, latest }).toMatchObject({ local: null, latest: { value: 10 } });
});

test.for(KINDS)('all %s show whether a run is in progress', async (kind) => {
  const service = await elected(kind, DEFAULTS);
  service.add(EVERY_MINUTE, (_, instance) => instance.work(20_000));
  const results = () =>
    service.instances.map(({ process }) => process.metrics().schedules?.[0]?.lastRun?.result);
  await service.runTo(50);
  expect(results()).toEqual(['running', 'running', 'running']);
  await service.runTo(70);
  expect(results()).toEqual(['succeeded', 'succeeded', 'succeeded']);
});

test('members includes a node that is down', async () => {
  const { cluster, leader, followers } = await electedCluster();
  await cluster.settle(followers[0].node.stop());
  await cluster.advance(5 * L);
  expect(leader.node.members.map(({ ip }) => ip)).toEqual([A, B, C]);
});

test('a timeout signal ends the wait for a leader', async () => {
  const node = new NodeCluster().node(A);
  await node.start();
  await expect(node.waitForLeader({ signal: AbortSignal.timeout(1) })).rejects.toMatchObject({
    code: 'ABORTED',
  });
});

test("a healthy follower's copy has a write within a heartbeat interval", async () => {
  const { cluster, leader, followers } = await registryCluster({ durable: true });
  await cluster.settle(leader.node.publish('limit', 10));
  await cluster.advance(H);
  expect(followers.map(({ node }) => node.getDatum('limit')?.value)).toEqual([10, 10]);
});

test('after waitForLeader(), readDatum returns a write that the local copy lacks', async () => {
  const { cluster, leader, followers } = await registryCluster({ durable: true });
  const [{ node }] = followers;
  await cluster.settle(node.stop());
  // The node misses more data than one heartbeat carries.
  for (let key = 0; key < 40; key++) await cluster.settle(leader.node.publish(`${key}`, 'x'.repeat(60_000)));
  await cluster.settle(leader.node.publish('limit', 10));
  await cluster.advance(L);
  await cluster.settle(node.start());
  const reads = node
    .waitForLeader()
    .then(() => Promise.all([node.getDatum('limit'), node.readDatum('limit')]));
  const [local, latest] = await cluster.settle(reads);
  expect({ local, latest }).toMatchObject({ local: null, latest: { value: 10 } });
});

test.for([
  ['node', () => new RaftNode({ ip: A })],
  ['replica', () => new Replica({ record: inMemory({ warn: false }) })],
] as const)('until start(), a %s runs no job, and its health says "stopped"', async ([, create]) => {
  fakeTimers();
  const [raft, job] = [create(), vi.fn()];
  void raft.whileLeader(job);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(job).not.toHaveBeenCalled();
  expect(raft.metrics().health.text).toContain('stopped');
  await Promise.all([raft.start(), vi.advanceTimersByTimeAsync(10_000)]);
  expect(job).toHaveBeenCalledOnce();
  await Promise.all([raft.stop(), vi.advanceTimersByTimeAsync(10_000)]);
});

test.each(['2027-01-31', '2027-02-28', '2028-02-29', '2027-04-30'])(
  'L is the last day of the month: %s',
  (day) => {
    const first = Date.parse(`${day.slice(0, 8)}01`);
    expect(new Calendar('0 3 L * *', 'UTC').next(first)).toBe(Date.parse(`${day}T03:00Z`));
  },
);

test.each([35, 45])('a manual run at %d s does not overlap the regular run at 40 s', async (seconds) => {
  const service = await elected('replicas', DEFAULTS);
  service.add(EVERY_MINUTE, (_, instance) => instance.work(20_000));
  await service.runTo(seconds);
  await service.finish(service.leader.control.runNow());
  await service.runTo(90);
  const [first, second] = service.starts;
  expect(second!.at - first!.at).toBeGreaterThanOrEqual(20_000);
});

describe.each(KINDS)('a job that fails on %s', (kind) => {
  const fail = () => Promise.reject(new Error('the invoice is invalid'));

  test('has lostRuns from its last JOB_FAILED until a later run succeeds, on every instance', async () => {
    const service = await elected(kind);
    const { leader } = service;
    const lostAtError: unknown[] = [];
    (leader.process as RaftNode).on('error', () => lostAtError.push(leader.status.lostRuns));
    service.add({ ...EVERY_MINUTE, maxAttempts: 3 }, () => service.starts.length <= 3 && fail());
    await service.runTo(90);
    const dueMs = service.starts[0]?.scheduledAt.getTime();
    const lost = { firstMs: dueMs, lastMs: dueMs };
    const lostRuns = () => service.instances.map(({ status }) => status.lostRuns);
    expect(service.codes).toEqual(['JOB_FAILED', 'JOB_FAILED', 'JOB_FAILED']);
    expect(lostAtError).toEqual([undefined, undefined, lost]);
    expect(lostRuns()).toEqual([lost, lost, lost]);
    await service.runTo(110);
    expect(lostRuns()).toEqual([undefined, undefined, undefined]);
    expect(service.instances.map(({ status }) => status.recentlyLostRuns)).toEqual([lost, lost, lost]);
  });

  test.for([
    [{}, [0, 1, 601]],
    [{ maxAttempts: 4 }, [0, 1, 3, 7]],
    [{ retryDelaysMs: [60_000, 120_000] }, [0, 60, 180]],
  ] as const)('with the options %j, is tried after %j seconds', async ([options, seconds]) => {
    const service = await elected(kind, DEFAULTS);
    await service.add({ cron: '14 22 * * *', ...options }, fail).runTo(700);
    const [first] = service.starts;
    expect(service.starts.map(({ at }) => Math.round((at - first!.at) / 1_000))).toEqual(seconds);
  });

  test('is not retried with maxAttempts: 1, and its run is lost', async () => {
    const service = await elected(kind);
    service.add({ ...EVERY_MINUTE, maxAttempts: 1 }, fail);
    await service.runTo(90);
    expect({ ticks: service.ticks, codes: service.codes }).toEqual({ ticks: [40], codes: ['JOB_FAILED'] });
    expect(service.leader.status.lostRuns).toBeDefined();
  });

  test('is not retried if it cancels its own run first, and raises no alert', async () => {
    const service = await elected(kind);
    service.add(EVERY_MINUTE, async ({ scheduledAt }, { raft }) => {
      await cancelRun(raft, 'report', scheduledAt);
      await fail();
    });
    await service.runTo(110);
    expect(service.ticks).toEqual([40, 100]);
    expect(new Set(service.codes)).toEqual(new Set(['SCHEDULE_INTERRUPTED']));
    expect(service.leader.faults).toEqual([]);
    expect(service.leader.status.lostRuns).toBeUndefined();
  });
});
