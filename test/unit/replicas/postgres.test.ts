// These tests use a fake `pg` driver. The tests against a real server are in `integration/replicas`.

import type { RaftWarning } from 'raftbeat';
import { type DedicatedRecord, inPostgres } from 'raftbeat/replicas';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { cleanups } from '../../support/cleanups.ts';
import { seeds } from '../../support/sweeps.ts';
import { FakePool, failing, never, PUBLIC } from './fake-pg.ts';

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

function leaseOn(pool: FakePool, name = 'lease') {
  const warnings: RaftWarning[] = [];
  const record = inPostgres(pool, name, PUBLIC).dedicated?.((warning) =>
    warnings.push(warning),
  ) as DedicatedRecord;
  cleanups.push(() => record.close());
  /**
   * Makes one call with a time limit of one second, and advances the clock by one second. Returns `ok` or the
   * error's message.
   */
  const read = async (): Promise<string> => {
    const call = new AbortController();
    const outcome = record.read(call).then(
      () => 'ok',
      (error) => error.message,
    );
    await vi.advanceTimersByTimeAsync(1_000);
    call.abort(new Error('timeout'));
    return outcome;
  };
  const readFor = async (seconds: number): Promise<string[]> => {
    const outcomes: string[] = [];
    while (outcomes.length < seconds) outcomes.push(await read());
    return outcomes;
  };
  return { record, warnings, read, readFor };
}

describe("a lease's database connection", () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
  afterEach(() => void vi.useRealTimers());

  test.each([
    [{}, 3],
    [{ maxLifetimeSeconds: 3_600 }, 3],
    [{ maxLifetimeSeconds: 0 }, 3],
    [{ maxLifetimeSeconds: 25 }, 5],
  ])(
    'the connection is replaced periodically, and no call fails (pool options: %j)',
    async (options, count) => {
      const pool = new FakePool(options);
      const lease = leaseOn(pool);
      await lease.read();
      pool.logIn = () => sleep(3_000);
      expect(new Set(await lease.readFor(119))).toEqual(new Set(['ok']));
      expect([pool.clients.length, pool.open.length]).toEqual([count, 1]);
      expect(pool.clients[0]?.isDestroyed).toBe(true);
    },
  );

  test('a running query finishes before the connection is closed and replaced', async () => {
    const pool = new FakePool({ maxLifetimeSeconds: 1.5 });
    const lease = leaseOn(pool);
    await lease.read();
    pool.answer = (client) => client === pool.clients[0] && sleep(900);
    expect(await lease.read()).toBe('ok');
    expect(pool.open).toEqual([pool.clients[1]]);
  });

  test('stays in use if its replacement does not respond', async () => {
    const pool = new FakePool();
    const lease = leaseOn(pool);
    for (const count of [1, 2]) {
      pool.answer = () => {};
      await lease.readFor(40);
      const [current] = pool.open;
      pool.answer = (client) => client !== current && never();
      expect(new Set(await lease.readFor(130))).toEqual(new Set(['ok']));
      const warning = { code: 'RECONNECT_FAILED', message: expect.stringContaining('within 30000 ms') };
      expect(lease.warnings).toEqual(Array(count).fill(warning));
    }
  });

  test('a failed attempt to open a replacement connection is retried after 5 s', async () => {
    const pool = new FakePool();
    const lease = leaseOn(pool);
    await lease.read();
    pool.logIn = failing('ECONNREFUSED');
    await lease.readFor(60);
    // The first login opened the connection. The other three logins tried to replace the connection after 50,
    // 55 and 60 s.
    expect(pool.logins).toBe(4);
  });

  test('emits no warning if it is closed while a replacement connection is logging in', async () => {
    const pool = new FakePool();
    const lease = leaseOn(pool);
    await lease.read();
    pool.logIn = never;
    await lease.readFor(55);
    lease.record.close();
    await vi.advanceTimersByTimeAsync(1_000);
    expect([lease.warnings, pool.open, vi.getTimerCount()]).toEqual([[], [], 0]);
  });

  test('does not attempt to log in after it is closed', async () => {
    const pool = new FakePool();
    const lease = leaseOn(pool);
    lease.record.close();
    expect([await lease.read(), pool.logins]).toEqual(['the connection was closed', 0]);
  });

  test('if the server closes the idle connection, the connection is replaced and no call fails', async () => {
    const pool = new FakePool();
    const lease = leaseOn(pool);
    await lease.read();
    pool.clients[0]?.emit('error', new Error('ECONNRESET'));
    expect([await lease.read(), pool.open]).toEqual(['ok', [pool.clients[1]]]);
  });

  test('if the first query on a replacement connection fails, the replacement is closed', async () => {
    const pool = new FakePool({ maxLifetimeSeconds: 1.5 });
    const lease = leaseOn(pool);
    pool.answer = (client) => client !== pool.clients[0] && failing('53200')();
    expect(await lease.readFor(2)).toEqual(['ok', 'ok']);
    expect(pool.clients.map(({ isEnded }) => isEnded)).toEqual([false, true]);
  });

  test('is not closed by close() until a pending pg-native login has finished', async () => {
    const pool = Object.assign(new FakePool(), { isNative: true });
    const lease = leaseOn(pool);
    pool.logIn = () => sleep(1_500);
    await lease.read();
    lease.record.close();
    expect(pool.open).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(pool.open).toEqual([]);
  });

  test.each([
    ['55P03', 1],
    ['25006', 2],
  ])(
    'the connection is reopened after an SQL error only if necessary (error: %s, total connections: %d)',
    async (code, count) => {
      const pool = new FakePool();
      const lease = leaseOn(pool);
      pool.answer = failing(code);
      expect(await lease.read()).toBe(`error ${code}`);
      pool.answer = () => {};
      expect([await lease.read(), pool.clients.length]).toEqual(['ok', count]);
    },
  );

  test.each([
    [{}, 29_000],
    [{ connectionTimeoutMillis: 60_000 }, 50_000],
  ])('when the pool options are %j, a login that takes %d ms still succeeds', async (options, ms) => {
    const pool = new FakePool(options);
    pool.logIn = () => sleep(ms);
    expect((await leaseOn(pool).readFor(ms / 1_000 + 1)).at(-1)).toBe('ok');
    expect(pool.open).toEqual([pool.clients[0]]);
  });

  test('after a login hangs and is abandoned, the next login succeeds even if it is slow', async () => {
    const pool = new FakePool();
    pool.logIn = (client) => (client === pool.clients[0] ? never() : sleep(2_500));
    expect((await leaseOn(pool).readFor(35)).at(-1)).toBe('ok');
  });

  test('with pg-native, the process attempts one login at a time, and passes a login timeout to libpq', async () => {
    const pool = Object.assign(new FakePool(), { isNative: true });
    const leases = ['a', 'b', 'c'].map((name) => leaseOn(pool, name));
    pool.logIn = () => sleep(30_000).then(failing('timeout expired'));
    for (const lease of leases) await lease.readFor(5);
    expect([pool.logins, pool.clients[0]?.settings]).toEqual([1, { connectionTimeoutMillis: 30_000 }]);
    pool.logIn = async () => {};
    for (const lease of leases) expect((await lease.readFor(16)).at(-1)).toBe('ok');
    expect(pool.open).toHaveLength(3);
  });

  test.each(seeds(20))(
    'recovers from random failures without leaking connections or having more than two open at once (seed %d)',
    async (seed) => {
      const random = new SimRandom(seed, 'connections');
      const pool = new FakePool({ maxLifetimeSeconds: random.pick([0.3, 2, 5]) });
      const lease = leaseOn(pool);
      let most = 0;
      const fate = () =>
        random.pick([
          () => sleep(random.below(900)),
          () => sleep(1),
          () => sleep(2_500),
          never,
          failing('08006'),
        ])();
      pool.logIn = () => {
        most = Math.max(most, pool.open.length);
        return fate();
      };
      pool.answer = () => random.chance(0.3) && fate();
      for (let step = 0; step < 60; step++) {
        await lease.read();
        if (random.chance(0.1)) pool.open[0]?.emit('error', new Error('ECONNRESET'));
      }
      expect(most).toBe(2);
      pool.logIn = pool.answer = async () => {};
      expect((await lease.readFor(2)).at(-1)).toBe('ok');
      lease.record.close();
      expect(await lease.read()).toContain('closed');
      await vi.advanceTimersByTimeAsync(60_000);
      expect([pool.open, vi.getTimerCount()]).toEqual([[], 0]);
    },
  );
});

