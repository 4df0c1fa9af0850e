import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { inKubernetes, type Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { nowMs } from '../../bench/failover/watch.ts';
import { cleanups } from '../../support/cleanups.ts';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { Run } from '../../support/runs.ts';
import { ALL_VERBS } from '../../support/servers/kubernetes.ts';
import { expectFailover, Fleet } from '../replicas/fleet.ts';
import { describeOnKubernetes } from './cluster.ts';
import { connected, newReplica } from './suite.ts';

const LONG_TIMEOUT = 5_000;

describeOnKubernetes('replicas on a Kubernetes API server', ({ cluster, account }) => {
  const newName = () => `lease-${crypto.randomUUID()}`;
  const bareLease = (name: string) =>
    JSON.stringify({ apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: { name } });
  const holderOf = (name: string) =>
    cluster().kubectl(`get lease ${name} -o jsonpath={.spec.holderIdentity}`);
  const replicaOn = (name: string, url = account().url, timeoutMs?: number) =>
    newReplica(connected(url).open(name), timeoutMs);

  /** Asserts that a leader keeps its lease during `disturb`, and for a whole timeout afterwards. */
  async function expectSameTerm(leader: Replica, disturb: () => Promise<unknown>): Promise<void> {
    const { signal } = await leader.elect();
    await disturb();
    await new Promise<void>((resolve) => runningClock().setTimer(resolve, leader.metrics().leaderTimeoutMs));
    expect(signal.aborted).toBe(false);
  }

  test('kubectl shows the leader, even after the Lease is replaced and the server restarts', async () => {
    await using fleet = new Fleet(account().url);
    const { name } = fleet.settings;
    const pids = await fleet.start(3);
    const expectNamed = async (pid: number) =>
      expect(await cluster().kubectl(`get lease ${name}`)).toMatch(new RegExp(` ${pid}_[\\da-f]{8} `));
    await expectNamed((await fleet.nextLeader()).pid);
    const replacedAt = nowMs();
    // kubectl deletes the Lease and then creates it, but a replica may create it first.
    await cluster()
      .kubectl('replace --force -f -', bareLease(name))
      .catch((error: Error) => expect(error.message).toContain('already exists'));
    await expectNamed(await expectFailover(fleet, replacedAt));
    await cluster().restart();
    const readyAt = nowMs();
    let { pid: leader } = await fleet.find('leading', ({ at }) => at > readyAt);
    await expectNamed(leader);
    // Stop each leader in turn, to show that every process still takes part in the election.
    for (const _ of pids.slice(1)) {
      const stoppedAt = nowMs();
      await fleet.signal([leader], 'SIGTERM');
      leader = await expectFailover(fleet, stoppedAt);
    }
    await fleet.signal([leader], 'SIGTERM');
    expect(await holderOf(name)).toBe('');
  });

  test('after `kubectl label` or `kubectl apply` on the Lease, the leader is unchanged and the labels are preserved', async () => {
    const name = newName();
    await cluster().kubectl('apply -f -', bareLease(name));
    await expectSameTerm(replicaOn(name), async () => {
      for (let edit = 0; edit < 10; edit++)
        await cluster().kubectl(`label lease ${name} --overwrite edit=${edit}`);
      await cluster().kubectl('apply -f -', bareLease(name));
      await cluster().kubectl('apply --server-side -f -', bareLease(name));
    });
    expect(await cluster().kubectl(`get lease ${name} --show-labels`)).toContain('edit=9');
  });

  test('the leader keeps leadership when its service account token is rotated and the old token is revoked', async () => {
    const own = await cluster().account();
    const revoke = await cluster().rotateToken(own);
    const old = readFileSync(join(own.directory, 'token'), 'utf8');
    await expectSameTerm(replicaOn(newName(), own.url), async () => {
      await cluster().rotateToken(own);
      await revoke();
      // The server caches a valid token for ten seconds.
      const useOldToken = () => cluster().kubectl(`--token=${old} auth whoami`).catch(String);
      await expect.poll(useOldToken, { interval: 1_000 }).toMatch(/Unauthorized|logged in/);
    });
  });

  test('the leader keeps leadership while the API server replies with HTTP 429 for 2 s', async () => {
    const own = await cluster().account();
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
    await cluster().kubectl('apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const leader = replicaOn(newName(), own.url, LONG_TIMEOUT);
    await expectSameTerm(leader, async () => {
      // The account's API priority level allows one request at a time, and an unfinished upload occupies that
      // slot. Start two uploads, because the server rejects the first upload if a lease renewal is using the
      // slot.
      const [token, ca] = ['token', 'ca.crt'].map((file) => readFileSync(join(own.directory, file), 'utf8'));
      const url = `https://127.0.0.1:${cluster().port}/apis/coordination.k8s.io/v1/namespaces/default/leases/slow`;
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
    ['all', []],
    ['get', ['update', 'create']],
    ['update', ['get', 'create']],
    ['create', ['get', 'update']],
  ])(
    'if the service account lacks permissions (%s), the error from start() includes a Role manifest that fixes the problem',
    async (missing, verbs) => {
      const name = newName();
      if (missing !== 'create') await replicaOn(name).elect();
      const replica = replicaOn(name, (await cluster().account(verbs, name)).url);
      const error = await replica.start().catch((error) => error);
      expect(error).toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringContaining('Apply this Role:'),
      });
      await cluster().kubectl('apply -f -', error.message.split('Apply this Role:\n')[1]);
      await replica.start();
      await replica.waitForLeader();
      expect(replica.warnings).toEqual([]);
    },
  );

  test('a replica does not need the create permission if the Lease exists', async () => {
    const name = newName();
    await cluster().kubectl('apply -f -', bareLease(name));
    const replica = replicaOn(name, (await cluster().account(['get', 'update'], name)).url);
    expect((await replica.elect()).signal.aborted).toBe(false);
  });

  test('start() fails if the namespace does not exist', async () => {
    const own = await cluster().account([]);
    await cluster().kubectl(
      `create clusterrolebinding ${own.name} --clusterrole=cluster-admin --serviceaccount=default:${own.name}`,
    );
    connected(own.url).open('billing');
    const replica = newReplica(inKubernetes('billing', { directory: own.directory, namespace: 'missing' }));
    await expect(replica.start()).rejects.toThrow('namespaces "missing" not found');
  });

  test('a replica loses leadership when its permissions are revoked, and regains leadership when they are restored', async () => {
    const own = await cluster().account();
    const replica = replicaOn(newName(), own.url);
    const { fencingToken } = await replica.elect();
    await cluster().kubectl(`delete role,rolebinding ${own.name}`);
    await expect.poll(() => replica.metrics().health.text).toMatch(/no leader.*403.*kind: Role/s);
    expect(replica.isLeader()).toBe(false);
    await cluster().grant(own, ALL_VERBS);
    expect((await replica.elect()).fencingToken).toBeGreaterThan(fencingToken);
  });

  test('a client-go leader elector waits while a raftbeat replica holds the Lease, and vice versa', async () => {
    const name = newName();
    // The scheduler measures the replica's lease in real time.
    const replica = replicaOn(name, account().url, STEADY_TIMEOUT_MS);
    const longerThanEitherLeaseMs = 1.5 * STEADY_TIMEOUT_MS;
    const first = await replica.elect();
    const args = `--kubeconfig=${cluster().config} --secure-port=0 --leader-elect-resource-name=${name} --leader-elect-resource-namespace=default --leader-elect-lease-duration=6s --leader-elect-renew-deadline=4s --leader-elect-retry-period=500ms`;
    const scheduler = new Run(
      args.split(' '),
      {},
      cluster().directory,
      join(cluster().bin, 'kube-scheduler'),
    );
    cleanups.push(() => scheduler[Symbol.asyncDispose]());
    const acquired = /successfully acquired lease/i;
    await scheduler.says(/attempting to acquire/i);
    await delay(longerThanEitherLeaseMs);
    expect([first.signal.aborted, acquired.test(scheduler.output)]).toEqual([false, false]);

    await replica.resign();
    await scheduler.says(acquired);
    const holder = await holderOf(name);
    await delay(longerThanEitherLeaseMs);
    expect([replica.leader?.ip, replica.metrics().electionsWon]).toEqual([holder, 1]);

    const killedAt = nowMs();
    scheduler.signal('SIGKILL');
    expect((await replica.elect()).fencingToken).toBeGreaterThan(first.fencingToken);
    // The replica must wait for the scheduler's lease to expire. That takes 6 s, minus the time since the
    // scheduler's last renewal.
    expect(nowMs() - killedAt).toBeGreaterThan(5_000);
  });

  test('the state of 200 schedules fits in a Lease, and oversized state causes a clear error', async () => {
    const replica = replicaOn(newName(), account().url, LONG_TIMEOUT);
    const record = connected(account().url).open(newName());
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
