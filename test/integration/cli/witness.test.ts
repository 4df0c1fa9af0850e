import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test, vi } from 'vitest';
import { PeerAgent } from '../../../src/transports/http/agent.ts';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run, runExample } from '../../support/runs.ts';
import { ask, client, rejection } from '../../support/transports/http.ts';
import { BIN, cleanups, raftbeat, SECRET } from './kit.ts';

/**
 * Prepares a cluster of two servers and a witness. Returns their addresses, the witness's arguments and a
 * data directory.
 */
async function site() {
  const folder = mkdtempSync(join(tmpdir(), 'raftbeat-witness-'));
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
  const ips = await freeAddresses(3);
  const [a = '', b = '', witness = ''] = ips;
  const args = ['witness', witness, '--members', ips.join(), '--data', join(folder, 'witness')];
  return { a, b, witness, args, folder };
}

function runWitness(args: readonly string[]): Run {
  return new Run([BIN, 'witness', ...args], { RAFTBEAT_SECRET: SECRET });
}

const toUrl = (ip: string): string => `http://${ip}/`;

test('with a witness, the cluster survives the loss of either server', async () => {
  const { a, b, witness, args, folder } = await site();
  const serverAt = async (ip: string): Promise<Run> => {
    const RAFTBEAT_MEMBERS = JSON.stringify([a, b, { ip: witness, priority: 0 }]);
    const env = {
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_MEMBERS,
      RAFTBEAT_DATA_DIR: folder,
      RAFTBEAT_TIMEOUT_MS: String(STEADY_TIMEOUT_MS),
    };
    return runExample('deployment/service.ts', [], { ...env, RAFTBEAT_SECRET: SECRET });
  };
  await using voter = new Run(['dist/cli/main.js', ...args], { RAFTBEAT_SECRET: SECRET });
  await using first = await serverAt(a);
  await using second = await serverAt(b);
  await Promise.all([first, second].map((server) => server.says(/ is now the leader/)));
  first.signal('SIGKILL');
  await first.ends();
  await second.says(new RegExp(`${b} is now the leader`));
  await using again = await serverAt(a);
  await again.says(new RegExp(`${b} is now the leader`));
  second.signal('SIGKILL');
  await again.says(new RegExp(`${a} is now the leader`));
  expect(voter.output).not.toContain(`${witness} is the leader`);
});

test.each([
  ['its members', (ips) => [ips[2], '--members', ips.map(toUrl).join()]],
  ['its own id', (ips) => [toUrl(ips[2]), '--members', ips.join()]],
  ['a JSON array', (ips) => [ips[2], '--members', JSON.stringify(ips.map((ip) => ({ ip: toUrl(ip) })))]],
] as [string, (ips: [string, string, string]) => string[]][])(
  'a witness ignores the scheme http:// in %s',
  async (_, toArguments) => {
    const { a, b, witness, folder } = await site();
    await using voter = runWitness([...toArguments([a, b, witness]), '--data', folder]);
    const members = [a, b, { ip: witness, priority: 0 }];
    const servers = [a, b].map(
      (ip) =>
        new RaftNode({
          ip,
          members,
          transport: new HttpTransport({ secret: SECRET }),
          clock: runningClock(),
        }),
    );
    cleanups.push(() => Promise.all(servers.map((server) => server.stop())));
    await Promise.all(servers.map((server) => server.start()));
    // A new cluster elects a leader only if every member takes part.
    await voter.says(/ is the leader in term/);
    expect(voter.output).not.toContain('http://');
  },
);

test("a peer reconnects if a witness has taken over another member's address", async () => {
  const { a, witness, args } = await site();
  await using voter = runWitness(args.slice(1));
  await voter.says(/votes as a witness/);
  const connected = vi.spyOn(PeerAgent.prototype, 'createConnection');
  const from = await client({ secret: SECRET, address: () => witness });
  expect(await rejection(ask(from, a))).toMatchObject({ code: 'UNAUTHORIZED' });
  expect(await ask(from, witness)).toMatchObject({ ip: witness });
  expect(connected).toHaveBeenCalledTimes(2);
});

// A and B stand for the ports of the two servers.
test.each([
  ['has no port', '127.0.0.1:A,127.0.0.1:B,localhost', 'expected host:port'],
  ['has the scheme https://', '127.0.0.1:A,https://127.0.0.1:B', 'expected host:port'],
  ['is only a scheme', '127.0.0.1:A,127.0.0.1:B,http://', 'expected host:port'],
  ['is repeated with a scheme', '127.0.0.1:A,localhost:B,http://Localhost:B', 'unique node ids'],
])('a witness does not start if a member %s', async (_, list, problem) => {
  const { a, b, witness, folder } = await site();
  const ids: Record<string, string> = { ':A': a, ':B': b };
  const members = list.replace(/:[AB]/g, (name) => ids[name]!.replace('127.0.0.1', ''));
  await using voter = runWitness([witness, '--members', members, '--data', folder]);
  expect(await voter.ends()).toBe(2);
  expect(voter.stderr).toContain(problem);
});

test('a witness whose id has a scheme still needs two servers', async () => {
  const { a, witness, folder } = await site();
  const members = [a, witness].map(toUrl).join();
  await using voter = runWitness([toUrl(witness), '--members', members, '--data', folder]);
  expect(await voter.ends()).toBe(2);
  expect(voter.stderr).toContain('at least two members besides the witness');
});

test('the error about a member hides a secret that has run into the list', async () => {
  const { a, b, witness, folder } = await site();
  await using voter = runWitness([witness, '--members', `${a},${b}RAFTBEAT_SECRET=hush`, '--data', folder]);
  expect(await voter.ends()).toBe(2);
  expect(voter.stderr).toContain('RAFTBEAT_SECRET=...');
  expect(voter.stderr).not.toContain('hush');
});

test('a witness exits with an error if the cluster has a registry', async () => {
  const { a, b, witness, args } = await site();
  const nodes = [a, b].map(
    (ip) =>
      new RaftNode({
        ip,
        members: [a, b, { ip: witness, priority: 0 }],
        transport: new HttpTransport({ secret: SECRET }),
        bootstrap: true,
        registry: true,
      }),
  );
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.start()));
  const { code, stderr } = await raftbeat(args, { RAFTBEAT_SECRET: SECRET });
  expect([code, stderr]).toEqual([1, expect.stringContaining('with a registry')]);
});
