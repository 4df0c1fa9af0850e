import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { HostLab } from '../host/lab.js';
import { A, B, C, forbidUnhandledRejections, World } from '../node/virtual.js';
import { delay, fail, hang, ScheduleLab, START } from './fixture.js';

forbidUnhandledRejections();

/** A schedule with one attempt per run, a second before its first tick. */
async function setUp(members = [A]) {
  const lab = new ScheduleLab(members, { registry: false });
  const record = new MemoryRecord();
  const realSwap = record.swap.bind(record);
  void lab.add({ record, maxAttempts: 1 });
  await lab.runTo(9);
  return { lab, record, realSwap, swap: vi.spyOn(record, 'swap') };
}

test.each([
  ['is rejected', async () => false],
  ['fails', fail],
  ['hangs', hang],
])('pauses, reports and recovers when every write %s', async (_, fault) => {
  const { lab, swap } = await setUp();
  swap.mockImplementation(fault);
  await lab.runTo(21);
  expect(lab.ticks()).toEqual([]);
  expect(new Set(lab.errorCodes)).toEqual(new Set(['SCHEDULE_STATE_FAILED']));
  expect(swap.mock.calls.length).toBeLessThan(10);
  swap.mockRestore();
  await lab.runTo(31);
  expect(lab.ticks().at(-1)).toBe(30);
});

test('runs each tick once when writes take effect but their replies are lost', async () => {
  const { lab, swap, realSwap } = await setUp();
  swap.mockImplementation((...args) => realSwap(...args).then(fail));
  await lab.runTo(21);
  expect(lab.ticks()).toEqual([10, 20]);
  expect(lab.errorCodes).not.toContain('JOB_FAILED');
});

test('does not count an attempt that a shutdown kept from starting', async () => {
  const { lab, swap, realSwap } = await setUp([A, B, C]);
  const { leader } = lab;
  swap.mockImplementationOnce((...args) => delay(leader, 500).then(() => realSwap(...args)));
  await lab.runTo(10.2);
  await lab.finish(leader.node.stop());
  await lab.runTo(12);
  expect(lab.attempts).toMatchObject([{ ip: lab.leader.ip, attempt: 1 }]);
});

test('keeps recording after the stores were lost and fencing tokens fell', async () => {
  const record = new MemoryRecord();
  const before = new ScheduleLab([A], { stored: { term: 50, voteFor: null, promisedMs: 0 } });
  void before.add({ record, catchUp: 9 });
  await before.runTo(11);
  const after = new ScheduleLab();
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
])('reports and preserves a record that holds %s', async (value, code) => {
  const { lab, record } = await setUp();
  record.value = value;
  await lab.runTo(11);
  expect(lab.peer(A).errors[0]).toMatchObject({ code: 'SCHEDULE_STATE_FAILED', cause: { code } });
  expect([record.value, lab.ticks()]).toEqual([value, []]);
  expect(lab.node(A).metrics().schedules).toHaveLength(1);
});

test('shares timers and calls among the schedules of a record', async () => {
  const { lab, record, swap } = await setUp();
  const { timers } = lab.peer(A).host;
  const emitWarning = vi.spyOn(process, 'emitWarning');
  const names = ['__proto__', 'constructor', ...Array.from({ length: 48 }, (_, at) => `job ${at}`)];
  for (const name of names) void lab.add({ name, record });
  await lab.runTo(12);
  for (const name of names) expect(lab.ticks(name)).toEqual([10]);
  expect(Object.keys(JSON.parse(record.value ?? '').schedules)).toEqual(['report', ...names]);
  expect(swap.mock.calls.length).toBeLessThan(7);
  expect(lab.peer(A).host.timers).toBe(timers);
  expect(emitWarning).not.toHaveBeenCalled();
  const read = vi.spyOn(record, 'read');
  await lab.runTo(19);
  expect(read).toHaveBeenCalledTimes(7);
});

test('lets groups with different leaders share a record and a schedule name', async () => {
  const lab = new HostLab([A, B, C], { groups: 3, heartbeatMs: 250 });
  const options = { name: 'report', cron: '*/10 * * * * *', record: new MemoryRecord() };
  const runs: string[] = [];
  await lab.spread();
  for (const { raft, ip } of lab.sites)
    for (const group of raft.groups) void schedule(group, options, () => runs.push(`${group.name} ${ip}`));
  const due = Math.ceil((lab.now + 1) / 10_000) * 10_000;
  await lab.advance(due + 2_000 - lab.now);
  expect(runs.sort()).toEqual(lab.names.map((name) => `${name} ${lab.leadersOf(name)}`));
  for (const { raft, errors } of lab.sites) {
    expect(errors).toEqual([]);
    expect(raft.metrics().schedules).toMatchObject(
      lab.names.map((name) => ({ name: `${name}/report`, lastSuccessAtMs: START + due })),
    );
  }
  await expect(schedule(lab.group(A), { name: 'other', cron: '@daily' }, fail)).rejects.toMatchObject({
    code: 'BAD_OPTION',
  });
});

test('runs on replicas, but not in the record that holds their lease', async () => {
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
