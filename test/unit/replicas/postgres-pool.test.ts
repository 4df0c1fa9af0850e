// Tests how the PostgreSQL adapter uses the application's pool and its hooks, with a fake `pg` driver.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type DedicatedRecord, inPostgres, Replica, type SharedRecord } from 'raftbeat/replicas';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { outcome } from '../../support/promises.ts';
import { FakeClient, FakePool, failing, LendingPool, never, PUBLIC, withoutTable } from './fake-pg.ts';

const call = { signal: new AbortController().signal };
const READ_ONLY = '25006';

afterEach(() => void vi.restoreAllMocks());

function pooled(pool: FakePool): SharedRecord {
  return inPostgres(pool, 'schedules', PUBLIC);
}

function dedicated(pool: FakePool, name = 'lease'): DedicatedRecord {
  const record = inPostgres(pool, name, PUBLIC).dedicated?.() as DedicatedRecord;
  cleanups.push(() => record.close());
  return record;
}

/** Starts a read, and aborts the read when it can make no more progress. */
async function timeOut(record: Pick<SharedRecord, 'read'>): Promise<void> {
  const controller = new AbortController();
  const read = record.read(controller);
  await nextTurn();
  controller.abort(new Error('timeout'));
  await expect(read).rejects.toThrow('timeout');
}

describe.each([
  ['a lease', () => new LendingPool(), dedicated],
  ['a PostgreSQL adapter that uses pooled connections', () => new LendingPool(), pooled],
  ['a PostgreSQL adapter that connects outside the pool', () => new FakePool(), pooled],
])('%s', (_, newPool, open) => {
  test('reconnects after a read-only error, in order to reach the new PostgreSQL primary', async () => {
    const pool = newPool();
    const record = open(pool);
    pool.answer = (client) => client === pool.clients[0] && failing(READ_ONLY)();
    await expect(record.swap('a', 'b', call)).rejects.toMatchObject({ code: READ_ONLY });
    expect(pool.open).toEqual([]);
    expect(await record.read(call)).toBeNull();
  });

  test('closes a connection whose query has timed out', async () => {
    const pool = newPool();
    const record = open(pool);
    await record.read(call);
    pool.answer = never;
    await timeOut(record);
    expect(pool.open).toEqual([]);
  });
});

