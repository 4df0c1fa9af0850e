// Tests the check for a waiting write with a fake server. `integration/records` has the tests on real ones.
import { PassThrough } from 'node:stream';
import { inMysql } from 'raftbeat/mysql';
import { afterEach, expect, test, vi } from 'vitest';
import { Connection } from '../../../src/replicas/mysql/connection.ts';
import { settle } from '../../support/promises.ts';

afterEach(() => void vi.restoreAllMocks());

/** Rejects when the connection is destroyed, as a statement without an answer does. */
function unanswered(connection: Connection): Promise<never> {
  return new Promise((_, reject) => {
    const { destroy } = connection;
    connection.destroy = (reason) => [destroy.call(connection, reason), reject(reason)];
  });
}

function setUp() {
  const server = {
    isStalled: false,
    writes: [] as string[],
    lists: 0,
    /** The process list, in which every write so far is still waiting. */
    list: async (_: Connection): Promise<unknown> =>
      server.writes.map((sql, Id) => ({ Id, State: 'Commit', Info: sql.slice(0, 100) })),
  };
  vi.spyOn(Connection.prototype, 'query').mockImplementation(async function (this: Connection, sql) {
    if (sql !== 'SHOW PROCESSLIST') return [];
    server.lists++;
    return server.list(this);
  });
  vi.spyOn(Connection.prototype, 'execute').mockImplementation(async function (this: Connection, sql) {
    if (sql.startsWith('SELECT')) return [];
    server.writes.push(sql);
    return server.isStalled ? unanswered(this) : { affectedRows: 1 };
  });
  const open = () => inMysql({ database: 'app', stream: () => new PassThrough() }, 'billing');
  const record = open();
  /** Returns the result, or the error's message. The call times out once it can make no more progress. */
  const swap = async (expected: string | null = 'a', target = record): Promise<unknown> => {
    const call = new AbortController();
    const result = target.swap(expected, 'b', call).catch((error) => error.message);
    await settle();
    call.abort(new Error('timeout'));
    return result;
  };
  /** Leaves one write waiting. The server would accept further ones. */
  const abandon = async (expected: string | null = 'a'): Promise<void> => {
    server.isStalled = true;
    expect(await swap(expected)).toBe('timeout');
    server.isStalled = false;
  };
  return { server, record, open, swap, abandon };
}

test.each([null, 'a'])('no write follows a swap from %j until the server has ended it', async (expected) => {
  const { server, record, swap, abandon } = setUp();
  await abandon(expected);
  for (const _ of [1, 2, 3]) expect(await swap()).toMatch(/still waiting.*thread 0: Commit/);
  expect([server.writes.length, await record.read(new AbortController())]).toEqual([1, null]);
  server.list = async () => [{ Id: 0, State: '', Info: null }];
  expect([await swap(), await swap(), server.lists]).toEqual([true, true, 4]);
});

test.each([
  ['a', () => Promise.resolve({ affectedRows: 0 })],
  [null, () => Promise.reject({ errno: 1062 })],
])('a swap from %j that loses to another instance leaves no write waiting', async (expected, lose) => {
  const { server, swap } = setUp();
  await swap();
  vi.mocked(Connection.prototype.execute).mockImplementationOnce(lose);
  expect([await swap(expected), await swap(), server.lists]).toEqual([false, true, 0]);
});

test("another instance's write does not hold this one back, even if it has the same thread id", async () => {
  const { server, open, swap, abandon } = setUp();
  await abandon();
  server.writes = [];
  await swap('a', open());
  expect(await swap()).toBe(true);
});

test.each<[string, (connection: Connection) => Promise<unknown>, unknown]>([
  ['is denied', () => Promise.reject({ errno: 1227 }), true],
  ['is not supported', () => Promise.reject({ errno: 1235 }), true],
  ['has other columns', async () => [{ SessionID: 0 }], true],
  ['is not a list', async () => ({ affectedRows: 0 }), true],
  ['closes the connection', () => Promise.reject({ fatal: true }), true],
  ['is never sent', unanswered, 'timeout'],
])('writes resume if the process list %s', async (_, list, first) => {
  const { server, swap, abandon } = setUp();
  await abandon();
  server.list = list;
  expect([await swap(), await swap(), server.lists]).toEqual([first, true, 1]);
});
