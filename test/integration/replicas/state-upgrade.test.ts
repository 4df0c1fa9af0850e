import type pg from 'pg';
import * as current from 'raftbeat/replicas';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { Previous } from '../../support/previous-release.js';
import { hasPostgres } from '../../support/servers/postgres.js';
import { call, poolOn, sharedServer } from './support.js';

const releases = [new Previous('0.3.0'), new Previous('0.3.0-2'), new Previous('0.4.0')];
afterAll(() => releases.map((release) => release[Symbol.dispose]()));
const [older, newer, latest] = (await Promise.all(
  releases.map((release) => release.import<typeof current>('./replicas')),
)) as [typeof current, typeof current, typeof current];

function selectInConnect(pool: pg.Pool): pg.Pool {
  const connect = pool.connect.bind(pool);
  return Object.assign(pool, {
    connect(callback?: (error: unknown, client?: pg.PoolClient) => void) {
      const ready = connect().then((client) => client.query('SET search_path = tenant').then(() => client));
      return callback === undefined ? ready : void ready.then((client) => callback(null, client), callback);
    },
  });
}

function selectInQuery(pool: pg.Pool): pg.Pool {
  return Object.assign(pool, {
    async query(text: string, values: string[]) {
      const client = await pool.connect();
      try {
        await client.query('BEGIN; SET LOCAL search_path = tenant');
        return { rows: [...(await client.query(text, values)).rows] };
      } finally {
        await client.query('COMMIT');
        client.release();
      }
    },
  });
}

