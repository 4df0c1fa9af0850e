import { describe, expect, test, vi } from 'vitest';
import type { HttpTransportOptions } from '../../../src/transports/http/http.js';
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
} from '../../support/transports/http.js';

describe('With TLS', () => {
  const mutual: HttpTransportOptions = { tls: { ...member(), requestCert: true } };

  test('nodes communicate over HTTPS', async () => {
    const { ip } = await serve({ tls: member() });
    expect(await ask(await client({ tls: { ca: pem('ca.crt') } }), ip)).toEqual(SNAPSHOT);
    expect((await send(ip, '/raft/peer', { ca: pem('ca.crt') })).status).toBe(200);
  });

  test('servers with an untrusted certificate or plain HTTP are rejected', async () => {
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

  test('rejectUnauthorized: false accepts an untrusted server', async () => {
    const { ip } = await serve({ tls: { key: pem('stranger.key'), cert: pem('stranger.crt') } });
    expect(await ask(await client({ tls: { rejectUnauthorized: false } }), ip)).toEqual(SNAPSHOT);
  });

  test('a plain HTTP client fails without affecting the server', async () => {
    const { ip } = await serve({ tls: member() });
    expect(await rejection(ask(await client(), ip))).toMatchObject({ code: 'UNREACHABLE' });
    const noise = dial(ip);
    noise.write('\x16\x03\x01 noise');
    noise.end();
    await received(noise);
    expect((await send(ip, '/raft/peer', { ca: pem('ca.crt') })).status).toBe(200);
  });

  test('requestCert accepts trusted client certificates', async () => {
    const { ip } = await serve(mutual);
    const other = await serve(mutual);
    expect(await ask(other.transport, ip)).toEqual(SNAPSHOT);
    const known = { ca: pem('ca.crt'), key: pem('client.key'), cert: pem('client.crt') };
    expect((await send(ip, '/raft/peer', known)).status).toBe(200);
  });

  test('requestCert rejects missing and untrusted client certificates', async () => {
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

  test('a trusted certificate does not replace the secret', async () => {
    const { ip } = await serve({ ...mutual, secret: SECRET });
    const other = await serve({ ...mutual, secret: SECRET });
    const half = await serve(mutual);
    expect(await ask(other.transport, ip)).toEqual(SNAPSHOT);
    expect(await ask(half.transport, ip)).toMatchObject({ code: 'UNAUTHORIZED' });
  });
});
