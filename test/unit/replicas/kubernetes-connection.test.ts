// These tests check the Kubernetes client's connections, against an HTTPS server on loopback.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import tls, { type TLSSocket } from 'node:tls';
import { inKubernetes } from 'raftbeat/replicas';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Connection } from '../../../src/replicas/kubernetes/connection.ts';
import { cleanups } from '../../support/cleanups.ts';
import { reportToleratedSkip } from '../../support/skips.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const call = { signal: new AbortController().signal };
const LEASE = { metadata: { name: 'billing', annotations: { 'raftbeat/record': 'a' } } };
const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
);
if (!hasIpv6) reportToleratedSkip('tests that need the IPv6 loopback address');

const pem = (...files: readonly string[]) =>
  files
    .map((file) =>
      readFileSync(new URL(`../../support/fixtures/tls/kubernetes/${file}`, import.meta.url), 'utf8'),
    )
    .join('');

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Starts a server that answers with `statuses` and then with 200, and opens a record on it. */
async function start({
  host = '127.0.0.1',
  ca = ['cluster.crt'],
  chain = ['server.crt'],
  statuses = [] as number[],
} = {}) {
  /** The client's port in each request. */
  const ports: unknown[] = [];
  const server = createServer({ key: pem('server.key'), cert: pem(...chain) }, (request, response) => {
    ports.push(request.socket.remotePort);
    request.resume();
    response.writeHead(statuses.shift() ?? 200).end(JSON.stringify(LEASE));
  });
  await once(server.listen(0, host.includes(':') ? '::1' : host), 'listening');
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove, () => server.close().closeAllConnections());
  writeFileSync(join(directory, 'ca.crt'), pem(...ca));
  writeFileSync(join(directory, 'token'), 'token');
  vi.stubEnv('KUBERNETES_SERVICE_HOST', host);
  vi.stubEnv('KUBERNETES_SERVICE_PORT', `${(server.address() as AddressInfo).port}`);
  return { record: inKubernetes('billing', { directory, namespace: 'shop' }), ports, server };
}

describe("the API server's certificate", () => {
  test.each([
    { ca: ['cluster.crt'] },
    { ca: ['cluster.crt'], chain: ['server.crt', 'cluster.crt', 'root.crt'] },
    { ca: ['sibling.crt', 'cluster.crt'] },
    { ca: ['root.crt'], chain: ['server.crt', 'cluster.crt'] },
  ])('is trusted with %j', async (options) => {
    const { record } = await start(options);
    expect(await record.read(call)).toBe('a');
  });

  test.each([
    [{ ca: ['sibling.crt'], chain: ['server.crt', 'cluster.crt'] }, 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY'],
    [{ ca: ['sibling.crt'], chain: ['server.crt', 'cluster.crt', 'root.crt'] }, 'SELF_SIGNED_CERT_IN_CHAIN'],
    [{ ca: ['expired.crt'] }, 'CERT_HAS_EXPIRED'],
    [{ chain: ['elsewhere.crt'] }, 'ERR_TLS_CERT_ALTNAME_INVALID'],
  ])('is rejected before the token is sent with %j', async (options, code) => {
    const { record, ports } = await start(options);
    await expect(record.read(call)).rejects.toMatchObject({ code });
    expect(ports).toEqual([]);
  });
});

test.each([
  ['localhost', 'localhost'],
  ['127.0.0.1', false],
])('with the service host %s, the TLS server name is %s', async (host, servername) => {
  const { record, server } = await start({ host });
  const names: unknown[] = [];
  server.on('secureConnection', (socket: TLSSocket) => names.push(socket.servername));
  expect([await record.read(call), names]).toEqual(['a', [servername]]);
});

describe.runIf(hasIpv6)('with an IPv6 service host', () => {
  test.each(['::1', '0:0:0:0:0:0:0:1'])('the certificate matches %s', async (host) => {
    const { record, ports } = await start({ host });
    expect([await record.read(call), await record.read(call)]).toEqual(['a', 'a']);
    expect(ports).toEqual([ports[0], ports[0]]);
  });

  test.each([
    [{ chain: ['elsewhere.crt'] }, 'ERR_TLS_CERT_ALTNAME_INVALID'],
    [{ ca: ['sibling.crt'] }, 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY'],
  ])('every connection is rejected with %j', async (options, code) => {
    const { record, ports } = await start({ host: '::1', ...options });
    for (const _ of [1, 2]) await expect(record.read(call)).rejects.toMatchObject({ code });
    expect(ports).toEqual([]);
  });
});

test.each([
  [429, 2],
  [500, 2],
  [503, 2],
  [200, 1],
  [404, 1],
  [409, 1],
])('a reply with status %d and the next two requests use %d connections', async (status, connections) => {
  const { record, ports } = await start({ statuses: [status] });
  await record.read(call).catch(() => {});
  expect([await record.read(call), await record.swap('a', 'b', call)]).toEqual(['a', true]);
  expect([ports.length, new Set(ports).size]).toEqual([3, connections]);
});

test('aborting a call while its response is being read raises no uncaught error', async () => {
  const { record } = await start();
  const uncaught = vi.fn();
  process.on('uncaughtException', uncaught);
  cleanups.push(() => process.off('uncaughtException', uncaught));
  for (let microtasks = 0; microtasks < 12; microtasks++) {
    const controller = new AbortController();
    const abortSoon = async () => {
      for (let count = 0; count < microtasks; count++) await null;
      controller.abort();
    };
    subscribe('http.client.response.finish', abortSoon);
    await record.read(controller).catch(() => {});
    unsubscribe('http.client.response.finish', abortSoon);
    await nextTurn();
  }
  expect(await record.read(call)).toBe('a');
  expect(uncaught).not.toHaveBeenCalled();
});

test('aborting a call during the TLS handshake closes its socket', async () => {
  const { record } = await start();
  const connect = vi.spyOn(tls, 'connect');
  const controller = new AbortController();
  const read = record.read(controller);
  expect(connect.mock.results).toMatchObject([{ value: { destroyed: false } }]);
  controller.abort(new Error('timeout'));
  await expect(read).rejects.toThrow('timeout');
  expect(connect.mock.results[0]?.value.destroyed).toBe(true);
});

test('a call fails if the server drops the connection, and the next call reconnects', async () => {
  const { record, server } = await start();
  server.prependOnceListener('request', ({ socket }: { socket: Socket }) => socket.destroy());
  await expect(record.read(call)).rejects.toMatchObject({ code: 'ECONNRESET' });
  expect(await record.read(call)).toBe('a');
});

test('a request on a closed connection fails instead of hanging', async () => {
  const { port } = (await start()).server.address() as AddressInfo;
  const endpoint = { host: '127.0.0.1', port, ca: pem('cluster.crt') };
  const connection = await Connection.open(endpoint, new AbortController().signal);
  connection.close();
  await expect(connection.request({}, undefined)).rejects.toThrow('the connection was closed');
});
