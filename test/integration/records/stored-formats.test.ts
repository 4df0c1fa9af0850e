// Each database gets the rows, documents or objects that an earlier release wrote to it.
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { inMysql } from 'raftbeat/mysql';
import { inPostgres, Replica, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import { findMariadb, startMysql } from '../../support/servers/mysql.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { fixturesOf, readFixture } from '../../support/stored-fixtures.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { describeOnKubernetes } from './cluster.ts';
import { connect } from './open.ts';

interface Table {
  readonly definition: string;
  readonly rows: readonly { readonly name: string; readonly value: string }[];
}

async function expectToResume(fixture: string, open: (name: string) => SharedRecord): Promise<void> {
  const { fencingToken, lastRunMs } = readFixture<Record<'fencingToken' | 'lastRunMs', number>>(fixture);
  // On this clock, a new lease would get a lower token, and a new schedule would repeat the stored run.
  const clock = new PatientClock(fencingToken - 1_000);
  const raft = new Replica({ record: open('billing'), clock, leaderTimeoutMs: 10_000 });
  cleanups.push(() => clock.during(raft.stop()));
  const errors: Error[] = [];
  raft.on('error', (error) => errors.push(error));
  expect((await clock.during(raft.elect())).fencingToken).toBe(fencingToken + 1);

  const runs: number[] = [];
  const options = { name: "it's 名", cron: '* * * * * *', catchUp: 100, record: open('billing-schedules') };
  void schedule(raft, options, ({ scheduledAt }) => runs.push(scheduledAt.getTime()));
  await clock.until(() => runs.length + errors.length > 0);
  expect([runs[0], errors]).toEqual([lastRunMs + 1_000, []]);
}

describe.skipIf(!(await hasPostgres()))('in PostgreSQL,', () => {
  test.each(fixturesOf('postgres'))(
    'a replica resumes from %s, given the schema of each row',
    async (fixture) => {
      const server = await startPostgres();
      const pool = new pg.Pool({ connectionString: server.url }).on('error', () => {});
      cleanups.push(server.end, () => pool.end());
      const schemas = new Map<string, string>();
      const { tables } = readFixture<{ readonly tables: readonly (Table & { schema: string })[] }>(fixture);
      for (const { schema, definition, rows } of tables) {
        await pool.query(`CREATE SCHEMA IF NOT EXISTS ${schema}; ${definition}`);
        for (const { name, value } of rows) {
          await pool.query(`INSERT INTO ${schema}.raftbeat_records VALUES ($1, $2)`, [name, value]);
          schemas.set(name, schema);
        }
      }
      await expectToResume(fixture, (name) => inPostgres(pool, name, { schema: schemas.get(name)! }));
    },
  );
});

const mariadb = await findMariadb();

describe.skipIf(mariadb === null)('in MariaDB,', () => {
  test.each(fixturesOf('mysql'))('a replica resumes from %s', async (fixture) => {
    const server = await startMysql(mariadb!);
    cleanups.push(server.end);
    const { definition, rows } = readFixture<Table>(fixture);
    await server.sql(definition);
    for (const { name, value } of rows)
      await server.sql('INSERT INTO raftbeat_records VALUES (?, ?)', [name, value]);
    await expectToResume(fixture, (name) => inMysql(server.url, name));
  });
});

const mongo = await findMongo();

describe.skipIf(mongo === null)('in MongoDB,', () => {
  test.each(fixturesOf('mongo'))('a replica resumes from %s', async (fixture) => {
    const [directory, remove] = await makeDirectory();
    const server = await startMongod(mongo!, directory);
    const url = `mongodb://${server.address}/test`;
    const [client, records] = [new MongoClient(url), connect(url)];
    cleanups.push(
      remove,
      () => server.end(),
      records.close,
      () => client.close(),
    );
    const { documents } = readFixture<{ readonly documents: readonly object[] }>(fixture);
    await client.db().collection('raftbeat').insertMany(documents);
    await expectToResume(fixture, records.open);
  });
});

describeOnKubernetes('in Kubernetes,', ({ cluster, account }) => {
  test.each(fixturesOf('kubernetes'))('a replica resumes from %s', async (fixture) => {
    await cluster().kubectl('delete leases --all');
    for (const lease of readFixture<{ readonly leases: readonly object[] }>(fixture).leases)
      await cluster().kubectl('create -f -', JSON.stringify(lease));
    await expectToResume(fixture, connect(account().url).open);
  });
});
