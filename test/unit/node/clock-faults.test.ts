import { type Clock, type RaftError, RaftNode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, H, L, LATENCY, LEASE, TIMING } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { TestTransport } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { peer } from '../../support/virtual/requests.ts';
import { TestStore } from '../../support/virtual/store.ts';

forbidUnhandledRejections();

test('a clock that runs backwards does not revive an expired lease', async () => {
  const cluster = new NodeCluster();
  const { leader } = await cluster.elect();
  await cluster.advance(H + 4 * LATENCY);
  const { now } = leader.host;
  leader.host.now = () => now.call(leader.host) + 2 * L;
  expect(leader.node.isLeader()).toBe(false);
  leader.host.now = now;
  expect(leader.node.isLeader()).toBe(false);
  const terms: (number | null)[] = [];
  await cluster.world.until(() => {
    terms.push(leader.node.fencingToken);
    return false;
  }, 5 * L);
  expect(terms).not.toContain(1);
});

describe('wall clock changes:', () => {
  test("a jump forward past the expiry time ends the leader's lease, even if the clock then jumps back", async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    leader.host.stepWall(2 * L);
    expect(leader.node.isLeader()).toBe(false);
    leader.host.stepWall(-2 * L);
    expect(leader.node.isLeader()).toBe(false);
    leader.host.stepWall(-100 * L);
    expect(leader.node.isLeader()).toBe(false);
    await cluster.advance(H);
    expect(leader.node.isLeader()).toBe(false);
    expect(leader.node.state).toBe('FOLLOWER');
  });

  test('a backward jump does not extend the lease', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H + 4 * LATENCY);
    const last = cluster.sent(leader.ip, 'beat').at(-1)!.at;
    cluster.network.isolate(leader.ip);
    leader.host.stepWall(-100 * L);
    leader.host.stall();
    await cluster.advance(last + LEASE - cluster.now - 1);
    expect(leader.node.isLeader()).toBe(true);
    await cluster.advance(1);
    expect(leader.node.isLeader()).toBe(false);
  });

  test('after the clock jumps backward, the leader still detects that its machine was suspended', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    leader.host.stepWall(-100 * L);
    expect(leader.node.isLeader()).toBe(true);
    leader.host.suspend();
    await cluster.advance(L);
    leader.host.resume();
    expect(leader.node.isLeader()).toBe(false);
  });

  test('1 ms of jitter or rounding does not end leadership', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    for (let round = 0; round < 2_000; round++) {
      leader.host.stepWall(round % 2 === 0 ? 1 : -1);
      expect(leader.node.isLeader()).toBe(true);
    }
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.term).toBe(1);
  });

  test('a forward jump does not make a follower grant a vote early', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    await cluster.advance(H + 4 * LATENCY);
    const accepted = cluster.answered(followers[0].ip, 'beat').at(-1)!.at;
    cluster.network.isolate(leader.ip);
    const [asked, other] = followers;
    for (const { host } of followers) host.stepWall(100 * L);
    const candidate = peer(other.ip, { state: 'CANDIDATE', term: 2, voteFor: other.ip });
    expect(await cluster.network.receive(asked.ip, { type: 'vote', peer: candidate })).toMatchObject({
      granted: false,
      term: 1,
      promiseMs: accepted + L - cluster.now,
    });
    expect(other.node.isLeader()).toBe(false);
    const sent = cluster.network.sent.length;
    await cluster.advance(accepted + L - cluster.now - 1);
    expect(cluster.network.sent.slice(sent).filter(({ request }) => request.type === 'vote')).toEqual([]);
    expect(followers.map(({ node }) => node.leader?.ip)).toEqual([leader.ip, leader.ip]);
    await cluster.until(() => followers.some(({ node }) => node.isLeader()));
  });

  test('a forward jump does not make a newly started node campaign early', async () => {
    const cluster = new NodeCluster();
    await cluster.start();
    await cluster.advance(L / 2);
    for (const { host } of cluster.peers) host.stepWall(100 * L);
    await cluster.advance(L / 2 - 1);
    expect(cluster.network.sent).toEqual([]);
  });
});

test('when the clock returns NaN, the node stops and emits an error', async () => {
  const cluster = new NodeCluster([A]);
  const host = cluster.world.host();
  let isBroken = false;
  const clock: Clock = {
    now: () => (isBroken ? Number.NaN : host.now()),
    wallNow: () => host.wallNow(),
    setTimer: (run, ms) => host.setTimer(run, ms),
    afterMail: (run) => host.afterMail(run),
  };
  const store = new TestStore();
  const transport = new TestTransport(cluster.network, host);
  const node = new RaftNode({ ...TIMING, ip: A, clock, store, transport, random: () => 0 });
  const errors: RaftError[] = [];
  node.on('error', (error) => void errors.push(error));
  await node.start();
  await cluster.until(() => node.isLeader());
  isBroken = true;
  await cluster.advance(2 * H);
  expect(errors).toMatchObject([{ code: 'INTERNAL' }]);
  expect([node.isLeader(), transport.isServing, store.isOpen]).toEqual([false, false, false]);
});
