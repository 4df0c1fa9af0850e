// A stale DNS answer can lead to another server on the peer's port. Only a new connection looks the name up again.
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import * as https from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import timers from 'node:timers/promises';
import { beforeEach, describe, expect, type MockInstance, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import type { Transport } from '../../../src/runtime/transport.ts';
import { PeerAgent } from '../../../src/transports/http/agent.ts';
import { NacosTransport } from '../../../src/transports/nacos/nacos.ts';
import { addressesOf } from '../../../src/transports/shared/dns.ts';
import { gate } from '../../support/promises.ts';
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
} from '../../support/transports/http.ts';

const LOOPBACK = [{ address: '127.0.0.1', family: 4 }];

let lookup: MockInstance<(host: string) => Promise<unknown>>;
let rechecks: MockInstance<PeerAgent['recheck']>;
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
  rechecks = vi.spyOn(PeerAgent.prototype, 'recheck');
  lookup = vi.spyOn(dns.promises, 'lookup').mockResolvedValue(LOOPBACK as never) as never;
  // A slow lookup falls back to a direct query, which must not leave this process.
  for (const method of ['resolve4', 'resolve6'] as const)
    vi.spyOn(dns.promises.Resolver.prototype, method).mockRejectedValue(new Error('no DNS server'));
  syncBuiltinESMExports();
  cleanups.push(syncBuiltinESMExports, () => vi.useRealTimers());
});

const rechecksEnded = () => Promise.all(rechecks.mock.results.map(({ value }) => value));

type Respond = (res: ServerResponse) => void;

const reply = (res: ServerResponse, status: number, type: string, body: unknown = {}) =>
  res.writeHead(status, { 'content-type': type }).end(JSON.stringify(body));
const notFound: Respond = (res) => reply(res, 404, 'text/html');
const nextResponse = async (server: Server) => (await once(server, 'request'))[1];

/** Starts a server, and collects the connections that carry a request. Without `answer`, it does not reply. */
async function watched(answer?: Respond, server: Server = createServer()) {
  const used = new Set<Socket>();
  server.on('request', (req, res) => {
    used.add(req.socket);
    if (answer) req.resume().on('end', () => answer(res));
  });
  return { server, used, address: await listening(server) };
}

/** Sends a request several times, and returns each reply or error code. */
async function askTimes(count: number, from: Transport, to: string, request = PEER): Promise<unknown[]> {
  const results = [];
  while (results.length < count) {
    results.push(await ask(from, to, request).catch(({ code }) => code));
    await rechecksEnded();
  }
  return results;
}

describe('HttpTransport uses a new connection after', () => {
  test.each([
    [200, 'application/json', 'BAD_REPLY'],
    [404, 'text/html', 'BAD_REPLY'],
    [502, 'text/html', 'UNREACHABLE'],
  ])('status %i with the content type %s', async (status, type, code) => {
    const { address, used } = await watched((res) => reply(res, status, type));
    expect(await askTimes(2, await client(), address)).toEqual([code, code]);
    expect(used.size).toBe(2);
  });

  test.each([
    ['without a secret', {}, 'BAD_REPLY'],
    ['with a secret', { secret: SECRET }, 'UNAUTHORIZED'],
  ])("another member's reply %s", async (_, options, code) => {
    const other = await serve({ ...options, listen: false }, answerPeer, 'c');
    const { address, used } = await watched(undefined, createServer(other.transport.handler));
    const from = await client({ ...options, address: () => address });
    expect(await askTimes(2, from, 'b')).toEqual([code, code]);
    expect(used.size).toBe(2);
  });

  test('a foreign reply over TLS', async () => {
    const { address, used } = await watched(notFound, https.createServer(member()));
    const from = await client({ tls: { ca: pem('ca.crt') } });
    expect(await askTimes(2, from, address)).toEqual(['BAD_REPLY', 'BAD_REPLY']);
    expect(used.size).toBe(2);
  });

  test('a foreign reply that comes after the request has timed out', async () => {
    const { server, address } = await watched();
    const deadline = new AbortController();
    const failure = rejection((await client()).request(address, PEER, { signal: deadline.signal }));
    const res = await nextResponse(server);
    deadline.abort();
    expect(await failure).toMatchObject({ code: 'ABORTED' });
    const closed = once(res.socket, 'end');
    notFound(res);
    await closed;
  });
});

test.each([200, 400, 403, 404, 409, 500, 503])(
  "HttpTransport keeps its connection after a peer's reply with status %i",
  async (status) => {
    const { address, used } = await watched((res) => reply(res, status, TYPE, SNAPSHOT));
    expect(await askTimes(2, await client(), address)).toEqual([SNAPSHOT, SNAPSHOT]);
    expect(used.size).toBe(1);
  },
);

test('at most one connection per second is closed for each peer', async () => {
  const [first, second] = [await watched(notFound), await watched(notFound)];
  const from = await client();
  const connectionsAfterRetries = async ({ address, used }: typeof first) => {
    await askTimes(5, from, address);
    return used.size;
  };
  expect(await connectionsAfterRetries(first)).toBe(2);
  expect(await connectionsAfterRetries(second)).toBe(2);
  vi.advanceTimersByTime(999);
  expect(await connectionsAfterRetries(first)).toBe(2);
  vi.advanceTimersByTime(1);
  expect(await connectionsAfterRetries(first)).toBe(3);
});

test('no request is given a connection that is still closing', async () => {
  const { address, used } = await watched(notFound);
  const from = await client();
  rechecks.mockResolvedValueOnce().mockResolvedValueOnce();
  await Promise.allSettled([ask(from, address), ask(from, address)]);
  expect(used.size).toBe(2);
  expect(await askTimes(2, from, address)).toEqual(['BAD_REPLY', 'BAD_REPLY']);
});

