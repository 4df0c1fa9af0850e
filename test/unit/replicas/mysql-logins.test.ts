import { once } from 'node:events';
import { connect, createServer, type NetConnectOpts } from 'node:net';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { inMysql } from 'raftbeat/mysql';
import { describe, expect, test, vi } from 'vitest';
import { Connection } from '../../../src/replicas/mysql/connection.ts';
import { cleanups } from '../../support/cleanups.ts';
import { freeAddress } from '../../support/ports.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

describe('an abandoned login', () => {
  /** Returns whether the server sees a reset. */
  async function isReset(address: NetConnectOpts, greeting = ''): Promise<boolean> {
    const server = createServer();
    await once(server.listen(address), 'listening');
    cleanups.push(() => void server.close());
    const stream = connect(address);
    const connection = new Connection({ stream });
    const [[socket]] = await Promise.all([once(server, 'connection'), once(stream, 'connect')]);
    if (greeting !== '') await Promise.all([socket.write(greeting), once(stream, 'data')]);
    connection.destroy(new Error('abandoned'));
    return new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
  }

  test.each([
    ['', true],
    ['x', false],
  ])('after the server has sent %j, is reset: %s', async (greeting, expected) => {
    const port = Number((await freeAddress()).split(':')[1]);
    expect(await isReset({ host: '127.0.0.1', port }, greeting)).toBe(expected);
  });

  test.skipIf(process.platform === 'win32')('on a Unix socket is closed', async () => {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    expect(await isReset({ path: join(directory, 's') })).toBe(false);
  });
});

test.each([
  [undefined, 72],
  [1_800_000, 2],
])(
  'with connectionLifetimeMs: %s, a record logs in %i times an hour',
  async (connectionLifetimeMs, logins) => {
    vi.useFakeTimers();
    cleanups.push(
      () => vi.useRealTimers(),
      () => vi.restoreAllMocks(),
    );
    vi.spyOn(Connection.prototype, 'query').mockResolvedValue([]);
    vi.spyOn(Connection.prototype, 'execute').mockResolvedValue([]);
    const stream = vi.fn(() => new PassThrough());
    const record = inMysql({ user: 'app', database: 'app', stream }, 'billing', { connectionLifetimeMs })
      .dedicated!();
    await record.read(new AbortController());
    await vi.advanceTimersByTimeAsync(3_599_000);
    await record.close();
    expect(stream).toHaveBeenCalledTimes(logins);
  },
);

const URL = 'mysql://app@127.0.0.1/app';

test('records with different lifetimes do not share a connection', () => {
  expect(inMysql(URL, 'a', { connectionLifetimeMs: 50_000 })).toBe(inMysql(URL, 'a'));
  expect(inMysql(URL, 'a', { connectionLifetimeMs: 1_000 })).not.toBe(inMysql(URL, 'a'));
});

test.each([999, 2 ** 31, Number.NaN, '60000'])('rejects connectionLifetimeMs: %s', (ms) => {
  expect(() => inMysql(URL, 'a', { connectionLifetimeMs: ms as number })).toThrow(
    'connectionLifetimeMs: expected',
  );
});

test('rejects a lifetime in place of the options', () => {
  expect(() => inMysql(URL, 'a', 3_600_000 as never)).toThrow(/an object such as { connectionLifetimeMs/);
});

test('a lease works behind a proxy that cannot explain an update', async () => {
  cleanups.push(() => vi.restoreAllMocks());
  vi.spyOn(Connection.prototype, 'query').mockResolvedValue([]);
  vi.spyOn(Connection.prototype, 'execute').mockImplementation((sql) =>
    sql.startsWith('EXPLAIN') ? Promise.reject({ errno: 1235 }) : Promise.resolve([]),
  );
  const record = inMysql({ database: 'app', stream: () => new PassThrough() }, 'billing').dedicated!();
  cleanups.push(() => record.close());
  expect(await record.read(new AbortController())).toBeNull();
});
