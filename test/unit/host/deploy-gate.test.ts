import { describe, expect, test } from 'vitest';
import { voterExcuses, voterProblems } from '../../../src/runtime/gate/voters.ts';
import { MAX_LEADERLESS } from '../../../src/wire/group-report.ts';
import { decodeVotingStatus } from '../../../src/wire/voting-status.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { slowTest, sweep, sweepOr } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, namesOf } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';

checkHosts();

async function elected(members: readonly string[] = [A, B, C], options = {}) {
  const cluster = new HostCluster(members, { groups: 3, ...options });
  await cluster.spread();
  return cluster;
}

function withDurableStores(cluster: HostCluster): HostCluster {
  for (const { store } of cluster.sites) Object.assign(store, { durable: true });
  return cluster;
}

/** Restarts a host with the given groups. */
async function deploy(cluster: HostCluster, ip: string, names: readonly string[], { wipe = false } = {}) {
  const site = cluster.site(ip);
  await cluster.stop(site);
  for (const group of site.raft.groups) await cluster.world.settle(group.leave(), L);
  if (wipe) site.store.states.clear();
  for (const name of names) site.raft.group(name);
  await site.raft.start();
}

async function gate(cluster: HostCluster) {
  const replies = await Promise.all(
    cluster.sites.map(({ ip }) => cluster.network.receive(ip, { type: 'state' })),
  );
  const statuses = replies.map(decodeVotingStatus);
  const excuses = voterExcuses(statuses);
  return { problems: voterProblems(statuses, excuses), excused: excuses.groups };
}

/** Expects the gate to fail at every step of the next `ms`. */
async function expectToFailFor(cluster: HostCluster, ms: number) {
  for (let elapsed = 0; elapsed < ms; elapsed += L / 10) {
    expect((await gate(cluster)).problems, `after ${elapsed} ms`).not.toEqual([]);
    await cluster.advance(L / 10);
  }
}

describe('the deploy gate passes after each restart', () => {
  const releases = [
    ['adds a group', ['g0', 'g1', 'g2', 'new'], ['new']],
    ['drops a group', ['g0', 'g1'], ['g2']],
    ['replaces a group', ['g0', 'g1', 'new'], ['g2', 'new']],
  ] as const;
  const clusters = [
    ['three hosts', [A, B, C], {}],
    ['five hosts', [A, B, C, 'd:1', 'e:1'], {}],
    ['hosts with bootstrap', [A, B, C], { bootstrap: true }],
  ] as const;

  describe.each(sweep(clusters))('of %s', (_, members, options) => {
    test.each(releases.slice(sweepOr(0, -1)))('when a release %s', async (_, names, changed) => {
      const cluster = await elected(members, options);
      for (const ip of members) {
        await deploy(cluster, ip, names);
        await expectToFailFor(cluster, L);
        await cluster.advance(5 * L);
        const { problems, excused } = await gate(cluster);
        expect(problems).toEqual([]);
        expect(excused.map(({ name }) => name).sort()).toEqual(ip === members.at(-1) ? [] : changed);
      }
    });
  });

  slowTest('when a release adds more groups than a host names', async () => {
    const cluster = await elected();
    await deploy(cluster, A, namesOf(MAX_LEADERLESS + 10));
    await cluster.advance(3 * L);
    const { problems, excused } = await gate(cluster);
    expect(problems).toEqual([]);
    expect(excused.at(-1)).toEqual({ name: null, notOpenOn: [B, C] });
  });

  test.each([true, false])('when a release drops every group (durable stores: %s)', async (isDurable) => {
    const cluster = isDurable ? withDurableStores(await elected()) : await elected();
    await deploy(cluster, A, [], { wipe: !isDurable });
    await cluster.advance(6 * L);
    expect((await gate(cluster)).problems).toEqual([]);
  });

  slowTest.each([false, true])('when a release adds the first group (bootstrap: %s)', async (bootstrap) => {
    const cluster = withDurableStores(new HostCluster([A, B, C], { groups: 0, bootstrap }));
    for (const { raft } of cluster.sites) await raft.start();
    for (const ip of [A, B, C]) {
      await deploy(cluster, ip, ['g0']);
      await cluster.advance(6 * L);
      expect((await gate(cluster)).problems).toEqual([]);
    }
  });

  test('when the hosts that keep a group all have priority 0', async () => {
    const cluster = new HostCluster([A, { ip: B, priority: 0 }, { ip: C, priority: 0 }], { groups: 2 });
    await cluster.elect();
    await deploy(cluster, A, ['g0']);
    await cluster.advance(6 * L);
    expect(await gate(cluster)).toEqual({ problems: [], excused: [{ name: 'g1', notOpenOn: [A] }] });
  });
});

describe('the deploy gate fails', () => {
  test('until a host has run for two election timeouts without opening a group', async () => {
    const cluster = await elected();
    await deploy(cluster, A, ['g0', 'g1']);
    await expectToFailFor(cluster, 2 * L);
    expect(await gate(cluster)).toEqual({ problems: [], excused: [{ name: 'g2', notOpenOn: [A] }] });
  });

  slowTest('if a host has lost the state of a group that another host has dropped', async () => {
    const cluster = await elected();
    await deploy(cluster, A, ['g0', 'g1']);
    await cluster.advance(6 * L);
    await deploy(cluster, B, ['g0', 'g1', 'g2'], { wipe: true });
    await expectToFailFor(cluster, 10 * L);
  });

  slowTest('if a host has lost its store and has opened no group', async () => {
    const cluster = withDurableStores(await elected());
    await deploy(cluster, A, [], { wipe: true });
    await expectToFailFor(cluster, 6 * L);
    expect((await gate(cluster)).problems).toEqual([`${A} cannot vote: its store is empty`]);
  });

  slowTest('while a host recovers the lost state of a group that it has just opened', async () => {
    const cluster = await elected();
    await deploy(cluster, A, ['g0', 'g1'], { wipe: true });
    await cluster.advance(6 * L);
    cluster.group(A, 'g2');
    await expectToFailFor(cluster, L);
  });

  slowTest('if a group that every host has opened has no leader, while another group is added', async () => {
    const cluster = await elected();
    await deploy(cluster, A, ['g0', 'g1', 'g2', 'new']);
    await cluster.advance(6 * L);
    cluster.network.treatType('groups', () => LOSE);
    const [ip = ''] = cluster.leadersOf('g0');
    cluster
      .group(ip)
      .resign()
      .catch(() => {});
    await cluster.advance(L / 10);
    await expectToFailFor(cluster, 6 * L);
  });

  slowTest('if a dropped group has no leader although a quorum of hosts has it open', async () => {
    const cluster = await elected();
    await deploy(cluster, A, ['g0', 'g1']);
    await cluster.advance(6 * L);
    cluster.network.treatType('groups', () => LOSE);
    const ip = cluster.group(B, 'g2').isLeader() ? B : C;
    cluster
      .group(ip, 'g2')
      .resign()
      .catch(() => {});
    await cluster.advance(L / 10);
    await expectToFailFor(cluster, 6 * L);
  });
});
