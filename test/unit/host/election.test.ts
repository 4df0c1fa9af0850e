import type { Member } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { Beats, GroupRequests } from '../../../src/core/messages.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { outcome } from '../../support/promises.ts';
import { slowTest, sweepOr } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { beats } from '../../support/virtual/requests.ts';

checkHosts();

describe('newly started hosts', () => {
  test('elect exactly one leader per group, and agree on that leader', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    for (const name of hosts.names) {
      const [leader, ...more] = hosts.leadersOf(name);
      expect(more).toEqual([]);
      for (const { raft } of hosts.sites) expect(raft.group(name).leader?.ip).toBe(leader);
    }
  });

  slowTest('elect leaders for 300 groups within two election timeouts', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 300 });
    await hosts.start();
    expect(await hosts.until(() => hosts.isLed())).toBeLessThan(2 * L);
  });

  slowTest('end up leading the same number of groups, give or take one', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 40 });
    await hosts.spread();
    expect(hosts.sites.map(({ raft }) => leads(raft).length).toSorted()).toEqual([13, 13, 14]);
  });
});

test('a host sends one heartbeat per peer per interval, regardless of the number of groups', async () => {
  for (const groups of [3, sweepOr(300, 30)]) {
    const hosts = new HostCluster([A, B, C], { groups });
    await hosts.spread();
    const from = hosts.network.sent.length;
    await hosts.advance(10 * H);
    const sent = hosts.network.sent.slice(from);
    expect(sent.every(({ request }) => request.type === 'beats')).toBe(true);
    expect(sent.length).toBe(10 * 3 * 2);
    for (const { request } of sent) expect((request as Beats).led).toEqual([]);
  }
});

slowTest('a host batches the saves of one event loop iteration into a single write', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 100 });
  await hosts.elect();
  for (const { store } of hosts.sites) {
    expect(store.writes.reduce((sum, states) => sum + states.size, 0)).toBeGreaterThanOrEqual(100);
    expect(store.writes.length).toBeLessThan(20);
  }
});

describe('while a write to the store is pending, a host', () => {
  test('sends no vote requests and grants no votes', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 30 });
    for (const { store } of hosts.sites) store.hangs = true;
    await hosts.start();
    await hosts.advance(3 * L);
    expect(hosts.sites.some(({ store }) => store.writes.length > 0)).toBe(true);
    expect(hosts.isLed()).toBe(false);
    for (const { store } of hosts.sites) store.release();
    await hosts.until(() => hosts.isLed());
  });

  slowTest('cannot take over the groups of a stalled leader', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 30 });
    await hosts.elect();
    const { leader, others } = hosts.rolesOf('g0');
    const led = leads(leader.raft);
    for (const { store } of others) store.hangs = true;
    leader.process.stall();
    await hosts.advance(3 * L);
    leader.process.resume();
    await hosts.advance(H);
    expect(led.flatMap((name) => hosts.leadersOf(name))).toEqual([]);
    for (const { store } of others) store.release();
    await hosts.until(() => hosts.isLed(), 10 * L);
    expect(hosts.names.map((name) => hosts.leadersOf(name).length)).toEqual(Array(30).fill(1));
  });

  test('does not acknowledge the first heartbeat of a new leader', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1 });
    const { raft, store } = hosts.site(A);
    await raft.start();
    store.hangs = true;
    const reply = hosts.network.receive(A, beats());
    await hosts.advance(H / 2);
    expect(await outcome(reply)).toBe('pending');
    store.release();
    await hosts.advance(0);
    expect(await reply).toMatchObject({ version: 1, refused: [] });
    expect(store.states.get('g0')).toMatchObject({ term: 1, promisedMs: L });
  });
});

describe('groups that start simultaneously', () => {
  const GROUPS = 4_500;

  /** Tracks the peak number of in-flight requests between hosts. */
  function watch(hosts: HostCluster): Map<string, number> {
    const open = new Map<string, number>();
    const peaks = new Map<string, number>();
    const { onLeaving } = hosts.network;
    hosts.network.onLeaving = (ip, request, reply) => {
      onLeaving(ip, request, reply);
      if (request.type !== 'groups' || reply !== undefined) return;
      const { to } = hosts.network.sent.at(-1)!;
      const link = `${ip} ${to}`;
      open.set(link, (open.get(link) ?? 0) + (request as GroupRequests).requests.length);
      peaks.set(link, Math.max(peaks.get(link) ?? 0, open.get(link)!));
    };
    hosts.network.treat((from, to, request) => {
      if (request.type !== 'groups') return null;
      const closed = (reply: unknown): unknown => {
        open.set(`${from} ${to}`, open.get(`${from} ${to}`)! - request.requests.length);
        return reply;
      };
      return { does: 'carry', replyMs: 20, alter: closed };
    });
    return peaks;
  }

  slowTest.each<readonly [string, readonly (string | Member)[]]>([
    ['three hosts', [A, B, C]],
    [
      'three hosts and two observers',
      [A, B, C, { ip: 'd:1', observer: true }, { ip: 'e:1', observer: true }],
    ],
  ])('hold their elections in batches to limit the requests in flight (cluster: %s)', async (_, members) => {
    const hosts = new HostCluster(members, { groups: GROUPS });
    const peaks = watch(hosts);
    await hosts.start();
    await hosts.until(() => hosts.isLed(), 20 * L);
    expect(peaks.size).toBeGreaterThan(0);
    for (const peak of peaks.values()) expect(peak).toBeLessThan(1_300);
  });

  test('all elect a leader even if one host is unresponsive', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1_500 });
    hosts.network.treat((from, to) => (from === C || to === C ? LOSE : null));
    await hosts.start();
    const responsive = [hosts.site(A), hosts.site(B)];
    await hosts.until(() => hosts.isLed(responsive), 10 * L);
    expect(responsive.flatMap(({ raft }) => leads(raft))).toHaveLength(1_500);
  });
});
