// Checks statements of docs/postgres.md with a fake `pg` driver. Those that depend on how the server runs SQL
// are checked in `integration/replicas`.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RaftWarning } from 'raftbeat';
import { type DedicatedRecord, inPostgres, type PostgresOptions, Replica } from 'raftbeat/replicas';
import { describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { gate, outcome } from '../../support/promises.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';
import { type FakeClient, FakePool, failing, LendingPool, never, PUBLIC, withoutTable } from './fake-pg.ts';

const call = () => ({ signal: new AbortController().signal });
const messagesTo = (pool: FakePool): string[] => pool.clients.flatMap(({ queries }) => queries);
/** The schema of the table in the pool's latest read. */
const schemaRead = (pool: FakePool) =>
  messagesTo(pool)
    .flatMap((text) => /SELECT value FROM "(\w+)"/.exec(text)?.[1] ?? [])
    .at(-1);

function lease(pool: FakePool, options: PostgresOptions = PUBLIC) {
  const warnings: RaftWarning['code'][] = [];
  const record = inPostgres(pool, 'lease', options).dedicated?.(({ code }) => warnings.push(code));
  cleanups.push(() => record?.close());
  return Object.assign(record as DedicatedRecord, { warnings });
}

function replicaOn(pool: FakePool, leaderTimeoutMs = 1_000) {
  const world = new World();
  const replica = new Replica({
    record: inPostgres(pool, 'lease', PUBLIC),
    clock: world.host(),
    leaderTimeoutMs,
  });
  const warnings: RaftWarning[] = [];
  replica.on('warning', (warning) => warnings.push(warning));
  cleanups.push(() => world.settle(replica.stop(), 60_000));
  return { world, replica, warnings, start: () => world.settle(replica.start(), leaderTimeoutMs) };
}

/** Returns the settings that a message makes, and whether each ends with the message's transaction. */
function settingsIn(message: string): Record<string, { value: string; isLocal: boolean }> {
  const statements = message.matchAll(/(?:^|;)\s*SET\s+(LOCAL\s+|SESSION\s+)?(\w+)\s*(?:=|TO)\s*'?(\w+)/gi);
  return Object.fromEntries(
    [...statements].map(([, scope = '', name, value]) => [name, { value, isLocal: /local/i.test(scope) }]),
  );
}

describe.each([
  ['a lease', () => new LendingPool(), lease],
  ['a borrowed connection', () => new LendingPool(), (pool: FakePool) => inPostgres(pool, 'state', PUBLIC)],
  [
    'a connection outside the pool',
    () => new FakePool(),
    (pool: FakePool) => inPostgres(pool, 'state', PUBLIC),
  ],
])('on %s,', (_, newPool, open) => {
  async function messagesOfEveryCall(): Promise<string[]> {
    const pool = withoutTable(newPool());
    const record = open(pool);
    await record.read(call());
    await record.swap(null, 'a', call());
    await record.swap('a', 'b', call());
    return messagesTo(pool);
  }

  test('no setting and no transaction outlasts a round trip', async () => {
    const messages = await messagesOfEveryCall();
    const lasting = messages
      .flatMap((text) => Object.entries(settingsIn(text)))
      .filter(([, s]) => !s.isLocal);
    expect(lasting).toEqual([]);
    expect(messages.filter((text) => /\b(BEGIN|START TRANSACTION)\b(?!.*\bCOMMIT\b)/is.test(text))).toEqual(
      [],
    );
  });

  test('the table is created on first use, and every write commits synchronously within a time limit', async () => {
    const writes = (await messagesOfEveryCall()).filter((text) => /\b(CREATE|INSERT|UPDATE) /.test(text));
    expect(new Set(writes.map((text) => /CREATE \w+|INSERT|UPDATE/.exec(text)?.[0]))).toEqual(
      new Set(['CREATE TABLE', 'INSERT', 'UPDATE']),
    );
    for (const text of writes)
      expect(settingsIn(text)).toMatchObject({
        synchronous_commit: { value: 'on' },
        statement_timeout: { value: '10000' },
      });
  });
});

describe('the server gives up on a lock', () => {
  const lockTimeouts = (pool: FakePool) =>
    new Set(messagesTo(pool).map((text) => settingsIn(text)['lock_timeout']?.value));

  test('after a fifth of the election timeout', async () => {
    const pools = [new LendingPool(), new LendingPool()] as const;
    await replicaOn(pools[0], 1_000).start();
    await replicaOn(pools[1], 15_000).start();
    expect(pools.map(lockTimeouts)).toEqual([new Set(['200']), new Set(['3000'])]);
  });

  test('after 4 s for schedules', async () => {
    const [pool, cluster] = [new LendingPool(), new ScheduleCluster()];
    void cluster.add({ record: inPostgres(pool, 'state', PUBLIC) });
    await cluster.runTo(1.5);
    expect(lockTimeouts(pool)).toEqual(new Set(['4000']));
  });
});

describe("a lease's connection", () => {
  test('works while the pool is exhausted', async () => {
    const pool = Object.assign(new LendingPool(), { beforeLending: never });
    expect([await outcome(lease(pool).read(call())), pool.requests]).toEqual(['resolved', 0]);
  });

  test("logs in with the pool's current settings, including its hidden password", async () => {
    const options = Object.defineProperty({ host: 'old' }, 'password', { value: 'old', writable: true });
    const pool = new FakePool(options);
    const record = lease(pool);
    await record.read(call());
    Object.assign(options, { host: 'new', password: 'new' });
    pool.clients[0]?.emit('error', new Error('ECONNRESET'));
    await record.read(call());
    const logins = pool.clients.map(({ settings }) => Object(settings)).map((s) => [s.host, s.password]);
    expect(logins).toEqual([
      ['old', 'old'],
      ['new', 'new'],
    ]);
    expect(options).not.toHaveProperty('connectionTimeoutMillis');
  });

  test("runs the pool's hooks and listeners on every login, except those for `acquire`", async () => {
    const steps: string[] = [];
    const pool = new LendingPool({
      onConnect: () => steps.push('onConnect'),
      verify: (_: FakeClient, done: () => void) => steps.push('verify') && done(),
    });
    for (const event of ['connect', 'acquire', 'release', 'remove']) pool.on(event, () => steps.push(event));
    const record = lease(pool);
    for (const end of [() => pool.clients[0]?.emit('error', new Error('ECONNRESET')), record.close]) {
      await record.read(call());
      end();
      await nextTurn();
      expect(steps.splice(0)).toEqual(['onConnect', 'connect', 'verify', 'remove']);
    }
  });

  test.each([
    [{}, 50_000],
    [{ maxLifetimeSeconds: 51 }, 50_000],
    [{ maxLifetimeSeconds: 7 }, 7_000],
  ])('with the pool options %j is replaced after %d ms, even while it is idle', async (options, ms) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    cleanups.push(() => vi.useRealTimers());
    const pool = new FakePool(options);
    await lease(pool).read(call());
    await vi.advanceTimersByTimeAsync(ms - 1);
    expect(pool.logins).toBe(1);
    await vi.advanceTimersByTimeAsync(1);
    expect(pool.logins).toBe(2);
  });
});

describe('start()', () => {
  test.each(['28P01', '28000', '3D000'])('rejects if the login fails with %s', async (code) => {
    const pool = Object.assign(new LendingPool(), { logIn: failing(code) });
    await expect(replicaOn(pool).start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  test.each([
    ['logIn', 'ECONNREFUSED', 'connect ECONNREFUSED'],
    ['answer', '25006', 'cannot execute INSERT in a read-only transaction'],
  ] as const)('warns if `%s` fails with %s, and the replica keeps retrying', async (step, code, message) => {
    const pool = Object.assign(new LendingPool(), { [step]: failing(code, message) });
    const { start, world, warnings, replica } = replicaOn(pool);
    await start();
    expect(warnings).toEqual([{ code: 'RECORD_UNAVAILABLE', message: expect.stringContaining(message) }]);
    await world.advance(1_000);
    expect([pool.logins > 2, replica.metrics().health.ok]).toEqual([true, false]);
  });

  test.each([
    [499, 'STORE_FAILED'],
    [501, 'RECORD_UNAVAILABLE'],
  ])('reports a wrong password that takes %d ms of a 1 s election timeout as %s', async (ms, code) => {
    const pool = new LendingPool();
    const { start, world, warnings } = replicaOn(pool);
    const server = world.host();
    pool.logIn = () => new Promise<void>((resume) => server.setTimer(resume, ms)).then(failing('28P01'));
    expect(await start().then(() => warnings[0], Object)).toMatchObject({ code });
  });
});

describe('schedules', () => {
  test('discard each silent connection of the pool after 10 s', async () => {
    const [pool, cluster] = [Object.assign(new LendingPool(), { answer: never }), new ScheduleCluster()];
    pool.idle.push(new pool.Client({}), new pool.Client({}));
    void cluster.add({ record: inPostgres(pool, 'state', PUBLIC) });
    await cluster.runTo(0.1);
    const discardedAt = async (seconds: number) => {
      await cluster.runTo(seconds);
      return pool.clients.length - pool.open.length;
    };
    expect([await discardedAt(9.9), await discardedAt(10.1), await discardedAt(20.1)]).toEqual([0, 1, 2]);
  });

  test('open at most two connections of their own, and close each after its query', async () => {
    const pool = Object.assign(new LendingPool(), { beforeLending: failing('53300') });
    const answers = gate();
    pool.answer = () => answers.shut;
    const reads = [...'abcde'].map((name) => inPostgres(pool, name, PUBLIC).read(call()));
    await nextTurn();
    // Each failed request may leave a half-open login, as it does when a password function throws.
    expect([pool.open.length, pool.requests]).toEqual([2, 2]);
    answers.open();
    await Promise.all(reads);
    expect([pool.clients.length, pool.open, pool.requests]).toEqual([5, [], 2]);
  });

  test("run the pool's `acquire` and `release` listeners on a connection of their own", async () => {
    const [pool, steps] = [new FakePool(), [] as string[]];
    for (const event of ['connect', 'acquire', 'release', 'remove']) pool.on(event, () => steps.push(event));
    await inPostgres(pool, 'state', PUBLIC).read(call());
    await nextTurn();
    expect(steps).toEqual(['connect', 'acquire', 'release', 'remove']);
  });

  test('use a pool normally if `connect()` begins a transaction that `release()` commits', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pool = new LendingPool();
    const connect = pool.connect.bind(pool);
    pool.connect = async () => {
      const client = await connect();
      const { release } = Object(client);
      const commit = () => release(!Object.assign(client, { status: 'I' }));
      return Object.assign(client, { status: 'T', release: commit });
    };
    for (const _ of [1, 2]) await inPostgres(pool, 'state', PUBLIC).read(call());
    expect([pool.logins, messagesTo(pool).length, emitWarning.mock.calls]).toEqual([0, 2, []]);
  });
});

test('the schema is the `schema` option as written', async () => {
  const pool = new LendingPool();
  await lease(pool, { schema: 'Billing' }).read(call());
  expect(schemaRead(pool)).toBe('Billing');
  await inPostgres(pool, 'state', { schema: 'Shop' }).read(call());
  expect(schemaRead(pool)).toBe('Shop');
});

describe('with two pools in one process,', () => {
  const read = (pool: FakePool) => inPostgres(pool, 'state', PUBLIC).read(call());

  async function leakTransaction(pool: LendingPool): Promise<void> {
    await read(pool);
    Object.assign(pool.idle[0]!, { status: 'T' });
    await read(pool);
  }

  test('a leaked transaction is reported to the running replicas of its own pool, or else to the process', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const [first, second] = [new LendingPool(), new LendingPool()];
    const leases = [first, first, first, second].map((pool, at) => lease(pool, { schema: `tenant${at}` }));
    leases[0]?.close();
    await leakTransaction(first);
    expect(emitWarning).not.toHaveBeenCalled();
    leases[3]?.close();
    await leakTransaction(second);
    expect(leases.map(({ warnings }) => warnings.join())).toEqual([
      '',
      'LEAKED_TRANSACTION',
      'LEAKED_TRANSACTION',
      '',
    ]);
    expect(emitWarning.mock.calls).toMatchObject([[expect.any(String), { code: 'LEAKED_TRANSACTION' }]]);
  });

  test.each([
    ['fails', failing('ECONNREFUSED')],
    ['hangs', never],
  ])('one that %s neither delays the other nor has it bypassed', async (_, fault) => {
    const [broken, healthy] = [new LendingPool(), new LendingPool()];
    Object.assign(broken, { beforeLending: fault, logIn: never });
    for (const name of 'abc') void inPostgres(broken, name, PUBLIC).read(call());
    await nextTurn();
    expect([await outcome(read(healthy)), healthy.requests, healthy.logins]).toEqual(['resolved', 1, 0]);
    expect(await outcome(read(new FakePool()))).toBe('resolved');
  });

  test('each survives an error of a client that it has just handed out', async () => {
    for (const pool of [new LendingPool(), new LendingPool()]) {
      pool.afterLending = (client) => client.emit('error', new Error('unhandled'));
      await read(pool);
      expect([pool.logins, pool.listenerCount('error')]).toEqual([0, 1]);
    }
  });

  test('a hanging pg-native login delays other pg-native logins, but not the JavaScript driver', async () => {
    const login = gate();
    cleanups.push(login.open);
    const native = () => Object.assign(new FakePool(), { isNative: true, logIn: () => login.shut });
    const pools = [native(), native(), new FakePool()];
    const reads = pools.map((pool) => lease(pool).read(call()));
    await nextTurn();
    expect(pools.map(({ logins }) => logins)).toEqual([1, 0, 1]);
    login.open();
    expect(await Promise.all(reads)).toEqual([null, null, null]);
  });

  test('a driver that cannot report the transaction status has it tracked for each client', async () => {
    vi.spyOn(process, 'emitWarning').mockReturnValue();
    const pools = ['T', 'I'].map((status) => {
      const pool = new LendingPool();
      const client = new pool.Client({});
      Object.assign(client, { getTransactionStatus: undefined });
      Object.assign(client.connection!, {
        on: (_: string, listener: (message: object) => void) => listener({ status }),
      });
      pool.idle.push(client);
      return pool;
    });
    for (const _ of [1, 2]) for (const pool of pools) await read(pool);
    expect(pools.map(({ logins }) => logins)).toEqual([2, 0]);
  });
});
