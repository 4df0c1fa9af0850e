// Checks what a record sends with a pod's service account, against an HTTPS server on loopback.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { inKubernetes } from 'raftbeat/replicas';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const call = { signal: new AbortController().signal };
const LEASE = { metadata: { name: 'billing', annotations: { 'raftbeat/record': 'a' } } };
const pem = (file: string) => readFileSync(new URL(`../../support/fixtures/tls/${file}`, import.meta.url));

/** Two servers' credentials, each with the CA that signed only that server. */
const [OLD, NEW] = [
  {
    key: pem('kubernetes/server.key'),
    cert: pem('kubernetes/server.crt'),
    ca: pem('kubernetes/cluster.crt'),
  },
  { key: pem('server.key'), cert: pem('server.crt'), ca: pem('ca.crt') },
];

async function startServer() {
  /** Each request, as `METHOD path token`. */
  const requests: string[] = [];
  const replies: [status: number, headers: Record<string, string>][] = [];
  const server = createServer({ key: OLD.key, cert: OLD.cert }, (request, response) => {
    const path = request.url?.replace('/apis/coordination.k8s.io/v1/namespaces/', '');
    requests.push(`${request.method} ${path} ${request.headers.authorization}`);
    request.resume();
    const [status, headers] = replies.shift() ?? [200, {}];
    response.writeHead(status, headers).end(JSON.stringify(LEASE));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(vi.unstubAllEnvs, () => server.close().closeAllConnections());
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  vi.stubEnv('KUBERNETES_SERVICE_PORT', `${(server.address() as AddressInfo).port}`);
  return { server, requests, replies };
}

/** Mounts a service account. `update` replaces its files, as the kubelet does. */
async function mountAccount(files: Record<string, string | Buffer> = {}) {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const update = (changed: typeof files): void => {
    for (const [name, content] of Object.entries(changed)) writeFileSync(join(directory, name), content);
  };
  update({ token: 'first\n', 'ca.crt': OLD.ca, namespace: 'shop\n', ...files });
  return { directory, update };
}

test.each(['a replica', 'a schedule'])('%s follows the rotation of the token and of the CA', async (user) => {
  const { server, requests } = await startServer();
  const { directory, update } = await mountAccount();
  const shared = inKubernetes('billing', { directory });
  const record = user === 'a replica' ? shared.dedicated!() : shared;
  await record.read(call);
  requests.length = 0;

  update({ token: 'second' });
  await record.swap('a', 'b', call);
  update({ 'ca.crt': NEW.ca });
  await expect(record.read(call)).rejects.toMatchObject({ code: expect.stringMatching(/UNABLE_TO/) });
  server.setSecureContext({ key: NEW.key, cert: NEW.cert });
  expect(await record.read(call)).toBe('a');
  expect(requests).toEqual(['PUT', 'GET'].map((verb) => `${verb} shop/leases/billing Bearer second`));
});

test('records in one process each use their own name, namespace, token and CA', async () => {
  const { requests } = await startServer();
  const own = await mountAccount();
  const other = await mountAccount({ token: 'other', namespace: 'staging' });
  const untrusting = await mountAccount({ 'ca.crt': NEW.ca });
  await inKubernetes('billing', { directory: own.directory }).read(call);
  await inKubernetes('billing', { directory: other.directory }).read(call);
  await inKubernetes('billing', { directory: own.directory, namespace: 'given' }).read(call);
  await inKubernetes('mail', { directory: own.directory }).read(call);
  await expect(inKubernetes('billing', { directory: untrusting.directory }).read(call)).rejects.toThrow();
  expect(requests).toEqual([
    'GET shop/leases/billing Bearer first',
    'GET staging/leases/billing Bearer other',
    'GET given/leases/billing Bearer first',
    'GET shop/leases/mail Bearer first',
  ]);
});

test('each replica checks its permissions with a dry run, and closes only its own connection', async () => {
  const { server, requests } = await startServer();
  const record = inKubernetes('billing', { directory: (await mountAccount()).directory });
  const [first, second] = [record.dedicated!(), record.dedicated!()];
  for (const replica of [first, second]) await replica.read(call);
  const writes = requests.filter((request) => !request.startsWith('GET'));
  expect(writes).toEqual(Array(2).fill('PUT shop/leases/billing?dryRun=All Bearer first'));
  const onConnection = vi.fn();
  server.on('secureConnection', onConnection);
  first.close();
  await second.read(call);
  expect(onConnection).not.toHaveBeenCalled();
});

test('a Retry-After header counts in seconds, and pauses only the record that received it', async () => {
  const { requests, replies } = await startServer();
  const { directory } = await mountAccount();
  const [paused, other] = [inKubernetes('billing', { directory }), inKubernetes('mail', { directory })];
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  replies.push([429, { 'retry-after': '3' }]);
  await expect(paused.read(call)).rejects.toThrow('429');
  now.mockReturnValue(2_999);
  await expect(paused.read(call)).rejects.toThrow('overloaded');
  expect([await other.read(call), requests.length]).toEqual(['a', 2]);
  now.mockReturnValue(3_000);
  expect(await paused.read(call)).toBe('a');
});
