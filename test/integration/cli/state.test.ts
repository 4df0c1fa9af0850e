import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { MemoryGroupStore, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups, cluster, raftbeat } from './kit.ts';

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../support/fixtures/tls/${name}`, import.meta.url));

/** Starts a single-node cluster for this test. */
async function single(options: HttpTransportOptions = {}): Promise<string> {
  const [ip = ''] = await freeAddresses(1);
  const node = new RaftNode({
    ip,
    transport: new HttpTransport(options),
    registry: true,
    clock: runningClock(),
  });
  cleanups.push(() => node.stop());
  await node.start();
  await node.waitForLeader();
  return ip;
}

/** Starts a plain HTTP server for this test. */
async function server(answer: Parameters<typeof createServer>[1]): Promise<string> {
  const server = createServer(answer).listen(0, '127.0.0.1');
  cleanups.push(
    () => server.closeAllConnections(),
    () => server.close(),
  );
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('`raftbeat state` discovers all members from one URL, and exits with 0 when they agree', async () => {
  const { members, leader, nodes } = await cluster();
  const { code, stdout, stderr } = await raftbeat(['state', members[0] ?? '']);
  expect([code, stderr]).toEqual([0, '']);
  const [head, ...rows] = stdout.trim().split('\n');
  expect(head?.split(/ {2,}/)).toEqual([
    ...['peer', 'role', 'term', 'leader', 'lease left', 'revision', 'reachable'],
  ]);
  expect(rows).toHaveLength(4);
  for (const [at, node] of nodes.entries())
    expect(rows[at]?.split(/ {2,}/)).toEqual([
      node.ip,
      node.state,
      `${leader.term}`,
      leader.ip,
      node === leader ? expect.stringMatching(/^\d+ ms$/) : '-',
      '-',
      'yes',
    ]);
  expect(rows[3]).toMatch(new RegExp(`^${leader.ip} is the leader.*3 of 3 .*tolerates 1 more`));
});

test('when a node is unreachable, `raftbeat state` prints the cause and exits with 1', async () => {
  const { leader, followers } = await cluster();
  await followers[0].stop();
  await expect.poll(() => leader.metrics().health.ok, { timeout: 60_000 }).toBe(false);
  const { code, stdout, stderr } = await raftbeat(['state', followers[1].ip]);
  expect(code).toBe(1);
  expect(stdout).toMatch(
    new RegExp(
      `^${leader.ip} is the leader. ${followers[0].ip} has not responded since .*tolerates no more`,
      'm',
    ),
  );
  expect(stdout).toMatch(new RegExp(`^${followers[0].ip}( +-){5} +no$`, 'm'));
  expect(stdout).toMatch(new RegExp(`^${leader.ip} +LEADER `, 'm'));
  expect(stderr).toMatch(new RegExp(`^${followers[0].ip}: .*ECONNREFUSED.*\n$`));
});

test('`raftbeat state` exits with 1 when there is no leader', async () => {
  const { leader, followers } = await cluster();
  await Promise.all([followers[0].stop(), followers[1].stop()]);
  const lost = leader.leader === null ? null : new Promise((resolve) => leader.once('leaderLost', resolve));
  await lost;
  const { code, stdout, stderr } = await raftbeat(['state', leader.ip]);
  expect(code).toBe(1);
  expect(stderr).toContain(`${leader.ip} has no leader\n`);
  expect(stdout).toMatch(/ yes\n/);
  expect(stdout).toMatch(/No quorum: 1 of 3 .*raftbeat recover/);
});

test('`raftbeat state` exits with 1 when nodes report different leaders', async () => {
  const ips = [await single(), await single()];
  const { code, stderr } = await raftbeat(['state', ...ips]);
  expect(code).toBe(1);
  expect(stderr).toMatch(/^nodes disagree on the leader: /);
});

test('`raftbeat state --json` prints the report as JSON', async () => {
  const ip = await single();
  const [gone = ''] = await freeAddresses(1);
  const { code, stdout } = await raftbeat(['state', '--json', `http://${ip}`, gone]);
  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toEqual({
    ok: false,
    health: expect.stringContaining('only voter'),
    failuresTolerated: 0,
    leader: ip,
    term: 1,
    problems: [expect.stringContaining(gone)],
    peers: [
      {
        ...{ url: `http://${ip}`, reachable: true, ip, state: 'LEADER', term: 1, leader: ip, isLeader: true },
        ...{ rejoining: false, votes: true, revision: { term: 1, seq: 1 }, members: [ip] },
        health: {
          ok: true,
          text: expect.stringContaining('only voter'),
          failuresTolerated: 0,
          missing: [],
          nonVoting: [],
          eventLoopDelay: null,
        },
      },
      { url: gone, reachable: false, problem: expect.stringContaining('ECONNREFUSED') },
    ],
  });
});

