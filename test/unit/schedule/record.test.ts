import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { delay, fail, hang, ScheduleCluster, START } from '../../support/schedules/schedule-cluster.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { World } from '../../support/virtual/time.ts';

forbidUnhandledRejections();

/**
 * Registers a schedule with one attempt per run, and advances to one second before its first scheduled time.
 */
async function setUp(members = [A]) {
  const cluster = new ScheduleCluster(members, { registry: false });
  const record = new MemoryRecord();
  const realSwap = record.swap.bind(record);
  void cluster.add({ record, maxAttempts: 1 });
  await cluster.runTo(9);
  return { cluster, record, realSwap, swap: vi.spyOn(record, 'swap') };
}

test.each([
  ['is rejected', async () => false],
  ['fails', fail],
  ['hangs', hang],
])(
  'while every write to the shared record %s, a schedule reports an error and starts no run',
  async (_, fault) => {
    const { cluster, swap } = await setUp();
    swap.mockImplementation(fault);
    await cluster.runTo(21);
    expect(cluster.ticks()).toEqual([]);
    expect(new Set(cluster.errorCodes)).toEqual(new Set(['SCHEDULE_STATE_FAILED']));
    expect(swap.mock.calls.length).toBeLessThan(20);
    swap.mockRestore();
    await cluster.runTo(31);
    expect(cluster.ticks().at(-1)).toBe(30);
  },
);

test('a schedule executes each run once, even if the replies to successful writes are lost', async () => {
  const { cluster, swap, realSwap } = await setUp();
  swap.mockImplementation((...args) => realSwap(...args).then(fail));
  await cluster.runTo(21);
  expect(cluster.ticks()).toEqual([10, 20]);
  expect(cluster.errorCodes).not.toContain('JOB_FAILED');
});

test('an attempt does not count toward `maxAttempts` if the node shuts down before the job starts', async () => {
  const { cluster, swap, realSwap } = await setUp([A, B, C]);
  const { leader } = cluster;
  swap.mockImplementationOnce((...args) => delay(leader, 500).then(() => realSwap(...args)));
  await cluster.runTo(10.2);
  await cluster.finish(leader.node.stop());
  await cluster.runTo(12);
  expect(cluster.attempts).toMatchObject([{ ip: cluster.leader.ip, attempt: 1 }]);
});

test('a schedule keeps running after the nodes lose their stores and restart with lower fencing tokens', async () => {
  const record = new MemoryRecord();
  const before = new ScheduleCluster([A], { stored: { term: 50, voteFor: null, promisedMs: 0 } });
  void before.add({ record, catchUp: 9 });
  await before.runTo(11);
  const after = new ScheduleCluster();
  after.peer(A).host.stepWall(11_000);
  for (const seconds of [10, 20]) {
    void after.add({ record, catchUp: 9 });
    await after.runTo(seconds);
    await after.restart(0);
  }
  expect(after.attempts[0]?.fencingToken).toBeLessThan(50);
  expect([...before.ticks(), ...after.ticks()]).toEqual([10, 20, 30]);
});

test.each([
  ['not JSON', 'STORE_MISMATCH'],
  ['{"version":1,"term":7}', 'STORE_MISMATCH'],
  ['{"version":2,"schedules":{}}', 'STORE_TOO_NEW'],
  ['{"version":1,"schedules":{"report":{"version":2}}}', 'STORE_TOO_NEW'],
  ['{"version":1,"schedules":{"report":{"version":1,"cursorMs":"soon"}}}', 'STORE_CORRUPT'],
])(
  'when the shared record contains %s, a schedule reports an error and leaves the record unchanged',
  async (value, code) => {
    const { cluster, record } = await setUp();
    record.value = value;
    await cluster.runTo(11);
    expect(cluster.peer(A).errors[0]).toMatchObject({ code: 'SCHEDULE_STATE_FAILED', cause: { code } });
    expect([record.value, cluster.ticks()]).toEqual([value, []]);
    expect(cluster.node(A).metrics().schedules).toHaveLength(1);
  },
);

test('schedules in the same record share timers and database calls', async () => {
  const { cluster, record, swap } = await setUp();
  const { timers } = cluster.peer(A).host;
  const emitWarning = vi.spyOn(process, 'emitWarning');
  const names = ['__proto__', 'constructor', ...Array.from({ length: 48 }, (_, at) => `job ${at}`)];
  for (const name of names) void cluster.add({ name, record });
  await cluster.runTo(12);
  for (const name of names) expect(cluster.ticks(name)).toEqual([10]);
  expect(Object.keys(JSON.parse(record.value ?? '').schedules)).toEqual(['report', ...names]);
  expect(swap.mock.calls.length).toBeLessThan(7);
  expect(cluster.peer(A).host.timers).toBe(timers);
  expect(emitWarning).not.toHaveBeenCalled();
  const read = vi.spyOn(record, 'read');
  await cluster.runTo(19);
  expect(read).toHaveBeenCalledTimes(7);
});

