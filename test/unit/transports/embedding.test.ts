import dns from 'node:dns';
import { once } from 'node:events';
import http from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { Server } from 'node:net';
import tls from 'node:tls';
import { RaftNode } from 'raftbeat';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { RedisTransport } from 'raftbeat/redis';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { freeAddress, freeAddresses } from '../../support/ports.js';
import {
  answerPeer,
  ask,
  cleanups,
  impostor,
  listening,
  member,
  rejection,
  SECRET,
  SNAPSHOT,
  send,
} from '../../support/transports/http.js';
import { dialed, peer } from '../../support/transports/websocket.js';

/** Makes spies on Node's modules visible to ES module imports until the test ends. */
function publishSpies(): void {
  syncBuiltinESMExports();
  cleanups.push(syncBuiltinESMExports);
}

describe.each([
  ['HttpTransport', HttpTransport],
  ['WebSocketTransport', WebSocketTransport],
])('%s', (_, Transport) => {
  async function start(options: HttpTransportOptions = {}) {
    const ip = await freeAddress();
    const transport = new Transport(options);
    const warnings: string[] = [];
    const restart = async (): Promise<void> => {
      await transport.stop();
      await transport.start(ip, answerPeer, undefined, ({ code }) => warnings.push(code));
    };
    cleanups.push(() => transport.stop());
    await restart();
    return { ip, transport, warnings, restart };
  }

  test('does not start connecting before tls.connect has returned the socket', async () => {
    const [a, b] = [await start({ tls: member() }), await start({ tls: member() })];
    const connect = vi.spyOn(tls, 'connect');
    publishSpies();
    await ask(a.transport, b.ip);
    const [{ lookup }] = connect.mock.calls[0] as unknown as [tls.ConnectionOptions];
    const callback = vi.fn();
    for (const all of [true, false]) lookup?.('localhost', { all }, callback);
    expect(callback).not.toHaveBeenCalled();
    await new Promise(setImmediate);
    expect(callback).toHaveBeenCalledTimes(2);
  });

  test('keeps TLS connections away from a patched http.request, and leaves the patch in place', async () => {
    const [a, b] = [await start({ tls: member() }), await start({ tls: member() })];
    const patched = vi.spyOn(http, 'request').mockImplementation(() => {
      throw new Error('a forced agent would send this in clear text');
    });
    publishSpies();
    expect(await ask(a.transport, b.ip)).toEqual(SNAPSHOT);
    expect(http.request).toBe(patched);
  });

  describe('diagnosis', () => {
    test.each([
      [502, 'UNREACHABLE'],
      [503, 'UNREACHABLE'],
      [504, 'UNREACHABLE'],
      [401, 'BAD_REPLY'],
      [404, 'BAD_REPLY'],
    ])("reports a proxy's %i as %s", async (status, code) => {
      const proxy = await impostor((_, res) => res.writeHead(status).end('no backend'));
      const { transport } = await start({ secret: SECRET });
      expect(await rejection(ask(transport, proxy))).toMatchObject({
        code,
        message: expect.stringContaining(`status ${status}`),
      });
    });

    test('does not blame the secret for a stopped peer or a wrong path', async () => {
      const { transport } = await start({ secret: SECRET });
      const stopped = await listening(
        http.createServer(new Transport({ secret: SECRET, listen: false }).handler),
      );
      expect((await rejection(ask(transport, stopped))).code).toBe('UNREACHABLE');
      const elsewhere = await start({ secret: SECRET, path: '/other' });
      expect((await rejection(ask(transport, elsewhere.ip))).code).toBe('BAD_REPLY');
    });

    test('keeps the reason when a host has several addresses', async () => {
      const { transport } = await start();
      const failures = ['ECONNREFUSED', 'ENETUNREACH'].map((code) => new Error(code));
      vi.spyOn(dns.promises, 'lookup').mockRejectedValue(new AggregateError(failures));
      publishSpies();
      expect((await rejection(ask(transport, await freeAddress()))).message).toMatch(
        /ECONNREFUSED.*ENETUNREACH/,
      );
    });
  });

  describe('NO_AUTHENTICATION', () => {
    const mutual = { ...member(), requestCert: true };

    test.each([
      ['0.0.0.0', 'nothing', 1, {}],
      ['::', 'TLS alone', 1, { tls: member() }],
      ['::', 'unverified client certificates', 1, { tls: { ...mutual, rejectUnauthorized: false } }],
      ['::', 'client certificates', 0, { tls: mutual }],
      ['::', 'a secret', 0, { secret: SECRET }],
      ['127.0.0.2', 'nothing', 0, {}],
      ['::1', 'nothing', 0, {}],
    ])('on %s with %s is emitted %i times across restarts', async (address, _, count, options) => {
      const { warnings, restart } = await start(options);
      vi.spyOn(Server.prototype, 'address').mockReturnValue({ address, family: '', port: 7001 });
      await restart();
      await restart();
      expect(warnings).toEqual(Array(count).fill('NO_AUTHENTICATION'));
    });

    test.each(['before', 'after'])(
      'is emitted for a shared server that listens %s the start',
      async (when) => {
        const server = http.createServer();
        vi.spyOn(server, 'address').mockReturnValue({ address: '::', family: 'IPv6', port: 7001 });
        if (when === 'before') await listening(server);
        const { warnings } = await start({ server });
        if (when === 'after') await listening(server);
        expect(warnings).toEqual(['NO_AUTHENTICATION']);
      },
    );

    test('is emitted for a mounted handler by the first request on another interface', async () => {
      const { transport, warnings } = await start({ listen: false });
      const server = http.createServer(transport.handler);
      const ip = await listening(server);
      await send(ip, '/raft/peer');
      expect(warnings).toEqual([]);
      server.on('connection', (socket) =>
        Object.defineProperty(socket, 'localAddress', { value: '192.0.2.1' }),
      );
      await send(ip, '/raft/peer');
      expect(warnings).toEqual(['NO_AUTHENTICATION']);
    });
  });

  describe('secret rotation', () => {
    const secrets = (names: string) => names.split(',').map((name) => `the ${name} secret of the cluster`);

    test.each([
      ['old', 'old,new'],
      ['old,new', 'new,old'],
      ['new,old', 'new'],
    ])('connects [%s] and [%s], whichever dials', async (one, other) => {
      for (const [from, to] of [
        [one, other],
        [other, one],
      ] as const) {
        const [a, b] = [await start({ secret: secrets(from) }), await start({ secret: secrets(to) })];
        expect([await ask(a.transport, b.ip), await ask(b.transport, a.ip)]).toEqual([SNAPSHOT, SNAPSHOT]);
      }
    });

    test('signs with the first secret only', async () => {
      const [a, b] = [await start({ secret: secrets('old,new') }), await start({ secret: secrets('new') })];
      expect((await rejection(ask(a.transport, b.ip))).code).toBe('UNAUTHORIZED');
    });

    test.each([[[]], [[SECRET, 'short']], [[SECRET, undefined]], [[[SECRET]]]])(
      'rejects the list %j without printing it',
      (secret) => {
        expect(() => new Transport({ secret } as never)).toThrow(
          expect.objectContaining({ code: 'BAD_OPTION', message: expect.not.stringContaining(SECRET) }),
        );
      },
    );
  });

  test.each([
    ['the leader', 1, 200],
    ['a node without a quorum', 2, 503],
  ])('serves is-leader without the secret on %s', async (_, size, status) => {
    const members = await freeAddresses(size);
    const [ip = ''] = members;
    const node = new RaftNode({ ip, members, transport: new Transport({ secret: SECRET }) });
    cleanups.push(() => node.stop());
    await node.start();
    if (size === 1) await node.waitForLeader();
    expect((await send(ip, '/raft/is-leader')).body).toEqual({ isLeader: size === 1 });
    for (const method of ['GET', 'HEAD', 'OPTIONS'])
      expect(await send(ip, '/raft/is-leader', { method })).toMatchObject({
        status,
        headers: { 'cache-control': 'no-store' },
      });
    expect((await send(ip, '/raft/is-leader', { method: 'POST' })).status).toBe(405);
  });
});

