import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { inspect } from 'node:util';
import { type AuthPlugin, authPlugins, type ConnectionOptions } from 'mysql2';
import { inMysql } from 'raftbeat/mysql';
import { schedule } from 'raftbeat/schedule';
import { recordContract } from 'raftbeat/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CREATE_TABLE, MysqlRecord } from '../../../examples/mysql-record.ts';
import { RecordClient } from '../../../src/replicas/record-client.ts';
import { ROOT, snippetsOfKind } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { IS_BRIEF } from '../../support/brief.ts';
import { cleanups } from '../../support/cleanups.ts';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { withoutPauseWarnings } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { findMariadb, findMysql, type Mysql, startMysql } from '../../support/servers/mysql.ts';
import { FaultyProxy } from '../replicas/proxy.ts';
import { newReplica, recordSuite } from './suite.ts';
import { LARGE, trafficSuite } from './traffic.ts';

const TLS = `${ROOT}test/support/fixtures/tls`;
const ssl = { ca: readFileSync(`${TLS}/ca.crt`, 'utf8') };
const PASSWORD = 'hunter2/@#%';
const call = () => ({ signal: new AbortController().signal });

describe.each([
  { name: 'MariaDB', product: await findMariadb() },
  ...(IS_BRIEF ? [] : [{ name: 'MySQL', product: await findMysql() }]),
])('on $name with latin1, no autocommit and no strict mode,', ({ name: productName, product }) => {
  if (product === null) return void test.skip('needs the server');
  let db: Mysql;
  const remove = (name: string) => db.sql('DELETE FROM raftbeat_records WHERE name = ?', [name]);

  /** Creates an empty database and a user, both called `name`, and returns the options to connect with. */
  async function account(name: string, privileges = 'CREATE, SELECT, INSERT, UPDATE') {
    await db.sql(
      `CREATE DATABASE ${name}; CREATE USER ${name} IDENTIFIED BY ? REQUIRE SSL; GRANT ${privileges} ON ${name}.* TO ${name}`,
      [PASSWORD],
    );
    return { uri: `mysql://${name}:${encodeURIComponent(PASSWORD)}@${db.server.address}/${name}`, ssl };
  }

  async function setGlobal(name: string, value: number): Promise<void> {
    await db.sql(`SET GLOBAL ${name} = ${value}`);
    cleanups.push(() => db.sql(`SET GLOBAL ${name} = DEFAULT`));
  }

  async function startFailure(options: ConnectionOptions): Promise<string> {
    const error = await newReplica(inMysql(options, 'billing'), 60_000)
      .start()
      .catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'STORE_FAILED' });
    expect(inspect(error, { depth: null })).not.toContain('hunter2');
    return error.message;
  }

  beforeAll(async () => {
    const lax = ['--autocommit=0', '--character-set-server=latin1', '--sql-mode=NO_BACKSLASH_ESCAPES'];
    const tls = [`--ssl-cert=${TLS}/server.crt`, `--ssl-key=${TLS}/server.key`];
    db = await startMysql(product, ...lax, ...tls, '--max-connections=500');
  });
  afterAll(() => db.end());

  recordSuite({ url: () => db.url, remove }, { onVirtualTime: false });

  test('a replica leads through a view of a table that its user may not read', async () => {
    const options = await account('viewer', 'SELECT, INSERT, UPDATE');
    await db.sql(`CREATE DATABASE hidden; ${CREATE_TABLE.replace('raftbeat_records', 'hidden.records')}`);
    await db.sql('CREATE VIEW viewer.raftbeat_records AS SELECT * FROM hidden.records');
    const replica = newReplica(inMysql(options, 'billing'), 2_000);
    await replica.start();
    await expect.poll(() => replica.isLeader()).toBe(true);
  });

  test.each(snippetsOfKind('mysql'))("the manual's program $name runs its job", async (snippet) => {
    await using workspace = await Workspace.create();
    const run = workspace.run([workspace.add(snippet)], { DATABASE_URL: db.url });
    await run.says(/job|report/);
    expect(withoutPauseWarnings(run.stderr)).toBe('');
  });

  test.each<[string, () => ConnectionOptions]>([
    ['TLS', () => ({ uri: db.url, ssl })],
    ['a socket path', () => ({ socketPath: db.socketPath, user: 'root', database: 'billing' })],
    ["Prisma's socket", () => ({ uri: `mysql://root@localhost/billing?socket=${db.socketPath}` })],
    [
      'a stream function',
      () => ({ stream: () => connect(db.socketPath), user: 'root', database: 'billing' }),
    ],
    [
      'result options',
      () => ({ uri: db.url, nestTables: true, typeCast: () => 'x', queryFormat: () => 'x' }),
    ],
    [
      'result options in the URL',
      () => ({ uri: `${db.url}?rowsAsArray=true&flags=-FOUND_ROWS&charset=gbk` }),
    ],
  ])('the contract holds with %s', async (title, options) => {
    for (const { run } of recordContract({ open: (name) => inMysql(options(), name) })) await run();
    const record = inMysql(options(), title);
    expect([await record.swap(null, 'a', call()), await record.swap('a', 'a', call())]).toEqual([true, true]);
  });

  test('the example meets the contract, and hands over to and from inMysql', async () => {
    await db.sql(CREATE_TABLE);
    const open = (name: string) => {
      const record = new MysqlRecord(db.url, name);
      cleanups.push(() => record.close());
      return record;
    };
    const openSeparately = (name: string) => inMysql(db.url, name);
    for (const { run } of recordContract({ open, openSeparately, remove })) await expectToPass(run);
    const [old, next] = [newReplica(open('账单')), newReplica(inMysql(db.url, '账单'))];
    for (const [from, to] of [
      [old, next],
      [next, old],
    ] as const) {
      const { fencingToken } = await from.elect();
      await to.start();
      expect((await to.waitForLeader()).ip).toBe(from.label);
      await from.stop();
      expect((await to.elect()).fencingToken).toBeGreaterThan(fencingToken);
    }
  });

  test('replicas that start together create the table, and recreate it after it is dropped', async () => {
    const record = inMysql(await account('fresh'), 'billing');
    await Promise.all([1, 2, 3, 4].map(() => newReplica(record, 60_000).start()));
    expect(await record.read(call())).toContain('raftbeat-lease');
    await db.sql('DROP TABLE fresh.raftbeat_records');
    expect(await record.swap('a', 'b', call())).toBe(false);
  });

  test.each(['lease', 'schedules'])(
    'the table is created for the %s, although a login outlasts each call',
    async (use) => {
      using proxy = await FaultyProxy.start(db.server.port);
      proxy.loginMs = 700;
      const shared = inMysql({ ...(await account(`slow_${use}`)), port: proxy.port }, 'billing');
      const lease = shared.dedicated!();
      cleanups.push(() => lease.close());
      const client = new RecordClient(use === 'lease' ? lease : shared, {
        clock: runningClock(),
        timeoutMs: 500,
        timeoutText: 'no answer',
        instance: 'only',
        onNonBoolean: () => {},
      });
      await expect(client.read()).rejects.toThrow('no answer');
      await expect.poll(() => client.read()).toBeNull();
      client.close();
    },
  );

  test('start() fails for a wrong password or database', async () => {
    const options = await account('typo');
    expect(await startFailure({ ...options, password: 'hunter2' })).toMatch(/Check the user, the password/);
    expect(await startFailure({ ...options, database: 'billing' })).toMatch(/has privileges/);
    expect(await startFailure({ uri: db.url, database: 'missing' })).toMatch(/Unknown database 'missing'/);
  });

  test('start() fails without privileges, and names SQL that is enough', async () => {
    const options = await account('reader', 'SELECT');
    const [, advice = ''] = (await startFailure(options)).split('to run: ');
    expect(advice).toContain(CREATE_TABLE);
    await db.sql(`USE reader; ${advice.replace('<user>', 'reader')}`);
    await newReplica(inMysql(options, 'billing')).elect();
    await db.sql('REVOKE UPDATE ON reader.raftbeat_records FROM reader');
    expect(await startFailure(options)).toMatch(/UPDATE command denied/);
  });

  test('start() names TLS as a reason for a denied login', async () => {
    const { uri } = await account('plain');
    expect(await startFailure({ uri: `${uri}?allowPublicKeyRetrieval=true` })).toMatch(/require TLS/);
  });

  test('a call uses one plain query while the server has no prepared statements left', async () => {
    const count = async (name: string) =>
      Number((await db.sql(`SHOW GLOBAL STATUS LIKE '${name}'`))[0]?.['Value']);
    await setGlobal('max_prepared_stmt_count', 0);
    const options = { uri: db.url, connectAttributes: { test: 'unprepared' } };
    for (const { run } of recordContract({ open: (name) => inMysql(options, name) })) await run();
    const replica = newReplica(inMysql(options, `it's ? \\ 名`));
    await replica.elect();
    await replica.stop();
    const record = inMysql(options, 'unprepared').dedicated!();
    cleanups.push(() => record.close());
    await record.swap(null, LARGE, call());
    const before = await count('Com_stmt_prepare');
    expect([await record.read(call()), await count('Com_stmt_prepare')]).toEqual([LARGE, before]);
  });

  trafficSuite(() => db.url, remove);

  // MariaDB's default method is built into the driver's handshake, and uses no plugin.
  test.runIf(productName === 'MySQL')('authPlugins supplies a new password for each login', async () => {
    const options = await account('token');
    let password = PASSWORD;
    const plugin: AuthPlugin = (context) => {
      context.connection.config.password = password;
      return authPlugins.caching_sha2_password({})(context);
    };
    const record = inMysql(
      { ...options, password: 'expired', authPlugins: { caching_sha2_password: plugin } },
      'billing',
    );
    for (const next of ['second', 'third']) {
      const connection = record.dedicated!();
      expect(await connection.read(call()).finally(() => connection.close())).toBeNull();
      await db.sql('ALTER USER token IDENTIFIED BY ?', [next]);
      password = next;
    }
  });

  test.runIf(productName === 'MySQL')(
    'a token function that times out fails start(), not the process',
    async () => {
      const plugin: AuthPlugin = () => () =>
        Promise.reject<Buffer>(new DOMException('no token', 'TimeoutError'));
      const options = { ...(await account('late')), authPlugins: { caching_sha2_password: plugin } };
      expect(await startFailure(options)).toMatch(/no token.*authPlugins/);
    },
  );

  test('a column that is too small rejects a value instead of truncating it', async () => {
    const record = inMysql(await account('small'), 'billing');
    await db.sql(`USE small; ${CREATE_TABLE.replace('LONGBLOB', 'TINYBLOB')}`);
    await expect(record.swap(null, 'x'.repeat(300), call())).rejects.toMatchObject({ code: 'TOO_LARGE' });
  });

  test('a read-only server is retried on new connections, and an unsafe flush setting warns once', async () => {
    await setGlobal('innodb_flush_log_at_trx_commit', 2);
    let connections = 0;
    const stream = () => {
      connections++;
      return connect(db.server.port, '127.0.0.1');
    };
    const replica = newReplica(inMysql({ ...(await account('standby')), stream }, 'billing'));
    await replica.elect();
    await setGlobal('read_only', 1);
    await expect.poll(() => !replica.isLeader() && connections > 3).toBe(true);
    const late = newReplica(
      inMysql({ uri: db.url, ssl, user: 'standby', password: PASSWORD, database: 'standby' }, 'billing'),
      60_000,
    );
    await late.start();
    await late.stop();
    expect(late.warnings).toEqual([expect.stringMatching(/^RECORD_UNAVAILABLE.*read-only/)]);
    await setGlobal('read_only', 0);
    await replica.elect();
    expect(replica.warnings.filter((text) => /^RECORD_NOT_DURABLE.* is 2,/.test(text))).toHaveLength(1);
  });

  test('a call succeeds although the server closed the connection while the event loop was blocked', async () => {
    await setGlobal('wait_timeout', 1);
    const record = inMysql(db.url, 'blocked');
    await record.swap(null, 'a', call());
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500);
    expect(await record.swap('a', 'b', call())).toBe(true);
  });

  test.each([false, true])('a process finishes its calls and exits by itself (TLS: %s)', async (isTls) => {
    await using workspace = await Workspace.create();
    workspace.write(
      'exits.cjs',
      `const { inMysql } = require('raftbeat/mysql');
      const { Replica } = require('raftbeat/replicas');
      const options = ${JSON.stringify({ uri: db.url, ...(isTls && { ssl }) })};
      const record = inMysql(options, 'state-' + process.pid);
      const raft = new Replica({ record: inMysql(options, 'lease-' + process.pid) });
      setTimeout(() => process.exit(3), 60_000).unref();
      raft.start().then(async () => {
        await raft.stop();
        await record.swap(null, 'stored', new AbortController());
        console.log(await record.read(new AbortController()));
      });`,
    );
    const run = workspace.run(['--no-experimental-require-module', 'exits.cjs']);
    expect([await run.ends(), run.stdout], run.output).toEqual([0, 'stored\n']);
  });

  test('names and errors keep their quotes and Chinese text', async () => {
    const text = `O'Brien's "账单" \\ ? 🙂`;
    const replica = newReplica(inMysql(db.url, text)).on('error', () => {});
    const record = inMysql(db.url, `${text} `);
    await replica.start();
    void schedule(replica, { name: text, cron: '* * * * * *', record }, () => {
      throw new Error(`失败: ${text}`);
    });
    const stored = async () =>
      JSON.stringify(JSON.parse((await record.read(call())) ?? '{}').schedules?.[text]);
    await expect.poll(stored).toContain(JSON.stringify(`失败: ${text}`).slice(1));
  });
});
