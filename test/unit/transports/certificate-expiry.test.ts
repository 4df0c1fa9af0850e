import { X509Certificate } from 'node:crypto';
import { createServer } from 'node:net';
import { HttpTransport } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { answerPeer, cleanups, listening, member } from '../../support/transports/http.js';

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
