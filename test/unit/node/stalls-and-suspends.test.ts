import { describe, expect, test } from 'vitest';
import { H, L, LATENCY, LEASE } from '../../support/constants.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { NodeCluster, type Peer } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

/** Stalls the leader until failover completes. */
async function stallUntilFailover(cluster: NodeCluster, leader: Peer): Promise<Peer> {
  leader.host.stall();
  const others = cluster.peers.filter((peer) => peer !== leader);
  await cluster.until(() => others.some(({ node }) => node.isLeader()));
  return others.find(({ node }) => node.isLeader())!;
}

describe('a leader whose event loop was blocked', () => {
  test('returns false from isLeader() after its lease has expired, before any timer or I/O runs', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await stallUntilFailover(cluster, leader);
    expect(leader.node.state).toBe('LEADER');
    expect([leader.node.isLeader(), leader.node.leader, leader.node.fencingToken]).toEqual([
      false,
      null,
      null,
    ]);
  });

  test("returns false from isLeader() even in an application timer that fires before raftbeat's timers", async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const answers: boolean[] = [];
    const ask = (): void => {
      answers.push(leader.node.isLeader());
      if (answers.at(-1) === true) leader.host.setTimer(ask, 10);
    };
    ask();
    await cluster.advance(H);
    await stallUntilFailover(cluster, leader);
    leader.host.resume();
    await cluster.advance(0);
    expect(answers.at(-1)).toBe(false);
    expect(answers.slice(0, -1)).not.toContain(false);
  });

  test('steps down and follows the new leader that was elected in the meantime', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const other = await stallUntilFailover(cluster, leader);
    leader.host.resume();
    await cluster.advance(2 * H);
    expect(leader.node.isLeader()).toBe(false);
    expect(leader.node.leader?.ip).toBe(other.ip);
    expect(cluster.leaders).toEqual([other.ip]);
    expect(leader.events.slice(-3)).toEqual(
      ['stateChange LEADER>FOLLOWER 1', `leaderLost ${leader.ip} 1`, `makeLeader ${other.ip} 2`].slice(-3),
    );
  });

  test('does not send its overdue heartbeat after its lease has expired', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    const last = cluster.sent(leader.ip, 'beat').at(-1)!.at;
    await stallUntilFailover(cluster, leader);
    leader.host.resume();
    await cluster.advance(L);
    expect(cluster.sent(leader.ip, 'beat').at(-1)!.at).toBe(last);
  });

  test('does not renew an expired lease with heartbeat replies that were queued during the stall', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.until(() => cluster.sent(leader.ip, 'beat').at(-1)!.at === cluster.now);
    leader.host.stall();
    await cluster.advance(Math.ceil(LEASE) + 1);
    leader.host.resume();
    const answers: boolean[] = [];
    await cluster.world.until(() => {
      answers.push(leader.node.isLeader());
      return false;
    }, H);
    expect(answers).not.toContain(true);
  });

  test('aborts its jobs in the first event loop iteration after its lease has expired', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    let signal: AbortSignal | null = null;
    void leader.node.whileLeader((context) => {
      signal = context.signal;
    });
    await settle();
    await stallUntilFailover(cluster, leader);
    const aborted: (boolean | undefined)[] = [];
    leader.node.on('leaderLost', () => void aborted.push(signal?.aborted));
    leader.host.resume();
    await cluster.advance(0);
    expect(aborted).toEqual([true]);
  });

  test('finds that its lease has expired, and aborts its jobs before it reads any message', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    let signal: AbortSignal | null = null;
    void leader.node.whileLeader((context) => {
      signal = context.signal;
    });
    await settle();
    const aborted: (boolean | undefined)[] = [];
    leader.host.stall();
    leader.host.post(cluster.now, () => void aborted.push(signal?.aborted));
    await cluster.advance(2 * L);
    leader.host.resume();
    await cluster.advance(0);
    expect(aborted).toEqual([true]);
  });

  test('is still the leader if the stall was shorter than its lease', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(5 * H);
    leader.host.stall();
    await cluster.advance(LEASE - H - 2 * LATENCY);
    expect(leader.node.isLeader()).toBe(true);
    leader.host.resume();
    await cluster.advance(5 * L);
    expect(cluster.leaders).toEqual([leader.ip]);
    expect(leader.node.term).toBe(1);
  });
});

