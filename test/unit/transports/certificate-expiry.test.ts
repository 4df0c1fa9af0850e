import { X509Certificate } from 'node:crypto';
import { createServer as createTlsServer } from 'node:https';
import { createServer } from 'node:net';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import { answerPeer, ask, cleanups, listening, member, pem } from '../../support/transports/http.ts';

const EXPIRY = new Date(new X509Certificate(member().cert).validTo);

beforeEach(() => {
  vi.useFakeTimers({ now: EXPIRY.getTime() - 60_000, toFake: ['Date', 'setInterval', 'clearInterval'] });
});
afterEach(() => {
  vi.useRealTimers();
});

describe.each([
  ['HttpTransport', HttpTransport],
  ['WebSocketTransport', WebSocketTransport],
  ['NacosTransport', NacosTransport],
])('%s', (_, Transport) => {
  test.each([true, false])(
    'warns once when its certificate expires (requestCert: %s)',
    async (requestCert) => {
      const transport = new Transport({ listen: false, tls: { ...member(), requestCert } });
      cleanups.push(() => transport.stop());
      const warn = vi.fn();
      await transport.start('a', answerPeer, undefined, warn);
      vi.advanceTimersByTime(59_999);
      expect(warn).not.toHaveBeenCalled();
      vi.advanceTimersByTime(60_000);
      expect(warn).toHaveBeenCalledExactlyOnceWith({
        code: 'CERTIFICATE_EXPIRED',
        message: expect.stringContaining(`expired at ${EXPIRY.toISOString()}`),
      });
    },
  );
});

test('a transport that has stopped, or failed to start, does not watch its certificate', async () => {
  const warn = vi.fn();
  const stopped = new HttpTransport({ listen: false, tls: member() });
  await stopped.start('a', answerPeer, undefined, warn);
  await stopped.stop();
  const taken = await listening(createServer());
  await expect(
    new HttpTransport({ tls: member() }).start(taken, answerPeer, undefined, warn),
  ).rejects.toThrow('cannot listen');
  vi.advanceTimersByTime(120_000);
  expect(warn).not.toHaveBeenCalled();
});

describe('after a renewal', () => {
  /** It expires a month before the certificate of `member()`. */
  const FIRST = { key: pem('stranger.key'), cert: pem('server-only.crt') };
  const FIRST_EXPIRY = new Date(new X509Certificate(FIRST.cert).validTo);

  /** Starts a transport. `warningsAt` returns the warnings that it gives after a jump to that time. */
  async function start(options: HttpTransportOptions) {
    vi.setSystemTime(FIRST_EXPIRY.getTime() - 60_000);
    const transport = new HttpTransport(options);
    cleanups.push(() => transport.stop());
    const messages: string[] = [];
    await transport.start(await freeAddress(), answerPeer, undefined, ({ message }) =>
      messages.push(message),
    );
    const warningsAt = async (time: Date) => {
      vi.setSystemTime(time);
      await vi.advanceTimersByTimeAsync(10_000);
      return messages.splice(0);
    };
    return { transport, warningsAt };
  }
  const expired = (at: Date, remedy: string) => [expect.stringMatching(`${at.toISOString()}.*${remedy}`)];

  test.each(['a shared server', 'a mounted handler', 'reloadCallback'])(
    'with %s, only the new certificate is judged',
    async (setup) => {
      const tls = { ...member(), ...FIRST, requestCert: true };
      const server = createTlsServer(tls);
      const { transport, warningsAt } = await start(
        setup === 'reloadCallback'
          ? { tls: { ...tls, reloadCallback: member } }
          : { tls, listen: false, ...(setup === 'a shared server' && { server }) },
      );
      server.setSecureContext(Object.assign(tls, member()));
      expect(await warningsAt(FIRST_EXPIRY)).toEqual([]);
      await expect(ask(transport, await freeAddress())).rejects.toThrow(/^\S+ cannot be reached/);
      expect(await warningsAt(EXPIRY)).toEqual(expired(EXPIRY, 'Renew the certificate'));
    },
  );

  test.each([
    ['a shared server', () => ({ server: createTlsServer(FIRST) }), 'setSecureContext'],
    ["the transport's own server", () => ({}), 'Restart this node'],
  ])('%s that keeps the first certificate gets a warning', async (_, options, remedy) => {
    const tls = { ...FIRST };
    const { warningsAt } = await start({ tls, ...options() });
    Object.assign(tls, member());
    expect(await warningsAt(FIRST_EXPIRY)).toEqual(expired(FIRST_EXPIRY, remedy));
  });

  test('a shared server that misses a later renewal gets a warning', async () => {
    const tls = member();
    const server = createTlsServer(tls);
    const { warningsAt } = await start({ tls, server });
    server.setSecureContext(Object.assign(tls, FIRST));
    expect(await warningsAt(new Date())).toEqual([]);
    Object.assign(tls, member());
    expect(await warningsAt(FIRST_EXPIRY)).toEqual(expired(FIRST_EXPIRY, 'setSecureContext'));
  });

  test("a shared server's unrelated certificate is not judged", async () => {
    const { warningsAt } = await start({ tls: member(), server: createTlsServer(FIRST) });
    expect(await warningsAt(FIRST_EXPIRY)).toEqual([]);
  });

  test('each certificate gets one warning, even if the getter of cert throws', async () => {
    let files: typeof FIRST | null = FIRST;
    const tls = {
      get cert() {
        return files!.cert;
      },
    };
    const { warningsAt } = await start({ tls, listen: false });
    files = null;
    expect(await warningsAt(FIRST_EXPIRY)).toEqual(expired(FIRST_EXPIRY, 'Renew'));
    files = member();
    expect(await warningsAt(EXPIRY)).toEqual(expired(EXPIRY, 'Renew'));
  });
});
