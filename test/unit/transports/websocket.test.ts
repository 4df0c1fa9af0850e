import { once } from 'node:events';
import * as http from 'node:http';
import { connect, createServer as createTcpServer, type Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { describe, expect, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import type { RaftRequest } from '../../../src/core/messages.ts';
import type { Receive } from '../../../src/runtime/transport.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import type { RaftReply } from '../../../src/wire/replies.ts';
import { fakeTimers } from '../../support/fake-timers.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import {
  answerPeer,
  cleanups,
  listening,
  PEER,
  rejection,
  SNAPSHOT,
  send,
  state,
} from '../../support/transports/http.ts';
import { proxyTo } from '../../support/transports/proxy.ts';
import { dialed, introduction, next, peer, peerViaProxy } from '../../support/transports/websocket.ts';

const HOLD: RaftRequest = { type: 'hold', ip: 'client', wait: true };

/** Returns a receiver that never answers, but records each request. */
function silent() {
  const calls: { request: unknown; gone: AbortSignal | undefined }[] = [];
  let called = (): void => {};
  const receive: Receive = (request, _from, gone) => {
    calls.push({ request, gone });
    called();
    return new Promise(() => {});
  };
  const first = async () => {
    if (calls.length === 0)
      await new Promise<void>((resolve) => {
        called = resolve;
      });
    return calls[0] as (typeof calls)[number];
  };
  return { receive, first };
}

/** Returns a receiver that records the requests. */
function counting() {
  const requests: unknown[] = [];
  const receive: Receive = (request, from) => {
    requests.push(request);
    return answerPeer(request, from);
  };
  return { receive, requests };
}

/** Starts a server that counts its connections, all of which are upgraded. */
async function counted() {
  const server = http.createServer();
  let upgrades = 0;
  server.on('connection', () => upgrades++);
  const ip = await listening(server);
  return { server, ip, upgrades: () => upgrades };
}

async function mounted(receive: Receive = answerPeer) {
  const { server, ip, upgrades } = await counted();
  const transport = new WebSocketTransport({ server });
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  const ask = (to: string) => transport.request(to, PEER, { signal: AbortSignal.timeout(PATIENCE_MS) });
  return { ip, ask, upgrades, server, transport };
}

describe('Two nodes that use WebSocketTransport', () => {
  test('share one connection for both directions', async () => {
    const [a, b] = [await mounted(), await mounted()];
    expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
    expect(await b.ask(a.ip)).toEqual(SNAPSHOT);
    expect([a.upgrades(), b.upgrades()]).toEqual([0, 1]);
  });

  test('keep only one connection after connecting to each other simultaneously', async () => {
    const [a, b] = [await mounted(), await mounted()];
    const countOf = ({ server }: { server: http.Server }): Promise<number> =>
      new Promise((resolve) => server.getConnections((_, count) => resolve(count)));
    for (let round = 0; round < 50; round++) await Promise.all([a.ask(b.ip), b.ask(a.ip)]);
    while ((await countOf(a)) + (await countOf(b)) > 1) await Promise.all([a.ask(b.ip), b.ask(a.ip)]);
    expect(a.upgrades() + b.upgrades()).toBeLessThanOrEqual(2);
  });

  test('reconnect after losing the connection', async () => {
    const b = await peer();
    const { a, proxy } = await peerViaProxy(b.ip);
    await a.ask(b.ip);
    proxy.cut();
    await expect.poll(() => a.ask(b.ip).catch(() => null)).toEqual(SNAPSHOT);
    expect(proxy.connections).toBe(2);
  });

  test('reconnect after one node restarts', async () => {
    const [a, b] = [await peer(), await peer()];
    await a.ask(b.ip);
    await b.transport.stop();
    expect((await rejection(a.ask(b.ip))).code).toBe('UNREACHABLE');
    await b.transport.start(b.ip, answerPeer);
    await expect.poll(() => a.ask(b.ip).catch(() => null)).toEqual(SNAPSHOT);
    expect(await b.ask(a.ip)).toEqual(SNAPSHOT);
  });
});

describe('A WebSocket request', () => {
  test('fails immediately when the connection is lost', async () => {
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const { a, proxy } = await peerViaProxy(b.ip);
    const asked = rejection(a.ask(b.ip));
    await first();
    proxy.cut();
    expect((await asked).code).toBe('UNREACHABLE');
  });

  test('fails when the connection stays open but the peer stops answering pings', async () => {
    fakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const { a, proxy } = await peerViaProxy(b.ip, { pingMs: 10 });
    const asked = rejection(a.ask(b.ip));
    await first();
    proxy.isHeld = true;
    vi.advanceTimersByTime(30);
    expect((await asked).code).toBe('UNREACHABLE');
  });

  test('stays pending while the peer answers pings', async () => {
    fakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const ping = vi.spyOn(WebSocket.prototype, 'ping');
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const a = await peer({ pingMs: 10 });
    const abort = new AbortController();
    const asked = rejection(a.ask(b.ip, PEER, abort.signal));
    await first();
    for (let pings = 1; pings <= 5; pings++) {
      vi.advanceTimersByTime(20);
      await turn();
      expect(ping).toHaveBeenCalledTimes(pings);
      await once(ping.mock.contexts[0] as WebSocket, 'pong');
    }
    abort.abort();
    expect((await asked).code).toBe('ABORTED');
  });

  test('to an unreachable peer fails, and the transport backs off between connection attempts', async () => {
    fakeTimers({ toFake: ['performance'] });
    const target = await freeAddress();
    const proxy = await proxyTo(target);
    const a = await peer({ listen: false, address: () => proxy.ip });
    for (let asked = 0; asked < 200; asked++) {
      expect((await rejection(a.ask(target))).code).toBe('UNREACHABLE');
      vi.advanceTimersByTime(1);
    }
    expect(proxy.connections).toBeLessThan(100);
  });

  test('can be aborted while connecting', async () => {
    const deaf = await listening(http.createServer().on('upgrade', () => {}));
    const a = await peer({ listen: false, address: () => deaf });
    const asked = rejection(a.ask('b:1', PEER, AbortSignal.timeout(20)));
    expect((await asked).code).toBe('ABORTED');
  });

  test('times out if the handshake response arrives too slowly', async () => {
    const calls = createTcpServer();
    const slow = await listening(calls);
    const a = await peer({ listen: false, address: () => slow });
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    try {
      const asked = rejection(a.ask('b:1'));
      const [socket] = (await once(calls, 'connection')) as [Socket];
      // Node drops a connection whose server speaks before the request.
      await once(socket, 'data');
      // The client resets the connection if it closes with unread data.
      const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
      socket.write('HTTP/1.1 101 Switching Protocols\r\nx: ');
      const dripping = setInterval(() => socket.write('y'), 50);
      cleanups.push(() => clearInterval(dripping));
      vi.advanceTimersByTime(5_000);
      expect((await asked).code).toBe('UNREACHABLE');
      await closed;
    } finally {
      vi.useRealTimers();
    }
  });

  test('to an invalid address fails with UNREACHABLE', async () => {
    const a = await peer();
    expect((await rejection(a.ask('b%zz:1'))).code).toBe('UNREACHABLE');
  });

  test('fails with TOO_LARGE if it is oversized, and the connection stays open', async () => {
    const b = await peer();
    const a = await peer({ bodyLimitBytes: 1_000 });
    const large = { ...HOLD, ip: 'ü'.repeat(600) };
    expect((await rejection(a.ask(b.ip, large))).code).toBe('TOO_LARGE');
    expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
  });

  slowTest('is served even if it is very large, or is sent right after a very large request', async () => {
    for (const options of [{}, { secret: 'the secret of all members' }]) {
      const { receive, requests } = counting();
      const b = await peer(options, receive);
      const a = await peer(options);
      const long = {
        type: 'nacosGet',
        keys: Array.from({ length: 50_000 }, (_, at) => `key ${at}`),
      } as const;
      await Promise.all([a.ask(b.ip, long), a.ask(b.ip), a.ask(b.ip, long)]);
      expect(requests).toHaveLength(3);
      expect(requests).toEqual(
        expect.arrayContaining([long, PEER].map((each) => expect.objectContaining(each))),
      );
    }
  });

  test('gets a TOO_LARGE error if the reply is too large, and the connection stays open', async () => {
    const large = { ...SNAPSHOT, voteFor: 'x'.repeat(1_000) };
    const answers: RaftReply[] = [large, SNAPSHOT];
    const b = await peer({ bodyLimitBytes: 1_000 }, async () => answers.shift() ?? SNAPSHOT);
    const a = await peer();
    expect(await a.ask(b.ip)).toMatchObject({ code: 'TOO_LARGE' });
    expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
  });

  test('fails with TOO_LARGE even if the size limit is smaller than the error reply itself', async () => {
    const large = { ...SNAPSHOT, voteFor: 'x'.repeat(1_000) };
    const b = await peer({ bodyLimitBytes: 1 }, async () => large);
    const { socket } = await dialed(b.ip, introduction(b.ip, 'x'.repeat(9_000)));
    socket.send(JSON.stringify({ q: Number.MIN_SAFE_INTEGER, m: PEER }));
    expect(await next(socket)).toMatchObject({ a: Number.MIN_SAFE_INTEGER, m: { code: 'TOO_LARGE' } });
  });

  test('gets an INTERNAL error if the request handler throws', async () => {
    const b = await peer({}, () => Promise.reject(new Error('broken')));
    const a = await peer();
    expect(await a.ask(b.ip)).toEqual({ code: 'INTERNAL', message: 'Error: broken' });
  });
});

test('During shutdown, a node still sends pending replies over its outbound WebSocket', async () => {
  const answers: ((reply: RaftReply) => void)[] = [];
  const a = await peer({}, () => new Promise((resolve) => answers.push(resolve)));
  const b = await peer();
  await a.ask(b.ip);
  const asked = b.ask(a.ip);
  await vi.waitUntil(() => answers.length > 0, PATIENCE_MS);
  // The grace period must not end, however slow the machine is.
  fakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const stopped = a.transport.stop();
  await turn();
  answers[0]?.(SNAPSHOT);
  expect(await asked).toEqual(SNAPSHOT);
  await stopped;
});

test('When a node opens a WebSocket to itself, the connection closes after one reply', async () => {
  const { server, ip, ask, upgrades } = await mounted(async () => {
    for (let turns = 0; turns < 50; turns++) await turn();
    return SNAPSHOT;
  });
  expect(await ask(ip)).toEqual(SNAPSHOT);
  await expect.poll(() => promisify(server.getConnections.bind(server))()).toBe(0);
  const b = await peer();
  for (let asked = 0; asked < 2; asked++) expect(await b.ask(ip)).toEqual(SNAPSHOT);
  expect(upgrades()).toBe(2);
});

describe("Over a WebSocket, the request handler's disconnect signal", () => {
  test('fires when a long-poll (`hold`) request loses its connection', async () => {
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const { a, proxy } = await peerViaProxy(b.ip);
    const asked = rejection(a.ask(b.ip, HOLD));
    const { gone } = await first();
    expect(gone?.aborted).toBe(false);
    proxy.cut();
    await asked;
    await expect.poll(() => gone?.aborted).toBe(true);
  });

  test('fires when the sender cancels a long-poll (`hold`) request', async () => {
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const a = await peer();
    const abort = new AbortController();
    const asked = rejection(a.ask(b.ip, HOLD, abort.signal));
    const { gone } = await first();
    abort.abort();
    expect((await asked).code).toBe('ABORTED');
    await expect.poll(() => gone?.aborted).toBe(true);
  });

  test('exists only for long-poll (`hold`) requests', async () => {
    const { receive, first } = silent();
    const b = await peer({}, receive);
    const a = await peer();
    void rejection(a.ask(b.ip));
    expect((await first()).gone).toBeUndefined();
  });
});

describe('A WebSocket connection is rejected', () => {
  test('if the node id headers in its handshake are missing (as from a browser) or invalid', async () => {
    const b = await peer();
    expect((await dialed(b.ip, {})).status).toBe(400);
    expect((await dialed(b.ip, { ...introduction(b.ip), 'x-raftbeat-ip': '%' })).status).toBe(400);
  });

  test('if the handshake is addressed to another node', async () => {
    const b = await peer();
    expect((await dialed(b.ip, introduction('c:1'))).status).toBe(403);
    const a = await peer({ listen: false, address: () => b.ip });
    expect((await rejection(a.ask('c:1'))).code).toBe('BAD_REPLY');
  });

  test('if the server has a different node id than the client expects', async () => {
    const server = http.createServer();
    const ip = await listening(server);
    const other = new WebSocketTransport({ listen: false });
    server.on('upgrade', other.upgrade);
    cleanups.push(() => other.stop());
    await other.start('c:1', answerPeer);
    server.prependListener('upgrade', ({ headers }) => {
      headers['x-raftbeat-to'] = encodeURIComponent('c:1');
    });
    const a = await peer();
    expect((await rejection(a.ask(ip))).code).toBe('BAD_REPLY');
  });

  test('at any URL path other than /raft/link', async () => {
    const b = await peer();
    expect((await dialed(b.ip, introduction(b.ip), '/chat')).status).toBe(400);
    expect((await dialed(b.ip, introduction(b.ip), '/raft/peer')).status).toBe(400);
  });

  test('at a URL path that no listener serves, and a reset of that connection does not crash the process', async () => {
    const server = http.createServer().on('upgrade', new WebSocketTransport({ listen: false }).upgrade);
    const [host, port] = (await listening(server)).split(':');
    const client = connect(Number(port), host);
    client.write('GET /chat HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n');
    const [, socket] = await once(server, 'upgrade');
    client.resetAndDestroy();
    // `once` would add an `error` listener.
    expect(await new Promise((resolve) => socket.on('close', resolve))).toBe(true);
  });

  test('while the transport is not running', async () => {
    const transport = new WebSocketTransport({ listen: false });
    const ip = await listening(http.createServer().on('upgrade', transport.upgrade));
    expect((await dialed(ip, introduction(ip))).status).toBe(503);
  });
});

describe('A WebSocket connection', () => {
  test.each([
    ['is not JSON', 1002, '{'],
    ['is not an object', 1002, '7'],
    ['is null', 1002, 'null'],
    ['is binary', 1002, Buffer.from('{}')],
    ['is too large', 1009, `{"q":1,"m":"${'x'.repeat(2_000)}"}`],
  ])('is closed after a message that %s (close code: %i)', async (_, expectedCode, message) => {
    const b = await peer({ bodyLimitBytes: 1_000 });
    const { socket } = await dialed(b.ip, introduction(b.ip));
    socket.send(message);
    const [code] = await once(socket, 'close');
    expect(code).toBe(expectedCode);
  });

  test('ignores all messages that follow an invalid message', async () => {
    const { receive, requests } = counting();
    const b = await peer({}, receive);
    const { socket } = await dialed(b.ip, introduction(b.ip));
    socket.send('{');
    socket.send(JSON.stringify({ q: 1, m: PEER }));
    await once(socket, 'close');
    expect(requests).toEqual([]);
  });

  test('stays open after receiving empty frames and unsolicited replies', async () => {
    const b = await peer();
    const { socket } = await dialed(b.ip, introduction(b.ip));
    for (const frame of [{}, { q: 'x' }, { a: 7 }, { x: 7 }, { a: null, m: 1 }])
      socket.send(JSON.stringify(frame));
    socket.send(JSON.stringify({ q: 1, m: PEER }));
    expect(await next(socket)).toEqual({ a: 1, m: SNAPSHOT });
  });

  test('answers with BUSY when too many requests are pending or a request id is reused', async () => {
    const { receive } = silent();
    const b = await peer({}, receive);
    const { socket } = await dialed(b.ip, introduction(b.ip));
    for (let q = 0; q <= 1_000; q++) socket.send(JSON.stringify({ q, m: PEER }));
    expect(await next(socket)).toMatchObject({ a: 1_000, m: { code: 'BUSY' } });
    socket.send(JSON.stringify({ q: 7, m: { ...PEER, id: 99 } }));
    expect(await next(socket)).toMatchObject({ a: 7, m: { code: 'BUSY' } });
  });

  slowTest('closes when the peer stops reading replies', async () => {
    const large = { ...SNAPSHOT, voteFor: 'x'.repeat(900_000) };
    const b = await peer({}, async () => large);
    const { socket } = await dialed(b.ip, introduction(b.ip));
    socket.pause();
    for (let q = 0; q < 50; q++) socket.send(JSON.stringify({ q, m: PEER }));
    const a = await peer();
    await expect.poll(() => a.ask(b.ip)).toEqual(large);
    socket.resume();
    await once(socket, 'close');
  });
});

slowTest(
  'A burst of WebSocket messages is handled in order, at most 250 per event loop iteration',
  async () => {
    let [inTurn, most] = [0, 0];
    const b = await peer({}, async () => {
      most = Math.max(most, ++inTurn);
      setImmediate(() => {
        inTurn = 0;
      });
      return SNAPSHOT;
    });
    const { socket } = await dialed(b.ip, introduction(b.ip));
    const numbers = Array.from({ length: 3_000 }, (_, q) => q);
    const answered: number[] = [];
    socket.on('message', (data) => answered.push(JSON.parse(String(data)).a));
    for (const q of numbers) socket.send(JSON.stringify({ q, m: PEER }));
    await vi.waitFor(() => expect(answered).toHaveLength(numbers.length), PATIENCE_MS);
    expect(answered).toEqual(numbers);
    expect(most).toBe(250);
  },
);

describe('WebSocketTransport', () => {
  test('also serves the HTTP GET endpoints', async () => {
    const b = await peer({}, async () => state('b'));
    expect(await send(b.ip, '/raft/state')).toMatchObject({ status: 200, body: { leader: 'b' } });
  });

  test("leaves the application's `upgrade` listeners working on a shared server", async () => {
    const { server, ip, transport } = await mounted();
    const listener = vi.fn();
    server.on('upgrade', listener);
    server.on('upgrade', (req, socket) => {
      if (req.url === '/chat') socket.end('HTTP/1.1 418 theirs\r\nconnection: close\r\n\r\n');
    });
    expect((await dialed(ip, introduction(ip), '/chat')).status).toBe(418);
    expect((await dialed(ip, introduction(ip))).status).toBe(101);
    await transport.stop();
    expect(server.listeners('upgrade')).toHaveLength(2);
    expect(server.listeners('upgrade')[0]).toBe(listener);
    expect(server.listening).toBe(true);
  });
});

test('When several WebSocket transports share a server, each transport accepts only connections to its own path', async () => {
  const server = http.createServer();
  const ip = await listening(server);
  for (const name of ['one', 'two']) {
    const transport = new WebSocketTransport({ server, path: `/${name}` });
    cleanups.push(() => transport.stop());
    await transport.start(name, answerPeer);
    expect((await dialed(ip, introduction(name), '/chat')).status).toBe(400);
  }
  for (const name of ['one', 'two'])
    expect((await dialed(ip, introduction(name), `/${name}/link`)).status).toBe(101);
});

test.each([
  ['before', {}],
  ['after', {}],
  ['before', { path: '/chat' }],
  ['after', { path: '/chat' }],
])(
  'WebSocketTransport coexists with a WebSocketServer (attached %s start(), options: %j)',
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

describe('The pingMs option', () => {
  test('is capped at the longest delay that Node.js timers support', async () => {
    const [a, b] = [await peer({ pingMs: 2 ** 31 }), await peer({ pingMs: Number.MAX_SAFE_INTEGER })];
    const intervals = vi.spyOn(globalThis, 'setInterval');
    await a.ask(b.ip);
    expect(intervals.mock.calls.map(([, ms]) => ms)).toEqual([2 ** 31 - 1, 2 ** 31 - 1]);
  });

  test.each([0, 9, 10.5, '10', null])('rejects the invalid value %s', (pingMs) => {
    expect(() => new WebSocketTransport({ pingMs } as never)).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining('pingMs') }),
    );
  });
});
