// Any port may be public, so with a secret its visitors learn only whether the node leads.
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { AUTH_HEADER, HttpAuth, signableRead } from '../../../src/transports/http/auth.ts';
import { freeAddress } from '../../support/ports.ts';
import {
  ask,
  cleanups,
  client,
  listening,
  member,
  pem,
  SECRET,
  send,
  serve,
  state,
} from '../../support/transports/http.ts';

const ID = 'billing-0.test:7001';
const TOKEN = 'a-token-of-some-length';
const READS = ['state', 'peer', 'leader'];

function signed(path: string, secret = SECRET) {
  return { headers: { [AUTH_HEADER]: new HttpAuth(secret, 30_000).sign(signableRead(path)).header } };
}

describe.each([
  ['a shared server', HttpTransport, 'shared'],
  ['a shared server with WebSockets', WebSocketTransport, 'shared'],
  ['a mounted handler', HttpTransport, 'mounted'],
  ["a node's own port", HttpTransport, 'own'],
  ["a node's own port with WebSockets", WebSocketTransport, 'own'],
])('on %s', (_, Kind, port) => {
  async function start(options: HttpTransportOptions = { secret: SECRET }) {
    const server = createServer();
    const address = port === 'own' ? await freeAddress() : await listening(server);
    const place = { own: { address: () => address }, shared: { server }, mounted: { listen: false } }[port];
    const transport = new Kind({ ...options, ...place });
    if (port === 'mounted') server.on('request', transport.handler);
    const receive = vi.fn(async () => state(ID));
    cleanups.push(() => transport.stop());
    await transport.start(ID, receive);
    return { address, receive };
  }

  test('a visitor gets only /is-leader', async () => {
    const { address, receive } = await start({ secret: SECRET, ui: true });
    for (const type of [...READS, 'ui', 'ui?json', 'events'])
      expect(await send(address, `/raft/${type}`)).toMatchObject({
        status: 401,
        body: { code: 'UNAUTHORIZED' },
      });
    expect((await send(address, '/raft/state', { method: 'HEAD' })).status).toBe(401);
    expect(receive).not.toHaveBeenCalled();
    expect(await send(address, '/raft/is-leader')).toMatchObject({ status: 503, text: '{"isLeader":false}' });
  });

  test.each(READS)('a signed read of /%s is answered once, with any secret of the list', async (type) => {
    const { address } = await start({ secret: ['the next secret of the cluster', SECRET] });
    const path = `/raft/${type}`;
    const request = signed(path);
    expect(await send(address, path, request)).toMatchObject({ status: 200, body: { leader: ID } });
    expect((await send(address, path, request)).status).toBe(401);
  });

  test('a signature with another secret, or for another path, is rejected', async () => {
    const { address } = await start();
    for (const request of [signed('/raft/state', 'the secret of another cluster'), signed('/raft/peer')])
      expect((await send(address, '/raft/state', request)).status).toBe(401);
  });

  test("a peer's request for the state is answered", async () => {
    const { address } = await start();
    const from = await client({ secret: SECRET, address: () => address });
    expect(await ask(from, ID, { type: 'state' })).toEqual(state(ID));
  });

  test('the status page needs only its token', async () => {
    const { address } = await start({ secret: SECRET, ui: { token: TOKEN } });
    expect((await send(address, '/raft/ui')).status).toBe(401);
    expect((await send(address, `/raft/ui?token=${TOKEN}`)).status).toBe(200);
    expect((await send(address, `/raft/state?token=${TOKEN}`)).status).toBe(401);
  });

  test('without a secret, reads stay open', async () => {
    const { address } = await start({ unauthenticated: true });
    expect((await send(address, '/raft/state')).status).toBe(200);
  });
});

test('a certificate that the application accepts does not replace the signature', async () => {
  const server = createTlsServer({ ...member(), requestCert: true, rejectUnauthorized: false });
  const address = await listening(server);
  await serve({ server, secret: SECRET }, async () => state(ID), ID);
  expect((await send(address, '/raft/state', member())).status).toBe(401);
  expect((await send(address, '/raft/state', { ca: pem('ca.crt') })).status).toBe(401);
});

test('without a secret, a server that requires client certificates shows the state to their holders', async () => {
  const server = createTlsServer({ ...member(), requestCert: true });
  const address = await listening(server);
  await serve({ server }, async () => state(ID), ID);
  expect((await send(address, '/raft/state', member())).status).toBe(200);
  await expect(send(address, '/raft/state', { ca: pem('ca.crt') })).rejects.toThrow();
});

test('only a WebSocket peer with the secret learns the id of a node that it did not mean to call', async () => {
  const server = createServer();
  const address = await listening(server);
  const failureWith = async (secret: string): Promise<string> => {
    const from = new WebSocketTransport({ secret, listen: false, address: () => address });
    cleanups.push(() => from.stop());
    await from.start('client', async () => state(null));
    return ask(from, 'another').then(JSON.stringify, String);
  };
  const transport = new WebSocketTransport({ server, secret: SECRET });
  cleanups.push(() => transport.stop());
  await transport.start(ID, async () => state(ID));
  expect(await failureWith(SECRET)).toContain(ID);
  expect(await failureWith('the secret of another cluster')).not.toContain(ID);
});
