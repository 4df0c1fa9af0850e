// Checks "Changing membership" in operations.md, without a registry or the command line.
import type { RaftHost } from 'raftbeat/host';
import { expect, test } from 'vitest';
import { A, B, C, H, L } from '../support/constants.ts';
import { Deployment } from '../support/virtual/deployment.ts';

const OLD = [A, B, C, 'd:1'];
const NEW = 'x:1';
const members = [...OLD, NEW];

test('a node is added if each restart waits until the node knows the leader', async () => {
  const cluster = new Deployment({ members: OLD }).keepStores();
  await cluster.start(OLD);
  await cluster.leader();
  await cluster.start([NEW], { members });
  for (const ip of OLD) {
    await cluster.start([ip], { members });
    await cluster.until(() => cluster.node(ip).leader !== null);
  }
  await cluster.world.advance(3 * L);
  expect(cluster.health(await cluster.leader())).toMatchObject({ ok: true, missing: [], nonVoting: [] });
});

test.for([
  { order: [...OLD, NEW], stalls: false },
  { order: [NEW, ...OLD], stalls: true },
])('groups stall only if a fifth host starts before its peers restart: %o', async ({ order, stalls }) => {
  const cluster = new Deployment({ members: OLD }, 'group').keepStores();
  const names = Array.from({ length: 20 }, (_, index) => `shard-${index}`);
  const hosts = new Map<string, RaftHost>();
  async function start(ip: string, list: readonly string[]): Promise<RaftHost> {
    await cluster.start([ip], { members: list });
    const host = cluster.node(ip) as unknown as RaftHost;
    for (const name of names) host.group(name);
    hosts.set(ip, host);
    return host;
  }
  for (const ip of OLD) await start(ip, OLD);
  await cluster.world.advance(15 * L);

  const isLed = (name: string) => [...hosts.values()].some((host) => host.group(name).isLeader());
  let stalledMs = 0;
  for (const ip of order) {
    const host = await start(ip, members);
    if (ip !== NEW) await cluster.until(() => host.metrics().leaderless === 0);
    // A slow deploy gives the hosts the time to balance their groups.
    for (let waitedMs = 0; waitedMs < 4 * L; waitedMs += H) {
      await cluster.world.advance(H);
      if (!names.every(isLed)) stalledMs += H;
    }
  }
  expect(stalledMs > L / 2, `stalled for ${stalledMs} ms`).toBe(stalls);
});
