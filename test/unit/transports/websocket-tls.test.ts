import { describe, expect, test } from 'vitest';
import { member, rejection, SNAPSHOT } from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

describe('With WebSockets over TLS', () => {
  test('a server with `requestCert` accepts only nodes that have a trusted certificate', async () => {
    const { ca, key, cert } = member();
    const tls = { ca, key, cert, requestCert: true };
    const [a, b] = [await peer({ tls }), await peer({ tls })];
    expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
    expect(await b.ask(a.ip)).toEqual(SNAPSHOT);
    const stranger = await peer({ tls: { ca }, listen: false });
    expect((await rejection(stranger.ask(b.ip))).code).toBe('UNREACHABLE');
  });

  test('an untrusted server certificate is rejected', async () => {
    const { key, cert } = member();
    const b = await peer({ tls: { key, cert } });
    const a = await peer({ tls: { key, cert } });
    expect((await rejection(a.ask(b.ip))).code).toBe('UNREACHABLE');
  });

  test('requests to and from a node without TLS fail', async () => {
    const { ca, key, cert } = member();
    const a = await peer({ tls: { ca, key, cert } });
    const b = await peer();
    expect((await rejection(a.ask(b.ip))).code).toBe('UNREACHABLE');
    expect((await rejection(b.ask(a.ip))).code).toBe('UNREACHABLE');
  });
});