describe.skipIf(!(await hasPostgres()))('the state of schedules after an upgrade', () => {
  const server = sharedServer();
  const newPool = () => poolOn(server.port, { user: 'app', password: 'right' });
  beforeEach(() => poolOn(server.port).query('CREATE SCHEMA tenant AUTHORIZATION app'));

  /** Appends `text` to the row as a new process would, and returns the row's previous value. */
  async function append({ inPostgres }: typeof current, pool: pg.Pool, hasLease: boolean, text: string) {
    const lease = hasLease ? inPostgres(pool, 'lease').dedicated?.() : undefined;
    await lease?.read(call());
    lease?.close();
    const record = inPostgres(pool, 'schedules');
    const value = await record.read(call());
    expect(await record.swap(value, (value ?? '') + text, call())).toBe(true);
    return value;
  }

  describe.each([
    ['connect(), with a replica', selectInConnect, true],
    ['connect(), without a replica', selectInConnect, false],
    ['query(), with a replica', selectInQuery, true],
    ['query(), without a replica', selectInQuery, false],
  ])('if the pool selects its schema in %s', (_name, select, hasLease) => {
    const run = (version: typeof current, text: string) => append(version, select(newPool()), hasLease, text);

    test.each([
      ['0.3.0', older],
      ['0.3.0-2', newer],
      ['0.4.0', latest],
    ])('the state of %s is used, and a rollback finds it', async (_release, released) => {
      await run(released, 'a');
      expect([await run(current, 'b'), await run(current, 'c'), await run(released, 'd')]).toEqual([
        'a',
        'ab',
        'abc',
      ]);
    });

    test('if both releases have stored a state, the newer one is used', async () => {
      await run(older, 'a');
      const found = await run(newer, 'b');
      expect(await run(current, 'c')).toBe(`${found ?? ''}b`);
    });

    test('a new state is stored where 0.3.0-2 looks for it', async () => {
      await older.inPostgres(select(newPool()), 'other').swap(null, 'x', call());
      await run(current, 'a');
      expect(await run(newer, 'b')).toBe('a');
    });
  });

  test('a swap without an earlier read finds the state, even if the role cannot create a table elsewhere', async () => {
    await poolOn(server.port).query('REVOKE CREATE ON SCHEMA public FROM PUBLIC');
    await append(older, selectInQuery(newPool()), false, 'a');
    const record = current.inPostgres(selectInQuery(newPool()), 'schedules');
    expect([await record.swap(null, 'b', call()), await record.read(call())]).toEqual([false, 'a']);
  });

  test("the state in another environment's schema is not used", async () => {
    await append(older, selectInQuery(newPool()), false, 'a');
    expect(await append(current, newPool(), true, 'b')).toBeNull();
  });

  test('the `schema` option overrides the search', async () => {
    await append(older, selectInQuery(newPool()), false, 'a');
    const record = current.inPostgres(selectInQuery(newPool()), 'schedules', { schema: 'public' });
    expect(await record.read(call())).toBeNull();
  });

  test('a pool that refuses `query()` can start a new state beside the table of another schema', async () => {
    await older.inPostgres(selectInQuery(newPool()), 'other').swap(null, 'x', call());
    const pool = Object.assign(newPool(), { query: () => Promise.reject(new Error('no tenant')) });
    expect(await append(current, pool, true, 'a')).toBeNull();
  });

  test("a lock on another schema's table does not stop a new state", async () => {
    await append(older, selectInQuery(newPool()), false, 'a');
    const locker = await newPool().connect();
    await locker.query('BEGIN; LOCK tenant.raftbeat_records');
    const read = current.inPostgres(newPool(), 'schedules').read({ ...call(), timeoutMs: 2_000 });
    await expect(read.finally(() => locker.release(true))).resolves.toBeNull();
  });

  test.each([
    ['that the role can read', 'AUTHORIZATION app', 'SET ROLE app;'],
    ['whose tables the role cannot read', '', ''],
  ])('the state is found in few queries beside many schemas %s', async (_, owner, setRole) => {
    await append(older, selectInQuery(newPool()), false, 'a');
    const tenants = Array.from(
      { length: 30 },
      (_, at) =>
        `CREATE SCHEMA t${at} ${owner}; GRANT USAGE ON SCHEMA t${at} TO app; ${setRole}
        CREATE TABLE t${at}.raftbeat_records (name text PRIMARY KEY, value text NOT NULL); RESET ROLE;`,
    );
    await poolOn(server.port).query(tenants.join(''));
    const pool = selectInQuery(newPool());
    const connect = vi.spyOn(pool, 'connect');
    expect(await append(current, pool, false, 'b')).toBe('a');
    expect(connect.mock.calls.length).toBeLessThan(15);
    expect(await append(current, newPool(), false, 'c')).toBeNull();
  });

  test('if the pool stays full, a new state starts as in 0.3.0-2, with a warning', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    await append(older, selectInQuery(newPool()), false, 'a');
    const pool = poolOn(server.port, { user: 'app', password: 'right', max: 1 });
    const held = await pool.connect();
    const record = current.inPostgres(pool, 'schedules');
    const read = (timeoutMs: number) => record.read({ timeoutMs, signal: AbortSignal.timeout(timeoutMs) });
    await expect(read(100)).rejects.toThrow();
    await expect(read(20_000).finally(() => held.release())).resolves.toBeNull();
    expect(warn.mock.calls).toEqual([
      [expect.stringContaining('no free connection'), { type: 'RaftWarning', code: 'RECORD_MISPLACED' }],
    ]);
  });

  test.each([
    ['throws', () => Promise.reject(new Error('no tenant'))],
    ['sends invalid SQL', () => newPool().query('SET search_path TO ')],
  ])(
    'if `pool.query()` %s outside a request, a new state starts as in 0.3.0-2, with a warning',
    async (_, query) => {
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
      await append(older, selectInQuery(newPool()), false, 'a');
      const refusing = () => Object.assign(newPool(), { query });
      expect(await append(current, refusing(), false, 'b')).toBeNull();
      expect(await append(newer, refusing(), false, 'c')).toBe('b');
      expect(warn.mock.calls).toEqual([
        [
          expect.stringMatching(/"schedules".*"tenant".*`schema`/),
          { type: 'RaftWarning', code: 'RECORD_MISPLACED' },
        ],
      ]);
    },
  );

  test.each([
    ['timeout exceeded when trying to connect', {}],
    ['Connection terminated unexpectedly', {}],
    ['read ECONNRESET', { code: 'ECONNRESET' }],
    ['sorry, too many clients already', { code: '53300' }],
    ['current transaction is aborted', { code: '25P02' }],
    ['Failed query', { cause: { code: '57P01' } }],
  ])('no second state starts while `pool.query()` fails with "%s"', async (message, fields) => {
    await append(older, selectInQuery(newPool()), false, 'a');
    const pool = Object.assign(newPool(), {
      query: () => Promise.reject(Object.assign(new Error(message), fields)),
    });
    const record = current.inPostgres(pool, 'schedules');
    await expect(record.swap(null, 'b', call())).rejects.toThrow(new RegExp(`${message}.*\`schema\``));
    selectInQuery(pool);
    expect(await record.read(call())).toBe('a');
  });
});
