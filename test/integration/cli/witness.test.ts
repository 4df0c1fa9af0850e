import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../support/patience.js';
import { freeAddresses } from '../../support/ports.js';
import { Run, runExample } from '../../support/runs.js';
import { cleanups, raftbeat, SECRET } from './kit.js';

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
