import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { gate } from '../../support/promises.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';
import { vote } from '../../support/virtual/requests.ts';

checkHosts();

/** Makes a host leave a group while the group's vote in term 7 is still being saved. */
async function leftDuringSave() {
  const hosts = new HostCluster([A, B, C], { groups: 1 });
  const { raft, store } = hosts.site(A);
  await raft.start();
  await hosts.advance(L);
  store.hangs = true;
  const granted = hosts.ask(A, 'g0', vote(B, 7));
  await hosts.advance(0);
  const left = raft.group('g0').leave();
  await hosts.advance(0);
  return { raft, store, granted, left };
}

describe('when a host leaves a group', () => {
  test('reopening the group restores the previous term', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    const { others } = hosts.rolesOf('g0');
    const before = hosts.group(others[0].ip).term;
    expect(before).toBeGreaterThan(0);
    await hosts.group(others[0].ip).leave();
    const again = hosts.group(others[0].ip);
    expect([again.term, again.state]).toEqual([before, 'FOLLOWER']);
    await hosts.until(() => again.leader !== null);
    expect(again.term).toBe(before);
  });

  test('a pending save completes, and reopening the group restores the saved term', async () => {
    const { raft, store, granted, left } = await leftDuringSave();
    store.release();
    await left;
    expect(await granted).toMatchObject({ granted: true });
    expect(raft.group('g0').term).toBe(7);
  });

  test('leave() stops waiting for a pending save if the host stops', async () => {
    const { raft, store, granted, left } = await leftDuringSave();
    const stopped = raft.stop();
    await left;
    store.release();
    await stopped;
    expect(await granted).toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('and reopens it with an empty store, the host still cannot vote', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1, empty: true });
    await hosts.site(A).raft.start();
    await hosts.advance(H);
    await hosts.group(A).leave();
    hosts.group(A);
    await hosts.advance(3 * L);
    expect(await hosts.ask(A, 'g0', vote(B, 1))).toMatchObject({ code: 'REJOINING' });
  });

  test('a second leave() on the old RaftGroup object does not affect the reopened group', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    const { others } = hosts.rolesOf('g0');
    const old = hosts.group(others[0].ip);
    await old.leave();
    const again = hosts.group(others[0].ip);
    expect(again).not.toBe(old);
    await old.leave();
    expect(await hosts.ask(others[0].ip, 'g0', { type: 'peer' })).toMatchObject({ ip: others[0].ip });
    await hosts.until(() => again.leader !== null);
  });

  test('host.group() returns a new object afterwards, even if leave() was called twice', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    const { leader } = hosts.rolesOf('g0');
    const old = hosts.group(leader.ip);
    await Promise.all([old.leave(), old.leave()]);
    expect(leader.raft.groups).not.toContain(old);
    expect([old.isLeader(), old.state, old.term, old.leader]).toEqual([false, 'FOLLOWER', 0, null]);
    expect(hosts.group(leader.ip)).not.toBe(old);
  });

  test('before start() has finished, the group does not start unless the host reopens it', async () => {
    const hosts = new HostCluster();
    const site = hosts.site(A);
    const { shut, open } = gate();
    site.transport.startGate = shut;
    const starting = site.raft.start();
    await hosts.advance(0);
    await hosts.group(A, 'g0').leave();
    await hosts.group(A, 'g1').leave();
    const again = hosts.group(A, 'g1');
    open();
    await starting;
    await Promise.all([hosts.site(B).raft.start(), hosts.site(C).raft.start()]);
    await hosts.until(() => again.leader !== null);
    expect(await hosts.ask(A, 'g0', { type: 'peer' })).toMatchObject({ code: 'UNKNOWN_GROUP' });
  });
});

describe('a group that only some hosts have opened', () => {
  test('elects a leader if those hosts form a quorum', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    await hosts.site(C).raft.group('g0').leave();
    await hosts.start();
    await hosts.until(() => hosts.isLed());
    await hosts.advance(5 * L);
    expect([A, B].filter((ip) => hosts.group(ip).isLeader()).length).toBe(1);
    expect(hosts.site(C).raft.groups.map(({ name }) => name)).toEqual(['g1', 'g2']);
  });

  test('neither elects a leader nor raises its term without a quorum', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    for (const ip of [B, C]) await hosts.group(ip).leave();
    await hosts.start();
    for (let time = 0; time < 10; time++) {
      await hosts.advance(L);
      expect(hosts.group(A)).toMatchObject({ leader: null, term: 0 });
    }
    expect(['g1', 'g2'].map((name) => hosts.leadersOf(name).length)).toEqual([1, 1]);
  });
});
