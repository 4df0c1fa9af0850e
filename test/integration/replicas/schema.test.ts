import { setTimeout as delay } from 'node:timers/promises';
import type pg from 'pg';
import { describe, expect, test } from 'vitest';
import { hasPgBouncer, startPgBouncer } from '../../support/servers/pgbouncer.ts';
import { hasPostgres } from '../../support/servers/postgres.ts';
import { call, dedicated, newReplica, pooled, poolOn, schemas, sharedServer } from './support.ts';

const hasPooler = await hasPgBouncer();

describe.skipIf(!(await hasPostgres()))('PostgreSQL schema selection', () => {
  const server = sharedServer();
  const newPool = (config?: pg.PoolConfig) => poolOn(server.port, config);

  describe.each([
    ['a record with a dedicated connection', dedicated],
    ['a record that uses the pool', pooled],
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

    test('a table that the search path finds first is not used', async () => {
      const pool = newPool({ options: '-c search_path=tenant,public' });
      await pool.query('CREATE SCHEMA tenant');
      await open(pool, 'row', { schema: 'tenant' }).swap(null, 'a', call());
      expect([await open(pool, 'row').read(call()), await schemas(pool)]).toEqual([
        null,
        ['public', 'tenant'],
      ]);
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

  test('a first start elects a leader although each login takes longer than a call', async () => {
    const replica = newReplica(newPool({ onConnect: () => delay(1_300) }), 'lease', 2_000);
    await replica.elect();
    expect(await schemas(newPool())).toEqual(['public']);
  });

  test("a lease's connection that the pool's verify hook rejects is not used", async () => {
    const record = dedicated(newPool({ verify: (_, done) => done(new Error('wrong server')) }), 'row');
    await expect(record.read(call())).rejects.toThrow('wrong server');
    expect(await schemas(newPool())).toEqual([]);
  });
});
