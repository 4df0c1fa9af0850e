import pg from 'pg';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { hasPgBouncer, startPgBouncer } from '../../support/servers/pgbouncer.ts';
import { hasPostgres } from '../../support/servers/postgres.ts';
import { backends, call, messages, newReplica, pooled, poolOn, schemas, sharedServer } from './support.ts';

const hasPooler = await hasPgBouncer();

/** A client of the `pg` versions that do not report the transaction status. */
class OldClient extends pg.Client {}
Object.assign(OldClient.prototype, { getTransactionStatus: undefined });

/** Hides everything but the methods that raftbeat needs. */
function facadeOf(client: pg.PoolClient) {
  const [query, on, off] = [client.query, client.on, client.off].map((method) => method.bind(client));
  return { query, on, off, release: client.release };
}

function withOpaqueClients(pool: pg.Pool): pg.Pool {
  const connect = async () => facadeOf(await pool.connect());
  return Object.assign(Object.create(pool), { connect, query: pool.query.bind(pool) });
}

describe.skipIf(!(await hasPostgres()))('a pool that wraps each checkout in a transaction', () => {
  const server = sharedServer();

  test.each([
    ['is rolled back', 'ROLLBACK'],
    [
      'fails to commit',
      'CREATE TEMP TABLE t (id int UNIQUE INITIALLY DEFERRED); INSERT INTO t VALUES (1), (1); COMMIT',
    ],
  ])('does not count a write as stored if it %s', async (_name, failingEnd) => {
    const inner = poolOn(server.port);
    let end = 'COMMIT';
    const connect = async () => {
      const client = await inner.connect();
      await client.query('BEGIN');
      return { ...facadeOf(client), release: () => client.query(end, () => client.release()) };
    };
    const record = pooled(Object.assign(Object.create(inner), { connect }), 'row');
    await record.swap(null, 'a', call());
    end = failingEnd;
    await expect(record.swap('a', 'b', call())).rejects.toThrow('failed to commit');
  });

  type Wrap = (client: pg.PoolClient, commit: () => void) => object;

  describe.each<[string, Wrap]>([
    ['returns the client', (client, release) => Object.assign(client, { release })],
    ['returns a facade', (client, release) => ({ ...facadeOf(client), release })],
    ['commits late', (client, commit) => Object.assign(client, { release: () => setTimeout(commit, 20) })],
  ])('and %s', (_name, wrap) => {
    test.each([
      ['the current pg', pg.Client],
      ['an old version of pg', OldClient],
    ])('creates the table, and commits before a call resolves (%s)', async (_name, Client) => {
      using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
      const [admin, inner] = [poolOn(server.port), poolOn(server.port, { Client })];
      const connect = async () => {
        const client = await inner.connect();
        const { release } = client;
        await client.query('BEGIN; SET LOCAL ROLE owner');
        const commitSlowly = () =>
          client.query('SELECT pg_sleep(0.05); COMMIT').catch(() => client.query('ROLLBACK'));
        return wrap(client, () => void commitSlowly().then(() => release()));
      };
      const pool = Object.assign(Object.create(inner), { connect });
      const records = ['a', 'b', 'c'].map((name) => pooled(pool, name));
      await records[0]?.read(call());
      expect(await schemas(admin)).toEqual(['public']);
      await Promise.all(records.map((record) => record.swap(null, 'x', call())));
      expect((await admin.query('TABLE raftbeat_records')).rowCount).toBe(3);
      expect(warn).not.toHaveBeenCalled();
    });
  });
});

