import { RaftNode } from 'raftbeat';
import { Discovery, follow } from 'raftbeat/discovery';
import { HttpTransport } from 'raftbeat/http';
import { expect, test, vi } from 'vitest';
import { PATIENCE_MS, STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { freeAddresses } from '../../support/ports.ts';
import { cleanups, raftbeat, SECRET } from './kit.ts';

test('the command that follow() prints by default removes the dead voter', async () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  const addresses = await freeAddresses(4);
  const peers = ['a', 'b', 'c', 'x'].map((ip, at) => ({ ip, address: addresses[at] as string }));
  let found = peers.slice(0, 3);
  const discovery = new Discovery({ find: async () => found, refreshMs: 100 });
  cleanups.push(() => discovery.close());
  const address = (id: string) => peers.find(({ ip }) => ip === id)?.address ?? '';
  const start = async (ip: string, members: readonly string[]) => {
    const transport = new HttpTransport({ address, secret: SECRET });
    // follow() compares real time with the silence of a peer, so a slower clock could suppress the warning.
    const node = new RaftNode({ ip, members, transport, registry: true, leaderTimeoutMs: STEADY_TIMEOUT_MS });
    cleanups.push(() => node.stop());
    await node.start();
    void follow(node, discovery);
    return node;
  };
  const nodes = await Promise.all(['a', 'b', 'c'].map((ip) => start(ip, ['a', 'b', 'c'])));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  await nodes[0]?.stop();
  found = peers.slice(1);
  const added = await start('x', []);

  const command = await vi.waitUntil(
    () => printed.mock.calls.join().match(/`npx raftbeat (members .+?)`/)?.[1],
    PATIENCE_MS,
  );
  expect(await raftbeat(command.split(' '), { RAFTBEAT_SECRET: SECRET })).toMatchObject({ code: 0 });
  await expect.poll(() => added.members.map(({ ip }) => ip).sort()).toEqual(['b', 'c', 'x']);
});
