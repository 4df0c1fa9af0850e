import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { PAUSE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';
import { cleanups, cluster, raftbeat, SECRET } from './kit.ts';

const WITH_SECRET = { RAFTBEAT_SECRET: SECRET };
/** `--timeout` also limits each request, which must not time out because of a pause. */
const SHORT_TIMEOUT = String(PAUSE_MS + 1_000);

test('`raftbeat members` can contact any member to add, promote or remove a node', async () => {
  const { leader, followers } = await cluster({ secret: SECRET }, { registry: true });
  const [ip = ''] = await freeAddresses(1);
  const transport = new HttpTransport({ secret: SECRET });
  const joiner = new RaftNode({ ip, members: [], transport, registry: true, clock: runningClock() });
  cleanups.push(() => joiner.stop());
  await joiner.start();
  const change = (...args: readonly string[]) => raftbeat(['members', followers[0].ip, ...args], WITH_SECRET);
  const memberEntry = (): unknown => leader.members.find((member) => member.ip === ip);

  expect(await change('--add', ip)).toEqual({
    code: 0,
    stdout: expect.stringMatching(`^${ip} .*observer.*promote`),
    stderr: '',
  });
  expect(memberEntry()).toMatchObject({ observer: true });
  expect((await raftbeat(['state', ip], WITH_SECRET)).stdout).toContain(' OBSERVER ');

  await until(
    async () => (await change('--promote', ip, '--json')).stdout === `{"promote":"${ip}"}\n`,
    () => 'a promotion',
  );
  expect(memberEntry()).toMatchObject({ observer: false });

  expect(await change('--remove', ip)).toMatchObject({ code: 0, stdout: expect.stringContaining('stop it') });
  expect(memberEntry()).toBeUndefined();
});

test.each([
  [
    'if the secret is wrong',
    { secret: `${SECRET}!` },
    true,
    WITH_SECRET,
    "not signed with this node's secret",
  ],
  ['if the cluster has no secret', {}, true, {}, 'remoteOrders: true'],
  ['if the cluster has no registry', { secret: SECRET }, false, WITH_SECRET, 'registry option'],
  ['if the named node is not a member', { secret: SECRET }, true, WITH_SECRET, '"nobody:1" is not a member'],
])('`raftbeat members` fails and changes nothing %s', async (_, options, registry, env, why) => {
  const { leader, members } = await cluster(options, { registry });
  const { code, stdout, stderr } = await raftbeat(['members', leader.ip, '--remove', 'nobody:1'], env);
  expect([code, stdout]).toEqual([1, '']);
  expect(stderr).toContain(why);
  expect(leader.members.map(({ ip }) => ip)).toEqual(members);
});

test('`raftbeat members --add` prints only the advice of the node if the id is not an address', async () => {
  const { leader } = await cluster({ secret: SECRET }, { registry: true });
  const [ip = ''] = await freeAddresses(1);
  expect(await raftbeat(['members', leader.ip, '--add', `http://${ip}`], WITH_SECRET)).toEqual({
    code: 1,
    stdout: '',
    stderr: expect.stringMatching(`^raftbeat: members must use host:port .*; try '${ip}'`),
  });
});

test('`raftbeat members` waits for a leader until --timeout', async () => {
  const { leader, followers } = await cluster({ secret: SECRET }, { registry: true });
  const [other, asked] = followers;
  await Promise.all([leader.stop(), other.stop()]);
  await until(
    () => asked.leader === null,
    () => 'the loss of the leader',
  );
  const change = ['members', asked.ip, '--remove', leader.ip];
  const timedOut = await raftbeat([...change, '--timeout', SHORT_TIMEOUT], WITH_SECRET);
  expect([timedOut.code, timedOut.stderr]).toEqual([1, expect.stringContaining('no leader')]);
  const done = raftbeat([...change, '--timeout', '50000'], WITH_SECRET);
  await other.start();
  expect(await done).toMatchObject({ code: 0 });
});

test('`raftbeat members --add` waits for a node that has not started yet', async () => {
  const { leader } = await cluster({ secret: SECRET }, { registry: true });
  const [ip = ''] = await freeAddresses(1);
  const joiner = new RaftNode({
    ip,
    members: [],
    transport: new HttpTransport({ secret: SECRET }),
    registry: true,
    clock: runningClock(),
  });
  cleanups.push(() => joiner.stop());
  const add = (asked: string, timeout: string) =>
    raftbeat(['members', asked, '--add', ip, '--timeout', timeout], WITH_SECRET);
  const timedOut = await Promise.all([leader.ip, ip].map((asked) => add(asked, SHORT_TIMEOUT)));
  for (const { stderr } of timedOut) expect(stderr).toContain(ip);
  const done = add(leader.ip, '50000');
  await joiner.start();
  expect(await done).toMatchObject({ code: 0 });
});

test('`raftbeat members --remove` warns if no remaining voter can become the leader', async () => {
  const ips = await freeAddresses(2);
  const members = ips.map((ip, index) => ({ ip, priority: 1 - index }));
  const nodes = ips.map(
    (ip) =>
      new RaftNode({
        ip,
        members,
        transport: new HttpTransport({ secret: SECRET }),
        registry: true,
        leaderTimeoutMs: 3_000,
        clock: runningClock(),
      }),
  );
  for (const node of nodes) cleanups.push(() => node.stop());
  await Promise.all(nodes.map((node) => node.start()));
  expect(await raftbeat(['members', ips[1]!, '--remove', ips[0]!], WITH_SECRET)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(`warning: ${ips[0]} was the last voter with a priority above 0`),
  });
});

test('`raftbeat members --add` gives the node the priority in --priority', async () => {
  const [first = '', second = ''] = await freeAddresses(2);
  const create = (ip: string, members: string[]) =>
    new RaftNode({
      ip,
      members,
      transport: new HttpTransport({ secret: SECRET }),
      registry: true,
      clock: runningClock(),
    });
  const [leader, joiner] = [create(first, [first]), create(second, [])];
  cleanups.push(() => Promise.all([leader.stop(), joiner.stop()]));
  await Promise.all([leader.elect(), joiner.start()]);
  const result = await raftbeat(['members', first, '--add', second, '--priority', '0'], WITH_SECRET);
  expect(result).toMatchObject({ code: 0, stderr: '' });
  expect(leader.members.find(({ ip }) => ip === second)?.priority).toBe(0);
});
