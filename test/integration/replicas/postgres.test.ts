import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { type DedicatedRecord, inPostgres, Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { recordContract } from 'raftbeat/testing';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.js';
import { isInstalled } from '../../support/debian.js';
import { hasPostgres, otherThanRoot, type Postgres, startPostgres } from '../brokers/postgres.js';
import { Server } from '../brokers/server.js';

const PGBOUNCER = '/usr/sbin/pgbouncer';
const hasServer = await hasPostgres();
const hasPgBouncer = await isInstalled(PGBOUNCER, 'pgbouncer');
const call = () => ({ signal: new AbortController().signal });

describe.skipIf(!hasServer)('inPostgres', () => {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres('synchronous_commit=off', 'wal_writer_delay=10s');
  });
  afterAll(() => postgres.end());

  function newPool(config: pg.PoolConfig = {}): pg.Pool {
    const pool = new pg.Pool({
      host: '127.0.0.1',
      port: postgres.port,
      user: 'postgres',
      database: 'postgres',
      ...config,
    });
    cleanups.push(() => pool.end());
    return pool.on('error', () => {});
  }

  function dedicated(pool: pg.Pool, name: string): DedicatedRecord {
    const record = inPostgres(pool, name).dedicated?.() as DedicatedRecord;
    cleanups.push(() => record.close());
    return record;
  }

  function newReplica(pool: pg.Pool, name: string, leaderTimeoutMs = 1_000): Replica {
    const replica = new Replica({
      record: inPostgres(pool, name),
      label: crypto.randomUUID(),
      leaderTimeoutMs,
    });
    cleanups.push(() => replica.stop());
    return replica;
  }

  async function backends(pool: pg.Pool, application: string): Promise<{ pid: number; wait: string }[]> {
    const text = 'SELECT pid, wait_event_type AS wait FROM pg_stat_activity WHERE application_name = $1';
    return (await pool.query(text, [application])).rows;
  }

  const serializable = { options: '-c default_transaction_isolation=serializable' };
  describe.each([
    ['through the pool', (name: string) => inPostgres(newPool(), name)],
    ['on a dedicated connection', (name: string) => dedicated(newPool(), name)],
    ['with serializable transactions', (name: string) => inPostgres(newPool(serializable), name)],
  ])('%s', (_, open) => {
    test.each(recordContract({ open }))('$name', ({ run }) => run());
  });

  test('batches the queries of schedules that each call inPostgres with the same name', async () => {
    const pool = newPool();
    const query = vi.spyOn(pool, 'query');
    const replica = newReplica(pool, 'batching');
    const runOnce = (name: string): Promise<void> => {
      const done = new AbortController();
      const options = { name, cron: '* * * * * *', record: inPostgres(pool, 'batched'), signal: done.signal };
      return schedule(replica, options, () => done.abort());
    };
    await replica.start();
    await Promise.all(Array.from({ length: 30 }, (_, at) => runOnce(`job ${at}`)));
    expect(query.mock.calls.length).toBeLessThan(30);
    expect(pool.totalCount).toBe(1);
  });

  test("rejects a schedule in the row of the replica's lease", async () => {
    const pool = newPool();
    const options = {
      name: 'report',
      cron: '@daily',
      record: inPostgres(pool, 'taken'),
      signal: AbortSignal.abort(),
    };
    await expect(schedule(newReplica(pool, 'taken'), options, () => {})).rejects.toMatchObject({
      code: 'BAD_OPTION',
    });
  });

  test('survives the loss of an idle connection in a pool without an error listener', async () => {
    const pool = newPool({ application_name: 'idle' }).removeAllListeners('error');
    const record = inPostgres(pool, 'idle');
    await record.swap(null, 'kept', call());
    await newPool().query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'idle'`,
    );
    await expect.poll(() => pool.totalCount).toBe(0);
    expect(await record.read(call())).toBe('kept');
    expect(pool.listenerCount('error')).toBe(1);
  });

  test.skipIf(!hasPgBouncer)(
    'works through PgBouncer in transaction mode, and leaves no session state',
    async () => {
      const directory = mkdtempSync(join(tmpdir(), 'raftbeat-pgbouncer-'));
      chmodSync(directory, 0o755);
      const file = join(directory, 'pgbouncer.ini');
      const args = (port: string): string[] => {
        const lines = [
          '[databases]',
          `postgres = host=127.0.0.1 port=${postgres.port} user=postgres`,
          '[pgbouncer]',
          'listen_addr = 127.0.0.1',
          `listen_port = ${port}`,
          'unix_socket_dir =',
          'auth_type = any',
          'pool_mode = transaction',
          'default_pool_size = 2',
        ];
        writeFileSync(file, lines.join('\n'));
        return [file];
      };
      const bouncer = await Server.start({ name: PGBOUNCER, args, ...otherThanRoot() });
      cleanups.push(() => bouncer.end().then(() => rmSync(directory, { recursive: true })));
      const pool = newPool({ port: bouncer.port });
      await pool.query('DROP TABLE IF EXISTS raftbeat_records');
      for (const { run } of recordContract({ open: (name) => dedicated(pool, name) })) await run();
      const tokens: number[] = [];
      const leadOnce = async (): Promise<void> => {
        await using replica = newReplica(pool, 'bouncer');
        tokens.push((await replica.elect()).fencingToken);
      };
      await Promise.all(Array.from({ length: 5 }, leadOnce));
      expect(tokens).toEqual([...new Set(tokens)].sort());
      expect((await pool.query('SHOW synchronous_commit')).rows).toEqual([{ synchronous_commit: 'off' }]);
    },
  );

  test('20 connections create the table at the same moment', async () => {
    const pool = newPool({ max: 20 });
    for (let round = 0; round < 3; round++) {
      await pool.query('DROP TABLE IF EXISTS raftbeat_records');
      const swaps = Array.from({ length: 20 }, () => inPostgres(pool, 'race').swap(null, 'a', call()));
      expect((await Promise.all(swaps)).filter(Boolean)).toHaveLength(1);
    }
  });

  test('acknowledged swaps survive a crash although synchronous_commit is off', async () => {
    for (const [expected, next] of [
      [null, 'inserted'],
      ['inserted', 'updated'],
    ] as const) {
      await dedicated(newPool(), 'durable').swap(expected, next, call());
      await postgres.crash();
      await postgres.recover();
      expect(await inPostgres(newPool(), 'durable').read(call())).toBe(next);
    }
  });

  test('start rejects a wrong password, and shows working SQL when a privilege is missing', async () => {
    const admin = newPool();
    await admin.query(`DROP TABLE IF EXISTS raftbeat_records; CREATE ROLE app LOGIN PASSWORD 'right';
      REVOKE CREATE ON SCHEMA public FROM PUBLIC`);
    const replicaWith = (password: string) => newReplica(newPool({ user: 'app', password }), 'role', 60_000);
    await expect(replicaWith('wrong').start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
    const replica = replicaWith('right');
    const error = await replica.start().catch((cause) => cause);
    expect(error.code).toBe('STORE_FAILED');
    await admin.query(error.message.slice(error.message.indexOf('CREATE TABLE')).replace('<role>', 'app'));
    await replica.start();
    expect(await inPostgres(admin, 'role').read(call())).toContain(replica.label);
  });

  test.each(['listener', 'option'])("the dedicated connection runs the pool's connect %s", async (schema) => {
    const onConnect = async (client: pg.ClientBase) =>
      void (await client.query(`SET search_path = ${schema}`));
    const pool = schema === 'option' ? newPool({ onConnect }) : newPool().on('connect', onConnect);
    await pool.query(`CREATE SCHEMA ${schema}`);
    const name = `it's "quoted"; -- $1`;
    await dedicated(pool, name).swap(null, 'a', call());
    expect((await pool.query(`TABLE ${schema}.raftbeat_records`)).rows).toEqual([{ name, value: 'a' }]);
  });

  test('a replica opens one connection outside the pool, and closes it at stop', async () => {
    const [admin, pool] = [newPool(), newPool({ application_name: 'lease', max: 1 })];
    const replica = newReplica(pool, 'connections');
    await replica.elect();
    await expect.poll(() => backends(admin, 'lease')).toHaveLength(1);
    expect(pool.totalCount).toBe(0);
    await replica.stop();
    await expect.poll(() => backends(admin, 'lease')).toEqual([]);
  });

  test('replaces the connection after a timeout, without leaking backends that wait for a lock', async () => {
    const [admin, locker] = [newPool(), newPool({ max: 1, idleTimeoutMillis: 0 })];
    const record = dedicated(newPool({ application_name: 'blocked' }), 'locked');
    await record.swap(null, 'a', call());
    await locker.query('BEGIN; LOCK TABLE raftbeat_records');
    let previous: number | undefined;
    for (let round = 0; round < 3; round++) {
      const timeout = new AbortController();
      const read = record.read(timeout);
      await expect
        .poll(() => backends(admin, 'blocked'))
        .toEqual([{ pid: expect.toSatisfy((pid) => pid !== previous), wait: 'Lock' }]);
      previous = (await backends(admin, 'blocked'))[0]?.pid;
      timeout.abort();
      await expect(read).rejects.toBe(timeout.signal.reason);
    }
    await locker.query('COMMIT');
    expect(await record.read(call())).toBe('a');
  });
});
