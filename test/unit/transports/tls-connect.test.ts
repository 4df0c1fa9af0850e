import http from 'node:http';
import tls from 'node:tls';
import { describe, expect, test, vi } from 'vitest';
import { ask, member, SNAPSHOT } from '../../support/transports/http.ts';
import { HTTP_BASED, publishSpies, starter } from '../../support/transports/http-based.ts';

describe.each(HTTP_BASED)('%s with TLS', (_, Transport) => {
  const start = starter(Transport);

  test('connects only after tls.connect() has returned the socket', async () => {
    const [a, b] = [await start({ tls: member() }), await start({ tls: member() })];
    const connect = vi.spyOn(tls, 'connect');
    publishSpies();
    await ask(a.transport, b.ip);
    const [{ lookup }] = connect.mock.calls[0] as unknown as [tls.ConnectionOptions];
    const callback = vi.fn();
    for (const all of [true, false]) lookup?.('localhost', { all }, callback);
    expect(callback).not.toHaveBeenCalled();
    await new Promise(setImmediate);
    expect(callback).toHaveBeenCalledTimes(2);
  });

  test('still connects when another library has patched http.request, and leaves the patch in place', async () => {
    const [a, b] = [await start({ tls: member() }), await start({ tls: member() })];
    const patched = vi.spyOn(http, 'request').mockImplementation(() => {
      throw new Error('a forced agent would send this in clear text');
    });
    publishSpies();
    expect(await ask(a.transport, b.ip)).toEqual(SNAPSHOT);
    expect(http.request).toBe(patched);
  });
});
