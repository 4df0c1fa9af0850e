import type pg from 'pg';
import { schedule } from 'raftbeat/schedule';
import { recordContract } from 'raftbeat/testing';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { hasPgBouncer, startPgBouncer } from '../../support/servers/pgbouncer.ts';
import { hasPostgres, type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { LARGE, trafficSuite } from '../records/traffic.ts';
import { backends, call, dedicated, newReplica, pooled, poolOn } from './support.ts';

const hasServer = await hasPostgres();
const hasPooler = await hasPgBouncer();

describe.skipIf(!hasServer)('inPostgres()', () => {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres('synchronous_commit=off', 'wal_writer_delay=10s');
  });
  afterAll(() => postgres.end());

  const newPool = (config: pg.PoolConfig = {}): pg.Pool => poolOn(postgres.port, config);

  const serializable = { options: '-c default_transaction_isolation=serializable' };
  describe.each([
    ['through the pool', (name: string) => pooled(newPool(), name)],
    ['on a dedicated connection', (name: string) => dedicated(newPool(), name)],
    ['with serializable transactions', (name: string) => pooled(newPool(serializable), name)],
  ])('%s', (_, open) => {
    test.each(recordContract({ open }))('$name', ({ run }) => expectToPass(run));
  });

  trafficSuite(
    () => postgres.url,
    (name) => newPool().query('DELETE FROM raftbeat_records WHERE name = $1', [name]),
  );

  test.each([
    ['lacks', 'ALTER FUNCTION sha256 RENAME TO hidden'],
    ['denies', 'REVOKE EXECUTE ON FUNCTION sha256 FROM PUBLIC'],
  ])('reads keep working on a server that %s sha256()', async (name, change) => {
    await newPool().query(`CREATE ROLE ${name} LOGIN PASSWORD 'right'`);
    await newPool().query(`CREATE DATABASE ${name} OWNER ${name}`);
    await newPool({ database: name }).query(change);
    const pool = newPool({ database: name, user: name, password: 'right' });
    await pooled(pool, 'row').swap(null, LARGE, call());
    for (const record of [pooled(pool, 'row'), dedicated(pool, 'row')])
      for (const _ of [1, 2, 3]) expect(await record.read(call())).toBe(LARGE);
  });

  test('batches the queries of schedules that store their state in the same row', async () => {
    const pool = newPool();
    const query = vi.spyOn(pool, 'connect');
    const replica = newReplica(pool, 'batching');
    const runOnce = (name: string): Promise<void> => {
      const done = new AbortController();
      const options = { name, cron: '* * * * * *', record: pooled(pool, 'batched'), signal: done.signal };
      return schedule(replica, options, () => done.abort());
    };
    await replica.start();
    await Promise.all(Array.from({ length: 30 }, (_, at) => runOnce(`job ${at}`)));
    expect(query.mock.calls.length).toBeLessThan(30);
    expect(pool.totalCount).toBe(1);
  });

  test("a schedule cannot store its state in the lease's row", async () => {
    const pool = newPool();
    const options = {
      name: 'report',
      cron: '@daily',
      record: pooled(pool, 'taken'),
      signal: AbortSignal.abort(),
    };
    await expect(schedule(newReplica(pool, 'taken'), options, () => {})).rejects.toMatchObject({
      code: 'BAD_OPTION',
    });
  });

  test('survives the loss of an idle connection, even if the pool has no error listener', async () => {
    const pool = newPool({ application_name: 'idle' }).removeAllListeners('error');
    const record = pooled(pool, 'idle');
    await record.swap(null, 'kept', call());
    await newPool().query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'idle'`,
    );
    await expect.poll(() => pool.totalCount).toBe(0);
    expect(await record.read(call())).toBe('kept');
    expect(pool.listenerCount('error')).toBe(1);
  });

  test.skipIf(!hasPooler)(
    'works through PgBouncer in transaction mode, and leaves no session state',
    async () => {
      const pool = newPool({ port: await startPgBouncer(postgres) });
      await pool.query('DROP TABLE IF EXISTS raftbeat_records');
      for (const { run } of recordContract({ open: (name) => dedicated(pool, name) })) await run();
      const tokens: number[] = [];
      const leadOnce = async (): Promise<void> => {
        await using replica = newReplica(pool, 'bouncer');
        tokens.push((await replica.elect()).fencingToken);
      };
      await Promise.all(Array.from({ length: 5 }, leadOnce));
      expect(tokens).toEqual([...new Set(tokens)].sort());
      const settings = `SELECT current_setting('synchronous_commit') AS commit, current_setting('lock_timeout') AS lock`;
      expect((await pool.query(settings)).rows).toEqual([{ commit: 'off', lock: '0' }]);
    },
  );

  test('exactly one `swap()` succeeds when 20 connections create the table at the same moment', async () => {
    const pool = newPool({ max: 20 });
    for (let round = 0; round < 3; round++) {
      await pool.query('DROP TABLE IF EXISTS raftbeat_records');
      const swaps = Array.from({ length: 20 }, () => pooled(pool, 'race').swap(null, 'a', call()));
      expect((await Promise.all(swaps)).filter(Boolean)).toHaveLength(1);
    }
  });

  test('an acknowledged `swap()` survives a server crash even if synchronous_commit is off', async () => {
    for (const [expected, next] of [
      [null, 'inserted'],
      ['inserted', 'updated'],
    ] as const) {
      await dedicated(newPool(), 'durable').swap(expected, next, call());
      await postgres.crash();
      await postgres.recover();
      expect(await pooled(newPool(), 'durable').read(call())).toBe(next);
    }
  });

  test('start() fails on a wrong password or a missing privilege, and suggests SQL that grants the privilege', async () => {
    const admin = newPool();
    await admin.query(`DROP TABLE IF EXISTS raftbeat_records; CREATE ROLE app LOGIN PASSWORD 'right';
      REVOKE CREATE ON SCHEMA public FROM PUBLIC`);
    const replicaWith = (password: string) => newReplica(newPool({ user: 'app', password }), 'role', 60_000);
    await expect(replicaWith('wrong').start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
    const replica = replicaWith('right');
    const error = await replica.start().catch((cause) => cause);
    expect(error.code).toBe('STORE_FAILED');
    await admin.query(error.message.slice(error.message.indexOf('CREATE')).replaceAll('<role>', 'app'));
    await replica.start();
    expect(await pooled(admin, 'role').read(call())).toContain(replica.label);
  });

  test.each(['listener', 'option'])(
    "the pool's connect hook also runs on raftbeat's dedicated connection (hook type: %s)",
    async (kind) => {
      const onConnect = async (client: pg.ClientBase) =>
        void (await client.query(`SET application_name = ${kind}`));
      const pool = kind === 'option' ? newPool({ onConnect }) : newPool().on('connect', onConnect);
      await dedicated(pool, kind).read(call());
      expect(await backends(newPool(), kind)).toHaveLength(1);
    },
  );

  test.each(['on', 'off'])(
    'stores quotes and backslashes unchanged when `standard_conforming_strings` is %s',
    async (setting) => {
      const pool = newPool({ options: `-c standard_conforming_strings=${setting}` });
      const text = `${setting} \\'; DROP TABLE raftbeat_records; -- $1 $& \\x41 \n 名 😀 \\`;
      const record = pooled(pool, text);
      expect(await record.swap(null, text, call())).toBe(true);
      expect(await record.swap(text, `${text}'`, call())).toBe(true);
      const { rows } = await pool.query('SELECT value FROM raftbeat_records WHERE name = $1', [text]);
      expect(rows).toEqual([{ value: `${text}'` }]);
      await expect(record.swap(`${text}'`, 'a\0b', call())).rejects.toThrow('NUL');
    },
  );

  test('after a graceful shutdown, a new replica becomes the leader within a tenth of its election timeout', async () => {
    const pool = newPool();
    const first = newReplica(pool, 'deploy');
    await first.elect();
    await first.stop();
    const second = newReplica(pool, 'deploy', 60_000);
    await second.elect({ signal: AbortSignal.timeout(6_000) });
    expect(second.isLeader()).toBe(true);
  });

  test('a replica opens one connection outside the pool, and closes that connection on stop()', async () => {
    const [admin, pool] = [newPool(), newPool({ application_name: 'lease', max: 1 })];
    const replica = newReplica(pool, 'connections');
    await replica.elect();
    await expect.poll(() => backends(admin, 'lease')).toHaveLength(1);
    expect(pool.totalCount).toBe(0);
    await replica.stop();
    await expect.poll(() => backends(admin, 'lease')).toEqual([]);
  });
});
