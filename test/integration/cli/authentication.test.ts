// The command as an operator runs it, with NODE_ENV unset.
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';
import { listening } from '../../support/transports/http.ts';
import { BIN, cleanups, cluster, raftbeat, SECRET } from './kit.ts';

const DEPLOYED = { NODE_ENV: undefined };
const WITH_SECRET = { ...DEPLOYED, RAFTBEAT_SECRET: SECRET };

function pathOf(name: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'raftbeat-authentication-'));
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
  return join(folder, name);
}

function fileWith(text: string): string {
  const path = pathOf('file');
  writeFileSync(path, text);
  return path;
}

/** Starts three nodes that share their applications' servers, and returns the leader's address. */
async function sharedCluster(): Promise<string> {
  const servers = [createServer(), createServer(), createServer()];
  const members = await Promise.all(servers.map(listening));
  const shared = { members, leaderTimeoutMs: 2_000, clock: runningClock() };
  const nodes = servers.map(
    (server, at) =>
      new RaftNode({ ...shared, ip: members[at]!, transport: new HttpTransport({ server, secret: SECRET }) }),
  );
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  const [leader] = await Promise.all(nodes.map((node) => node.waitForLeader()));
  return leader!.ip;
}

test('every command signs its reads of a shared server', async () => {
  const leader = await sharedCluster();
  await expect
    .poll(() => raftbeat(['state', leader, '--voters', '--strict'], WITH_SECRET))
    .toMatchObject({ code: 0 });
  const fromFile = ['--secret-file', fileWith(`${SECRET}\n`)];
  expect(await raftbeat(['state', leader, ...fromFile], DEPLOYED)).toMatchObject({ code: 0 });
  expect(await raftbeat(['members', leader, '--list', ...fromFile], DEPLOYED)).toMatchObject({ code: 0 });
  expect(await raftbeat(['schedules', leader], WITH_SECRET)).toMatchObject({ code: 0 });
  expect(await raftbeat(['resign', leader], WITH_SECRET)).toMatchObject({ code: 0 });
});

test('state says why a shared server rejects it', async () => {
  const leader = await sharedCluster();
  expect(await raftbeat(['state', leader], DEPLOYED)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('set RAFTBEAT_SECRET or pass --secret-file'),
  });
  expect(
    await raftbeat(['state', leader], { RAFTBEAT_SECRET: 'the secret of another cluster' }),
  ).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("not signed with this node's secret"),
  });
});

test("without the secret, a command that reads a node's own port exits with 2, which ends a loop", async () => {
  const { leader } = await cluster({ secret: SECRET });
  const commands = [
    ['state'],
    ['state', '--voters', '--strict'],
    ['members', '--list'],
    ['members', '--remove', 'b'],
    ['resign'],
  ];
  for (const command of commands)
    expect(await raftbeat([...command, leader.ip], DEPLOYED)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('RAFTBEAT_SECRET'),
    });
  const env = { ...DEPLOYED, RAFTBEAT_SECRET_FILE: pathOf('missing') };
  expect(await raftbeat(['state', leader.ip], env)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('RAFTBEAT_SECRET_FILE'),
  });
});

test('admin commands reach an unauthenticated cluster', async () => {
  const { leader } = await cluster({ unauthenticated: true, remoteOrders: true });
  await expect.poll(() => raftbeat(['state', leader.ip, '--voters'], DEPLOYED)).toMatchObject({ code: 0 });
  expect(await raftbeat(['resign', leader.ip], DEPLOYED)).toMatchObject({ code: 0 });
});

test('an empty --ca file is a usage error', async () => {
  const [ip] = await freeAddresses(1);
  expect(await raftbeat(['state', `https://${ip}`, '--ca', fileWith('\n')])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--ca: the file is empty'),
  });
});

test('a witness needs a real secret or --unauthenticated, before it writes anything', async () => {
  const ips = await freeAddresses(3);
  const data = pathOf('witness');
  const args = ['witness', ips[0]!, '--members', ips.join(), '--data', data];
  expect(await raftbeat(args, DEPLOYED)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/RAFTBEAT_SECRET.*--unauthenticated.*NODE_ENV=development/),
  });
  expect(await raftbeat(args, { ...DEPLOYED, RAFTBEAT_SECRET: '$(openssl rand -hex 32)' })).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('so anyone can guess it'),
  });
  expect(await raftbeat([...args.slice(0, -1), 'witness-data'], DEPLOYED)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(
      /RAFTBEAT_SECRET.*--data must be an absolute path outside the release folder/,
    ),
  });
  expect(existsSync(data)).toBe(false);
  await using voter = new Run([BIN, ...args, '--unauthenticated'], DEPLOYED);
  await voter.says(/votes as a witness/);
});