describe('a PostgreSQL adapter that uses pooled connections', () => {
  test('returns the connection to the pool with no listener left attached', async () => {
    const pool = new LendingPool();
    for (const _ of [1, 2]) await pooled(pool).read(call);
    expect(pool.clients).toHaveLength(1);
    expect(pool.idle.map((client) => client.listenerCount('error'))).toEqual([0]);
  });

  test.each([
    ['a lock timeout', '55P03'],
    ['a serialization failure', '40001'],
  ])('gives its connection back for reuse after %s', async (_, code) => {
    const pool = new LendingPool();
    pool.answer = failing(code);
    await expect(pooled(pool).read(call)).rejects.toMatchObject({ code });
    expect(pool.idle).toHaveLength(1);
  });

  test('survives the error event of a connection that breaks during a query', async () => {
    const pool = new LendingPool();
    pool.answer = (client) => {
      client.emit('error', new Error('unhandled'));
      return failing('ECONNRESET')();
    };
    await expect(pooled(pool).read(call)).rejects.toMatchObject({ code: 'ECONNRESET' });
  });

  test("bypasses the pool if a connection breaks during an `acquire` listener's query", async () => {
    const pool = new LendingPool();
    pool.once('acquire', (client: FakeClient) => {
      client.readyForQuery = false;
      setImmediate(() => client.emit('error', new Error('ECONNRESET')));
    });
    expect(await pooled(pool).read(call)).toBeNull();
    expect([pool.idle, pool.open]).toEqual([[], []]);
  });

  test('survives an error that arrives before the promise of `connect` has resolved', async () => {
    const pool = new LendingPool();
    pool.afterLending = (client) => client.emit('error', new Error('unhandled'));
    await pooled(pool).read(call);
    expect(pool.idle.map((client) => client.listenerCount('error'))).toEqual([0]);
  });

  test('leaves no listener on a client that the application acquired during the wait', async () => {
    const pool = new LendingPool();
    const other = new pool.Client({});
    pool.beforeLending = () => [1, 2].map(() => pool.emit('acquire', other));
    await pooled(pool).read(call);
    pool.emit('acquire', other);
    expect([other.listenerCount('error'), pool.listenerCount('acquire')]).toEqual([0, 1]);
  });

  test('adds no listener to a client that the application acquires after the call', async () => {
    const pool = new LendingPool();
    await pooled(pool).read(call);
    const other = new pool.Client({});
    pool.emit('acquire', other);
    expect(other.eventNames()).toEqual([]);
  });

  test('adds only one `acquire` listener, however many wrappers the pool has', async () => {
    const pool = new LendingPool();
    for (const _ of [1, 2, 3]) await pooled(new Proxy(pool, {})).read(call);
    expect(pool.listenerCount('acquire')).toBe(1);
  });

  test('bypasses an aborted transaction if the driver cannot report the transaction status', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pool = new LendingPool();
    const aborted = Object.assign(new pool.Client({}), { status: null });
    pool.idle.push(aborted);
    pool.answer = (client) => client === aborted && failing('25P02')();
    expect(await inPostgres(pool, 'schedules', PUBLIC).read(new AbortController())).toBeNull();
    expect(emitWarning.mock.calls).toMatchObject([[expect.any(String), { code: 'LEAKED_TRANSACTION' }]]);
  });

  test.each<[string, (client: FakeClient, pool: LendingPool) => unknown]>([
    ['is committed', (client) => Object.assign(client, { status: 'I' })],
    ['ends with its connection', (_, pool) => pool.idle.pop()?.emit('end')],
  ])('bypasses the pool and warns once, until a leaked transaction %s', async (_, end) => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pool = new LendingPool();
    await pooled(pool).read(call);
    for (const count of [1, 2]) {
      const client = Object.assign(pool.idle[0] as FakeClient, { status: 'T' });
      const [requests, queries] = [pool.requests, client.queries.length];
      for (const _ of [1, 2, 3]) await pooled(pool).read(new AbortController());
      expect([pool.requests, client.queries.length, pool.idle]).toEqual([requests + 1, queries, [client]]);
      expect(emitWarning).toHaveBeenCalledTimes(count);
      end(client, pool);
      await pooled(pool).read(call);
      expect([pool.requests, client.listenerCount('end')]).toEqual([requests + 2, 0]);
    }
  });

  test('warns only once if the pool wraps every checkout in a transaction', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pool = new LendingPool();
    pool.afterLending = (client) => Object.assign(client, { status: 'T' });
    for (const _ of [1, 2, 3]) {
      await pooled(pool).read(new AbortController());
      Object.assign(pool.idle[0] as FakeClient, { status: 'I' });
    }
    expect([pool.requests, emitWarning.mock.calls.length]).toEqual([3, 1]);
  });

  test('asks the server for the transaction status if pg-native is too old to report it', async () => {
    const pool = Object.assign(new LendingPool(), { isNative: true });
    pool.on('acquire', (client: FakeClient) => {
      client.getTransactionStatus = () => {
        throw new TypeError('this.native.getTransactionStatus is not a function');
      };
    });
    await inPostgres(pool, 'schedules', PUBLIC).read(call);
    expect(pool.idle[0]?.queries).toEqual([
      expect.stringContaining('transaction_timestamp'),
      expect.stringContaining('SELECT value'),
    ]);
  });

  test('adds one `error` listener if the pool has no such listener', async () => {
    const pool = new LendingPool();
    for (const _ of [1, 2]) await pooled(pool).read(call);
    expect(pool.listenerCount('error')).toBe(1);
  });

  test('rejects calls after the pool has ended', async () => {
    const pool = Object.assign(new LendingPool(), { ending: true });
    await expect(pooled(pool).read(call)).rejects.toThrow('after calling end()');
  });

  test('does not request another connection while the pool still has a timed-out request in its queue', async () => {
    const pool = new LendingPool();
    let makeRoom = (): void => {};
    pool.beforeLending = () => new Promise<void>((resolve) => (makeRoom = resolve));
    await timeOut(pooled(pool));
    expect([await pooled(pool).read(call), pool.requests]).toEqual([null, 1]);

    pool.beforeLending = () => {};
    makeRoom();
    await nextTurn();
    expect(pool.idle).toHaveLength(1);
    expect([await pooled(pool).read(call), pool.requests]).toEqual([null, 2]);
  });

  test('bypasses the pool after a connection failure, until the server has been reachable for 10 s', async () => {
    const now = vi.spyOn(performance, 'now');
    const pool = new LendingPool();
    const requestsAfterReadAt = async (ms: number): Promise<number> => {
      now.mockReturnValue(ms);
      await pooled(pool).read(call).catch(String);
      return pool.requests;
    };
    pool.beforeLending = pool.logIn = failing('ECONNREFUSED');
    expect(await requestsAfterReadAt(0)).toBe(1);
    pool.beforeLending = pool.logIn = async () => {};
    expect(await requestsAfterReadAt(60_000)).toBe(1);
    expect(await requestsAfterReadAt(69_999)).toBe(1);
    expect(await requestsAfterReadAt(70_000)).toBe(2);
  });
});

