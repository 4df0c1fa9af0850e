// The integration tests use a real API server. These tests use a fake server with the same update rules.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inKubernetes } from 'raftbeat/replicas';
import { recordContract } from 'raftbeat/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type ApiReply, LeaseApi } from '../../../src/replicas/kubernetes/api.ts';
import { type Lease, newLease, readValue, withValue } from '../../../src/replicas/kubernetes/lease.ts';
import { decodeEntry, encodeEntry, type LeaseEntry } from '../../../src/replicas/lease-entry.ts';
import { SCHEDULES_RECORD } from '../../../src/replicas/schedules-record.ts';

const call = { signal: new AbortController().signal };
const reply = (status: number, body: object = {}, retryAfterMs = 0): ApiReply => ({
  status,
  body,
  retryAfterMs,
});
const DENIED = reply(403, {
  message: 'User "system:serviceaccount:shop:web" cannot update resource "leases"',
});
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'raftbeat-account-'));
  for (const file of ['token', 'ca.crt', 'namespace']) writeFileSync(join(directory, file), 'shop\n');
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

/** Replaces the API server with one Lease in memory. */
function fakeServer({ ignoresUid = false } = {}) {
  const server = { lease: null as Lease | null, version: 0 };
  const get = vi
    .spyOn(LeaseApi.prototype, 'get')
    .mockImplementation(async () =>
      server.lease === null ? reply(404, { reason: 'NotFound' }) : reply(200, server.lease),
    );
  const put = vi.spyOn(LeaseApi.prototype, 'put').mockImplementation(async (lease, _, options) => {
    const { metadata } = lease as Lease;
    const stored = server.lease?.metadata;
    if (stored && !metadata.resourceVersion)
      return reply(422, { message: 'metadata.resourceVersion: Invalid value' });
    if (stored ? stored.resourceVersion !== metadata.resourceVersion : metadata.uid && !ignoresUid)
      return reply(409);
    const next = { ...lease, metadata: { ...metadata, uid: 'u', resourceVersion: `${++server.version}` } };
    if (!options?.isDryRun) server.lease = next;
    return reply(stored ? 200 : 201, next);
  });
  return Object.assign(server, { get, put, open: () => inKubernetes('billing', { directory }) });
}