test.each([
  ['before', {}],
  ['after', {}],
  ['before', { path: '/chat' }],
  ['after', { path: '/chat' }],
])(
  'WebSocketTransport shares a server with a WebSocketServer attached %s it with %j',
  async (when, options) => {
    const server = http.createServer();
    const ip = await listening(server);
    const paths: unknown[] = [];
    const attach = () =>
      new WebSocketServer({ server, ...options }).on('connection', (_, { url }) => paths.push(url));
    const transport = new WebSocketTransport({ server });
    cleanups.push(() => transport.stop());
    if (when === 'before') attach();
    await transport.start(ip, answerPeer);
    if (when === 'after') attach();
    expect(await (await peer()).ask(ip)).toEqual(SNAPSHOT);
    const { socket } = await dialed(ip, {}, '/chat');
    await transport.stop();
    socket.ping();
    await once(socket, 'pong');
    expect(paths).toEqual(['/chat']);
  },
);

test("pingMs is capped at the limit of Node's timers", async () => {
  const [a, b] = [await peer({ pingMs: 2 ** 31 }), await peer({ pingMs: Number.MAX_SAFE_INTEGER })];
  const intervals = vi.spyOn(globalThis, 'setInterval');
  await a.ask(b.ip);
  expect(intervals.mock.calls.map(([, ms]) => ms)).toEqual([2 ** 31 - 1, 2 ** 31 - 1]);
});

test.each(['client', 'subscriber'])(
  'RedisTransport asks for ioredis if %s is a node-redis client',
  async (option) => {
    const methods = {
      publish: vi.fn(),
      subscribe: vi.fn(),
      unsubscribe: vi.fn(async () => {}),
      on: vi.fn(),
      off: vi.fn(),
    };
    const ioredis = () => ({ ...methods, status: 'ready' });
    const transport = new RedisTransport({
      client: ioredis(),
      subscriber: ioredis(),
      [option]: { ...methods, pSubscribe: vi.fn() },
    });
    expect(await rejection(transport.start('a', answerPeer))).toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringMatching(`^${option}.*ioredis`),
    });
    expect(methods.subscribe).not.toHaveBeenCalled();
  },
);
