import { RaftError } from 'raftbeat';
import { type HttpTlsOptions, HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { OwnCertificate } from '../../../src/transports/http/own-certificate.ts';
import { freeAddresses } from '../../support/ports.ts';
import { answerPeer, member, pem } from '../../support/transports/http.ts';

const SERVER_ONLY = { key: pem('stranger.key'), cert: pem('server-only.crt') };

describe.each([
  ['HTTP', HttpTransport],
  ['WebSocket', WebSocketTransport],
])('a failed %s request', (_, Transport) => {
  async function caller(tls: HttpTlsOptions) {
    const [own = '', peer = ''] = await freeAddresses(2);
    const transport = new Transport({ listen: false, tls: { ...member(), requestCert: true, ...tls } });
    await transport.start(own, answerPeer);
    onTestFinished(() => transport.stop());
    return (signal = new AbortController().signal) => transport.request(peer, { type: 'peer' }, { signal });
  }

  test.each([SERVER_ONLY, { ...SERVER_ONLY, cert: [SERVER_ONLY.cert] }])(
    'names an own certificate that lacks clientAuth (%#)',
    async (tls) => {
      const call = await caller(tls);
      await expect(call()).rejects.toMatchObject({
        code: 'UNREACHABLE',
        message: expect.stringMatching(/^this node's own .*clientAuth.* cannot be reached/),
        ip: expect.any(String),
        cause: { code: 'ECONNREFUSED' },
      });
      await expect(call(AbortSignal.abort())).rejects.toMatchObject({ code: 'ABORTED' });
    },
  );

  test('does not blame a certificate without an extended key usage', async () => {
    const call = await caller({ key: pem('kubernetes/server.key'), cert: pem('kubernetes/server.crt') });
    await expect(call()).rejects.toThrow(/^\S+ cannot be reached/);
  });

  test('names an own certificate that has expired since the start', async () => {
    const call = await caller({});
    await expect(call()).rejects.toThrow(/^\S+ cannot be reached/);
    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.UTC(2200, 0));
    onTestFinished(() => now.mockRestore());
    await expect(call()).rejects.toThrow(/certificate expired at 212/);
  });
});

test.each<[string, HttpTlsOptions]>([
  ['without requestCert', { requestCert: false }],
  ['beside a pfx', { pfx: 'archive' }],
  ['among several', { cert: [SERVER_ONLY.cert, pem('server.crt')] }],
  ['that is unreadable', { cert: 'text' }],
])('a certificate %s is not judged', (_, tls) => {
  const certificate = new OwnCertificate();
  certificate.start({ ...SERVER_ONLY, requestCert: true, ...tls }, undefined, () => {});
  onTestFinished(() => certificate.stop());
  const error = new RaftError('UNREACHABLE', 'b cannot be reached');
  expect(certificate.explain(error, 'b')).toBe(error);
});
