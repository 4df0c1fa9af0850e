// Checks statements of docs/kubernetes.md with replicas and schedules on virtual time, and a fake API server.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RaftWarning } from 'raftbeat';
import { inKubernetes, Replica } from 'raftbeat/replicas';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { type ApiReply, LeaseApi } from '../../../src/replicas/kubernetes/api.ts';
import type { Lease } from '../../../src/replicas/kubernetes/lease.ts';
import { cleanups } from '../../support/cleanups.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { World } from '../../support/virtual/time.ts';

const reply = (status: number, body: object = {}): ApiReply => ({ status, body, retryAfterMs: 0 });
const denied = (verb: string) =>
  reply(403, { message: `User "system:serviceaccount:shop:web" cannot ${verb} resource "leases"` });
const ENDS_WITH_ROLE =
  /kind: Role\n.*verbs: \[get, update, create\].*kind: RoleBinding\n.*name: 'web', namespace: 'shop' }\s*$/s;
const TIMEOUT = 15_000;
/** The heartbeats in two election timeouts. */
const HEARTBEATS = 10;

let directory: string;
let remove: () => unknown;
beforeAll(async () => {
  [directory, remove] = await makeDirectory();
  for (const file of ['token', 'ca.crt', 'namespace']) writeFileSync(join(directory, file), 'shop');
});
afterAll(() => remove());

/** One Lease in memory, with the API server's rules for updates and permissions. */
class FakeCluster {
  readonly world = new World();
  lease: Lease | null = null;
  verbs = ['get', 'update', 'create'];
  isDown = false;
  readonly requests: string[] = [];
  #version = 0;

  constructor() {
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
    cleanups.push(vi.unstubAllEnvs);
    vi.spyOn(LeaseApi.prototype, 'get').mockImplementation(
      async () =>
        this.#refuse('get') ?? (this.lease ? reply(200, this.lease) : reply(404, { reason: 'NotFound' })),
    );
    vi.spyOn(LeaseApi.prototype, 'put').mockImplementation(
      async (lease, _, options) => this.#refuse('update') ?? this.#put(lease as Lease, options?.isDryRun),
    );
  }

  record() {
    return inKubernetes('billing', { directory });
  }

  /** Stores a new version of the Lease, as `kubectl replace` does. */
  replace({ metadata, spec }: { metadata?: object; spec?: object | undefined }): Lease {
    const resourceVersion = `${++this.#version}`;
    this.lease = {
      metadata: { ...metadata, name: 'billing', uid: 'u', resourceVersion },
      ...(spec && { spec }),
    };
    return this.lease;
  }

  edit(metadata: object): void {
    this.replace({ ...this.lease, metadata: { ...this.lease?.metadata, ...metadata } });
  }

  async start(label = 'pod-1', leaderTimeoutMs = TIMEOUT) {
    const replica = new Replica({ record: this.record(), label, clock: this.world.host(), leaderTimeoutMs });
    const warnings: RaftWarning['code'][] = [];
    replica.on('warning', ({ code }) => warnings.push(code));
    await this.world.settle(replica.start(), 0);
    return Object.assign(replica, { warnings });
  }

  async elect() {
    const leader = await this.start();
    expect(await this.world.until(() => leader.isLeader(), 2 * TIMEOUT)).toBe(true);
    return { leader, token: leader.fencingToken! };
  }

  #refuse(verb: string): ApiReply | null {
    this.requests.push(verb);
    if (this.isDown) return reply(503);
    return this.verbs.includes(verb) ? null : denied(verb);
  }

  #put(lease: Lease, isDryRun = false): ApiReply {
    if (this.lease === null && !this.verbs.includes('create')) return denied('create');
    if (lease.metadata.resourceVersion !== this.lease?.metadata.resourceVersion) return reply(409);
    return reply(200, isDryRun ? lease : this.replace(lease));
  }
}

