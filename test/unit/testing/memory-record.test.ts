import { Replica } from 'raftbeat/replicas';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { World } from '../../support/virtual/time.ts';

async function start(record: MemoryRecord) {
  const world = new World();
  const replicas = ['a', 'b'].map((label) => new Replica({ record, label, clock: world.host() }));
  cleanups.push(() => Promise.all([...replicas.map((raft) => raft.stop()), world.advance(20_000)]));
  await Promise.all(replicas.map((raft) => raft.on('warning', () => {}).start()));
  const leaders = async () => {
    await world.advance(15_000);
    return replicas.filter((raft) => raft.isLeader()).map(({ label }) => label);
  };
  return { world, replicas, leaders };
}

test.each([
  ['a MemoryRecord', new MemoryRecord()],
  ['a copy of one', Object.assign(new MemoryRecord(), JSON.parse(JSON.stringify(new MemoryRecord())))],
  ['a proxy of one', new Proxy(new MemoryRecord(), {})],
])('a replica that is isolated from %s cannot lead until it is healed', async (_, record) => {
  record.isolate('a');
  const { leaders } = await start(record);
  expect(await leaders()).toEqual(['b']);
  record.isolate('b');
  expect(await leaders()).toEqual([]);
  record.heal('a');
  expect(await leaders()).toEqual(['a']);
  record.isolate('a');
  expect(await leaders()).toEqual([]);
  record.heal();
  expect(await leaders()).toHaveLength(1);
});

test("isolation cuts off only that replica's schedules", async () => {
  const { world, replicas } = await start(new MemoryRecord());
  const record = new MemoryRecord();
  for (const raft of replicas) void schedule(raft, { name: 'report', cron: '@daily', record }, () => {});
  record.isolate('a');
  const pauses = Promise.allSettled(replicas.map((raft) => controlSchedule(raft, 'report').pause()));
  expect(await world.settle(pauses, 1_000)).toMatchObject([
    { reason: { message: 'a is isolated from this MemoryRecord' } },
    { status: 'fulfilled' },
  ]);
});

test.each(['isolate', 'heal'] as const)('%s() rejects a replica in place of its label', (method) => {
  const record = new MemoryRecord();
  expect(() => record[method](new Replica({ record }) as never)).toThrow("a replica's label");
});
