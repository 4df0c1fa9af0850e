// Tests pools that wrap each checkout in a transaction, with a fake `pg` driver.
import { EventEmitter } from 'node:events';
import { inPostgres } from 'raftbeat/replicas';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { settle } from '../../support/promises.ts';
import { type FakeClient, LendingPool } from './fake-pg.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance'] });
  vi.spyOn(process, 'emitWarning').mockReturnValue();
});
afterEach(() => void vi.useRealTimers().restoreAllMocks());

/** Lends facades of clients that are inside a transaction. `onRelease` runs a few turns after `release()`. */
class WrappingPool extends LendingPool {
  onRelease = (client: FakeClient): unknown => this.idle.push(Object.assign(client, { status: 'I' }));

  override async connect(): Promise<FakeClient> {
    const client = Object.assign(await super.connect(), { status: 'T' });
    const [query, on, off] = [client.query, client.on, client.off].map((method) => method.bind(client));
    const release = () => setImmediate(() => setImmediate(() => this.onRelease(client)));
    return { query, on, off, release } as unknown as FakeClient;
  }
}

const swap = (pool: WrappingPool, call = new AbortController()) =>
  inPostgres(pool, 'row', { schema: 'public' }).swap('a', 'b', call);

test('a write resolves after the commit, and leaves no listener on the client', async () => {
  const pool = new WrappingPool();
  await swap(pool);
  expect(pool.idle).toMatchObject([{ status: 'I', queries: [expect.stringContaining('UPDATE')] }]);
  expect(pool.idle[0]?.eventNames()).toEqual([]);
  expect(process.emitWarning).not.toHaveBeenCalled();
});

test('a write fails if the connection breaks before the commit', async () => {
  const pool = new WrappingPool();
  await swap(pool);
  pool.onRelease = (client) => [client.emit('error', new Error('unhandled')), client.emit('end')];
  await expect(swap(pool)).rejects.toThrow('failed to commit');
});

test.each<[string, (client: FakeClient, pool: WrappingPool) => unknown]>([
  ['closed', (client) => client.emit('end')],
  ['lent again', (client, pool) => [pool.emit('acquire', client), Object.assign(client, { status: 'T' })]],
])('a commit counts even if the client is %s at once', async (_, afterCommit) => {
  const pool = new WrappingPool();
  pool.onRelease = (client) => afterCommit(Object.assign(client, { status: 'I' }), pool);
  await swap(pool);
  expect([pool.requests, pool.logins]).toEqual([2, 0]);
});

test('an aborted write stops waiting for the commit, and leaves no listener on the client', async () => {
  const [pool, call] = [new WrappingPool(), new AbortController()];
  await swap(pool);
  pool.onRelease = () => call.abort(new Error('timeout'));
  await expect(swap(pool, call)).rejects.toThrow('timeout');
  await settle();
  expect(pool.clients[0]?.eventNames()).toEqual([]);
});

test('a transaction that is still open a second after release() has leaked', async () => {
  const pool = new WrappingPool();
  pool.onRelease = () => vi.advanceTimersByTime(1_000);
  await swap(pool);
  expect([pool.clients[0]?.queries, pool.logins]).toEqual([[], 1]);
  expect(process.emitWarning).toHaveBeenCalledOnce();
});

test('the pool is used again after a connection with an unknown transaction has ended', async () => {
  const pool = new WrappingPool();
  pool.onRelease = (client) => client.emit('end');
  for (const _ of [1, 2]) await swap(pool);
  expect([pool.requests, pool.logins]).toEqual([2, 2]);
});

test.each([
  ['commandComplete', 'COMMIT', 'fulfilled'],
  ['commandComplete', 'ROLLBACK', 'rejected'],
  ['errorMessage', 'a serialization failure', 'rejected'],
])('after %s with %s, a write is %s', async (event, text, status) => {
  const pool = new WrappingPool();
  await swap(pool);
  const connection = new EventEmitter();
  Object.assign(pool.idle[0] as FakeClient, { connection });
  pool.onRelease = (client) => {
    pool.emit('acquire', new pool.Client({}));
    connection.emit(event, { text });
    client.status = 'I';
  };
  expect(await Promise.allSettled([swap(pool)])).toMatchObject([{ status }]);
  expect(connection.eventNames()).toEqual([]);
});