test('Raft groups with different leaders can use the same schedule name in one shared record', async () => {
  const cluster = new HostCluster([A, B, C], { groups: 3, heartbeatMs: 250 });
  const options = { name: 'report', cron: '*/10 * * * * *', record: new MemoryRecord() };
  const runs: string[] = [];
  await cluster.spread();
  for (const { raft, ip } of cluster.sites)
    for (const group of raft.groups) void schedule(group, options, () => runs.push(`${group.name} ${ip}`));
  const due = Math.ceil((cluster.now + 1) / 10_000) * 10_000;
  await cluster.advance(due + 2_000 - cluster.now);
  expect(runs.sort()).toEqual(cluster.names.map((name) => `${name} ${cluster.leadersOf(name)}`));
  for (const { raft, errors } of cluster.sites) {
    expect(errors).toEqual([]);
    expect(raft.metrics().schedules).toMatchObject(
      cluster.names.map((name) => ({ name: `${name}/report`, lastSuccessAtMs: START + due })),
    );
  }
  await expect(schedule(cluster.group(A), { name: 'other', cron: '@daily' }, fail)).rejects.toMatchObject({
    code: 'BAD_OPTION',
  });
});

test('a schedule that runs on replicas requires a record separate from the lease record', async () => {
  const world = new World();
  const lease = new MemoryRecord();
  const options = { name: 'report', cron: '*/20 * * * * *', record: new MemoryRecord() };
  const replicas = [A, B].map((label) => new Replica({ label, record: lease, clock: world.host() }));
  const tokens: number[] = [];
  for (const replica of replicas) {
    for (const record of [lease, undefined])
      await expect(schedule(replica, { ...options, record }, fail)).rejects.toMatchObject({
        code: 'BAD_OPTION',
      });
    void schedule(replica, options, ({ fencingToken }) => tokens.push(fencingToken));
    await replica.start();
  }
  await world.advance(26_000);
  expect(tokens).toEqual(replicas.flatMap(({ fencingToken }) => fencingToken ?? []));
  for (const replica of replicas)
    expect(replica.metrics().schedules).toMatchObject([{ lastSuccessAtMs: START + 20_000 }]);
});

test.each(['{"schedules":{}}', '{"version":1,"schedules":null}'])(
  'a schedule reports STORE_MISMATCH if the shared record contains %s',
  async (value) => {
    const { cluster } = singleNode({}, undefined, Object.assign(new ScheduleRecord(), { value }));
    await cluster.runTo(1);
    expect(cluster.peer(A).errors[0]).toMatchObject({ cause: { code: 'STORE_MISMATCH' } });
  },
);

test('a schedule polls its shared record at most once a second, even with a shorter election timeout', async () => {
  const cluster = new ScheduleCluster([A], {
    leaderTimeoutMs: 500,
    heartbeatMs: 100,
    requestTimeoutMs: 50,
    staggerMs: 10,
    randomMs: 10,
  });
  const record = new MemoryRecord();
  const read = vi.spyOn(record, 'read');
  void cluster.add({ record });
  await cluster.advance(2_500);
  expect(read).toHaveBeenCalledTimes(3);
});

test('when a shared record is already being polled, a newly registered schedule shows the stored status immediately', async () => {
  const record = new ScheduleRecord().edit({ lastSuccessAtMs: START });
  const { cluster } = singleNode({ name: 'other' }, undefined, record);
  await cluster.advance(500);
  void cluster.add({ record });
  await cluster.advance(1);
  expect(cluster.node(A).metrics().schedules?.[1]).toMatchObject({ name: 'report', lastSuccessAtMs: START });
});

test('a node warns when a shared record exceeds 500 schedules, and again when that number doubles', async () => {
  const { cluster, record } = singleNode();
  const warnings: number[] = [];
  for (const count of [500, 501, 1_002, 1_003]) {
    record.value = JSON.stringify({ version: 1, schedules: { ...Array(count).fill(0) } });
    await cluster.advance(1_000);
    warnings.push(cluster.warned('LARGE_RECORD').length);
  }
  expect(warnings).toEqual([0, 1, 1, 2]);
});

test('a schedule polls a shared record of 400 kB only every four seconds', async () => {
  const { cluster, record } = singleNode();
  record.value = JSON.stringify({ version: 1, schedules: { other: 'x'.repeat(400_000) } });
  await cluster.advance(1_500);
  const read = vi.spyOn(record, 'read');
  await cluster.advance(8_000);
  expect(read).toHaveBeenCalledTimes(2);
});
