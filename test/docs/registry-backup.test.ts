// Runs the recipe that backs up and restores the registry, on three nodes in this process.
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryNetwork, MemoryStore, RaftNode } from 'raftbeat';
import { assert, expect, test } from 'vitest';
import { backUp, restore } from '../../examples/recipes/registry-backup.ts';
import { runningClock } from '../support/patient-clock.ts';

async function startCluster() {
  const network = new MemoryNetwork();
  const members = ['a', 'b', 'c'];
  const clock = runningClock();
  const holds = new Map<string, Promise<void>>();
  const nodes = members.map((ip) => {
    const transport = network.transport();
    const start = transport.start.bind(transport);
    transport.start = (local, receive) =>
      start(local, async (request, from) => {
        await holds.get(ip);
        return receive(request, from);
      });
    return new RaftNode({ ip, members, clock, registry: true, transport, store: new MemoryStore() });
  });
  await Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  const leader = nodes.find((node) => node.isLeader());
  const follower = nodes.find((node) => node !== leader);
  assert(leader && follower);
  const stop = async () => void (await Promise.all(nodes.map((node) => node.stop())));
  return { leader, follower, holds, [Symbol.asyncDispose]: stop };
}

const dataOf = (node: RaftNode) => node.keys().map((key) => [key, node.getDatum(key)?.value]);

test("a new cluster gets every acknowledged write from a lagging follower's backup, but no schedule's state", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'raftbeat-backup-'));
  const path = join(directory.path, 'registry.json');
  await using lost = await startCluster();
  const { promise: hold, resolve: release } = Promise.withResolvers<void>();
  lost.holds.set(lost.follower.ip, hold);
  // The follower receives nothing until just after its own write has been acknowledged.
  const publish = lost.follower.publish.bind(lost.follower);
  lost.follower.publish = (...args) => publish(...args).finally(() => setImmediate(release));
  await lost.leader.publish('raftbeat/schedules/report', {});
  await lost.leader.publish('config/empty', null);
  await lost.leader.publish('config/limit', { max: 10 });
  await backUp(lost.follower, path);

  await using fresh = await startCluster();
  await fresh.leader.publish('config/limit', 'overwritten');
  await fresh.leader.publish('other', 'kept');
  await restore(fresh.follower, path);
  expect(dataOf(fresh.leader)).toEqual([
    ['config/empty', null],
    ['config/limit', { max: 10 }],
    ['other', 'kept'],
  ]);
});
