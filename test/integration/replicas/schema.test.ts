import type pg from 'pg';
import { inPostgres } from 'raftbeat/replicas';
import { describe, expect, test } from 'vitest';
import { hasPgBouncer, startPgBouncer } from '../../support/servers/pgbouncer.js';
import { hasPostgres } from '../../support/servers/postgres.js';
import { call, dedicated, messages, newReplica, poolOn, schemas, sharedServer } from './support.js';

const hasPooler = await hasPgBouncer();

describe.skipIf(!(await hasPostgres()))('PostgreSQL schema selection', () => {
  const server = sharedServer();
  const newPool = (config?: pg.PoolConfig) => poolOn(server.port, config);

  describe.each([
    ['a record with a dedicated connection', dedicated],
    ['a record that uses the pool', inPostgres],
  ])('for %s', (_name, open) => {
    test.skipIf(!hasPooler).each([
      ['while the table exists', '', 'a'],
      ['when the table is dropped', 'DROP TABLE public.raftbeat_records', null],
    ])(
      'if another PgBouncer client changes `search_path`, the record keeps using its original schema (%s)',
      async (_when, change, value) => {
        const pool = poolOn(await startPgBouncer(server, 'default_pool_size = 1'));
        const record = open(pool, 'row');
        await record.swap(null, 'a', call());
        await pool.query(`CREATE SCHEMA tenant; SET search_path = tenant; ${change}`);
        expect(await record.read(call())).toBe(value);
        expect(await schemas(pool)).toEqual(['public']);
      },
    );

    test.each([
      'CREATE SCHEMA moved; ALTER TABLE raftbeat_records SET SCHEMA moved',
      'ALTER SCHEMA public RENAME TO moved',
    ])('the table is still found after `%s`', async (move) => {
      const admin = newPool();
      const record = open(newPool({ user: 'app', password: 'right' }), 'row');
      await record.swap(null, 'a', call());
      await admin.query(
        `${move}; GRANT ALL ON SCHEMA moved TO PUBLIC; ALTER ROLE app SET search_path = moved`,
      );
      expect(await record.swap('a', 'b', call())).toBe(true);
      expect(await schemas(admin)).toEqual(['moved']);
    });

    test('an existing table is found even if its schema is not first in the search path', async () => {
      await open(newPool(), 'row').swap(null, 'a', call());
      const pool = newPool({ options: '-c search_path=first,public' });
      await pool.query('CREATE SCHEMA first');
      expect(await open(pool, 'row').read(call())).toBe('a');
    });

    test('a `search_path` set by an async `connect` listener is respected', async () => {
      await newPool().query('CREATE SCHEMA tenant');
      const pool = newPool().on('connect', async (client) => {
        await client.query('SELECT 1');
        await client.query('SET search_path = tenant');
      });
      await open(pool, 'row').read(call());
      expect(await schemas(newPool())).toEqual(['tenant']);
    });

    test.each(['Billing', 'a.b', `it's "quoted"; --`])(
      'the `schema` option %s is treated as a literal name',
      async (schema) => {
        const pool = newPool();
        const record = open(pool, 'row', { schema });
        const error = await record.read(call()).catch((cause) => cause);
        expect(error.code).toBe('STORE_FAILED');
        await pool.query(error.message.slice(error.message.indexOf('CREATE')).replaceAll('<role>', 'app'));
        await record.swap(null, 'a', call());
        const app = newPool({ user: 'app', password: 'right' });
        expect(await open(app, 'row', { schema }).read(call())).toBe('a');
        expect(await schemas(pool)).toEqual([schema]);
      },
    );
  });

  test('after the application changes `search_path`, schedule state is still stored in the same table as the lease', async () => {
    const pool = newPool({ max: 1 });
    await dedicated(pool, 'lease').read(call());
    await pool.query('CREATE SCHEMA tenant; SET search_path = tenant');
    await inPostgres(pool, 'schedules').read(call());
    expect(await schemas(pool)).toEqual(['public']);
  });

  test("two wrappers of a pool share one listener, and do not take it for the application's", async () => {
    const pool = newPool({ max: 1 });
    const [first, second] = [new Proxy(pool, {}), new Proxy(pool, {})];
    await inPostgres(first, 'other').read(call());
    await dedicated(second, 'lease').read(call());
    await pool.query('CREATE SCHEMA tenant; SET search_path = tenant');
    await inPostgres(second, 'schedules').read(call());
    expect([await schemas(pool), pool.listenerCount('acquire')]).toEqual([['public'], 1]);
  });

  test.each(['an acquire listener', 'a verify hook'])(
    'when %s switches schemas, an existing lease stays in the original schema',
    async (hook) => {
      await newPool().query('CREATE SCHEMA tenant');
      await dedicated(newPool(), 'lease').swap(null, 'a', call());
      const SET = 'SET search_path = tenant';
      const pool =
        hook === 'a verify hook'
          ? newPool({ verify: (client, done) => client.query(SET, (error) => done(error)) })
          : newPool().on('acquire', (client) => void client.query(SET));
      expect(await dedicated(pool, 'lease').read(call())).toBe('a');
      await inPostgres(pool, 'schedules').read(call());
      expect(await schemas(newPool())).toEqual(['public', 'tenant']);
    },
  );

  describe("with the pool's verify hook", () => {
    const verifying = (sql: string, config?: pg.PoolConfig) =>
      newPool({ ...config, verify: (client, done) => client.query(sql, (error) => done(error)) });

    test('staging and production each elect a leader in the schema that their hook selects', async () => {
      await dedicated(newPool(), 'other').swap(null, 'a', call());
      await newPool().query('CREATE SCHEMA staging; CREATE SCHEMA production');
      const replicas = ['staging', 'production'].map((schema) =>
        newReplica(verifying(`SET search_path = ${schema}`)),
      );
      await Promise.all(replicas.map((replica) => replica.elect()));
      expect(await schemas(newPool())).toEqual(['production', 'public', 'staging']);
      expect(replicas.flatMap((replica) => messages(replica, 'RECORD_MISPLACED'))).toEqual([]);
    });

    test.each(['SET search_path = tenant', 'SET ROLE owner'])(
      'if the hook runs `%s`, an existing lease stays in the original schema and the replica warns',
      async (sql) => {
        const app = { user: 'app', password: 'right' };
        await newPool().query('CREATE SCHEMA tenant AUTHORIZATION app');
        const unverified = newReplica(newPool(app));
        await unverified.elect();
        const replica = newReplica(verifying(sql, app));
        await replica.start();
        expect(await replica.waitForLeader()).toMatchObject({ ip: unverified.label });
        await unverified.stop();
        await replica.elect();
        expect(messages(replica, 'RECORD_MISPLACED')).toEqual([expect.stringMatching(/"public".*`schema`/)]);
        expect(await schemas(newPool())).toEqual(['public']);
      },
    );

    test.each([
      ['the hook leaves the schema alone', "SET timezone = 'UTC'", undefined, 'a'],
      ['the schema option is set', 'SET search_path = tenant', 'tenant', null],
    ])('there is no warning if %s', async (_name, sql, schema, value) => {
      await newPool().query('CREATE SCHEMA tenant');
      await dedicated(newPool(), 'row').swap(null, 'a', call());
      const warnings: unknown[] = [];
      const record = inPostgres(verifying(sql), 'row', { schema }).dedicated?.((warning) =>
        warnings.push(warning),
      );
      expect([await record?.read(call()), warnings]).toEqual([value, []]);
      record?.close();
    });

    test('a connection that the hook rejects is not used', async () => {
      const record = dedicated(newPool({ verify: (_, done) => done(new Error('wrong server')) }), 'row');
      await expect(record.read(call())).rejects.toThrow('wrong server');
      expect(await schemas(newPool())).toEqual([]);
    });
  });
});