test('`raftbeat state` sends its request to the path given in the node URL', async () => {
  const ip = await single({ path: '/deep/raft' });
  expect(await raftbeat(['state', `http://${ip}/deep/raft/`])).toMatchObject({ code: 0 });
  expect(await raftbeat(['state', `http://${ip}`])).toMatchObject({ code: 1 });
});

test('`raftbeat state` supports HTTPS and client certificates', async () => {
  const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map(pem) as [string, string, string];
  const own = { key: readFileSync(pem('server.key')), cert: readFileSync(pem('server.crt')) };
  const ip = await single({ tls: { ...own, ca: readFileSync(ca), requestCert: true } });
  const url = `https://${ip}`;
  expect(await raftbeat(['state', url, '--ca', ca, '--cert', cert, '--key', key])).toMatchObject({ code: 0 });
  expect(await raftbeat(['state', url, '--ca', ca])).toMatchObject({ code: 1 });
  expect(await raftbeat(['state', url, '--cert', cert, '--key', key])).toMatchObject({ code: 1 });
});

test.each<[string, string, Parameters<typeof createServer>[1]]>([
  [
    'a server that is not raftbeat',
    'not a raftbeat node: status 404',
    (_, res) => res.writeHead(404).end('<html>'),
  ],
  ['JSON from another application', 'reply.ip: expected', (_, res) => res.end('{"status":"ok"}')],
  ['a closed connection', 'cannot be reached', (req) => req.socket.destroy()],
])('`raftbeat state` diagnoses %s', async (_, problem, answer) => {
  const { code, stderr } = await raftbeat(['state', await server(answer)]);
  expect(code).toBe(1);
  expect(stderr).toContain(problem);
});

test('`raftbeat state` strips terminal escape sequences from replies', async () => {
  const refusal = JSON.stringify({ code: 'BUSY', message: 'one\u001b[2J\ntwo' });
  const { stdout, stderr } = await raftbeat(['state', await server((_, res) => res.end(refusal))]);
  expect(stderr).toMatch(/: one \[2J two\n$/);
  expect(stdout + stderr).not.toContain('\u001b');
});

test('`raftbeat state` gives up after --timeout', async () => {
  const { code, stderr } = await raftbeat(['state', '--timeout', '300', await server(() => {})]);
  expect(code).toBe(1);
  expect(stderr).toContain('within 300 ms');
});

test('`raftbeat state` explains that a RaftHost has no single leader', async () => {
  const [ip = ''] = await freeAddresses(1);
  const host = new RaftHost({
    ip,
    members: [ip],
    transport: new HttpTransport(),
    store: new MemoryGroupStore(),
  });
  cleanups.push(() => host.stop());
  await host.start();
  const { code, stderr } = await raftbeat(['state', ip]);
  expect([code, stderr]).toEqual([1, expect.stringContaining('RaftHost')]);
});

test('after the only voter loses its store, `raftbeat state` warns that an observer holds outdated data', async () => {
  const [voter = '', observer = ''] = await freeAddresses(2);
  const members = [voter, { ip: observer, observer: true }];
  const start = async (ip: string) => {
    const node = new RaftNode({ ip, members, transport: new HttpTransport(), registry: true }).on(
      'warning',
      () => {},
    );
    cleanups.push(() => node.stop());
    await node.start();
    return node;
  };
  const [original, watching] = await Promise.all([start(voter), start(observer)]);
  await original.elect();
  await original.publish('k', 1);
  await expect.poll(() => watching.keys()).toEqual(['k']);
  await original.stop();
  await start(voter);
  await expect
    .poll(() => raftbeat(['state', voter]))
    .toMatchObject({ code: 0, stderr: expect.stringMatching(`^${observer}: .*second cluster`) });
});