describe('after the pool has failed to connect, and while every login fails,', () => {
  async function afterFailure(code: string): Promise<LendingPool> {
    const pool = new LendingPool();
    pool.beforeLending = pool.logIn = failing(code);
    await expect(pooled(pool).read(new AbortController())).rejects.toMatchObject({ code });
    pool.beforeLending = () => {};
    return pool;
  }

  test('an idle connection of the pool is used', async () => {
    const pool = await afterFailure('ENOTFOUND');
    pool.idle.push(new pool.Client({}));
    expect(await pooled(pool).read(call)).toBeNull();
  });

  test('an idle connection that another request waits for does not count', async () => {
    const pool = Object.assign(await afterFailure('ENOTFOUND'), { waitingCount: 1 });
    pool.idle.push(new pool.Client({}));
    await expect(pooled(pool).read(new AbortController())).rejects.toMatchObject({ code: 'ENOTFOUND' });
  });

  test.each(['53300', '08P01'])(
    'a busy pool is used if the server has no room for a login (%s)',
    async (code) => {
      expect(await pooled(await afterFailure(code)).read(call)).toBeNull();
    },
  );

  test('nothing is written in a leaked transaction', async () => {
    vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pool = await afterFailure('53300');
    const leaked = Object.assign(new pool.Client({}), { status: 'T' });
    pool.idle.push(leaked);
    for (const _ of [1, 2])
      await expect(pooled(pool).swap('a', 'b', new AbortController())).rejects.toMatchObject({
        code: '53300',
      });
    expect(leaked.queries).toEqual([]);
  });
});