describe('the Kubernetes Lease', () => {
  const ENTRY: LeaseEntry = {
    state: 'held',
    term: 4e12,
    timeoutMs: 2_500,
    label: 'pod-1',
    writer: '5d1c0c0e-7b0a',
    sequence: 1,
  };
  const written = (lease: Lease, changes: Partial<LeaseEntry> = {}) =>
    withValue(lease, encodeEntry({ ...ENTRY, ...changes }));
  const heldBy = (lease: Lease, spec: object, resourceVersion = '1'): Lease => ({
    metadata: { ...lease.metadata, resourceVersion },
    spec: { holderIdentity: 'scheduler', ...spec },
  });

  // Every later release must be able to read this Lease: add samples, but never edit one.
  test('stores the value of the record in an annotation, and the holder in `spec`', () => {
    const value = encodeEntry(ENTRY);
    const time = expect.stringMatching(/^\d{4}-.*T.*\.\d{6}Z$/);
    const sample = {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name: 'billing', annotations: { 'raftbeat/record': value } },
      spec: {
        holderIdentity: 'pod-1_5d1c0c0e',
        leaseDurationSeconds: 4,
        acquireTime: time,
        renewTime: time,
        leaseTransitions: 0,
      },
    };
    expect(written(newLease('billing'))).toEqual(sample);
    expect(readValue(sample)).toBe(value);
  });

  test('increments `leaseTransitions` for each new holder', () => {
    let lease = newLease('billing');
    const steps = [{ state: 'vacant' }, {}, { state: 'released' }, { writer: 'another' }, {}] as const;
    const specs = steps.map((step) => {
      lease = written(lease, step);
      return [lease.spec?.holderIdentity, lease.spec?.leaseTransitions];
    });
    expect(specs).toEqual([
      ['pod-1_5d1c0c0e', 0],
      ['pod-1_5d1c0c0e', 0],
      ['', 0],
      ['pod-1_another', 1],
      ['pod-1_5d1c0c0e', 2],
    ]);
    expect(written(heldBy(lease, { leaseTransitions: 2 ** 31 - 1 })).spec?.leaseTransitions).toBe(
      2 ** 31 - 1,
    );
  });

  test.each([
    [{ leaseDurationSeconds: 1 }, 2_500],
    [{ leaseDurationSeconds: 20 }, 20_000],
    [{ leaseDurationSeconds: 2 ** 31 - 1 }, 2 ** 31 - 1],
    [{}, 15_000],
  ])(
    'is considered renewed on every update while a program other than raftbeat holds it (spec: %j, resulting timeout: %d ms)',
    (spec, timeoutMs) => {
      const released = written(newLease('billing'), { state: 'released' });
      const value = readValue(heldBy(released, spec));
      expect(decodeEntry(value!)).toMatchObject({ state: 'held', label: 'scheduler', term: 4e12, timeoutMs });
      expect(readValue(heldBy(released, spec, '2'))).not.toBe(value);
    },
  );

  test('is treated as held if a program other than raftbeat acquired it first', () => {
    expect(decodeEntry(readValue(heldBy(newLease('billing'), {}))!)).toMatchObject({
      state: 'held',
      term: 0,
    });
  });

  test('has no `holderIdentity` when it stores other data, such as schedules', () => {
    const lease = withValue({ metadata: { name: 'billing', annotations: { team: 'a' } } }, '{"version":1}');
    expect(lease).toEqual({
      metadata: { name: 'billing', annotations: { team: 'a', 'raftbeat/record': '{"version":1}' } },
    });
    expect(readValue(heldBy(lease, {}))).toBe('{"version":1}');
  });

  test('stores at most 256 KiB of annotations', () => {
    const fitting = 'x'.repeat(262_144 - 'raftbeat/record'.length);
    expect(readValue(withValue(newLease('billing'), fitting))).toBe(fitting);
    expect(() => withValue(newLease('billing'), `é${fitting.slice(1)}`)).toThrow(
      expect.objectContaining({
        code: 'TOO_LARGE',
        message: expect.stringMatching(/262145 bytes.*200 schedules/),
      }),
    );
  });
});