describe('permissions', () => {
  test.each(['get', 'update', 'create'])(
    'without `%s`, start() rejects with a Role to apply',
    async (verb) => {
      const cluster = new FakeCluster();
      cluster.verbs = cluster.verbs.filter((other) => other !== verb);
      // Only the check at the start can show that a follower may not update the Lease.
      if (verb === 'update') cluster.replace({ spec: { holderIdentity: 'other' } });
      // A short timeout leaves no time to retry the denial, which would need the real clock.
      await expect(cluster.start('pod-1', 400)).rejects.toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringMatching(ENDS_WITH_ROLE),
      });
    },
  );

  test('without `update`, SCHEDULE_STATE_FAILED ends with the same Role', async () => {
    const [cluster, nodes] = [Object.assign(new FakeCluster(), { verbs: ['get'] }), new ScheduleCluster()];
    void nodes.add({ record: cluster.record() });
    await nodes.runTo(1.5);
    expect(nodes.errorCodes[0]).toBe('SCHEDULE_STATE_FAILED');
    expect(nodes.errorMessages[0]).toMatch(ENDS_WITH_ROLE);
  });

  test('`create` is not needed if the Lease exists', async () => {
    const cluster = Object.assign(new FakeCluster(), { verbs: ['get', 'update'] });
    cluster.replace({});
    await cluster.elect();
    expect(cluster.lease?.spec?.holderIdentity).toMatch(/^pod-1_\w+$/);
  });
});

test.each([
  ['the permissions are revoked', { verbs: [] }],
  ['the control plane is down', { isDown: true }],
])('if %s, the leader rides out 7 s, but not a whole timeout, and is elected again', async (_, fault) => {
  const cluster = new FakeCluster();
  const { leader, token } = await cluster.elect();
  const tokenAfterOutage = async (ms: number) => {
    const { verbs } = cluster;
    Object.assign(cluster, fault);
    await cluster.world.advance(ms);
    const { fencingToken } = leader;
    Object.assign(cluster, { verbs, isDown: false });
    await cluster.world.advance(2 * TIMEOUT);
    return [fencingToken, leader.fencingToken];
  };
  expect(await tokenAfterOutage(7_000)).toEqual([token, token]);
  expect(await tokenAfterOutage(TIMEOUT)).toEqual([null, expect.toSatisfy((next) => next > token)]);
});

test('the leader and a follower each send one request per heartbeat', async () => {
  const cluster = new FakeCluster();
  await cluster.elect();
  await cluster.start('pod-2');
  await cluster.world.advance(TIMEOUT);
  cluster.requests.length = 0;
  await cluster.world.advance(2 * TIMEOUT);
  expect(cluster.requests.toSorted()).toEqual([
    ...Array(HEARTBEATS).fill('get'),
    ...Array(HEARTBEATS).fill('update'),
  ]);
});

test('editing labels and annotations keeps the term, and the leader keeps the edits', async () => {
  const cluster = new FakeCluster();
  const { leader, token } = await cluster.elect();
  const annotations = { ...cluster.lease?.metadata.annotations, owner: 'ops' };
  cluster.edit({ labels: { team: 'a' }, annotations });
  await cluster.world.advance(2 * TIMEOUT);
  expect([leader.fencingToken, leader.warnings]).toEqual([token, []]);
  expect(cluster.lease?.metadata).toMatchObject({ labels: { team: 'a' }, annotations: { owner: 'ops' } });
});

test('replacing the Lease with an empty one ends the term', async () => {
  const cluster = new FakeCluster();
  const { leader, token } = await cluster.elect();
  cluster.replace({});
  await cluster.world.advance(TIMEOUT / 2);
  expect(leader.isLeader()).toBe(false);
  await cluster.world.advance(2 * TIMEOUT);
  expect(leader.fencingToken).toBeGreaterThan(token);
});

test("a replica waits until another program's Lease, labels included, is unchanged for its duration", async () => {
  const cluster = new FakeCluster();
  cluster.replace({ spec: { holderIdentity: 'client-go', leaseDurationSeconds: 40 } });
  const replica = await cluster.start();
  await cluster.world.advance(30_000);
  cluster.edit({ labels: { team: 'a' } });
  expect(await cluster.world.until(() => replica.isLeader(), 39_999)).toBe(false);
  expect(await cluster.world.until(() => replica.isLeader(), TIMEOUT)).toBe(true);
  expect(replica.warnings).toEqual(['STRANGER']);
});

test("schedules fail with SCHEDULE_STATE_FAILED if their state exceeds the Lease's annotations", async () => {
  const [cluster, nodes] = [new FakeCluster(), new ScheduleCluster()];
  cluster.edit({ annotations: { other: 'x'.repeat(256 * 1_024 - 50) } });
  void nodes.add({ record: cluster.record(), cron: '22 * * * * *' });
  await nodes.runTo(2.5);
  expect([nodes.ticks(), nodes.errorCodes[0]]).toEqual([[], 'SCHEDULE_STATE_FAILED']);
  expect(nodes.errorMessages[0]).toContain('at most 200 schedules');
});
