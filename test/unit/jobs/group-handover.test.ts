import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { delayTransferReplies, groupCluster } from '../../support/jobs/clusters.ts';
import { startCluster } from '../../support/jobs/suite.ts';
import { outcome, settle } from '../../support/promises.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';

checkHosts();

/**
 * Starts hosts whose jobs work in steps. Records each group in which two hosts run a step at the same time.
 */
async function atWork(stepMs: number) {
  const hosts = new HostCluster([A, B, C], { groups: 6 });
  const steps = new Map<string, string>();
  const together = new Set<string>();
  for (const { ip, raft, process } of hosts.sites)
    for (const group of raft.groups)
      void group.whileLeader(async ({ signal }) => {
        while (!signal.aborted) {
          if (steps.has(group.name)) together.add(group.name);
          steps.set(group.name, ip);
          await new Promise<void>((resolve) => void process.setTimer(resolve, stepMs));
          steps.delete(group.name);
        }
      });
  await hosts.start();
  await hosts.until(() => hosts.names.every((name) => hosts.leadersOf(name).length === 1));
  return { hosts, steps, together };
}

describe("a group's job never runs on two hosts at once", () => {
  test('when a host stops', async () => {
    const { hosts, steps, together } = await atWork(L);
    const site = hosts.sites.find(({ raft }) => raft.groups.some((group) => group.isLeader()));
    const stopped = site?.raft.stop();
    expect(site?.raft.groups.some((group) => group.isLeader())).toBe(false);
    await hosts.until(() => hosts.names.every((name) => hosts.leadersOf(name).length === 1));
    await stopped;
    await hosts.until(() => steps.size === 6 && ![...steps.values()].includes(site?.ip ?? ''));
    expect([...together]).toEqual([]);
  });

  test('during rebalancing', async () => {
    const { hosts, steps, together } = await atWork(L);
    await hosts.until(() => new Set(steps.values()).size === 3 && steps.size === 6, 60 * L);
    await settle();
    expect([...together]).toEqual([]);
  });

  test('when a host resigns a group, or leaves it', async () => {
    const { hosts, steps, together } = await atWork(L);
    for (const leave of [false, true]) {
      const site = hosts.sites.find(({ raft }) => raft.group('g0').isLeader());
      const group = site?.raft.group('g0');
      const done = leave ? group?.leave() : group?.resign();
      expect(group?.isLeader()).toBe(false);
      await hosts.until(() => (steps.get('g0') ?? site?.ip) !== site?.ip);
      await done;
    }
    expect([...together]).toEqual([]);
  });
});

test('resign() resolves if the successor becomes the leader, even though the transfer request times out', async () => {
  const cluster = groupCluster(3);
  const { world, leader, untilFailover } = await startCluster(cluster);
  delayTransferReplies(cluster.network, () => 5 * L);
  const resigned = leader.raft.resign();
  resigned.catch(() => {});
  await untilFailover(L / 2);
  await world.advance(2 * L);
  expect(await outcome(resigned)).toBe('resolved');
});

test('resign(to) rejects if the target host is stopped', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 1 });
  await hosts.elect();
  const { leader, others } = hosts.rolesOf('g0');
  await hosts.stop(others[0]);
  const resigned = hosts
    .group(leader.ip)
    .resign(others[0].ip)
    .catch(({ code }) => code);
  await hosts.until(() => hosts.leadersOf('g0').length === 1);
  expect(await resigned).toBe('UNREACHABLE');
});
