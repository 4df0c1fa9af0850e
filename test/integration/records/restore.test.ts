// Follows "Restoring the database" in replicas.md with each database's own tools.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';
import { describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { condaPrograms } from '../../support/conda.ts';
import { isInstalled } from '../../support/debian.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import { findMariadb, startMysql } from '../../support/servers/mysql.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { createReleasedLease } from './create.ts';
import { connect } from './open.ts';

/** A server with the application's table `users`, which is restored after raftbeat's. */
interface Database {
  readonly url: string;
  dump(...flags: string[]): Promise<unknown>;
  restore(...flags: string[]): Promise<unknown>;
  addUser(): Promise<unknown>;
  countUsers(): Promise<number>;
}

const run = (program: string, ...args: string[]) => promisify(execFile)(program, args);

/** Returns the options that the manual gives for `program`. */
function documented(program: string): string[] {
  const [, flags] = new RegExp(`\`${program} (.+?)\``).exec(readDocument('src/docs/replicas.md').text)!;
  return flags!.split(' ');
}

const mariadb = (await isInstalled('mysqldump', 'mariadb-client')) ? await findMariadb() : null;
const [mongod, mongoTools] = [await findMongo(), await condaPrograms('mongo-tools', 'mongo-tools')];

async function onPostgres(directory: string): Promise<Database> {
  const { url, end } = await startPostgres();
  cleanups.push(end);
  const sql = (text: string) => run('psql', '-XAtc', text, url);
  await sql('CREATE TABLE users (id int)');
  return {
    url,
    dump: (...flags) => run('pg_dump', '-Fc', '-f', `${directory}/dump`, ...flags, url),
    restore: (...flags) =>
      run('pg_restore', '--clean', '--exit-on-error', ...flags, '-d', url, `${directory}/dump`),
    addUser: () => sql('INSERT INTO users VALUES (1)'),
    countUsers: async () => Number((await sql('SELECT count(*) FROM users')).stdout),
  };
}

async function onMariadb(directory: string): Promise<Database> {
  const { url, socketPath, sql, end } = await startMysql(mariadb!);
  cleanups.push(end);
  const login = ['--no-defaults', '-uroot', `--socket=${socketPath}`];
  await sql('CREATE TABLE users (id int)');
  return {
    url,
    dump: (...flags) => run('mysqldump', ...login, `--result-file=${directory}/dump`, ...flags, 'billing'),
    restore: () => run('sh', '-c', 'mariadb "$@" < "$0"', `${directory}/dump`, ...login, 'billing'),
    addUser: () => sql('INSERT INTO users VALUES (1)'),
    countUsers: async () => (await sql('SELECT * FROM users')).length,
  };
}

async function onMongo(directory: string): Promise<Database> {
  const server = await startMongod(mongod!, directory);
  const url = `mongodb://${server.address}/billing`;
  const client = new MongoClient(url);
  cleanups.push(() => client.close().then(() => server.end()));
  const users = client.db().collection('users');
  const common = [`--uri=${url}`, `--archive=${directory}/dump`];
  return {
    url,
    dump: (...flags) => run(`${mongoTools}/mongodump`, ...common, ...flags),
    restore: () => run(`${mongoTools}/mongorestore`, ...common, '--drop', '--stopOnError'),
    addUser: () => users.insertOne({}),
    countUsers: () => users.countDocuments(),
  };
}

async function startInstance(url: string) {
  const records = connect(url);
  const jobs = await startJobs({ record: records.open('billing'), stopOnSignals: false });
  cleanups.push(() => jobs.stop().then(records.close));
  let runs = 0;
  jobs.schedule({ name: 'report', cron: '* * * * * *', runLeaseMs: 10_000 }, () => runs++);
  const works = () => expect.poll(() => runs).toBeGreaterThan(runs);
  await works();
  return { jobs, works };
}

describe.each([
  ['pg_dump', onPostgres, await hasPostgres()],
  ['mysqldump', onMariadb, mariadb !== null],
  ['mongodump', onMongo, mongod !== null && mongoTools !== null],
])('a backup from %s is restored, and schedules run again,', (program, start, isAvailable) => {
  /** Takes a backup with one user while an instance is running, and then adds another user. */
  async function backUp(...flags: string[]) {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    const db = await start(directory);
    await createReleasedLease(db.url, 'billing');
    const instance = await startInstance(db.url);
    await db.addUser();
    await db.dump(...flags);
    await db.addUser();
    return { db, ...instance };
  }

  test.runIf(isAvailable)('if every instance is stopped first', async () => {
    const { db, jobs } = await backUp();
    await jobs.stop();
    await db.restore();
    expect(await db.countUsers()).toBe(1);
    await startInstance(db.url);
  });

  test.runIf(isAvailable)("if the dump leaves out raftbeat's records", async () => {
    const { db, works } = await backUp(...documented(program));
    await createReleasedLease(db.url, 'later');
    await db.restore();
    expect(await db.countUsers()).toBe(1);
    const records = connect(db.url);
    expect(await records.open('later').read(new AbortController()).finally(records.close)).not.toBeNull();
    await works();
  });

  test.runIf(isAvailable && program === 'pg_dump')('in a single transaction', async () => {
    const { db, works } = await backUp();
    await db.restore(...documented('pg_restore'));
    expect(await db.countUsers()).toBe(1);
    await works();
  });
});

test.runIf(await hasPostgres()).each([
  ["only raftbeat's table", 'public'],
  ['your tables too', 'app'],
])('a restore leaves the record alone in a schema that holds %s', async (contents, usersSchema) => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const db = await onPostgres(directory);
  const pool = new pg.Pool({ connectionString: db.url });
  cleanups.push(() => pool.end());
  await pool.query(`CREATE SCHEMA app; ALTER TABLE users SET SCHEMA ${usersSchema}`);
  const record = inPostgres(pool, 'billing', { schema: 'app' });
  await record.swap(null, 'before', new AbortController());

  const [step] = new RegExp(`If .+ holds ${contents}.+`).exec(readDocument('src/docs/replicas.md').text)!;
  const [forDump, ...forRestore] = step.match(/--[^`]+/g)!;
  await db.dump(forDump);
  await record.swap('before', 'after', new AbortController());
  await pool.query(`INSERT INTO ${usersSchema}.users VALUES (1)`);
  await db.restore(...forRestore);
  expect((await pool.query(`TABLE ${usersSchema}.users`)).rows).toEqual([]);
  expect(await record.read(new AbortController())).toBe('after');
});
