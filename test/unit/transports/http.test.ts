import { EventEmitter, once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import type { Receive } from '../../../src/runtime/transport.ts';
import { CLIENT_IDLE_MS } from '../../../src/transports/http/client.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import {
  answerPeer,
  ask,
  client,
  dial,
  impostor,
  listening,
  member,
  PEER,
  pem,
  post,
  received,
  rejection,
  SNAPSHOT,
  send,
  serve,
  state,
  TYPE,
} from '../../support/transports/http.ts';

const HOLD: RaftRequest = { type: 'hold', ip: 'client', wait: true };

describe('An HTTP request between peers', () => {
  test('is a POST to {path}/{type} with the raftbeat media type', async () => {
    const seen: unknown[] = [];
    const ip = await listening(
      http.createServer(async (req, res) => {
        const body = JSON.parse((await req.toArray()).join(''));
        seen.push([req.method, req.url, req.headers['content-type'], body]);
        res.setHeader('content-type', TYPE).end('{}');
      }),
    );
    await ask(await client({ path: '/deep/raft' }), ip);
    expect(seen).toEqual([['POST', '/deep/raft/peer', TYPE, PEER]]);
  });

  test('gets a 200 response with the raftbeat media type', async () => {
    const { ip } = await serve();
    const { status, headers, body } = await post(ip, 'peer', PEER);
    expect([status, headers['content-type'], body]).toEqual([200, TYPE, SNAPSHOT]);
  });

  test.each([
    ['BAD_REQUEST', 400],
    ['UNAUTHORIZED', 401],
    ['UNKNOWN_PEER', 403],
    ['OUT_OF_DATE', 409],
    ['CONFLICTING_LEADER', 409],
    ['TOO_LARGE', 413],
    ['NOT_A_VOTER', 400],
    ['INTERNAL', 500],
    ['REJOINING', 503],
    ['NOT_RUNNING', 503],
  ] as const)('gets the matching HTTP status when it is rejected (%s: %i)', async (code, status) => {
    const refusal = { code, message: 'no', term: 9 };
    const { ip } = await serve({}, async () => refusal);
    expect((await post(ip, 'peer', PEER)).status).toBe(status);
    expect(await ask(await client(), ip)).toEqual(refusal);
  });

  test('that is rejected with an unknown error code gets status 500', async () => {
    const { ip } = await serve({}, async () => ({ code: 'toString' as 'INTERNAL', message: '' }));
    expect((await post(ip, 'peer', PEER)).status).toBe(500);
  });

  test('is rejected if the body is not JSON, or the request type does not match the URL', async () => {
    const { ip } = await serve();
    for (const body of ['{', '', 'null', '"peer"', '[]', '{"type":"beat"}', '{}']) {
      const answer = await post(ip, 'peer', body);
      expect([answer.status, answer.body.code], body).toEqual([400, 'BAD_REQUEST']);
    }
  });

  test.each(['application/json', 'text/plain', undefined])(
    'with the media type %s is rejected, so that web pages cannot forge requests',
    async (type) => {
      const receive = vi.fn(answerPeer);
      const { ip } = await serve({}, receive);
      const headers = type === undefined ? {} : { 'content-type': type };
      const answer = await send(ip, '/raft/peer', { method: 'POST', headers, body: JSON.stringify(PEER) });
      expect([answer.status, answer.body.message]).toEqual([415, expect.stringContaining(TYPE)]);
      expect(receive).not.toHaveBeenCalled();
    },
  );

  test("reaches the request handler with the sender's IP address and port", async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({}, receive);
    await ask(await client(), ip);
    expect(receive.mock.calls[0]?.[1]).toMatch(/^127\.0\.0\.1:\d+$/);
  });

  test('is decoded correctly when a multibyte character is split across packets', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({}, receive);
    const body = Buffer.from(JSON.stringify({ type: 'peer', name: '节点' }));
    const at = body.indexOf(0xe8);
    const socket = dial(ip);
    const answer = received(socket);
    const head = `POST /raft/peer HTTP/1.1\r\nHost: b\r\nConnection: close\r\nContent-Type: ${TYPE}\r\n`;
    socket.write(`${head}Content-Length: ${body.length}\r\n\r\n`);
    socket.write(body.subarray(0, at + 1));
    await new Promise((resolve) => setTimeout(resolve, 20));
    socket.write(body.subarray(at + 1));
    expect(await answer).toMatch(/^HTTP\/1.1 200/);
    expect(receive.mock.calls[0]?.[0]).toEqual({ type: 'peer', name: '节点' });
  });

  test("reuses the previous request's connection", async () => {
    const server = http.createServer();
    const connections = vi.fn();
    server.on('connection', connections);
    const ip = await listening(server);
    await serve({ server }, answerPeer, ip);
    const caller = await client();
    for (let count = 0; count < 20; count++) await ask(caller, ip);
    expect(connections).toHaveBeenCalledTimes(1);
  });

  test('reuses an HTTPS connection, even after an error reply', async () => {
    const server = https.createServer(member());
    const connections = vi.fn();
    server.on('connection', connections);
    const ip = await listening(server);
    await serve({ server }, async () => ({ code: 'REJOINING', message: '' }), ip);
    const caller = await client({ tls: { ca: pem('ca.crt') } });
    for (let count = 0; count < 20; count++) await ask(caller, ip);
    expect(connections).toHaveBeenCalledTimes(1);
  });

  test('removes its abort listener after both success and failure', async () => {
    const { ip } = await serve();
    const caller = await client();
    const { signal } = new AbortController();
    const [add, remove] = [vi.spyOn(signal, 'addEventListener'), vi.spyOn(signal, 'removeEventListener')];
    for (const to of [ip, 'b', ip]) await caller.request(to, PEER, { signal }).catch(() => {});
    expect(remove.mock.calls.length).toBe(add.mock.calls.length);
    expect(add).toHaveBeenCalled();
  });

  test('is sent to the address that the `address` option returns', async () => {
    const ip = await freeAddress();
    await serve({ address: () => ip }, answerPeer, 'b');
    const caller = await client({ address: (name) => (name === 'b' ? ip : 'nowhere') });
    expect(await ask(caller, 'b')).toEqual(SNAPSHOT);
    expect(await rejection(ask(caller, 'c'))).toMatchObject({ code: 'UNREACHABLE', ip: 'c' });
  });
});

