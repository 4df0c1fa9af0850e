import { MemoryNetwork, RaftNode } from 'raftbeat';
import { Discovery, follow } from 'raftbeat/discovery';
import { RaftHost } from 'raftbeat/host';
import { expect, onTestFinished, test, vi } from 'vitest';

test('a RaftHost recognizes its own id in `members` even if the letter case differs', () => {
  const host = new RaftHost({
    ip: 'A:1',
    members: ['a:1', 'b:1'],
    transport: new MemoryNetwork().transport(),
  });
  expect(host.metrics().peers.map(({ ip }) => ip)).toEqual(['b:1']);
});

test('follow() matches discovered node ids to members case-insensitively', async () => {
  const transport = new MemoryNetwork().transport();
  const node = new RaftNode({
    ip: 'a',
    members: ['a', { ip: 'B', observer: true }],
    transport,
    registry: true,
  });
  const discovery = new Discovery({ find: async () => ['A', 'b'], refreshMs: 10 });
  const calls: string[] = [];
  for (const action of ['addPeer', 'promote', 'removePeer'] as const)
    vi.spyOn(node, action).mockImplementation(async (ip: string) => {
      calls.push(`${action} ${ip}`);
      throw new Error('try the next change');
    });
  await node.start();
  await discovery.nextLook();
  const following = follow(node, discovery, { removeAfterMs: 1 });
  onTestFinished(async () => {
    await node.stop();
    await following;
    discovery.close();
  });
  while (calls.length < 5) await discovery.nextLook();
  expect(new Set(calls)).toEqual(new Set(['promote B']));
});

test('Discovery.address() looks up node ids case-insensitively', async () => {
  const discovery = new Discovery({
    find: async () => [{ ip: 'web-1', address: '127.0.0.1:7001' }],
    refreshMs: 10,
  });
  onTestFinished(() => discovery.close());
  await discovery.nextLook();
  expect(discovery.address('WEB-1')).toBe('127.0.0.1:7001');
});
