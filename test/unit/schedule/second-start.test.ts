import { type Jobs, startJobs } from 'raftbeat/jobs';
import type { ReplicaOptions, SharedRecord } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { fakeTimers } from '../../support/fake-timers.ts';

const WARNING = { code: 'JOB_NOT_RUNNING', message: expect.stringMatching(/development\.md.*label/) };

let warnings: unknown[];

beforeEach(() => {
  fakeTimers();
  warnings = [];
});

/** Returns a new record object for the same row each time, as a program with a new pool would get. */
function database(row = new MemoryRecord()): () => SharedRecord {
  return () => ({ read: (...args) => row.read(...args), swap: (...args) => row.swap(...args) });
}

async function start(record: SharedRecord, options: Partial<ReplicaOptions> = {}): Promise<Jobs> {
  const jobs = await startJobs({ record, ...options });
  cleanups.push(() => stop(jobs));
  return jobs.on('warning', (warning) => warnings.push(warning));
}

const stop = (jobs: Jobs) => Promise.all([jobs.stop(), vi.advanceTimersByTimeAsync(2_000)]);
const settle = () => vi.advanceTimersByTimeAsync(12_000);

test.each([0, 12_000])('a second startJobs on one lease warns, if it is called %d ms later', async (ms) => {
  const open = database();
  await start(open());
  await vi.advanceTimersByTimeAsync(ms);
  await start(open());
  await settle();
  expect(warnings).toEqual([WARNING]);
});

test('each call warns only once, however often the leader changes', async () => {
  const open = database();
  const both = [await start(open()), await start(open())];
  for (const _ of [1, 2, 3, 4]) {
    await settle();
    await Promise.all([both.find((jobs) => jobs.isLeader())!.resign(), settle()]);
  }
  expect(warnings).toEqual([WARNING, WARNING]);
});

test.each<[string, Partial<ReplicaOptions>, Partial<ReplicaOptions>]>([
  ['the same explicit label', { label: 'a' }, { label: 'a' }],
  ['a label on the leader', { label: 'a' }, {}],
  ['priority 0', {}, { priority: 0 }],
  ['a MemoryRecord', ...(Array(2).fill({ record: new MemoryRecord() }) as [object, object])],
])('a follower in the same process does not warn with %s', async (_, first, second) => {
  const open = database();
  const leader = await start(open(), first);
  await settle();
  const follower = await start(open(), second);
  await settle();
  expect(follower.leader?.ip).toBe(leader.label);
  expect(warnings).toEqual([]);
});

test('two leases do not warn, even if they have the same term', async () => {
  const [billing, mail] = [await start(database()()), await start(database()())];
  await settle();
  expect(mail.fencingToken).toBe(billing.term);
  expect(warnings).toEqual([]);
});

test('following another process does not warn, even if a local leader has the same term', async () => {
  const open = database();
  const [local] = [await start(database()()), await start(open(), { label: 'elsewhere' })];
  await settle();
  const follower = await start(open());
  await settle();
  expect(follower.leader).toMatchObject({ ip: 'elsewhere', term: local.term });
  expect(warnings).toEqual([]);
});

test('a restarted container does not warn about the lease that it held under the same label', async () => {
  const row = new MemoryRecord();
  const crashed = await start(database(row)());
  await settle();
  const held = row.value;
  await stop(crashed);
  row.value = held;
  await start(database()());
  await settle();
  const restarted = await start(database(row)());
  await vi.advanceTimersByTimeAsync(100);
  expect(restarted.leader?.ip).toBe(restarted.label);
  expect(restarted.isLeader()).toBe(false);
  await settle();
  expect(warnings).toEqual([]);
});

test('a stopped replica is not kept in memory', async () => {
  const jobs = await start(database()());
  await settle();
  const leaders = Reflect.get(globalThis, Symbol.for('raftbeat: unlabeled leaders'));
  expect(leaders.has(jobs)).toBe(true);
  await stop(jobs);
  expect(leaders.has(jobs)).toBe(false);
});
