// A stale DNS answer can lead to another server on the peer's port. Only a new connection looks the name up again.
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import * as https from 'node:https';
import type { Socket } from 'node:net';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.js';
import { PeerAgent } from '../../../src/transports/http/agent.js';
import { THROTTLE_AT } from '../../../src/transports/http/request-limiter.js';
import { NacosTransport } from '../../../src/transports/nacos/nacos.js';
import { settle } from '../../support/promises.js';
import {
  answerPeer,
  ask,
  cleanups,
  client,
  listening,
  member,
  PEER,
  pem,
  rejection,
  SECRET,
  SNAPSHOT,
  serve,
  TYPE,
} from '../../support/transports/http.js';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
  cleanups.push(() => vi.useRealTimers());
});

type Respond = (res: ServerResponse) => void;

const reply = (res: ServerResponse, status: number, type: string, body: unknown = {}) =>
  res.writeHead(status, { 'content-type': type }).end(JSON.stringify(body));

/** Starts a server, and lists its connections. Without `answer`, the test or a transport must reply. */
async function watched(answer?: Respond, server: Server = createServer()) {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  if (answer) server.on('request', (req, res) => req.resume().on('end', () => answer(res)));
  return { server, sockets, address: await listening(server) };
}

const notFound: Respond = (res) => reply(res, 404, 'text/html');
const nextResponse = async (server: Server) => (await once(server, 'request'))[1];

describe('HttpTransport opens a new connection after', () => {
  test.each([
    [200, 'application/json', 'BAD_REPLY'],
    [404, 'text/html', 'BAD_REPLY'],
    [502, 'text/html', 'UNREACHABLE'],
  ])('status %i with the content type %s', async (status, type, code) => {
    const { address, sockets } = await watched((res) => reply(res, status, type));
    const from = await client();
    expect(await rejection(ask(from, address))).toMatchObject({ code });
    expect(await rejection(ask(from, address))).toMatchObject({ code });
    expect(sockets).toHaveLength(2);
  });

  test.each([
    ['without a secret', {}, 'BAD_REPLY'],
    ['with a secret', { secret: SECRET }, 'UNAUTHORIZED'],
  ])("another member's reply %s", async (_, options, code) => {
    const { server, address, sockets } = await watched();
    await serve({ ...options, server }, answerPeer, 'c');
    const from = await client({ ...options, address: () => address });
    expect(await rejection(ask(from, 'b'))).toMatchObject({ code });
    expect(await rejection(ask(from, 'b'))).toMatchObject({ code });
    expect(sockets).toHaveLength(2);
  });

  test('a foreign reply over TLS', async () => {
    const { address, sockets } = await watched(notFound, https.createServer(member()));
    const from = await client({ tls: { ca: pem('ca.crt') } });
    await rejection(ask(from, address));
    await rejection(ask(from, address));
    expect(sockets).toHaveLength(2);
  });

  test('a foreign reply that comes after the request has timed out', async () => {
    const { server, address, sockets } = await watched();
    const deadline = new AbortController();
    const failure = rejection((await client()).request(address, PEER, { signal: deadline.signal }));
    const res = await nextResponse(server);
    deadline.abort();
    expect(await failure).toMatchObject({ code: 'ABORTED' });
    notFound(res);
    await once(sockets[0]!, 'end');
  });
});

test.each([200, 400, 403, 404, 409, 500, 503])(
  "HttpTransport keeps its connection after a peer's reply with status %i",
  async (status) => {
    const { address, sockets } = await watched((res) => reply(res, status, TYPE, SNAPSHOT));
    const from = await client();
    expect([await ask(from, address), await ask(from, address)]).toEqual([SNAPSHOT, SNAPSHOT]);
    expect(sockets).toHaveLength(1);
  },
);

test('each peer loses at most one connection per second', async () => {
  const [first, second] = [await watched(notFound), await watched(notFound)];
  const from = await client();
  const connectionsAfterRetries = async ({ address, sockets }: typeof first) => {
    for (let retry = 0; retry < 5; retry++) await rejection(ask(from, address));
    return sockets.length;
  };
  expect(await connectionsAfterRetries(first)).toBe(2);
  expect(await connectionsAfterRetries(second)).toBe(2);
  vi.advanceTimersByTime(999);
  expect(await connectionsAfterRetries(first)).toBe(2);
  vi.advanceTimersByTime(1);
  expect(await connectionsAfterRetries(first)).toBe(3);
});