describe('An outgoing HTTP request', () => {
  test('fails with UNREACHABLE if the connection is refused, and has the socket error as its cause', async () => {
    const error = await rejection(ask(await client(), await freeAddress()));
    expect(error).toMatchObject({ code: 'UNREACHABLE', cause: { code: 'ECONNREFUSED' } });
  });

  test('fails with UNREACHABLE if the connection closes before or during the response', async () => {
    const closed = await listening(createTcpServer((socket) => socket.on('error', () => {}).end()));
    const cut = await impostor((_, res) => {
      res.setHeader('content-type', TYPE).setHeader('content-length', 100);
      res.write('{', () => res.destroy());
    });
    const caller = await client();
    for (const ip of [closed, cut]) {
      expect(await rejection(ask(caller, ip))).toMatchObject({
        code: 'UNREACHABLE',
        ip,
        cause: expect.any(Error),
      });
    }
  });

  test.each(['', 'b', 'b:', 'b:0', 'b:70000', 'b:1/x', 'u@b:1', ':1', 'http://b:1', 'b:1:2'])(
    "to the invalid address '%s' fails with UNREACHABLE",
    async (ip) => {
      expect(await rejection(ask(await client(), ip))).toMatchObject({ code: 'UNREACHABLE' });
    },
  );

  test.each([
    ['text', 'text/plain', '{}'],
    ['JSON from another application', 'application/json', '{}'],
    ['invalid JSON', TYPE, 'oops'],
    ['empty', TYPE, ''],
  ])('fails with BAD_REPLY if the response is %s', async (_, type, text) => {
    const ip = await impostor((_, res) => res.setHeader('content-type', type).end(text));
    expect(await rejection(ask(await client(), ip))).toMatchObject({ code: 'BAD_REPLY', ip });
  });

  test.each(['content-length', 'transfer-encoding'])(
    'fails with BAD_REPLY if the response is too large (response header: %s)',
    async (header) => {
      const closed = new EventEmitter();
      const ip = await impostor((req, res) => {
        req.socket.on('close', () => closed.emit('close'));
        const text = JSON.stringify('x'.repeat(2_000));
        if (header === 'content-length') res.setHeader(header, Buffer.byteLength(text));
        res.setHeader('content-type', TYPE).write(text);
      });
      const wasClosed = once(closed, 'close');
      const error = await rejection(ask(await client({ bodyLimitBytes: 1_000 }), ip));
      expect(error).toMatchObject({ code: 'BAD_REPLY', cause: { code: 'TOO_LARGE' } });
      await wasClosed;
    },
  );

  test('that is too large fails with TOO_LARGE before being sent', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({}, receive);
    const caller = await client({ bodyLimitBytes: 10 });
    expect(await rejection(ask(caller, ip))).toMatchObject({ code: 'TOO_LARGE' });
    expect(receive).not.toHaveBeenCalled();
  });

  test('fails with ABORTED and closes its connection when the caller aborts it', async () => {
    const reached = new EventEmitter();
    const ip = await impostor((req) => reached.emit('request', req.socket));
    const abort = new AbortController();
    const arrival = once(reached, 'request');
    const asked = rejection((await client()).request(ip, HOLD, { signal: abort.signal }));
    const [socket] = await arrival;
    const closed = once(socket, 'close');
    abort.abort(new Error('too late'));
    expect(await asked).toMatchObject({ code: 'ABORTED', cause: { message: 'too late' } });
    await closed;
  });

  test('fails with ABORTED if the caller aborts in the middle of the response', async () => {
    const ip = await impostor((_, res) => {
      res.setHeader('content-type', TYPE).setHeader('content-length', 10).write('{');
    });
    const signal = AbortSignal.timeout(50);
    expect(await rejection((await client()).request(ip, PEER, { signal }))).toMatchObject({
      code: 'ABORTED',
    });
  });

  test('fails with ABORTED and closes its connection when the transport stops', async () => {
    const reached = new EventEmitter();
    const ip = await impostor((req) => reached.emit('request', req.socket));
    const caller = await client();
    const arrival = once(reached, 'request');
    const asked = rejection(ask(caller, ip));
    const [socket] = await arrival;
    const closed = once(socket, 'close');
    await caller.stop();
    expect(await asked).toMatchObject({ code: 'ABORTED' });
    await closed;
  });

  test('fails with NOT_RUNNING after stop()', async () => {
    const server = http.createServer();
    const ip = await listening(server);
    const closed = new Promise((resolve) => server.on('connection', (socket) => socket.on('close', resolve)));
    await serve({ server }, answerPeer, ip);
    const caller = await client();
    await ask(caller, ip);
    await caller.stop();
    await closed;
    expect(await rejection(ask(caller, ip))).toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('fails with NOT_RUNNING before start()', async () => {
    expect(await rejection(ask(new HttpTransport(), 'b:1'))).toMatchObject({ code: 'NOT_RUNNING' });
  });
});

describe('On the HTTP server', () => {
  test.each(['peer', 'leader', 'state'])('GET /%s returns application/json', async (type) => {
    const receive = vi.fn<Receive>(async () => SNAPSHOT);
    const { ip } = await serve({}, receive);
    const { status, headers, body } = await send(ip, `/raft/${type}?verbose`);
    expect([status, headers['content-type'], body]).toEqual([200, 'application/json', SNAPSHOT]);
    expect(headers['cache-control']).toBe('no-store');
    expect(receive.mock.calls[0]?.[0]).toEqual({ type });
  });

  test.each([
    ['b', 200],
    [null, 503],
  ])("when the leader is %s, GET /state returns the node's state with status %i", async (leader, status) => {
    const { ip } = await serve({}, async () => state(leader));
    const answer = await send(ip, '/raft/state');
    expect([answer.status, answer.body]).toEqual([status, state(leader)]);
  });

  test('GET /leader returns 200 even if there is no leader', async () => {
    const { ip } = await serve({}, async () => ({ leader: null }));
    expect((await send(ip, '/raft/leader')).status).toBe(200);
  });

  test('HEAD returns the same status and Content-Length as GET, but no body', async () => {
    const { ip } = await serve({}, async () => state(null));
    const answer = await send(ip, '/raft/state', { method: 'HEAD' });
    expect([answer.status, answer.text]).toEqual([503, '']);
    expect(answer.headers['content-length']).toBe(String(JSON.stringify(state(null)).length));
  });

  test.each(['/raft', '/raft/', '/raft/nothing', '/raft/peer/', '/raft/toString', '/raft/__proto__'])(
    'GET %s returns a JSON 404 and leaves the connection open',
    async (path) => {
      const { ip } = await serve();
      const agent = new http.Agent({ keepAlive: true });
      const { status, headers, body } = await send(ip, path, { agent });
      agent.destroy();
      expect([status, headers['content-type'], body.code]).toEqual([404, TYPE, 'UNSUPPORTED']);
      expect(headers.connection).toBe('keep-alive');
    },
  );

  test.each(['/', '/rafting', '/other/raft/peer', '/RAFT/peer'])(
    "GET %s returns 404, because the URL is outside the transport's path",
    async (path) => {
      const { ip } = await serve();
      expect((await send(ip, path)).status).toBe(404);
    },
  );
});

describe('The HTTP server', () => {
  test.each([
    ['GET', 'vote', 'POST'],
    ['HEAD', 'beat', 'POST'],
    ['DELETE', 'transfer', 'POST'],
    ['PUT', 'peer', 'GET, HEAD, POST'],
    ['OPTIONS', 'state', 'GET, HEAD, POST'],
  ])('answers %s /%s with 405 and Allow: %s, without calling the node', async (method, type, allowed) => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({}, receive);
    const answer = await send(ip, `/raft/${type}`, { method });
    expect([answer.status, answer.headers.allow]).toEqual([405, allowed]);
    expect(receive).not.toHaveBeenCalled();
  });

  test('keeps idle connections open longer than the client does', async () => {
    const { ip } = await serve();
    const agent = new http.Agent({ keepAlive: true });
    const { headers } = await send(ip, '/raft/peer', { agent });
    agent.destroy();
    expect(headers['keep-alive']).toBe(`timeout=${(2 * CLIENT_IDLE_MS) / 1_000}`);
  });

  test.each([
    ['an error', () => Promise.reject(new Error('broken')), 'broken'],
    ['a string', () => Promise.reject('broken'), 'broken'],
  ])('returns 500 and keeps serving if the request handler rejects with %s', async (_, receive, message) => {
    const { ip } = await serve({}, vi.fn(answerPeer).mockImplementationOnce(receive as Receive));
    const { status, body } = await post(ip, 'peer', PEER);
    expect([status, body]).toEqual([500, { code: 'INTERNAL', message }]);
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
  });

  test.each([
    [
      'throws',
      () => {
        throw new Error('broken');
      },
    ],
    ['returns nothing', async () => undefined],
    ['returns an unserializable value', async () => ({ value: 1n })],
  ])('returns 500 if the request handler %s', async (_, receive) => {
    const { ip } = await serve({}, receive as unknown as Receive);
    expect(await post(ip, 'peer', PEER)).toMatchObject({ status: 500, body: { code: 'INTERNAL' } });
  });

  test('returns 413 and disconnects if Content-Length exceeds the limit', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({ bodyLimitBytes: 100 }, receive);
    const socket = dial(ip);
    socket.write(
      `POST /raft/peer HTTP/1.1\r\nHost: b\r\nContent-Type: ${TYPE}\r\nContent-Length: 101\r\n\r\n`,
    );
    const text = await received(socket);
    expect(text).toMatch(/^HTTP\/1.1 413 .*\r\n\r\n\{"code":"TOO_LARGE",/s);
    expect(text).toMatch(/connection: close/i);
    expect(receive).not.toHaveBeenCalled();
  });

  test('returns 413 and disconnects as soon as a chunked body exceeds the limit', async () => {
    const { ip } = await serve({ bodyLimitBytes: 100 });
    const socket = dial(ip);
    const chunk = `65\r\n${'x'.repeat(0x65)}\r\n`;
    socket.write(`POST /raft/peer HTTP/1.1\r\nHost: b\r\nTransfer-Encoding: chunked\r\n\r\n${chunk}`);
    expect(await received(socket)).toMatch(/^HTTP\/1.1 413 /);
  });

  test('accepts a body whose size equals the limit', async () => {
    const { ip } = await serve({ bodyLimitBytes: JSON.stringify(PEER).length });
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
  });

  test('closes the connection after responding to a request whose body was not read', async () => {
    const { ip } = await serve();
    const socket = dial(ip);
    socket.write('POST /raft/nothing HTTP/1.1\r\nHost: b\r\nContent-Length: 1000\r\n\r\n');
    expect(await received(socket)).toMatch(/^HTTP\/1.1 404 /);
  });

  test('rejects further GET requests while 100 are in progress, but still serves peers', async () => {
    const held: (() => void)[] = [];
    const { ip } = await serve({}, async (request) => {
      if ((request as RaftRequest).type === 'state') await new Promise<void>((resolve) => held.push(resolve));
      return SNAPSHOT;
    });
    const asked = Array.from({ length: 100 }, () => send(ip, '/raft/state'));
    await vi.waitFor(() => expect(held).toHaveLength(100), PATIENCE_MS);
    expect(await send(ip, '/raft/state')).toMatchObject({ status: 503, body: { code: 'BUSY' } });
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
    for (const answer of held) answer();
    expect((await Promise.all(asked)).map(({ status }) => status)).not.toContain(503);
    expect((await send(ip, '/raft/peer')).status).toBe(200);
  });

  test('allows an Origin header on GET but rejects it on POST', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({}, receive);
    const origin = `http://${ip}`;
    expect(await post(ip, 'peer', PEER, { origin })).toMatchObject({
      status: 401,
      body: { code: 'UNAUTHORIZED' },
    });
    expect(receive).not.toHaveBeenCalled();
    expect((await send(ip, '/raft/peer', { headers: { origin } })).status).toBe(200);
  });

  test('survives garbage input and abrupt disconnects', async () => {
    const receive = vi.fn<Receive>(answerPeer);
    const { ip } = await serve({}, receive);
    const head = `POST /raft/peer HTTP/1.1\r\nHost: b\r\nContent-Type: ${TYPE}\r\nContent-Length: 23\r\n\r\n`;
    for (const text of [
      '',
      '\0\0\0\r\n\r\n',
      'POST /raft',
      head,
      `${head}{"type"`,
      `${head}${JSON.stringify(PEER)}`,
    ]) {
      const socket = dial(ip);
      socket.write(text || 'G', () => socket.resetAndDestroy());
      await once(socket, 'close');
    }
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
  });

  test('does not delay stop() for a request whose client has disconnected', async () => {
    const arrivals = new EventEmitter();
    const { transport, ip } = await serve({}, () => {
      arrivals.emit('arrival');
      return new Promise(() => {});
    });
    const arrival = once(arrivals, 'arrival');
    const abort = new AbortController();
    const asked = rejection((await client()).request(ip, HOLD, { signal: abort.signal }));
    await arrival;
    abort.abort();
    await asked;
    // Make another request, to give the server time to notice that the first client has disconnected. If the
    // server still tracked the response to that client, stop() would start a timer to wait for the response.
    await vi.waitFor(async () => expect((await send(ip, '/nothing')).status).toBe(404), PATIENCE_MS);
    const timers = vi.spyOn(globalThis, 'setTimeout');
    await transport.stop();
    expect(timers).not.toHaveBeenCalled();
  });

  test('can be stopped after a client has sent pipelined requests and disconnected', async () => {
    let asked = 0;
    const { transport, ip } = await serve({}, () => {
      asked++;
      return new Promise(() => {});
    });
    const socket = dial(ip);
    socket.write('GET /raft/peer HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(2));
    await vi.waitFor(() => expect(asked).toBe(2), PATIENCE_MS);
    socket.destroy();
    await expect(transport.stop()).resolves.toBeUndefined();
  });

  slowTest('responds with 408 if the request body does not arrive in time', async () => {
    const { ip } = await serve();
    const socket = dial(ip);
    socket.write('POST /raft/peer HTTP/1.1\r\nHost: b\r\nContent-Length: 10\r\n\r\n');
    const before = performance.now();
    expect(await received(socket)).toMatch(/^HTTP\/1.1 408 /);
    expect(performance.now() - before).toBeLessThan(PATIENCE_MS);
  });
});
