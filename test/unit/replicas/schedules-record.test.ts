import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { inMysql } from 'raftbeat/mysql';
import { inKubernetes, inMongo, inPostgres } from 'raftbeat/replicas';
import { beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { isSameLocation } from '../../../src/replicas/record-location.ts';
import { SCHEDULES_RECORD } from '../../../src/replicas/schedules-record.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

// None of these records connects before its first call.
const pool = new pg.Pool();
const collection = new MongoClient('mongodb://127.0.0.1/app').db().collection('raftbeat');
let directory: string;

beforeAll(async () => {
  const [path, remove] = await makeDirectory();
  directory = path;
  for (const file of ['token', 'ca.crt']) writeFileSync(join(directory, file), 'unused');
  return remove;
});

const OPEN = {
  PostgreSQL: (name: string) => inPostgres(pool, name, { schema: 'jobs' }),
  MySQL: (name: string) => inMysql('mysql://app@127.0.0.1/app', name),
  MongoDB: (name: string) => inMongo(collection, name),
  Kubernetes: (name: string) => inKubernetes(name, { namespace: 'jobs', directory }),
};

beforeEach(() => {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  return () => void vi.unstubAllEnvs();
});

test.each(Object.entries(OPEN))('on %s, the schedules share one record beside the lease', (_, open) => {
  const [lease, expected] = [open('billing'), open('billing-schedules')];
  const found = SCHEDULES_RECORD.of(lease)!;
  expect(found === expected || isSameLocation(found, expected)).toBe(true);
  expect(SCHEDULES_RECORD.of(lease)).toBe(found);
});

test.each([
  ['PostgreSQL', '490 characters', 'é'.repeat(490)],
  ['MySQL', '245 bytes', `${'é'.repeat(122)}a`],
  ['Kubernetes', '243 characters', 'a'.repeat(243)],
] as const)("on %s, the lease's name may then have %s", (database, limit, longest) => {
  expect(SCHEDULES_RECORD.of(OPEN[database](longest))).toBeDefined();
  const tooLong = OPEN[database](`${longest}a`);
  expect(() => SCHEDULES_RECORD.of(tooLong)).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(`at most ${limit}`) }),
  );
});

test("on MySQL, the schedules' record has the lease's connectionLifetimeMs", () => {
  const url = 'mysql://app@127.0.0.1/app';
  const options = { connectionLifetimeMs: 1_800_000 };
  // Equal arguments return the same record, and different lifetimes do not.
  const found = SCHEDULES_RECORD.of(inMysql(url, 'billing', options));
  expect(found).toBe(inMysql(url, 'billing-schedules', options));
  expect(found).not.toBe(inMysql(url, 'billing-schedules'));
});