describe('a connection outside the pool', () => {
  type Done = (error?: unknown) => void;

  test('has a `release` method that an `acquire` listener can wrap, and calls it once', async () => {
    const onRelease = vi.fn();
    const pool = new FakePool().on('acquire', (client) => {
      client.release = onRelease.mockImplementation(client.release.bind(client));
    });
    await inPostgres(pool, 'schedules', PUBLIC).read(new AbortController());
    await nextTurn();
    expect(onRelease).toHaveBeenCalledOnce();
  });

  test("runs the pool's hooks in order before the first query", async () => {
    const steps: string[] = [];
    const pool = new FakePool({
      onConnect: (client: FakeClient) => client.query('onConnect'),
      verify: (client: FakeClient, done: Done) => client.query('verify', done),
    });
    pool.on('connect', (client) => client.query('connect')).on('remove', () => steps.push('remove'));
    pool.answer = (_, text) => steps.push(text.includes('SELECT value') ? 'read' : text);
    const controller = new AbortController();
    await inPostgres(pool, 'schedules', PUBLIC).read(controller);
    controller.abort();
    await nextTurn();
    expect(steps).toEqual(['onConnect', 'connect', 'verify', 'read', 'remove']);
  });

  test("rolls back a transaction that one of the pool's hooks has left open, before it writes", async () => {
    const pool = new FakePool({ onConnect: (client: FakeClient) => Object.assign(client, { status: 'T' }) });
    await inPostgres(pool, 'schedules', PUBLIC).swap('a', 'b', new AbortController());
    expect(pool.clients[0]?.queries).toEqual(['ROLLBACK', expect.stringContaining('UPDATE')]);
  });

  test('does not emit `remove` after a failed login', async () => {
    const onRemove = vi.fn();
    const pool = new FakePool().on('remove', onRemove);
    pool.logIn = failing('ECONNREFUSED');
    await expect(pooled(pool).read(call)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    await nextTurn();
    expect(onRemove).not.toHaveBeenCalled();
  });

  test.each([
    ['onConnect', (client: FakeClient) => client.query('SET ROLE nobody')],
    ['verify', (client: FakeClient, done: Done) => client.query('SET ROLE nobody', done)],
  ])("is closed after an SQL error in the pool's %s hook", async (name, hook) => {
    const pool = new FakePool({ [name]: hook });
    pool.answer = (_, text) => text === 'SET ROLE nobody' && failing('22023')();
    await expect(pooled(pool).read(call)).rejects.toMatchObject({ code: '22023' });
    expect([pool.clients.length, pool.open]).toEqual([1, []]);
  });

  describe.each<[string, (client: FakeClient, onError: Done) => void]>([
    ['a promise', (client, onError) => void client.query('SELECT 1 / 0').catch(onError)],
    ['a callback', (client, onError) => client.query('SELECT 1 / 0', onError)],
  ])("when a `connect` listener's query fails (using %s),", (_, listener) => {
    async function readWhileListenerFails(code: string) {
      const onError = vi.fn();
      const pool = new FakePool().on('connect', (client) => listener(client, onError));
      pool.answer = (_, text) => (text === 'SELECT 1 / 0' ? failing(code)() : nextTurn());
      const result = await dedicated(pool)
        .read(call)
        .catch((error) => error.code);
      await nextTurn();
      return { outcome: result, listenerSaw: onError.mock.calls.map(([error]) => error.code) };
    }

    test.each(['22012', 'P0001'])(
      'the SQL error %s is passed to the listener, and the connection stays usable',
      async (code) => {
        expect(await readWhileListenerFails(code)).toEqual({ outcome: null, listenerSaw: [code] });
      },
    );

    test.each(['08006', '57P01', 'EPIPE', 'EHOSTUNREACH'])(
      'the connection error %s fails the call and never reaches the listener',
      async (code) => {
        expect(await readWhileListenerFails(code)).toEqual({ outcome: code, listenerSaw: [] });
      },
    );
  });
});

describe('pipeline mode', () => {
  function pipelining(isNative: boolean): LendingPool {
    return Object.assign(new LendingPool({ pipeline: true }), { isNative });
  }
  const UNSUPPORTED = {
    code: 'STORE_FAILED',
    message: expect.stringContaining('pg-native in pipeline mode'),
  };

  test('with pg-native, start() rejects without logging in', async () => {
    const pool = pipelining(true);
    const replica = new Replica({ record: inPostgres(pool, 'lease', PUBLIC) });
    await expect(replica.start()).rejects.toMatchObject(UNSUPPORTED);
    expect(pool.logins).toBe(0);
  });

  test('with pg-native, a call through the pool rejects', async () => {
    await expect(pooled(pipelining(true)).read(call)).rejects.toMatchObject(UNSUPPORTED);
  });

  test('works with the JavaScript driver', async () => {
    expect(await dedicated(pipelining(false)).read(call)).toBeNull();
  });
});

describe('PostgreSQL errors', () => {
  const LIBPQ = 'connection to server at "db", port 5432 failed: FATAL:';

  function errorOfRead(code: string | undefined, message: string): Promise<unknown> {
    const pool = new FakePool();
    pool.answer = failing(code, message);
    return pooled(pool)
      .read(call)
      .catch((error) => error);
  }

  test.each([
    ['28000', 'role "app" does not exist'],
    ['28P01', 'password authentication failed'],
    ['3D000', 'database "shop" does not exist'],
    ['3F000', 'no schema has been selected to create in'],
    ['42501', 'permission denied'],
    ['42703', 'column "value" does not exist'],
    ['42P10', 'there is no unique or exclusion constraint'],
    ['08P01', 'database "shop" does not exist'],
    [undefined, 'SASL: SCRAM-SERVER-FIRST-MESSAGE: client password must be a string'],
    [undefined, `${LIBPQ} role "app" does not exist`],
  ])(
    'an error that an operator must fix becomes STORE_FAILED (code: %s, message: %s)',
    async (code, message) => {
      expect(await errorOfRead(code, message)).toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringContaining(message),
      });
    },
  );

  test.each([
    ['57P03', 'the database system is starting up'],
    ['08P01', 'no more connections allowed'],
    [undefined, 'vault: authentication failed'],
    [undefined, `vault: ${LIBPQ} authentication failed`],
  ])(
    'an error that indicates an outage is passed on unchanged (code: %s, message: %s)',
    async (code, message) => {
      expect(await errorOfRead(code, message)).toMatchObject({ code, message });
    },
  );

  test.each([
    ['0A000', 'is repeated without it'],
    ['22023', 'is repeated without it'],
    ['42883', 'is repeated without it'],
    ['XX000', 'is repeated without it'],
    ['57014', 'fails'],
  ])('after the error %s, a read that compares a digest %s', async (code, result) => {
    const value = 'a'.repeat(2_000);
    const query = async (text: string) => (text.includes('sha256') ? failing(code)() : { rows: [{ value }] });
    vi.spyOn(FakeClient.prototype, 'query').mockImplementation(query);
    const record = inPostgres(new LendingPool(), 'schedules', PUBLIC);
    await record.read(call);
    expect(await record.read(call).catch((error) => error.code)).toBe(result === 'fails' ? code : value);
  });
});

describe('a missing table', () => {
  test.each([
    ["a lease's connection", dedicated],
    ['a borrowed connection', pooled],
  ])('is created on %s without another login', async (_, open) => {
    const pool = withoutTable(new LendingPool());
    expect([await open(pool).read(call), pool.clients.length]).toEqual([null, 1]);
  });

  test('is created outside the pool, even if each call has time for only one login', async () => {
    const pool = withoutTable(new FakePool());
    const allowOneLogin = (): void => {
      const last = pool.logins + 1;
      pool.logIn = async () => pool.logins > last && never();
    };
    for (const _ of ['SELECT', 'CREATE']) {
      allowOneLogin();
      await timeOut(pooled(pool));
    }
    allowOneLogin();
    expect(await outcome(pooled(pool).read(call))).toBe('resolved');
  });

  test('that the role may not create is used as soon as an administrator has created it', async () => {
    const pool = new LendingPool();
    let exists = false;
    pool.answer = (_, text) => (text.includes('CREATE') ? failing('42501')() : exists || failing('42P01')());
    await expect(pooled(pool).read(call)).rejects.toMatchObject({ code: 'STORE_FAILED' });
    exists = true;
    expect(await pooled(pool).read(call)).toBeNull();
  });
});