describe.skipIf(!(await hasPostgres()))('a transaction that the application leaves in its pool', () => {
  const server = sharedServer();
  const newPool = (config?: pg.PoolConfig) => poolOn(server.port, config);
  const committed = async (table: string) => (await newPool().query(`TABLE ${table}`)).rows;

  beforeEach(async () => {
    vi.spyOn(process, 'emitWarning').mockReturnValue();
    await newPool().query('CREATE TABLE orders (id int)');
  });
  afterEach(() => void vi.restoreAllMocks());

  async function leak(pool: pg.Pool, sql = 'INSERT INTO orders VALUES (1)'): Promise<void> {
    const client = await pool.connect();
    await client.query('BEGIN');
    await client.query(sql).catch(() => {});
    client.release();
  }

  test("a record uses the role of the pool's `acquire` listener, although the pool is bypassed", async () => {
    let lent = 0;
    const pool = newPool().on('release', () => lent--);
    pool.on('acquire', (client) => {
      lent++;
      void client.query('SET ROLE owner');
    });
    await leak(pool, 'SELECT 1');
    await pooled(pool, 'row').swap(null, 'a', call());
    expect(await committed('pg_tables')).toContainEqual(
      expect.objectContaining({ tablename: 'raftbeat_records', tableowner: 'owner' }),
    );
    await expect.poll(() => lent).toBe(0);
    await pool.query('ROLLBACK');
  });

  describe.each<[string, (config?: pg.PoolConfig) => Promise<pg.Pool>]>([
    ['a plain pool', async (config) => newPool(config)],
    ['an old version of pg', async (config) => newPool({ ...config, Client: OldClient })],
    ['wrapped clients', async (config) => withOpaqueClients(newPool(config))],
    ['PgBouncer', async (config) => poolOn(hasPooler ? await startPgBouncer(server) : server.port, config)],
  ])('with %s', (_name, open) => {
    test.each([
      ['open', undefined],
      ['aborted', 'SELECT 1 / 0'],
    ])('while it is %s, the table and the row are committed without it', async (_state, sql) => {
      const pool = await open();
      await leak(pool, sql);
      expect(await pooled(pool, 'row').swap(null, 'a', call())).toBe(true);
      expect(await committed('raftbeat_records')).toEqual([{ name: 'row', value: 'a' }]);
      expect(await committed('orders')).toEqual([]);
      expect(process.emitWarning).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('transaction'), {
        type: 'RaftWarning',
        code: 'LEAKED_TRANSACTION',
      });
      await pool.query('ROLLBACK');
    });

    test.each([
      ["the pool's idle timeout", { idleTimeoutMillis: 500 }, ''],
      [
        "the server's timeout",
        { idleTimeoutMillis: 0 },
        'SET LOCAL idle_in_transaction_session_timeout = 500',
      ],
    ])('%s ends it despite polling, and the pool is then used again', async (_timeout, config, sql) => {
      const [admin, pool] = [newPool(), await open({ ...config, application_name: 'leaky' })];
      const record = pooled(pool, 'row');
      await record.swap(null, 'a', call());
      await leak(pool, `INSERT INTO orders VALUES (1); ${sql}`);
      const statesAfterRead = async () => {
        expect(await record.read(call())).toBe('a');
        return (await backends(admin, 'leaky')).map(({ state }) => state);
      };
      await expect.poll(statesAfterRead, { timeout: 10_000 }).not.toContain('idle in transaction');
      await expect.poll(() => record.read(call()).then(() => pool.idleCount)).toBe(1);
      expect(await committed('orders')).toEqual([]);
    });

    test.each([
      ['COMMIT', [{ id: 1 }, { id: 2 }]],
      ['ROLLBACK', []],
    ])('the application can still end it with %s', async (end, orders) => {
      const pool = await open({ max: 1 });
      await leak(pool);
      await pooled(pool, 'row').swap(null, 'a', call());
      await pool.query('INSERT INTO orders VALUES (2)');
      await pool.query(end);
      expect(await committed('orders')).toEqual(orders);
      expect(await pooled(pool, 'row').read(call())).toBe('a');
    });
  });

  test('a write is committed even if a hook opens a transaction on every connection', async () => {
    const pool = newPool().on(
      'connect',
      (client) => void client.query('BEGIN; INSERT INTO orders VALUES (1)'),
    );
    await pooled(pool, 'row').swap(null, 'a', call());
    expect([await committed('raftbeat_records'), await committed('orders')]).toEqual([
      [{ name: 'row', value: 'a' }],
      [],
    ]);
    await pool.query('ROLLBACK');
  });

  test('the running replica on the pool emits the warning', async () => {
    const pool = newPool();
    const [stopped, running] = [newReplica(pool, 'a'), newReplica(pool, 'b')];
    for (const replica of [stopped, running]) await replica.start();
    await stopped.stop();
    await leak(pool);
    await pooled(pool, 'row').read(call());
    expect([stopped, running].map((replica) => messages(replica, 'LEAKED_TRANSACTION').length)).toEqual([
      0, 1,
    ]);
    expect(process.emitWarning).not.toHaveBeenCalled();
    await pool.query('ROLLBACK');
  });
});
