import { MemoryStore, RaftNode, type RaftNodeOptions } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { expect, test } from 'vitest';
import { voterProblems } from '../../../src/runtime/gate/voters.ts';
import { decodeVotingStatus } from '../../../src/wire/voting-status.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Previous } from '../../support/previous-release.ts';
import { cleanups, raftbeat } from './kit.ts';

const leaderTimeoutMs = 2_000;
const exitCode = async (...args: string[]) => (await raftbeat(['state', ...args])).code;
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 50_000, interval: 500 });

async function start(
  options: RaftNodeOptions,
  Node = RaftNode,
  Transport: new () => HttpTransport | WebSocketTransport = HttpTransport,
): Promise<RaftNode> {
  const node = new Node({ leaderTimeoutMs, clock: runningClock(), transport: new Transport(), ...options });
  cleanups.push(() => node.stop());
  await node.start();
  return node;
}

test.each([
  ['current', 'current'],
  ['released', 'current'],
  ['current', 'released'],
])(
  '`raftbeat state --voters` detects a voter that lost its store (leader version: %s, voter version: %s)',
  async (ofLeader, ofWiped) => {
    using previous = new Previous();
    const { RaftNode: OldNode } = await previous.import<typeof import('raftbeat')>('.');
    const { HttpTransport: OldTransport } = await previous.import<typeof import('raftbeat/http')>('./http');
    const [a = '', b = '', c = ''] = await freeAddresses(3);
    const shared = { members: [a, b, { ip: c, priority: 0 }], registry: true };
    const run = (ip: string, version: string) =>
      version === 'current'
        ? start({ ...shared, ip, readmit: false })
        : start({ ...shared, ip }, OldNode, OldTransport);
    const [node, , wiped] = await Promise.all([run(a, ofLeader), run(b, ofLeader), run(c, ofWiped)]);
    await wiped.waitForLeader();
    await eventually(() => exitCode('--voters', a)).toBe(0);
    await node.publish('key', 1);

    await wiped.stop();
    await (await run(c, ofWiped)).waitForLeader();
    await eventually(() => exitCode(`${a}, ${b},${c},`)).toBe(0);
    expect(await raftbeat(['state', '--voters', a])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`${c} cannot vote`),
    });

    await node.removePeer(c);
    await node.addPeer(c);
    await eventually(() => node.promote(c)).toBeUndefined();
    await eventually(() => exitCode('--voters', a)).toBe(0);
  },
);

test('`raftbeat state --voters` fails while a voter is down or has just restarted', async () => {
  const [a = '', b = '', c = '', d = ''] = await freeAddresses(4);
  const members = [a, b, { ip: c, priority: 0 }, { ip: d, observer: true }];
  const store = new MemoryStore();
  const [, , voter] = await Promise.all([
    start({ ip: a, members }),
    start({ ip: b, members }),
    start({ ip: c, members, store }),
  ]);
  await voter.waitForLeader();
  await eventually(() => exitCode('--voters', a)).toBe(0);
  await voter.stop();
  expect([await exitCode('--voters', a), await exitCode(a), await exitCode('--local', c)]).toEqual([1, 1, 1]);
  await eventually(() => exitCode('--local', a)).toBe(0);
  await (await start({ ip: c, members, store, leaderTimeoutMs: 600_000 })).waitForLeader();
  expect(await raftbeat(['state', '--voters', a])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`${c} is in its startup wait`),
  });
});

test('`raftbeat state --voters` succeeds on a `RaftHost` cluster until one host stops', async () => {
  const members = await freeAddresses(3);
  const hosts = members.map(
    (ip) =>
      new RaftHost({ ip, members, leaderTimeoutMs, clock: runningClock(), transport: new HttpTransport() }),
  );
  cleanups.push(() => Promise.all(hosts.map((host) => host.stop())));
  await Promise.all(hosts.map((host) => host.start()));
  await Promise.all(hosts.map((host) => host.group('jobs').waitForLeader()));
  await eventually(() => exitCode('--voters', `${members[0]}`)).toBe(0);
  await hosts[2]?.stop();
  expect(await exitCode('--voters', `${members[0]}`)).toBe(1);
});

test('`raftbeat state --voters` ignores and prints the groups that an upgrade from the previous release adds and drops', async () => {
  using previous = new Previous();
  const { RaftHost: OldHost } = await previous.import<typeof import('raftbeat/host')>('./host');
  const { HttpTransport: OldTransport } = await previous.import<typeof import('raftbeat/http')>('./http');
  const members = await freeAddresses(3);
  const [a = '', b = '', c = ''] = members;
  const run = async (ip: string, groups: readonly string[], Host = RaftHost, Transport = HttpTransport) => {
    const host = new Host({
      ip,
      members,
      leaderTimeoutMs: 1_000,
      clock: runningClock(),
      transport: new Transport(),
    });
    host.on('warning', () => {});
    cleanups.push(() => host.stop());
    for (const name of groups) host.group(name);
    await host.start();
    return host;
  };
  const hosts = await Promise.all(members.map((ip) => run(ip, ['eu', 'us'], OldHost, OldTransport)));
  await eventually(() => exitCode('--voters', a)).toBe(0);
  for (const [at, ip] of [a, b].entries()) {
    await hosts[at]?.stop();
    await run(ip, ['eu', 'asia']);
    await eventually(() => raftbeat(['state', '--voters', c])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        new RegExp(
          `(?=.*group us, which is not open on ${a})(?=.*group asia, which is not open on [^\\n]*${c})`,
          's',
        ),
      ),
    });
  }
});

