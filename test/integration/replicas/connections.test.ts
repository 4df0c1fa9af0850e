import { ifError } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { Socket } from 'node:net';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { hasPgBouncer, startPgBouncer } from '../../support/servers/pgbouncer.ts';
import { hasPostgres } from '../../support/servers/postgres.ts';
import {
  backends,
  call,
  dedicated,
  messages,
  newReplica,
  pooled,
  poolOn,
  proxyTo,
  sharedServer,
} from './support.ts';

const hasPooler = await hasPgBouncer();
const within = (timeoutMs: number) => ({ signal: AbortSignal.timeout(timeoutMs), timeoutMs });

/** Prefixes each statement with a comment, as instrumentation libraries do. */
class CommentingClient extends pg.Client {
  override query(...[text, ...rest]: unknown[]): never {
    return Reflect.apply(super.query, this, [`/* service=billing */ ${text}`, ...rest]) as never;
  }
}

// These tests also check that nothing would crash a service, because Vitest fails the run on an unhandled
// rejection.
describe.skipIf(!(await hasPostgres()))('PostgreSQL connections', () => {
  const server = sharedServer();
  const newPool = (config?: pg.PoolConfig) => poolOn(server.port, config);
  const KINDS = [
    ['a record with a dedicated connection', dedicated],
    ['a record that uses the pool', pooled],
  ] as const;

  describe.each(KINDS)('for %s', (_name, open) => {
    describe.each(['SELECT FROM raftbeat_records FOR UPDATE', 'LOCK raftbeat_records'])(
      'while `%s` holds a lock',
      (lock) => {
        test.each(hasPooler ? ['PostgreSQL', 'PgBouncer'] : ['PostgreSQL'])(
          'writes sent to %s time out and leave no blocked session behind',
          async (kind) => {
            const port =
              kind === 'PgBouncer' ? await startPgBouncer(server, 'default_pool_size = 20') : server.port;
            const onConnect = (client: pg.ClientBase) => client.query('SET ROLE owner');
            const record = open(
              poolOn(port, { application_name: 'blocked', Client: CommentingClient, onConnect }),
              'row',
            );
            await record.swap(null, 'a', call());
            const [admin, locker] = [newPool(), newPool({ max: 1 })];
            await locker.query(`BEGIN; ${lock}`);
            for (let round = 0; round < 4; round++)
              await expect(record.swap('a', 'b', { ...call(), timeoutMs: 500 })).rejects.toThrow(
                'lock timeout',
              );
            expect(await backends(admin, 'blocked')).toMatchObject([{ state: 'idle' }]);
            await locker.query('COMMIT');
            expect(await record.read(call())).toBe('a');
          },
        );
      },
    );

    test.skipIf(!hasPooler).each<[string, (client: pg.ClientBase) => unknown]>([
      ['an unawaited query', (client) => void client.query('SELECT 1')],
      ['an async function', async (client) => void (await client.query('SELECT 1'))],
      ['a callback that throws', (client) => client.query('SELECT 1', (error) => ifError(error))],
    ])(
      "when the pool's `connect` listener uses %s and a read times out, the process does not crash",
      async (_kind, listener) => {
        const port = await startPgBouncer(server);
        const control = poolOn(port, { database: 'pgbouncer' });
        await poolOn(port).query('SELECT 1');
        const record = open(poolOn(port).on('connect', listener), 'row');
        await control.query('PAUSE');
        for (let round = 0; round < 4; round++)
          await expect(record.read(within(200))).rejects.toMatchObject({ name: 'TimeoutError' });
        await control.query('RESUME');
        expect(await record.read(call())).toBeNull();
      },
    );

    test('after several logins hang, calls succeed again and no connections leak', async () => {
      const proxy = await proxyTo(server.port);
      const pool = poolOn(proxy.port);
      const record = open(pool, 'row');
      proxy.isPartitioned = true;
      for (let round = 0; round < 4; round++) await expect(record.read(within(100))).rejects.toThrow();
      proxy.silence();
      proxy.isPartitioned = false;
      expect(await record.read(call())).toBeNull();
      expect(pool.totalCount).toBeLessThanOrEqual(1);
    });
  });

  test("if the pool's `password` function keeps throwing, repeated reads leave at most two sockets open", async () => {
    const sockets: Socket[] = [];
    const stream = () => sockets[sockets.push(new Socket()) - 1];
    cleanups.push(() => sockets.map((socket) => socket.destroy()));
    let password = (): string => {
      throw new Error('vault is down');
    };
    const pool = newPool({ user: 'app', password: () => password(), stream });
    const readAll = () =>
      Promise.allSettled(Array.from({ length: 12 }, (_, at) => pooled(pool, `${at}`).read(call())));
    for (let round = 0; round < 3; round++)
      expect(await readAll()).toMatchObject(Array(12).fill({ reason: { message: 'vault is down' } }));
    expect(sockets.filter(({ destroyed }) => !destroyed)).toHaveLength(2);
    password = () => 'right';
    expect(await readAll()).toMatchObject(Array(12).fill({ value: null }));
  });

  test('when the pool is exhausted, concurrent reads fall back to at most two extra connections', async () => {
    let [open, most] = [0, 0];
    const pool = newPool({ max: 1, connectionTimeoutMillis: 1_000 });
    const held = await pool.connect();
    pool.on('connect', (client) => {
      most = Math.max(most, ++open);
      const end = client.end.bind(client);
      client.end = () => {
        open--;
        return end();
      };
    });
    const reads = Array.from({ length: 12 }, (_, at) => pooled(pool, `${at}`).read(call()));
    expect([await Promise.all(reads), most <= 2]).toEqual([Array(12).fill(null), true]);
    held.release();
  });

  test("the process survives if the server's shutdown message is read together with the previous user's result", async () => {
    const pool = newPool({ max: 1 });
    const record = pooled(pool, 'row');
    await record.swap(null, 'a', call());
    const client = await pool.connect();
    const read = record.read(call());
    await expect.poll(() => pool.waitingCount).toBe(1);
    const { rows } = await client.query('SELECT pg_backend_pid() AS pid');
    client.query('SELECT 1', () => client.release());
    // Block the event loop until the server has sent both messages.
    const terminate = `SELECT pg_sleep(0.2), pg_terminate_backend(${rows[0].pid}), pg_sleep(0.2)`;
    execFileSync('psql', ['-h', '127.0.0.1', '-p', `${server.port}`, '-U', 'postgres', '-c', terminate]);
    await expect(read).rejects.toThrow();
    expect(await record.read(call())).toBe('a');
  });

  test('after pool.end(), a read through the pool fails', async () => {
    const pool = new pg.Pool({ host: '127.0.0.1', port: server.port, user: 'postgres' });
    await pool.end();
    await expect(pooled(pool, 'row').read(call())).rejects.toThrow('after calling end');
  });

  test('when a pool `connect` listener runs a failing query, the listener receives the error', async () => {
    const codes: string[] = [];
    const pool = newPool().on('connect', (client) =>
      client.query('SELECT 1 / 0').catch(({ code }) => codes.push(code)),
    );
    await dedicated(pool, 'row').read(call());
    expect(codes).toEqual(['22012']);
  });

  test("the leader keeps its lease when the pool's `maxLifetimeSeconds` forces a reconnect", async () => {
    const [admin, pool] = [newPool(), newPool({ application_name: 'lease', maxLifetimeSeconds: 0.2 })];
    const clients = new Set<unknown>();
    pool.on('connect', (client) => clients.add(client)).on('remove', (client) => clients.delete(client));
    const replica = newReplica(pool, 'lease', 3_000);
    const { signal } = await replica.elect();
    const pids = new Set<number>();
    while (pids.size < 20) {
      const open = await backends(admin, 'lease');
      expect(open.length).toBeLessThanOrEqual(2);
      for (const { pid } of open) pids.add(pid);
    }
    expect([signal.aborted, replica.warnings]).toEqual([false, []]);
    await replica.stop();
    await expect.poll(() => clients.size).toBe(0);
  });

  test('when reconnecting fails after a password change, the leader keeps its lease and warns once', async () => {
    const [admin, pool] = [newPool(), newPool({ user: 'app', password: 'right', maxLifetimeSeconds: 0.2 })];
    const replica = newReplica(pool, 'lease', 3_000);
    const { signal } = await replica.elect();
    await admin.query(`ALTER ROLE app PASSWORD 'new'`);
    await expect
      .poll(() => messages(replica, 'RECONNECT_FAILED'))
      .toEqual([expect.stringContaining('password')]);
    pool.options.password = 'new';
    await new Promise((resolve) => pool.once('connect', resolve));
    expect([signal.aborted, replica.warnings.length]).toEqual([false, 1]);
  });

  describe.skipIf(!hasPooler)('start()', () => {
    const startThrough = async (config: pg.PoolConfig, ...settings: string[]) => {
      const port = await startPgBouncer(server, 'auth_type = scram-sha-256', ...settings);
      return newReplica(poolOn(port, { password: 'right', ...config }), 'lease', 60_000);
    };

    test.each<[string, pg.PoolConfig, string]>([
      ['a wrong password', { password: 'wrong' }, 'scram-sha-256'],
      ['a wrong password', { password: 'wrong' }, 'md5'],
      ['a wrong password', { password: 'wrong' }, 'plain'],
      ['a missing password', { password: undefined }, 'scram-sha-256'],
      ['a missing password', { password: undefined }, 'md5'],
      ['a missing password', { password: undefined }, 'plain'],
      ['an unknown role', { user: 'nobody' }, 'scram-sha-256'],
      ['an unknown role', { user: 'nobody' }, 'trust'],
      ['a database that PgBouncer does not know', { database: 'unknown' }, 'scram-sha-256'],
      ['a database that PostgreSQL does not know', { database: 'dropped' }, 'scram-sha-256'],
    ])(
      'fails when it connects through PgBouncer with %s (pool config: %j, auth_type: %s)',
      async (_name, config, method) => {
        const replica = await startThrough(config, `auth_type = ${method}`);
        await expect(replica.start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
      },
    );

    test.each([undefined, ''])(
      'fails if the password is %j and the pool connects directly to PostgreSQL',
      async (password) => {
        const replica = newReplica(newPool({ user: 'app', password }), 'lease', 60_000);
        await expect(replica.start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
      },
    );

    test('resolves with a warning if the password function throws', async () => {
      const replica = await startThrough({
        password: () => Promise.reject(new Error('vault: authentication failed')),
      });
      await replica.start();
      expect(messages(replica, 'RECORD_UNAVAILABLE')).toEqual([expect.stringContaining('vault')]);
    });

    test('resolves with a warning if PgBouncer has reached its connection limit', async () => {
      const port = await startPgBouncer(server, 'max_client_conn = 1');
      // The probe that waited for the port may still occupy PgBouncer's only client slot, so retry until the
      // slot is free.
      const holder = poolOn(port);
      await expect.poll(() => holder.query('SELECT 1')).toBeDefined();
      const replica = newReplica(poolOn(port), 'lease', 60_000);
      await replica.start();
      expect(messages(replica, 'RECORD_UNAVAILABLE')).toEqual([
        expect.stringContaining('no more connections'),
      ]);
    });
  });
});
