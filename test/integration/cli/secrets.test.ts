import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryStore, RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { expect, test } from 'vitest';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';
import { send } from '../../support/transports/http.ts';
import { BIN, cleanups, raftbeat } from './kit.ts';

/** The secrets contain commas and quotes, to check that they are read verbatim. */
const OLD = 'the old secret, "verbatim"';
const NEW = 'the new secret, "verbatim"';

/** Starts a node with these secrets, and returns a function that stops it. */
type Deploy = (secret: readonly string[]) => Promise<() => Promise<unknown>>;

function witnessArgs(ip: string, members: readonly string[]): string[] {
  const data = mkdtempSync(join(tmpdir(), 'raftbeat-secrets-'));
  cleanups.push(() => rmSync(data, { recursive: true, force: true }));
  return ['witness', ip, '--members', members.join(), '--data', data];
}

function witness(ip: string, members: readonly string[]): Deploy {
  const args = witnessArgs(ip, members);
  return async (secret) => {
    const run = new Run([BIN, ...args], { RAFTBEAT_SECRETS: JSON.stringify(secret) });
    cleanups.push(() => run[Symbol.asyncDispose]());
    await run.says(/votes/);
    return () => {
      run.signal('SIGTERM');
      return run.ends();
    };
  };
}

test.each([
  ['HTTP with a witness', HttpTransport, true],
  ['WebSocket', WebSocketTransport, false],
])(
  'three rolling deploys rotate the secret without losing the quorum (transport: %s)',
  async (_, Transport, hasWitness) => {
    const ips = await freeAddresses(3);
    const members = ips.map((ip, at) => ({ ip, priority: hasWitness && at === 2 ? 0 : 1 }));
    const nodes = new Map<string, RaftNode>();
    const server = (ip: string): Deploy => {
      const store = new MemoryStore();
      return async (secret) => {
        const node = new RaftNode({
          ip,
          members,
          store,
          transport: new Transport({ secret }),
          leaderTimeoutMs: 2_000,
          clock: runningClock(),
        });
        nodes.set(ip, node);
        cleanups.push(() => node.stop());
        await node.start();
        return () => node.stop();
      };
    };
    const leader = () => [...nodes.values()].find((node) => node.isLeader())?.ip ?? '';
    const gate = (RAFTBEAT_SECRET: string) =>
      expect
        .poll(() => raftbeat(['state', '--voters', ...ips], { RAFTBEAT_SECRET }), { interval: 250 })
        .toMatchObject({ code: 0 });
    const deploys = members.map(({ ip, priority }) => (priority === 0 ? witness(ip, ips) : server(ip)));
    const stops = await Promise.all(deploys.map((deploy) => deploy([OLD])));
    await gate(OLD);

    for (const secret of [[OLD, NEW], [NEW, OLD], [NEW]]) {
      for (const [at, deploy] of deploys.entries()) {
        await stops[at]?.();
        // The other two nodes must form a quorum, even when their lists of secrets differ.
        await expect.poll(leader).not.toBe('');
        stops[at] = await deploy(secret);
        // In each deploy, every node accepts the secret that signs.
        await gate(secret[0]!);
      }
      const checks = await Promise.all(ips.map((ip) => send(ip, '/raft/is-leader')));
      expect(checks.map(({ status }) => status)).toEqual(ips.map((ip) => (ip === leader() ? 200 : 503)));
    }

    const resign = (env: NodeJS.ProcessEnv) => raftbeat(['resign', leader()], env);
    expect(await resign({ RAFTBEAT_SECRET: OLD })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('secret'),
    });
    expect(await resign({ RAFTBEAT_SECRETS: JSON.stringify([NEW, OLD]) })).toMatchObject({ code: 0 });
  },
);

test('the CLI rejects a malformed RAFTBEAT_SECRETS without printing the secrets', async () => {
  const { code, stderr } = await raftbeat(['resign', ...(await freeAddresses(1))], {
    RAFTBEAT_SECRETS: `${OLD},${NEW}`,
  });
  expect([code, stderr]).toEqual([2, expect.stringContaining('RAFTBEAT_SECRETS')]);
  expect(stderr).not.toContain('verbatim');
});

test.each(['RAFTBEAT_SECRET', 'RAFTBEAT_SECRETS'])(
  'the witness starts with a warning if %s is empty',
  async (name) => {
    const ips = await freeAddresses(3);
    await using run = new Run([BIN, ...witnessArgs(ips[0] ?? '', ips), '--preset', 'service'], {
      [name]: '',
    });
    await run.says(/votes/);
    await expect.poll(() => run.stderr).toMatch(new RegExp(`${name} is empty.*without a secret`));
  },
);