test('a foreign reply does not cut a request on another connection to the peer', async () => {
  const { server, address } = await watched();
  const from = await client();
  const inFlight = ask(from, address);
  const held = await nextResponse(server);
  const failure = rejection(ask(from, address));
  notFound(await nextResponse(server));
  await failure;
  await settle();
  reply(held, 200, TYPE, SNAPSHOT);
  expect(await inFlight).toEqual(SNAPSHOT);
});

test('a connection that is retired while in use finishes its request, and then closes', async () => {
  const { server, address, sockets } = await watched();
  const connected = vi.spyOn(PeerAgent.prototype, 'createConnection');
  const inFlight = ask(await client(), address);
  const held = await nextResponse(server);
  const agent = connected.mock.contexts[0] as PeerAgent;
  const [socket] = Object.values(agent.sockets).flat();
  expect(agent.retire(socket!, address)).toBe(true);
  reply(held, 200, TYPE, SNAPSHOT);
  const closed = once(sockets[0]!, 'end');
  expect(await inFlight).toEqual(SNAPSHOT);
  await closed;
});

test('a retired connection does not count as free for the requests to a throttled peer', async () => {
  const { server, address, sockets } = await watched();
  const from = await client();
  const overdue = [];
  const deadline = new AbortController();
  while (overdue.length <= THROTTLE_AT) {
    void rejection(from.request(address, PEER, { signal: deadline.signal }));
    overdue.push(await nextResponse(server));
  }
  deadline.abort();
  const waiting = ask(from, address);
  server.on('request', (_, res) => reply(res, 200, TYPE, SNAPSHOT));
  notFound(overdue[0]);
  await once(sockets[0]!, 'close');
  reply(overdue[1], 200, TYPE);
  expect(await waiting).toEqual(SNAPSHOT);
  expect(sockets).toHaveLength(THROTTLE_AT + 1);
});

describe('NacosTransport', () => {
  const JSON_TYPE = 'application/json;charset=UTF-8';
  const BEAT: RaftRequest = { type: 'beat', peer: SNAPSHOT, datums: [] };
  const VOTE: RaftRequest = { type: 'vote', peer: SNAPSHOT };
  const PUBLISH: RaftRequest = { type: 'nacosPublish', key: 'key', value: {} };

  /** Sends `request` to the peer `b` twice. */
  async function connectionsFor(request: RaftRequest, answer: Respond): Promise<number> {
    const { address, sockets } = await watched(answer);
    const from = new NacosTransport({ listen: false, address: () => address });
    cleanups.push(() => from.stop());
    await from.start('client', answerPeer);
    await Promise.allSettled([ask(from, 'b', request)]);
    await Promise.allSettled([ask(from, 'b', request)]);
    return sockets.length;
  }

  test.each<[string, RaftRequest, Respond]>([
    ['status 404', BEAT, notFound],
    ["a proxy's 502", PUBLISH, (res) => reply(res, 502, 'text/html')],
    ['a web page', BEAT, (res) => res.end('<html>')],
    ["another member's reply to a heartbeat", BEAT, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
    ["another member's vote", VOTE, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
    ["another member's state", PEER, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
  ])('opens a new connection after %s', async (_, request, answer) => {
    expect(await connectionsFor(request, answer)).toBe(2);
  });

  test.each([
    ["the peer's reply to a heartbeat", BEAT, 200, SNAPSHOT],
    ["another spelling of the peer's id", BEAT, 200, { ...SNAPSHOT, ip: 'B' }],
    ['an accepted write', PUBLISH, 200, 'ok'],
    ['a rejected heartbeat', BEAT, 400, 'out of date beat'],
    ['a failed write', PUBLISH, 500, 'caused: failed to notify majority;'],
  ])('keeps its connection after %s', async (_, request, status, body) => {
    expect(await connectionsFor(request, (res) => reply(res, status, JSON_TYPE, body))).toBe(1);
  });
});