describe('a follower whose event loop was blocked', () => {
  test('reads queued heartbeats before acting on its election timer, and keeps its leader', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [follower] = followers;
    await cluster.advance(H);
    follower.host.stall();
    await cluster.advance(10 * L);
    follower.events.length = 0;
    const sent = cluster.network.sent.length;
    follower.host.resume();
    await cluster.advance(0);
    expect(follower.events).toEqual([]);
    expect(follower.node.leader?.ip).toBe(leader.ip);
    expect(cluster.network.sent.slice(sent).filter(({ from }) => from === follower.ip)).toEqual([]);
    await cluster.advance(5 * L);
    expect(follower.events).toEqual([]);
    expect(cluster.leaders).toEqual([leader.ip]);
  });

  test('reads queued heartbeats before campaigning, even if the election timer fired during a save', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [next, follower] = followers;
    follower.store.hangs = true;
    await Promise.all([leader.node.resign(next.ip), cluster.advance(2 * LATENCY)]);
    const heal = cluster.network.isolate(follower.ip);
    await cluster.advance(3 * L);
    heal();
    follower.host.stall();
    await cluster.advance(3 * H);
    follower.store.release();
    await settle();
    follower.host.resume();
    await cluster.advance(0);
    expect(cluster.sent(follower.ip, 'preVote')).toEqual([]);
    expect(follower.node.leader?.ip).toBe(next.ip);
  });

  test('starts an election if no heartbeat arrived during the stall', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const [follower] = followers;
    cluster.network.isolate(follower.ip);
    await cluster.advance(LATENCY);
    follower.host.stall();
    await cluster.advance(2 * L);
    expect(follower.node.leader?.ip).toBe(leader.ip);
    follower.host.resume();
    await cluster.advance(0);
    expect(follower.events.at(-1)).toBe(`leaderLost ${leader.ip} 1`);
    await cluster.advance(L);
    expect(cluster.sent(follower.ip, 'preVote').length).toBeGreaterThan(0);
    expect(follower.node.term).toBe(1);
  });
});

describe('a leader whose machine was suspended', () => {
  test('returns false from isLeader() immediately, although its monotonic clock stopped', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const before = leader.host.now();
    leader.host.suspend();
    await cluster.advance(L);
    leader.host.resume();
    expect(leader.host.now()).toBe(before);
    expect(leader.node.isLeader()).toBe(false);
  });

  test('aborts its jobs as soon as isLeader() is called after the machine resumes', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    let signal: AbortSignal | null = null;
    void leader.node.whileLeader((context) => {
      signal = context.signal;
    });
    await settle();
    leader.host.suspend();
    await cluster.advance(L);
    leader.host.resume();
    expect(leader.node.isLeader()).toBe(false);
    expect((signal as AbortSignal | null)?.aborted).toBe(true);
  });

  test('steps down and emits leaderLost within one heartbeat interval after resuming', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    await cluster.advance(H / 2);
    leader.host.suspend();
    await cluster.advance(L);
    leader.host.resume();
    await cluster.advance(H);
    expect(leader.node.state).toBe('FOLLOWER');
    expect(leader.events).toContain(`leaderLost ${leader.ip} 1`);
  });

  test('never acts as the leader at the same time as its successor', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    leader.host.suspend();
    await cluster.advance(3 * L);
    leader.host.resume();
    const seen: number[] = [];
    await cluster.world.until(() => {
      seen.push(cluster.leaders.length);
      return false;
    }, 3 * L);
    expect(Math.max(...seen)).toBe(1);
    expect(cluster.tooEarly).toEqual([]);
  });

  test('loses its lease after several short sleeps that add up to more than the lease duration', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    cluster.network.isolate(leader.ip);
    for (let round = 0; round < 5 && leader.node.isLeader(); round++) {
      leader.host.suspend();
      await cluster.advance(L / 5);
      leader.host.resume();
    }
    expect(leader.node.isLeader()).toBe(false);
  });
});
