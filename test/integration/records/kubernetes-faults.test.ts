import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { inKubernetes, type Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nowMs } from '../../bench/failover/watch.js';
import { cleanups } from '../../support/cleanups.js';
import { Run } from '../../support/runs.js';
import { type Account, ALL_VERBS, findKubernetes, Kubernetes } from '../../support/servers/kubernetes.js';
import { expectFailover, Fleet, TIMEOUT } from '../replicas/fleet.js';
import { FaultyProxy } from '../replicas/proxy.js';
import { connected, newReplica } from './suite.js';

const bin = await findKubernetes();
const LONG_TIMEOUT = 5_000;

describe.skipIf(bin === null)('replicas on a Kubernetes API server', () => {
  let cluster: Kubernetes;
  let account: Account;
  beforeAll(async () => {
    cluster = await Kubernetes.start(bin!);
    account = await cluster.account();
  });
  afterAll(() => cluster.end());

  const newName = () => `lease-${crypto.randomUUID()}`;
  const bareLease = (name: string) =>
    JSON.stringify({ apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: { name } });
  const holderOf = (name: string) => cluster.kubectl(`get lease ${name} -o jsonpath={.spec.holderIdentity}`);
  const replicaOn = (name: string, url = account.url, timeoutMs = TIMEOUT) =>
    newReplica(connected(url).open(name), timeoutMs);

  /** Requires that a leader keeps its lease through `disturb`, and for a whole timeout afterwards. */
  async function expectSameTerm(leader: Replica, disturb: () => Promise<unknown>): Promise<void> {
    const { signal } = await leader.elect();
    await disturb();
    await delay(leader.metrics().leaderTimeoutMs);
    expect(signal.aborted).toBe(false);
  }

  test('kubectl names the leader, also after the Lease is replaced and the server restarts', async () => {
    await using fleet = new Fleet(account.url);
    const { name } = fleet.settings;
    const pids = await fleet.start(3);
    const expectNamed = async (pid: number) =>
      expect(await cluster.kubectl(`get lease ${name}`)).toMatch(new RegExp(` ${pid}_[\\da-f]{8} `));
    await expectNamed((await fleet.nextLeader()).pid);
    const replacedAt = nowMs();
    await cluster.kubectl('replace --force -f -', bareLease(name));
    await expectNamed(await expectFailover(fleet, replacedAt));
    await cluster.restart();
    const readyAt = nowMs();
    let { pid: leader } = await fleet.find('leading', ({ at }) => at > readyAt);
    await expectNamed(leader);
    // Every process is still competing.
    for (const _ of pids.slice(1)) {
      const stoppedAt = nowMs();
      await fleet.signal([leader], 'SIGTERM');
      leader = await expectFailover(fleet, stoppedAt);
    }
    await fleet.signal([leader], 'SIGTERM');
    expect(await holderOf(name)).toBe('');
  });

  test('label edits and reapplying a bare Lease keep the term, and the labels', async () => {
    const name = newName();
    await cluster.kubectl('apply -f -', bareLease(name));
    await expectSameTerm(replicaOn(name), async () => {
      for (let edit = 0; edit < 10; edit++)
        await cluster.kubectl(`label lease ${name} --overwrite edit=${edit}`);
      await cluster.kubectl('apply -f -', bareLease(name));
      await cluster.kubectl('apply --server-side -f -', bareLease(name));
    });
    expect(await cluster.kubectl(`get lease ${name} --show-labels`)).toContain('edit=9');
  });

  test('the leader keeps its term while its token is rotated and the old one revoked', async () => {
    const own = await cluster.account();
    const revoke = await cluster.rotateToken(own);
    const old = readFileSync(join(own.directory, 'token'), 'utf8');
    await expectSameTerm(replicaOn(newName(), own.url), async () => {
      await cluster.rotateToken(own);
      await revoke();
      // The server caches a valid token for ten seconds.
      const useOldToken = () => cluster.kubectl(`--token=${old} auth whoami`).catch(String);
      await expect.poll(useOldToken, { interval: 1_000 }).toMatch(/Unauthorized|logged in/);
    });
  });

  test('the leader keeps its term when its connection goes silent', async () => {
    using proxy = await FaultyProxy.start(cluster.port);
    const leader = replicaOn(
      newName(),
      account.url.replace(`:${cluster.port}`, `:${proxy.port}`),
      LONG_TIMEOUT,
    );
    await expectSameTerm(leader, async () => proxy.silence());
    expect(leader.warnings).toEqual([expect.stringMatching(/^RECORD_UNAVAILABLE: .*no response/)]);
    await leader.stop();
  });

  test('the leader keeps its term through 2 s of 429 replies', async () => {
    const own = await cluster.account();
    const type = { apiVersion: 'flowcontrol.apiserver.k8s.io/v1', metadata: { name: own.name } };
    const limited = {
      nominalConcurrencyShares: 0,
      borrowingLimitPercent: 0,
      limitResponse: { type: 'Reject' },
    };
    const rule = {
      subjects: [{ kind: 'ServiceAccount', serviceAccount: { name: own.name, namespace: 'default' } }],
      resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] }],
    };
    const spec = { priorityLevelConfiguration: { name: own.name }, matchingPrecedence: 10, rules: [rule] };
    const items = [
      { ...type, kind: 'PriorityLevelConfiguration', spec: { type: 'Limited', limited } },
      { ...type, kind: 'FlowSchema', spec },
    ];
    await cluster.kubectl('apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const leader = replicaOn(newName(), own.url, LONG_TIMEOUT);
    await expectSameTerm(leader, async () => {
      // Unfinished uploads occupy the priority level's only seat. The first may itself be rejected, if it meets a renewal.
      const [token, ca] = ['token', 'ca.crt'].map((file) => readFileSync(join(own.directory, file), 'utf8'));
      const url = `https://127.0.0.1:${cluster.port}/apis/coordination.k8s.io/v1/namespaces/default/leases/slow`;
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const uploads = [];
      for (const _ of [1, 2]) {
        uploads.push(request(url, { method: 'PUT', ca, headers, agent: false }).on('error', () => {}));
        uploads.at(-1)!.write('{');
        await delay(200);
      }
      await delay(1_600);
      for (const upload of uploads) upload.destroy();
    });
    expect(leader.warnings).toEqual([expect.stringMatching(/^RECORD_UNAVAILABLE: .*answered 429/)]);
  });

  test.each([
    ['any permission', []],
    ['get', ['update', 'create']],
    ['update', ['get', 'create']],
    ['create', ['get', 'update']],
  ])('without %s, start() fails with a Role that fixes it', async (missing, verbs) => {
    const name = newName();
    if (missing !== 'create') await replicaOn(name).elect();
    const replica = replicaOn(name, (await cluster.account(verbs, name)).url);
    const error = await replica.start().catch((error) => error);
    expect(error).toMatchObject({
      code: 'STORE_FAILED',
      message: expect.stringContaining('Apply this Role:'),
    });
    await cluster.kubectl('apply -f -', error.message.split('Apply this Role:\n')[1]);
    await replica.start();
    await replica.waitForLeader();
    expect(replica.warnings).toEqual([]);
  });

  test('an existing Lease needs no permission to create it', async () => {
    const name = newName();
    await cluster.kubectl('apply -f -', bareLease(name));
    const replica = replicaOn(name, (await cluster.account(['get', 'update'], name)).url);
    expect((await replica.elect()).signal.aborted).toBe(false);
  });

  test('a missing namespace fails start()', async () => {
    const own = await cluster.account([]);
    await cluster.kubectl(
      `create clusterrolebinding ${own.name} --clusterrole=cluster-admin --serviceaccount=default:${own.name}`,
    );
    connected(own.url).open('billing');
    const replica = newReplica(inKubernetes('billing', { directory: own.directory, namespace: 'missing' }));
    await expect(replica.start()).rejects.toThrow('namespaces "missing" not found');
  });

  test('revoking the permissions ends leadership, and restoring them resumes it', async () => {
    const own = await cluster.account();
    const replica = replicaOn(newName(), own.url);
    const { fencingToken } = await replica.elect();
    await cluster.kubectl(`delete role,rolebinding ${own.name}`);
    await expect.poll(() => replica.metrics().health.text).toMatch(/no leader.*403.*kind: Role/s);
    expect(replica.isLeader()).toBe(false);
    await cluster.grant(own, ALL_VERBS);
    expect((await replica.elect()).fencingToken).toBeGreaterThan(fencingToken);
  });

  test('a client-go elector and a replica wait for each other', async () => {
    const name = newName();
    const replica = replicaOn(name);
    const first = await replica.elect();
    const args = `--kubeconfig=${cluster.config} --secure-port=0 --leader-elect-resource-name=${name} --leader-elect-resource-namespace=default --leader-elect-lease-duration=6s --leader-elect-renew-deadline=4s --leader-elect-retry-period=500ms`;
    const scheduler = new Run(args.split(' '), {}, cluster.directory, join(cluster.bin, 'kube-scheduler'));
    cleanups.push(() => scheduler[Symbol.asyncDispose]());
    const acquired = /successfully acquired lease/i;
    await scheduler.says(/attempting to acquire/i);
    await delay(3 * TIMEOUT);
    expect([first.signal.aborted, acquired.test(scheduler.output)]).toEqual([false, false]);

    await replica.resign();
    await scheduler.says(acquired);
    const holder = await holderOf(name);
    await delay(3 * TIMEOUT);
    expect([replica.leader?.ip, replica.metrics().electionsWon]).toEqual([holder, 1]);

    scheduler.signal('SIGKILL');
    const killedAt = nowMs();
    expect((await replica.elect()).fencingToken).toBeGreaterThan(first.fencingToken);
    // Its lease of 6 s, less the time since its last renewal.
    expect(nowMs() - killedAt).toBeGreaterThan(5_000);
  });

  test('200 schedules fit into a second Lease, and too many get a clear error', async () => {
    const replica = replicaOn(newName(), account.url, LONG_TIMEOUT);
    const record = connected(account.url).open(newName());
    const [errors, ran] = [[] as string[], new Set<string>()];
    replica.on('error', ({ code, message }) => errors.push(`${code}: ${message}`));
    await replica.elect();
    const add = (count: number) => {
      for (let at = 0; at < count; at++) {
        const name = `report-${crypto.randomUUID()}`;
        void schedule(replica, { name, cron: '*/2 * * * * *', record }, () => ran.add(name));
      }
    };
    add(200);
    await expect
      .poll(() => replica.metrics().schedules?.every(({ lastSuccessAtMs }) => lastSuccessAtMs))
      .toBe(true);
    expect([ran.size, errors]).toEqual([200, []]);
    add(800);
    await expect
      .poll(() => errors[0])
      .toMatch(/^SCHEDULE_STATE_FAILED: .*Kubernetes allows 262144.*at most 200/);
  });
});