test('`raftbeat members --list` needs no leader, registry or secret', async () => {
  const [a = '', b = '', c = ''] = await freeAddresses(3);
  const node = await start({ ip: a, members: [a, { ip: b, priority: 0 }, { ip: c, observer: true }] });
  const { stdout } = await raftbeat(['members', a, '--list']);
  expect(
    stdout
      .trim()
      .split('\n')
      .slice(1)
      .map((row) => row.split(/ +/)),
  ).toEqual([
    [a, 'voter', '1'],
    [b, 'voter', '0'],
    [c, 'observer', '1'],
  ]);
  expect(JSON.parse((await raftbeat(['members', a, '--list', '--json'])).stdout)).toEqual({
    members: node.members,
  });
  expect(await raftbeat(['members', a, '--list', '--remove', b])).toMatchObject({ code: 2 });
});

test('`raftbeat state` names the leader of another cluster that lists a node', async () => {
  const [ip = '', other = ''] = await freeAddresses(2);
  await (await start({ ip, members: [ip] })).waitForLeader();
  await start({ ip: other, members: [other, { ip, observer: true }] });
  await eventually(() => exitCode(ip)).toBe(1);
  for (const flags of [[], ['--voters']])
    expect((await raftbeat(['state', ...flags, ip])).stderr).toMatch(
      new RegExp(`heartbeats from ${other}.* remove ${ip} from that cluster's list`),
    );
});

test('`raftbeat state --voters` does not call a node silent that says why it is stopping', async () => {
  const [a = '', b = ''] = await freeAddresses(2);
  await start({ ip: a, members: [a, b] });
  const waiting = new HttpTransport();
  cleanups.push(() => waiting.stop());
  await waiting.start(b, async () => ({ code: 'NOT_RUNNING', message: 'this node is shutting down', ip: b }));
  for (const url of [a, b]) {
    const { code, stdout, stderr } = await raftbeat(['state', '--voters', url]);
    expect(code).toBe(1);
    expect(stdout).toMatch(new RegExp(`${b} +STOPPING .* yes`));
    expect(stderr).toContain(`${b}: this node is shutting down`);
    expect(stderr).toContain(`${b} does not count as a voter until it has restarted`);
    expect(stderr).not.toContain('respond');
  }
});

const voters = (...ids: string[]) => ids.map((ip) => ({ ip, priority: 1, observer: false }));
const NODE = { ip: 'a', rejoining: false, votes: true, members: voters('a', 'b') };
const groupReport = { uptimeMs: 0, leaderTimeoutMs: 1_000, leaderless: [], isBehind: false, unopened: [] };

test.each<[string, readonly object[]]>([
  ['no member responded', []],
  ['b did not respond', [NODE]],
  ['its store is empty', [{ ...NODE, members: voters('a'), rejoining: true }]],
  [
    'no leader in 2 of its groups',
    [{ ...NODE, members: voters('a'), groups: 3, leads: 1, leaderless: 2, groupReport }],
  ],
  [
    'b does not count',
    [
      { ...NODE, leader: 'a', health: { ok: false, text: 'x', missing: [], nonVoting: ['B'] } },
      { ...NODE, ip: 'b' },
    ],
  ],
])('voterProblems() reports the problem "%s"', (problem, replies) => {
  expect(voterProblems(replies.map(decodeVotingStatus))).toEqual([expect.stringContaining(problem)]);
});

test('`raftbeat state --voters` fails for a node that does not know the members yet', async () => {
  const [ip = ''] = await freeAddresses(1);
  await start({ ip, members: [], registry: true });
  expect(await exitCode('--voters', ip)).toBe(1);
});

test('the CLI reports a usage error for an empty argument, such as an unset shell variable', async () => {
  const [ip = ''] = await freeAddresses(1);
  await (await start({ ip, members: [ip] })).waitForLeader();
  expect(await exitCode(ip, '')).toBe(2);
});

test.each([HttpTransport, WebSocketTransport])(
  'only `--strict` fails for a follower that cannot call its peers (%#)',
  async (Transport) => {
    const [a = '', b = '', c = '', nowhere = ''] = await freeAddresses(4);
    const members = [{ ip: a, priority: 9 }, { ip: b, priority: 0 }, c];
    const store = new MemoryStore();
    const [, , voter] = await Promise.all(
      [{ ip: a }, { ip: b }, { ip: c, store }].map((own) => start({ ...own, members }, RaftNode, Transport)),
    );
    await eventually(() => exitCode('--voters', '--strict', a)).toBe(0);
    await voter!.stop();
    let isBroken = true;
    const transport = new Transport({ address: (id) => (isBroken && id !== c ? nowhere : id) });
    await start({ ip: c, members, store, transport });
    await eventually(() => exitCode('--voters', a)).toBe(0);

    const stderr = expect.stringMatching(`${c} has not been able to call ${b}: .*ECONNREFUSED`);
    const plain = await raftbeat(['state', '--voters', '--json', a]);
    expect(plain).toMatchObject({ code: 0, stderr });
    expect(JSON.parse(plain.stdout)).toMatchObject({ ok: true, problems: [] });
    expect(await raftbeat(['state', '--voters', '--strict', a])).toMatchObject({ code: 1, stderr });
    expect(await exitCode('--strict', a)).toBe(2);
    isBroken = false;
    await eventually(() => exitCode('--voters', '--strict', a)).toBe(0);
  },
);
