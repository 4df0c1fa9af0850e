import { describe, expect, test } from 'vitest';
import type { BeatsReply } from '../../../src/wire/replies.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';

checkHosts();

describe('a host with an empty store', () => {
  test('rejects heartbeats until it has recovered its state, then follows the leaders', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    await hosts.spread();
    const { leader, others } = hosts.rolesOf('g0');
    const [wiped, other] = others;
    await hosts.stop(wiped);
    wiped.store.states.clear();
    other.process.stall();
    const from = hosts.network.answered.length;
    await wiped.raft.start();
    await hosts.advance(L - 10);
    const answers = hosts.network.answered.slice(from).filter((reply) => reply.from === wiped.ip);
    const rejections = answers.flatMap(({ request, reply }) =>
      request.type === 'beats' ? (reply as BeatsReply).refused : [],
    );
    expect(new Set(rejections.map(({ code }) => code))).toEqual(new Set(['REJOINING']));
    expect(hosts.group(leader.ip).isLeader()).toBe(false);
    other.process.resume();
    await hosts.until(() => hosts.isLed(), 10 * L);
    expect(wiped.store.states.size).toBe(3);
  });

  test('forms a cluster with other empty hosts when `bootstrap` is set', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 5, empty: true, bootstrap: true });
    await Promise.all([A, B].map((ip) => hosts.site(ip).raft.start()));
    await hosts.until(() => hosts.isLed([hosts.site(A), hosts.site(B)]));
    expect(hosts.names.map((name) => hosts.leadersOf(name).length)).toEqual([1, 1, 1, 1, 1]);
  });

  test('bootstraps only the groups that are opened with bootstrap: true', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 0, empty: true });
    await Promise.all([A, B].map((ip) => hosts.site(ip).raft.start()));
    const groups = [A, B].map((ip) => hosts.site(ip).raft.group('new', { bootstrap: true }));
    const withoutBootstrap = [A, B].map((ip) => hosts.site(ip).raft.group('unsaid'));
    await hosts.until(() => groups.every(({ leader }) => leader !== null));
    expect(withoutBootstrap.map(({ leader }) => leader)).toEqual([null, null]);
  });
});
