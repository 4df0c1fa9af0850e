import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inKubernetes, inMongo, Replica, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { afterEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { World } from '../../support/virtual/time.ts';

afterEach(() => void vi.unstubAllEnvs());

/** Runs two schedules for a while. Returns the `RECORD_MISUSED` warnings and the number of runs. */
async function runWith(lease: SharedRecord, record: SharedRecord) {
  const world = new World();
  const raft = new Replica({ record: lease, clock: world.host() });
  const warnings: string[] = [];
  raft.on('warning', ({ code, message }) => code === 'RECORD_MISUSED' && warnings.push(message));
  const job = vi.fn();
  const done = ['a', 'b'].map((name) => schedule(raft, { name, cron: '*/10 * * * * *', record }, job));
  await Promise.all([raft.start(), world.advance(25_000)]);
  await Promise.all([raft.stop(), ...done, world.advance(10_000)]);
  return { warnings, runs: job.mock.calls.length };
}

test.each<[string, (isStored: boolean) => unknown, unknown[]]>([
  [
    'an object, with one warning',
    (isStored) => ({ rowCount: Number(isStored) }),
    [expect.stringContaining('Return a boolean')],
  ],
  ['a row count, without a warning', Number, []],
])('schedules run on a record whose swap() returns %s', async (_, resultOf, warnings) => {
  const memory = new MemoryRecord();
  const record: SharedRecord = {
    read: (options) => memory.read(options),
    swap: async (...args) => resultOf(await memory.swap(...args)) as boolean,
  };
  expect(await runWith(new MemoryRecord(), record)).toEqual({ warnings, runs: 4 });
});

/** Replaces the server of a record with memory. */
function offline(record: SharedRecord): SharedRecord {
  const memory = new MemoryRecord();
  return Object.assign(record, {
    read: memory.read.bind(memory),
    swap: memory.swap.bind(memory),
    dedicated: undefined,
  });
}

/** Creates the directory of a pod's service account. */
function serviceAccount(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  for (const name of ['token', 'ca.crt']) writeFileSync(join(directory, name), 'unused');
  cleanups.push(() => rmSync(directory, { recursive: true }));
  return directory;
}

const methods = { findOne: vi.fn(), insertOne: vi.fn(), updateOne: vi.fn() };
const wrappers = { one: { ...methods }, other: { ...methods } };

test.each<[string, (namespace: 'one' | 'other', name: string) => SharedRecord]>([
  ['inMongo', (namespace, name) => inMongo(Object.assign({ namespace }, methods), name)],
  ['inMongo on a wrapped collection', (namespace, name) => inMongo(wrappers[namespace], name)],
  ['inKubernetes', (namespace, name) => inKubernetes(name, { namespace, directory: serviceAccount() })],
])("a second call of %s with the lease's name gets one warning", async (_, open) => {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  const warningsFor = async (record: SharedRecord) =>
    (await runWith(offline(open('one', 'billing')), offline(record))).warnings;
  expect(await warningsFor(open('one', 'billing'))).toEqual([
    expect.stringContaining('schedule "a" has the same name'),
  ]);
  expect(await warningsFor(open('one', 'billing-schedules'))).toEqual([]);
  expect(await warningsFor(open('other', 'billing'))).toEqual([]);
});