describe('inPostgres', () => {
  test('rejects an object that is not a pool, and explains how to get a pool from TypeORM, Drizzle, Knex and Prisma', () => {
    expect(() => inPostgres({} as never, 'lease', PUBLIC)).toThrow(/TypeORM.*Drizzle.*Knex.*Prisma/);
  });

  test.each([undefined, null, {}, { schema: undefined }, { shema: 'app' }, 'public'])(
    'rejects the options %j, and asks for the schema',
    (options) => {
      expect(() => inPostgres(new FakePool(), 'lease', options as never)).toThrow(
        expect.objectContaining({
          code: 'BAD_OPTION',
          message: expect.stringMatching(/requires the `schema` option.*must keep its schema/),
        }),
      );
    },
  );

  test.each(['', 'a\0b', 'é'.repeat(32), 7, null])('rejects the schema %j', (schema) => {
    expect(() => inPostgres(new FakePool(), 'lease', { schema } as never)).toThrow(/^schema: /);
  });

  test.each([
    ['a client, which cannot open further connections', { query() {} }],
    ['an object without a query method', { Client: class {} }],
  ])('rejects %s', (_, pool) => {
    expect(() => inPostgres(pool as never, 'lease', PUBLIC)).toThrow(/^pool must be a Pool/);
  });

  test.each([
    ['empty', ''],
    ['longer than 500 characters', 'a'.repeat(501)],
    ['not a string', 7],
  ])('rejects a name that is %s', (_, name) => {
    expect(() => inPostgres(new FakePool(), name as never, PUBLIC)).toThrow(/^name: /);
  });

  test('accepts a name of 500 characters and a schema of 63 bytes', () => {
    expect(() => inPostgres(new FakePool(), 'a'.repeat(500), { schema: 'a'.repeat(63) })).not.toThrow();
  });

  test('returns the same object when called again with the same pool, schema and name', () => {
    const pool = new FakePool();
    const record = inPostgres(pool, 'a', { schema: 'x' });
    expect(inPostgres(pool, 'a', { schema: 'x' })).toBe(record);
    expect([inPostgres(pool, 'a', PUBLIC), inPostgres(pool, 'b', { schema: 'x' })]).not.toContain(record);
  });

  test('works with a pool wrapper that has no connect method', async () => {
    const pool = new FakePool();
    expect(await inPostgres(pool, 'a', PUBLIC).read(new AbortController())).toBeNull();
    expect(pool.open).toEqual([]);
  });
});