describe('If the peer has a host name, after a foreign reply', () => {
  const MOVED = [{ address: '127.0.0.2', family: 4 }];

  /** Answers the first request with 502. The next lookup gives `addresses`. */
  async function afterForeignReply(addresses: () => Promise<unknown>) {
    const { server, used, address } = await watched();
    const from = await client({ address: () => address.replace('127.0.0.1', 'billing-0.test') });
    const failure = rejection(ask(from, 'b'));
    const res = await nextResponse(server);
    lookup.mockClear().mockImplementationOnce(addresses);
    reply(res, 502, 'text/html');
    expect(await failure).toMatchObject({ code: 'UNREACHABLE' });
    return { server, used, from };
  }

  test.each([
    ['is closed if the name has moved', async () => MOVED, 2],
    ['is kept if the name still has that address', async () => [...MOVED, ...LOOPBACK], 1],
    ['is kept during a DNS outage', () => Promise.reject(new Error('no DNS server')), 1],
  ])('the connection %s', async (_, addresses, connections) => {
    const { server, used, from } = await afterForeignReply(addresses);
    await rechecksEnded();
    server.on('request', (_, res) => reply(res, 200, TYPE, SNAPSHOT));
    expect(await ask(from, 'b')).toEqual(SNAPSHOT);
    expect(used.size).toBe(connections);
  });

  test('the name is looked up again a second later, when a cache may have expired', async () => {
    const { server, used, from } = await afterForeignReply(async () => LOOPBACK);
    server.on('request', (_, res) => notFound(res));
    await askTimes(3, from, 'b');
    expect(lookup.mock.calls.map(([host]) => host)).toEqual(['billing-0.test']);
    lookup.mockResolvedValueOnce(MOVED);
    vi.advanceTimersByTime(1_000);
    await askTimes(2, from, 'b');
    expect(used.size).toBe(2);
  });

  test('a direct query cannot decide that the name has moved', async () => {
    const direct = vi.spyOn(dns.promises.Resolver.prototype, 'resolve4').mockResolvedValue(['127.0.0.2']);
    const answer = gate();
    const { server, used, from } = await afterForeignReply(() => answer.shut.then(() => LOOPBACK));
    // A new connection shares the pending lookup, finds it slow at once, and falls back on a direct query.
    vi.spyOn(timers, 'setTimeout').mockResolvedValue(null);
    syncBuiltinESMExports();
    expect(await addressesOf('billing-0.test')).toEqual(MOVED);
    expect(direct).toHaveBeenCalledOnce();
    answer.open();
    await rechecksEnded();
    server.on('request', (_, res) => reply(res, 200, TYPE, SNAPSHOT));
    expect(await ask(from, 'b')).toEqual(SNAPSHOT);
    expect(used.size).toBe(1);
    expect(lookup).toHaveBeenCalledOnce();
  });

  test.each(['before', 'after'])('no timer is left if the lookup ends %s stop()', async (when) => {
    const answer = gate();
    const { from } = await afterForeignReply(() => answer.shut.then(() => LOOPBACK));
    if (when === 'after') await from.stop();
    answer.open();
    await rechecksEnded();
    await from.stop();
    expect(vi.getTimerCount()).toBe(0);
  });

  test('a slow lookup delays no request, and a request in flight ends before its connection closes', async () => {
    const answer = gate();
    const { server, used, from } = await afterForeignReply(() => answer.shut.then(() => MOVED));
    const inFlight = ask(from, 'b');
    const res = await nextResponse(server);
    expect(used.size).toBe(1);
    const closed = once(res.socket, 'end');
    answer.open();
    await rechecksEnded();
    reply(res, 200, TYPE, SNAPSHOT);
    expect(await inFlight).toEqual(SNAPSHOT);
    await closed;
  });
});

test.each([undefined, new Socket()])(
  'a socket that the agent has not opened is not rechecked (%#)',
  async (socket) => {
    const agent = new PeerAgent(null, 30_000);
    cleanups.push(() => agent.destroy());
    await agent.recheck(socket as Socket, { host: 'billing-0.test', port: 7001 });
    expect(lookup).not.toHaveBeenCalled();
    expect(vi.getTimerCount()).toBe(0);
  },
);

describe('NacosTransport', () => {
  const JSON_TYPE = 'application/json;charset=UTF-8';
  const BEAT: RaftRequest = { type: 'beat', peer: SNAPSHOT, datums: [] };
  const VOTE: RaftRequest = { type: 'vote', peer: SNAPSHOT };
  const PUBLISH: RaftRequest = { type: 'nacosPublish', key: 'key', value: {} };

  /** Sends `request` to the peer `b` twice. */
  async function connectionsFor(request: RaftRequest, answer: Respond): Promise<number> {
    const { address, used } = await watched(answer);
    const from = new NacosTransport({ listen: false, address: () => address });
    cleanups.push(() => from.stop());
    await from.start('client', answerPeer);
    await askTimes(2, from, 'b', request);
    return used.size;
  }

  test.each<[string, RaftRequest, Respond]>([
    ['status 404', BEAT, notFound],
    ["a proxy's 502", PUBLISH, (res) => reply(res, 502, 'text/html')],
    ['a web page', BEAT, (res) => res.end('<html>')],
    ['foreign JSON', BEAT, (res) => reply(res, 200, JSON_TYPE, { ip: {} })],
    ["another member's reply to a heartbeat", BEAT, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
    ["another member's vote", VOTE, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
    ["another member's state", PEER, (res) => reply(res, 200, JSON_TYPE, { ip: 'c' })],
  ])('uses a new connection after %s', async (_, request, answer) => {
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
