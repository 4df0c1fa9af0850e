import { describe, expect, test } from 'vitest';
import type { BeatsReply } from '../../../src/wire/replies.js';
import { A, B, C, H, L } from '../../support/constants.js';
import { gate } from '../../support/promises.js';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.js';
import { peer, vote } from '../../support/virtual/requests.js';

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

describe('a group that is left and then reopened', () => {
  test('keeps its term and its vote', async () => {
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

  test('keeps the state that was being saved during leave()', async () => {
    const { raft, store, granted, left } = await leftDuringSave();
    store.release();
    await left;
    expect(await granted).toMatchObject({ granted: true });
    expect(raft.group('g0').term).toBe(7);
  });

  test('finishes leave() immediately if the host stops during a save', async () => {
    const { raft, store, granted, left } = await leftDuringSave();
    const stopped = raft.stop();
    await left;
    store.release();
    await stopped;
    expect(await granted).toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('stays inactive if it had not yet recovered from an empty store', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1, empty: true });
    await hosts.site(A).raft.start();
    await hosts.advance(H);
    await hosts.group(A).leave();
    hosts.group(A);
    await hosts.advance(3 * L);
    expect(await hosts.ask(A, 'g0', vote(B, 1))).toMatchObject({ code: 'REJOINING' });
  });

  test('is not affected by leave() on the old group object', async () => {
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

  test('gets a new object once leave() completes, even after repeated calls', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    const { leader } = hosts.rolesOf('g0');
    const old = hosts.group(leader.ip);
    await Promise.all([old.leave(), old.leave()]);
    expect(leader.raft.groups).not.toContain(old);
    expect([old.isLeader(), old.state, old.term, old.leader]).toEqual([false, 'FOLLOWER', 0, null]);
    expect(hosts.group(leader.ip)).not.toBe(old);
  });

  test('stays inactive after being left during start(), unless it is reopened', async () => {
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

  test('forms a cluster with other empty hosts when bootstrap is set', async () => {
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

test('a heartbeat rejection with a higher term deposes the leader of that group only', async () => {
  const hosts = new HostCluster();
  await hosts.spread();
  const { leader, others } = hosts.rolesOf('g0');
  const { term } = hosts.group(leader.ip);
  const before = hosts.names.map((name) => hosts.leadersOf(name));
  const higher = { ...peer(others[1].ip, { state: 'CANDIDATE', voteFor: others[1].ip }), term: term + 5 };
  const events = leader.events.length;
  const { granted } = (await hosts.ask(others[0].ip, 'g0', {
    type: 'vote',
    peer: higher,
    transfer: true,
  })) as { granted: boolean };
  expect(granted).toBe(true);
  await hosts.until(() => hosts.leadersOf('g0').length === 1 && hosts.group(leader.ip).term > term);
  expect(leader.events.slice(events)[0]).toBe(`g0 leaderLost ${leader.ip} ${term}`);
  expect(hosts.names.slice(1).map((name) => hosts.leadersOf(name))).toEqual(before.slice(1));
  expect(leader.events.slice(events).every((event) => event.startsWith('g0 '))).toBe(true);
});
