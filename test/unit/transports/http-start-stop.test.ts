import { EventEmitter, once } from 'node:events';
import * as http from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import { BaseHttpTransport } from '../../../src/transports/http/base-transport.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import {
  answerPeer,
  ask,
  askAs,
  cleanups,
  client,
  dial,
  member,
  PEER,
  pem,
  post,
  received,
  rejection,
  SNAPSHOT,
  send,
  serve,
} from '../../support/transports/http.ts';

function canListenOn(ip: string): Promise<boolean> {
  const [host, port] = ip.split(':');
  const server = createTcpServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(Number(port), host, () => server.close(() => resolve(true)));
  });
}

describe('When HttpTransport runs its own server', () => {
  test('start() fails while the port is in use, and succeeds once the port is free', async () => {
    const ip = await freeAddress();
    const taken = createTcpServer();
    taken.listen(Number(ip.split(':')[1]), '127.0.0.1');
    await once(taken, 'listening');
    const transport = new HttpTransport();
    cleanups.push(() => transport.stop());
    const error = await rejection(transport.start(ip, answerPeer));
    expect(error).toMatchObject({ code: 'UNREACHABLE', cause: { code: 'EADDRINUSE' } });
    expect(error.message).toContain(`cannot listen on ${ip}`);
    await new Promise((resolve) => taken.close(resolve));
    await transport.start(ip, answerPeer);
    expect(await ask(transport, ip)).toEqual(SNAPSHOT);
  });

  test.each(['b', 'b:0', ''])("start() rejects the invalid address '%s'", async (ip) => {
    expect(await rejection(new HttpTransport().start(ip, answerPeer))).toMatchObject({ code: 'BAD_OPTION' });
  });

  test('the server listens on the address in the `bind` option', async () => {
    const [host = '', port] = (await freeAddress()).split(':');
    await serve({ bind: { host, port: Number(port) } }, answerPeer, 'client');
    expect(await askAs({}, `${host}:${port}`)).toEqual(SNAPSHOT);
  });

  test('the server listens on the port in the node id if `bind` has only a host', async () => {
    const ip = await freeAddress();
    const name = `service-b:${ip.split(':')[1]}`;
    await serve({ bind: { host: '127.0.0.1' } }, answerPeer, name);
    expect(await ask(await client({ address: () => ip }), name)).toEqual(SNAPSHOT);
  });

  test('stop() releases the port even if connections are open', async () => {
    const { transport, ip } = await serve();
    const idle = [dial(ip), dial(ip)];
    await Promise.all(idle.map((socket) => once(socket, 'connect')));
    idle[1]?.write('POST /raft/peer HTTP/1.1\r\n');
    const closed = Promise.all(idle.map(received));
    await ask(await client(), ip);
    await transport.stop();
    await closed;
    expect(await canListenOn(ip)).toBe(true);
  });

  test('stop() releases the port even during a TLS handshake', async () => {
    const { transport, ip } = await serve({ tls: member() });
    const silent = dial(ip);
    await once(silent, 'connect');
    const closed = received(silent);
    await vi.waitFor(
      async () => expect((await send(ip, '/', { ca: pem('ca.crt') })).status).toBe(404),
      PATIENCE_MS,
    );
    await transport.stop();
    await closed;
    expect(await canListenOn(ip)).toBe(true);
  });

  test('stop() lets a request in progress finish', async () => {
    const events = new EventEmitter();
    const { transport, ip } = await serve({}, async () => {
      events.emit('arrival');
      await once(events, 'answer');
      return SNAPSHOT;
    });
    const arrival = once(events, 'arrival');
    const answer = post(ip, 'peer', PEER);
    await arrival;
    const stopped = transport.stop();
    events.emit('answer');
    expect(await answer).toMatchObject({ status: 200, body: SNAPSHOT });
    await stopped;
  });

  test('a request gets 503 if it outlasts the grace period of stop()', async () => {
    const events = new EventEmitter();
    const { transport, ip } = await serve({}, () => {
      events.emit('arrival');
      return new Promise(() => {});
    });
    const arrival = once(events, 'arrival');
    const answer = post(ip, 'peer', PEER);
    await arrival;
    await transport.stop();
    expect(await answer).toMatchObject({ status: 503, body: { code: 'NOT_RUNNING' } });
  });

  test('calling stop() during startup leaves the server closed', async () => {
    const ip = await freeAddress();
    const transport = new HttpTransport();
    const started = rejection(transport.start(ip, answerPeer));
    await transport.stop();
    expect(await started).toMatchObject({ code: 'ABORTED' });
    expect(await rejection(send(ip, '/raft/peer'))).toMatchObject({ code: 'ECONNREFUSED' });
  });

  test('calling start() during shutdown leaves the server listening', async () => {
    const { transport, ip } = await serve();
    const stopped = transport.stop();
    await Promise.all([stopped, transport.start(ip, answerPeer)]);
    expect((await post(ip, 'peer', PEER)).status).toBe(200);
  });
});

test('when start() fails, the transport closes the connections that were opened during startup', async () => {
  const outbound = { request: vi.fn(), close: vi.fn() };
  const inbound = { serve: vi.fn(), close: vi.fn(async () => {}) };
  const server = http.createServer();
  class Unlucky extends BaseHttpTransport {
    protected override assemble = () => ({ client: outbound, inbound });
  }
  const lucky = new HttpTransport({ server });
  await lucky.start('a:1', vi.fn());
  await expect(new Unlucky({ server }).start('b:1', vi.fn())).rejects.toMatchObject({
    code: 'DUPLICATE_PEER',
  });
  await lucky.stop();
  expect(outbound.close).toHaveBeenCalledOnce();
  expect(inbound.close).toHaveBeenCalledOnce();
});
