import { EventEmitter, once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import express from 'express';
import fastify from 'fastify';
import { describe, expect, test, vi } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { slowTest } from '../../support/sweeps.ts';
import {
  answerPeer,
  ask,
  askAs,
  cleanups,
  client,
  dial,
  listening,
  member,
  PEER,
  pem,
  post,
  received,
  rejection,
  SECRET,
  SNAPSHOT,
  send,
  serve,
  TYPE,
} from '../../support/transports/http.ts';

/** An application listener that responds with `name`. */
function app(name: string): http.RequestListener {
  return (req, res) => {
    req.resume();
    res.end(name);
  };
}

describe('transport.handler', () => {
  test('works as the only listener of a plain server', async () => {
    const transport = await client();
    const ip = await listening(http.createServer(transport.handler));
    expect(await askAs({}, ip)).toEqual(SNAPSHOT);
    expect((await send(ip, '/')).status).toBe(404);
  });

  test("calls next() only for requests outside the transport's path", async () => {
    const transport = await client();
    const next = vi.fn();
    const server = http.createServer((req, res) => {
      transport.handler(req, res, () => {
        next(req.url);
        res.end('theirs');
      });
    });
    const ip = await listening(server);
    await send(ip, '/raft/peer');
    await send(ip, '/raft/nothing');
    expect((await send(ip, '/rafting')).text).toBe('theirs');
    expect(next.mock.calls).toEqual([['/rafting']]);
  });

  test('returns 503 before start() and after stop()', async () => {
    const transport = new HttpTransport({ listen: false });
    const ip = await listening(http.createServer(transport.handler));
    expect(await post(ip, 'peer', PEER)).toMatchObject({ status: 503, body: { code: 'NOT_RUNNING' } });
    await transport.start('b', answerPeer);
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
    await transport.stop();
    expect(await post(ip, 'peer', PEER)).toMatchObject({ status: 503, body: { code: 'NOT_RUNNING' } });
  });

  test('responds with a 500 error about middleware order if a body parser has already read the request', async () => {
    const receive = vi.fn(answerPeer);
    const transport = new HttpTransport({ listen: false });
    cleanups.push(() => transport.stop());
    await transport.start('b', receive);
    const server = http.createServer(async (req, res) => {
      await req.toArray();
      transport.handler(req, res);
    });
    const answer = await post(await listening(server), 'peer', PEER);
    expect(answer).toMatchObject({
      status: 500,
      body: { message: expect.stringMatching(/before any body parser/) },
    });
    expect(receive).not.toHaveBeenCalled();
  });
});

describe.each([
  ['', {}],
  [' with a secret', { secret: SECRET }],
] as const)('In Express%s, transport.handler', (_, options) => {
  test("works alongside the application's routes, even when mounted after express.json()", async () => {
    const transport = await client({ ...options, address: (ip) => ip });
    const server = express();
    server.use(express.json(), transport.handler);
    server.post('/echo', (req, res) => void res.json(req.body));
    const ip = await listening(http.createServer(server));
    expect(await askAs(options, ip)).toEqual(SNAPSHOT);
    const headers = { 'content-type': 'application/json' };
    const echo = await send(ip, '/echo', { method: 'POST', headers, body: '{"a":1}' });
    expect(echo.body).toEqual({ a: 1 });
  });

  test('returns 500 when mounted after a body parser that reads every content type', async () => {
    const transport = await client(options);
    const server = express();
    server.use(express.json({ type: () => true }), transport.handler);
    const ip = await listening(http.createServer(server));
    expect(await post(ip, 'peer', PEER)).toMatchObject({ status: 500, body: { code: 'INTERNAL' } });
  });

  test.each(['/raft', '/'])('works when it is mounted at %s', async (at) => {
    const transport = await client(options);
    const server = express();
    server.use(at, transport.handler);
    const ip = await listening(http.createServer(server));
    expect(await askAs(options, ip)).toEqual(SNAPSHOT);
    expect((await send(ip, '/raft/state')).status).toBe('secret' in options ? 401 : 200);
  });
});

describe('In a Fastify application', () => {
  slowTest('transport.handler works as an onRequest hook', async () => {
    const transport = await client();
    const server = fastify();
    cleanups.push(() => server.close());
    server.addHook('onRequest', (request, reply, done) =>
      transport.handler(request.raw, reply.raw, () => done()),
    );
    server.post('/echo', async (request) => request.body);
    const ip = new URL(await server.listen({ host: '127.0.0.1', port: 0 })).host;
    expect(await askAs({}, ip)).toEqual(SNAPSHOT);
    const headers = { 'content-type': 'application/json' };
    const echo = await send(ip, '/echo', { method: 'POST', headers, body: '{"a":1}' });
    expect(echo.body).toEqual({ a: 1 });
  });

  test('transport.handler works in a route that calls reply.hijack()', async () => {
    const transport = await client();
    const server = fastify();
    cleanups.push(() => server.close());
    server.addContentTypeParser(TYPE, (_request, _payload, done) => done(null));
    server.all('/raft/*', (request, reply) => {
      reply.hijack();
      transport.handler(request.raw, reply.raw);
    });
    const ip = new URL(await server.listen({ host: '127.0.0.1', port: 0 })).host;
    expect(await askAs({}, ip)).toEqual(SNAPSHOT);
  });

  test("the transport can share Fastify's HTTP server through the `server` option", async () => {
    const server = fastify();
    cleanups.push(() => server.close());
    server.get('/hello', async () => 'hello');
    await serve({ server: server.server }, answerPeer, 'client');
    const ip = new URL(await server.listen({ host: '127.0.0.1', port: 0 })).host;
    expect(await askAs({}, ip)).toEqual(SNAPSHOT);
    expect((await send(ip, '/hello')).text).toBe('hello');
  });
});

describe("When HttpTransport shares the application's server", () => {
  test('the transport never starts or closes the server', async () => {
    const server = http.createServer(app('theirs'));
    const { transport } = await serve({ server }, answerPeer, 'client');
    expect(server.listening).toBe(false);
    const ip = await listening(server);
    expect(await askAs({}, ip)).toEqual(SNAPSHOT);
    await transport.stop();
    expect(server.listening).toBe(true);
    expect((await send(ip, '/raft/peer')).text).toBe('theirs');
  });

  test('listeners added after start() also receive non-Raft requests', async () => {
    const first = vi.fn((req: http.IncomingMessage) => void req.resume());
    const server = http.createServer(first);
    const ip = await listening(server);
    await serve({ server });
    server.on('request', app('theirs'));
    expect((await send(ip, '/')).text).toBe('theirs');
    expect((await post(ip, 'peer', PEER)).body).toEqual(SNAPSHOT);
    expect(first).toHaveBeenCalledTimes(1);
  });

  test('on() and once() still work normally for request listeners', async () => {
    const seen: unknown[] = [];
    const server = http.createServer();
    await serve({ server });
    server.on('request', function (this: unknown) {
      seen.push(this);
    });
    server.once('request', (_req, res) => res.end('once'));
    const ip = await listening(server);
    expect((await send(ip, '/')).text).toBe('once');
    expect(seen).toEqual([server]);
    expect(server.listenerCount('request')).toBe(1);
    const unanswered = rejection(send(ip, '/'));
    await vi.waitFor(() => expect(seen).toEqual([server, server]), PATIENCE_MS);
    server.closeAllConnections();
    expect(await unanswered).toMatchObject({ code: 'ECONNRESET' });
  });

  test('a non-Raft request gets 404 if the application has no request listener', async () => {
    const server = http.createServer();
    const ip = await listening(server);
    await serve({ server });
    expect((await send(ip, '/')).status).toBe(404);
  });

  test("stop() restores the application's request listeners", async () => {
    const [first, second, third] = [vi.fn(), vi.fn(), vi.fn()];
    const server = http.createServer(first).on('request', second);
    const names = server.eventNames();
    const { transport } = await serve({ server });
    server.on('request', third);
    await transport.stop();
    expect(server.listeners('request')).toEqual([first, second, third]);
    expect(server.eventNames()).toEqual(expect.arrayContaining(names));
    expect(server.listenerCount('newListener')).toBe(0);
  });

  slowTest('stop() does not wait for a client that has stopped reading', async () => {
    const server = http.createServer();
    const ip = await listening(server);
    const reply = { code: 'INTERNAL', message: 'x'.repeat(30_000_000) } as const;
    const { transport } = await serve({ server }, async () => reply);
    const deaf = dial(ip).pause();
    deaf.write('GET /raft/peer HTTP/1.1\r\nHost: b\r\n\r\n');
    await once(deaf, 'readable');
    await transport.stop();
    expect((await received(deaf)).length).toBeLessThan(reply.message.length);
  });

  slowTest('stop() leaves healthy connections open, even while another client is stalled', async () => {
    const server = http.createServer(app('theirs'));
    const ip = await listening(server);
    const events = new EventEmitter();
    const { transport } = await serve({ server }, async (request) => {
      if (Object(request).type === 'leader') return { code: 'INTERNAL', message: 'x'.repeat(30_000_000) };
      events.emit('arrival');
      await once(events, 'answer');
      return SNAPSHOT;
    });
    const deaf = dial(ip).pause();
    deaf.write('GET /raft/leader HTTP/1.1\r\nHost: b\r\n\r\n');
    await once(deaf, 'readable');
    const asking = dial(ip);
    asking.write('GET /raft/peer HTTP/1.1\r\nHost: b\r\n\r\n');
    await once(events, 'arrival');
    const stopped = transport.stop();
    events.emit('answer');
    await stopped;
    asking.write('GET /other HTTP/1.1\r\nHost: b\r\nConnection: close\r\n\r\n');
    expect(await received(asking)).toContain('theirs');
  });

  test('stopping one transport does not affect another transport on the same server', async () => {
    const server = http.createServer(app('theirs'));
    const ip = await listening(server);
    const [a, b] = [await serve({ server, path: '/a' }), await serve({ server, path: '/b' })];
    const texts = async (): Promise<number[]> =>
      Promise.all(['/a/peer', '/b/peer', '/c'].map(async (path) => (await send(ip, path)).text.length));
    const [peer, theirs] = [JSON.stringify(SNAPSHOT).length, 'theirs'.length];
    expect(await texts()).toEqual([peer, peer, theirs]);
    await a.transport.stop();
    expect(await texts()).toEqual([theirs, peer, theirs]);
    await b.transport.stop();
    expect(await texts()).toEqual([theirs, theirs, theirs]);
  });

  test('a second transport at the same path fails to start', async () => {
    const server = http.createServer();
    const ip = await listening(server);
    await serve({ server }, async () => SNAPSHOT);
    const second = new HttpTransport({ server });
    const other: Receive = async () => ({ ...SNAPSHOT, ip: 'other' });
    expect(await rejection(second.start('b', other))).toMatchObject({ code: 'DUPLICATE_PEER' });
    await second.stop();
    const started = rejection(second.start('b', other));
    await second.stop();
    expect(await started).toMatchObject({ code: 'DUPLICATE_PEER' });
    expect((await post(ip, 'peer', PEER)).body).toEqual(SNAPSHOT);
  });

  test('outgoing requests use HTTPS if the server does', async () => {
    const server = https.createServer(member(), app('theirs'));
    const ip = await listening(server);
    const { transport } = await serve({ server, tls: { ca: pem('ca.crt') } }, answerPeer, ip);
    expect(await ask(transport, ip)).toEqual(SNAPSHOT);
    const strict = await serve({ server, path: '/strict' });
    expect(await rejection(ask(strict.transport, ip))).toMatchObject({
      code: 'UNREACHABLE',
      cause: { code: expect.stringMatching(/CERT|SIGNATURE/) },
    });
  });
});
