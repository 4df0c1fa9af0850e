import { describe, expect, test, vi } from 'vitest';
import type { HttpTransportOptions } from '../../../src/transports/http/http.ts';
import {
  answerPeer,
  ask,
  client,
  dial,
  member,
  pem,
  received,
  rejection,
  SECRET,
  SNAPSHOT,
  send,
  serve,
} from '../../support/transports/http.ts';

describe('With TLS', () => {
  const mutual: HttpTransportOptions = { tls: { ...member(), requestCert: true } };

  test('nodes communicate over HTTPS', async () => {
    const { ip } = await serve({ tls: member() });
    expect(await ask(await client({ tls: { ca: pem('ca.crt') } }), ip)).toEqual(SNAPSHOT);
    expect((await send(ip, '/raft/peer', { ca: pem('ca.crt') })).status).toBe(200);
  });

  test('a client refuses to use a server that has an untrusted certificate or speaks plain HTTP', async () => {
    const stranger = await serve({ tls: { key: pem('stranger.key'), cert: pem('stranger.crt') } });
    const plain = await serve();
    const caller = await client({ tls: { ca: pem('ca.crt') } });
    for (const { ip } of [stranger, plain]) {
      expect(await rejection(ask(caller, ip))).toMatchObject({
        code: 'UNREACHABLE',
        cause: expect.any(Error),
      });
    }
  });

  test('a client with `rejectUnauthorized: false` accepts an untrusted server', async () => {
    const { ip } = await serve({ tls: { key: pem('stranger.key'), cert: pem('stranger.crt') } });
    expect(await ask(await client({ tls: { rejectUnauthorized: false } }), ip)).toEqual(SNAPSHOT);
  });

  test('a plain HTTP request fails, and the server keeps running', async () => {
    const { ip } = await serve({ tls: member() });
    expect(await rejection(ask(await client(), ip))).toMatchObject({ code: 'UNREACHABLE' });
    const noise = dial(ip);
    noise.write('\x16\x03\x01 noise');
    noise.end();
    await received(noise);
    expect((await send(ip, '/raft/peer', { ca: pem('ca.crt') })).status).toBe(200);
  });

  test('a server with `requestCert` accepts a trusted client certificate', async () => {
    const { ip } = await serve(mutual);
    const other = await serve(mutual);
    expect(await ask(other.transport, ip)).toEqual(SNAPSHOT);
    const known = { ca: pem('ca.crt'), key: pem('client.key'), cert: pem('client.crt') };
    expect((await send(ip, '/raft/peer', known)).status).toBe(200);
  });

  test('a server with `requestCert` rejects clients without a trusted certificate', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve(mutual, receive);
    const ca = pem('ca.crt');
    const strangers = [{ ca }, { ca, key: pem('stranger.key'), cert: pem('stranger.crt') }];
    for (const tls of strangers) {
      expect(await rejection(ask(await client({ tls }), ip))).toMatchObject({ code: 'UNREACHABLE' });
      expect(await rejection(send(ip, '/raft/state', tls))).toBeInstanceOf(Error);
    }
    expect(receive).not.toHaveBeenCalled();
  });

  test('a server that has a secret rejects unsigned requests, even from a client with a trusted certificate', async () => {
    const { ip } = await serve({ ...mutual, secret: SECRET });
    const other = await serve({ ...mutual, secret: SECRET });
    const half = await serve(mutual);
    expect(await ask(other.transport, ip)).toEqual(SNAPSHOT);
    expect(await ask(half.transport, ip)).toMatchObject({ code: 'UNAUTHORIZED' });
  });
});