describe('inKubernetes', () => {
  test('tells schedules to leave room for the annotations of other tools', () => {
    expect(inKubernetes('billing', { directory }).maxBytes).toBe(250 * 1_024);
  });

  test.each([false, true])(
    'the deletion contract test detects a server that recreates a deleted Lease on update (faulty server: %s)',
    async (ignoresUid) => {
      const server = fakeServer({ ignoresUid });
      const remove = () => Object.assign(server, { lease: null });
      const { run } = recordContract({ open: server.open, remove }).find(({ name }) =>
        name.includes('deletion'),
      )!;
      expect(
        await run().then(
          () => 'passed',
          () => 'failed',
        ),
      ).toBe(ignoresUid ? 'failed' : 'passed');
    },
  );

  test('swap() uses the cached Lease, but rereads the Lease before reporting a mismatch', async () => {
    const server = fakeServer();
    const [record, other] = [server.open(), server.open()];
    expect([await record.swap(null, 'a', call), await record.swap('a', 'b', call)]).toEqual([true, true]);
    expect([server.get.mock.calls.length, server.put.mock.calls.length]).toEqual([0, 2]);
    expect([await other.swap(null, 'c', call), await other.swap('b', 'c', call)]).toEqual([false, true]);
    expect([await record.swap('c', 'd', call), await other.swap('c', 'e', call)]).toEqual([true, false]);
  });

  test('when the value is unchanged but the server answers 409 Conflict, swap() tries up to five times', async () => {
    const server = fakeServer();
    server.put.mockResolvedValueOnce(reply(409));
    expect(await server.open().swap(null, 'a', call)).toBe(true);
    server.put.mockClear().mockResolvedValue(reply(409));
    await expect(server.open().swap('a', 'b', call)).rejects.toThrow('answered 409');
    expect(server.put).toHaveBeenCalledTimes(5);
  });

  test('read() obeys a Retry-After header for up to 30 s, but swap() ignores the header', async () => {
    const server = fakeServer();
    const record = server.open();
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    server.get.mockResolvedValueOnce(reply(429, { message: 'Too many requests' }, 3_600_000));
    await expect(record.read(call)).rejects.toThrow(
      'answered 429 for the Lease shop/billing: Too many requests',
    );
    now.mockReturnValue(29_999);
    await expect(record.read(call)).rejects.toThrow('asked to wait another 1 ms');
    expect(await record.swap(null, 'a', call)).toBe(true);
    now.mockReturnValue(30_000);
    expect(await record.read(call)).toBe('a');
  });

  test.each([
    [reply(401), 'STORE_FAILED', 'token is not valid'],
    [DENIED, 'STORE_FAILED', "resourceNames: ['billing', 'billing-schedules'], verbs: [get, update, create]"],
    [DENIED, 'STORE_FAILED', "{ kind: ServiceAccount, name: 'web', namespace: 'shop' }"],
    [DENIED, 'STORE_FAILED', "kind: Role, name: 'raftbeat-billing' }"],
    [reply(403, { message: 'exceeded quota' }), 'STORE_FAILED', /exceeded quota$/],
    [reply(404, { reason: 'NotFound', message: 'no namespace' }), 'STORE_FAILED', 'no namespace'],
    [reply(404), undefined, 'answered 404'],
    [reply(422, { message: 'invalid label' }), undefined, 'invalid label'],
    [reply(200, { message: '<html>' }), undefined, 'answered 200'],
    [
      reply(500, { reason: 'NotFound', message: 'no resourceVersion', metadata: {} }),
      undefined,
      'answered 500',
    ],
    [reply(500), undefined, 'no reason given'],
  ])(
    'turns a failed reply into the right error code and message (case %#)',
    async (answer, code, message) => {
      const server = fakeServer();
      server.put.mockResolvedValueOnce(answer);
      const error = await server
        .open()
        .swap(null, 'a', call)
        .catch((error) => error);
      expect(error.code).toBe(code);
      expect(error.message).toMatch(message);
    },
  );

  test('warns once about each holder that is not a raftbeat replica', async () => {
    const server = fakeServer();
    const warn = vi.fn();
    const dedicated = server.open().dedicated!(warn);
    for (const holderIdentity of ['', 'old-pod', 'old-pod', 'other-pod']) {
      const metadata = { name: 'billing', resourceVersion: `${++server.version}` };
      server.lease = { metadata, spec: { holderIdentity, leaseDurationSeconds: 3_600 } };
      await dedicated.read(call);
    }
    expect(warn.mock.calls).toEqual(
      ['old-pod', 'other-pod'].map((holder) => [
        {
          code: 'STRANGER',
          message: expect.stringMatching(`shop/billing is held by "${holder}".* 3600 s.*stop every replica`),
        },
      ]),
    );
  });

  test("does not mistake a proxy's 404 for a missing Lease", async () => {
    const server = fakeServer();
    server.get.mockResolvedValue(reply(404));
    await expect(server.open().read(call)).rejects.toThrow('answered 404');
  });

  test('the first read() checks write permission with a dry run, and retries after one denial', async () => {
    const server = fakeServer();
    const dedicated = server.open().dedicated!();
    server.put.mockResolvedValueOnce(DENIED);
    expect([await dedicated.read(call), await dedicated.read(call)]).toEqual([null, null]);
    expect(server.put).toHaveBeenCalledTimes(2);
    expect(server.lease).toBeNull();
    expect(await dedicated.swap(null, 'a', call)).toBe(true);
  });

  test('read() does not mistake an error reply with `metadata` for a Lease', async () => {
    const server = fakeServer();
    server.get.mockResolvedValue(reply(500, { kind: 'Status', reason: 'NotFound', metadata: {} }));
    await expect(server.open().read(call)).rejects.toThrow('answered 500');
  });

  test.each([
    ['6443', 6_443],
    ['', 443],
  ])('with KUBERNETES_SERVICE_PORT=%j, sends requests to port %d', async (variable, port) => {
    vi.stubEnv('KUBERNETES_SERVICE_PORT', variable);
    const connect = vi.spyOn(process.getBuiltinModule('node:tls'), 'connect').mockImplementation(() => {
      throw new Error('not sent');
    });
    await expect(inKubernetes('billing', { directory }).read(call)).rejects.toThrow('not sent');
    expect(connect.mock.lastCall?.[0]).toMatchObject({ host: '127.0.0.1', port });
  });

  test.each(['get', 'put'] as const)(
    'the first read fails within its time limit if the server keeps denying %s requests',
    async (verb) => {
      const server = fakeServer();
      server[verb].mockResolvedValue(DENIED);
      const options = { signal: AbortSignal.timeout(1_500), timeoutMs: 300 };
      await expect(server.open().dedicated!().read(options)).rejects.toMatchObject({ code: 'STORE_FAILED' });
      // A retry after 200 ms would use more than half of the time limit.
      expect(server[verb]).toHaveBeenCalledOnce();
    },
  );

  test.each([
    ['Billing', {}, /^name: /],
    ['a/../b', {}, /^name: /],
    ['billing-', {}, /^name: /],
    ['billing.V2', {}, /^name: /],
    ['a'.repeat(254), {}, /^name: /],
    [undefined, {}, /^name: /],
    ['billing', { namespace: 'a.b' }, /^namespace: /],
    ['billing', { namespace: '' }, /^namespace: /],
    ['billing', { namespace: 7 }, /^namespace: /],
    ['billing', { namespace: ['shop'] }, /^namespace: /],
    ['billing', { namespace: 'a'.repeat(64) }, /^namespace: /],
    ['billing', { nameSpace: 'shop' }, /did you mean "namespace"/],
    ['billing', { directory: 7 }, /^directory: /],
  ])('rejects an invalid name or option (name: %s, options: %j)', (name, options, message) => {
    expect(() => inKubernetes(name as never, { directory, ...options } as never)).toThrow(message);
  });

  test('accepts the shortest and the longest names that Kubernetes allows', () => {
    expect(() => inKubernetes('a', { directory, namespace: 'a' })).not.toThrow();
    expect(() => inKubernetes('a'.repeat(253), { directory, namespace: 'a'.repeat(63) })).not.toThrow();
  });

  test("looks for the service account in a pod's standard directory by default", () => {
    const readFile = vi.spyOn(process.getBuiltinModule('node:fs'), 'readFileSync').mockReturnValue('shop');
    inKubernetes('billing');
    expect(readFile).toHaveBeenCalledWith('/var/run/secrets/kubernetes.io/serviceaccount/token', 'utf8');
  });

  test.each(['token', 'ca.crt', 'namespace'])(
    "throws if the service account's %s file is missing",
    (file) => {
      rmSync(join(directory, file));
      expect(() => inKubernetes('billing.v2', { directory })).toThrow(/ENOENT.*automountServiceAccountToken/);
    },
  );

  test('throws outside a pod', () => {
    vi.stubEnv('KUBERNETES_SERVICE_HOST', undefined);
    expect(() => inKubernetes('billing', { directory })).toThrow(
      expect.objectContaining({
        code: 'BAD_OPTION',
        message: expect.stringMatching(/only in a pod.*inMemory\(\)/),
      }),
    );
  });
});

test("the Role for the schedules' Lease names no further Lease", async () => {
  fakeServer().get.mockResolvedValueOnce(DENIED);
  const record = SCHEDULES_RECORD.of(inKubernetes('billing', { directory }));
  await expect(record?.read(call)).rejects.toThrow("resourceNames: ['billing-schedules'],");
});
