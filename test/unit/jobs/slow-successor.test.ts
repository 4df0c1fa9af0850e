import { expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { electedCluster, NodeCluster } from '../../support/virtual/node-cluster.ts';

test('a failed job reaches a voter whose round trip spans several heartbeats', async () => {
  const { cluster, leader, followers } = await electedCluster({ heartbeatMs: 30 });
  const [near, far] = followers;
  giveJobs([leader.node, far.node]);
  cluster.network.treat((_from, to) => (to === far.ip ? { does: 'carry', replyMs: 90 } : null));
  await cluster.advance(L);
  for (const { node } of [leader, near]) void node.whileLeader(fail);
  await cluster.advance(2 * L);
  expect(cluster.leaders).toEqual([far.ip]);
});

test('a new leader whose job fails does not wait if every voter has answered', async () => {
  const cluster = new NodeCluster([A, B]);
  await cluster.elect();
  await cluster.advance(L);
  const since = cluster.now;
  await cluster.settle(
    Promise.allSettled(cluster.peers.map(({ node }) => node.whileLeader(fail, { retry: false }))),
  );
  expect(cluster.now - since).toBeLessThan(H / 4);
});

test.each([true, false])(
  "a stop ends a new leader's wait for a silent voter only after a crash (crashed: %s)",
  async (crashed) => {
    const cluster = new NodeCluster([A, B, C]);
    const { leader, followers } = await cluster.elect();
    const [next, silent] = followers;
    cluster.network.isolate(silent.ip);
    await cluster.advance(L / 2);
    for (const { node } of [leader, next]) void node.whileLeader(fail);
    await cluster.until(() => next.errors.length > 0);
    await cluster.advance(1);
    const since = cluster.now;
    await cluster.settle(next.node.stop({ crashed }));
    expect(cluster.now - since < H / 4).toBe(crashed);
  },
);

test('with frequent heartbeats, a stop passes over a preferred voter that has missed two of them', async () => {
  const ips = [A, B, C, 'd:1', 'e:1'];
  const members = ips.map((ip) => ({ ip, priority: ip === B ? 2 : 1 }));
  const cluster = new NodeCluster(ips, { members, heartbeatMs: 20 });
  const { leader } = await cluster.elect();
  await cluster.advance(L);
  if (leader.ip !== A) await cluster.settle(leader.node.resign(A));
  await cluster.advance(L);
  cluster.network.isolate(B);
  await cluster.advance(50);
  void cluster.node(A).stop();
  await cluster.advance(H);
  expect(cluster.leaders).toEqual([expect.stringMatching(/^[cde]/)]);
});

test.each(['nodes', 'groups'])(
  'among %s, a stop prefers a distant voter to a near one with a failed job',
  async (kind) => {
    const options = { heartbeatMs: 30 };
    const cluster =
      kind === 'nodes'
        ? new NodeCluster([A, B, C], options)
        : new HostCluster([A, B, C], { ...options, groups: 1, balance: false });
    const elector = (ip: string) => (cluster instanceof NodeCluster ? cluster.node(ip) : cluster.group(ip));
    const leader = () => [A, B, C].find((ip) => elector(ip).isLeader()) as string;
    await cluster.elect();
    await cluster.advance(L);
    const faulty = leader();
    giveJobs([A, B, C].filter((ip) => ip !== faulty).map(elector));
    elector(faulty)
      .whileLeader(fail, { retry: false })
      .catch(() => {});
    await cluster.advance(L);
    const stopping = leader();
    const far = [A, B, C].find((ip) => ip !== faulty && ip !== stopping);
    cluster.network.treat((_from, to) => (to === far ? { does: 'carry', replyMs: 90 } : null));
    await cluster.advance(L);
    void (cluster instanceof NodeCluster ? cluster.node(stopping) : cluster.site(stopping).raft).stop();
    await cluster.advance(L / 2);
    expect(leader()).toBe(far);
  },
);
