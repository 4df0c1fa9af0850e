import { RaftCore } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { leaseMs, resolveTiming } from '../../../src/core/timing.ts';
import { A, B, C, H, L, TIMING } from '../../support/constants.ts';
import { slowTest } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';

checkHosts();

/**
 * Returns hosts that have exchanged only heartbeats for ten election timeouts, and the groups that host A
 * leads.
 */
async function idleHosts(members: ConstructorParameters<typeof HostCluster>[0] = [A, B, C]) {
  const hosts = new HostCluster(members, { groups: 30, balance: false });
  await hosts.elect();
  const led = leads(hosts.site(A).raft);
  expect(led).not.toEqual([]);
  await hosts.advance(10 * L);
  for (const { events } of hosts.sites) events.length = 0;
  /**
   * Returns the groups for which the host `ip` has reported, through `leaderLost`, that host A is no longer
   * the leader. It reads only past events, because calling a method of a group would make the host update
   * that group.
   */
  const lostAt = (ip: string) =>
    led.filter((name) => hosts.site(ip).events.some((event) => event.startsWith(`${name} leaderLost ${A}`)));
  return { hosts, led, lostAt };
}

slowTest(
  'as long as all hosts respond, idle groups keep their leases without any per-group processing',
  async () => {
    const { hosts, led } = await idleHosts();
    const nextDeadline = vi.spyOn(RaftCore.prototype, 'nextDeadline');
    await hosts.advance(10 * L);
    const calls = nextDeadline.mock.calls.length;
    nextDeadline.mockRestore();
    expect(calls).toBe(0);
    expect(leads(hosts.site(A).raft)).toEqual(led);
    expect(hosts.sites.flatMap(({ events }) => events)).toEqual([]);
  },
);

slowTest(
  'when the leader of idle groups is partitioned, all hosts emit `leaderLost` within one election timeout',
  async () => {
    const { hosts, led, lostAt } = await idleHosts();
    hosts.network.treat((from, to) => (from === A || to === A ? LOSE : null));
    await hosts.advance(L / 2);
    expect([lostAt(A), lostAt(B)]).toEqual([[], []]);
    await hosts.advance(L / 2);
    expect([lostAt(A), lostAt(B)]).toEqual([led, led]);
  },
);

slowTest.each([
  ['only one of four other voters', [A, B, C, 'd:1', 'e:1']],
  ['only an observer', [A, { ip: B, observer: true }, C, 'd:1']],
])('a host loses the leases of its idle groups if it gets replies from %s', async (_, members) => {
  const { hosts, led, lostAt } = await idleHosts(members);
  hosts.network.treat((from, to) => ([from, to].includes(A) && ![from, to].includes(B) ? LOSE : null));
  await hosts.advance(L);
  expect(lostAt(A)).toEqual(led);
});

test('when all followers leave one idle group, the leader loses the lease for that group only', async () => {
  const { hosts, led, lostAt } = await idleHosts();
  await Promise.all([B, C].map((ip) => hosts.group(ip, led[0]).leave()));
  const acknowledged = hosts.sent(A, 'beats').at(-1)!;
  await hosts.advance(acknowledged.at + Math.ceil(leaseMs(resolveTiming(TIMING))) + 1 - hosts.now);
  expect(lostAt(A)).toEqual([led[0]]);
});

slowTest(
  "a follower emits `leaderLost` for an idle group when the leader's heartbeats stop listing that group",
  async () => {
    const { hosts, led, lostAt } = await idleHosts();
    hosts.network.treat((_from, _to, { type }) => (type === 'groups' ? LOSE : null));
    await hosts.group(A, led[0]).leave();
    await hosts.advance(L + H);
    expect(lostAt(B)).toEqual([led[0]]);
  },
);
