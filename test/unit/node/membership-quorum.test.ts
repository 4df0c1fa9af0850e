import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const D = 'd:1';

/** Starts a cluster that has a registry and is led by node A. */
async function ledByA(others: readonly (string | { ip: string; priority: number })[] = [B, C], options = {}) {
  const members = [{ ip: A, priority: 9 }, ...others];
  const cluster = new Deployment({ members, registry: true, ...options }).keepStores();
  await cluster.start(members.map((member) => (typeof member === 'string' ? member : member.ip)));
  expect(await cluster.leader()).toBe(A);
  await cluster.world.advance(L);
  return cluster;
}

async function addObserver(cluster: Deployment, ip: string) {
  await cluster.start([ip], { members: [] });
  await cluster.settle(cluster.node(A).addPeer(ip));
  await cluster.world.advance(L);
}

const votersOf = (cluster: Deployment) =>
  cluster.node(A).members.flatMap(({ ip, observer }) => (observer ? [] : ip));

describe('when too few voters are available to commit a membership change', () => {
  test.each([A, B])(
    'the change fails after one election timeout, and the error says why (called on node %s)',
    async (caller) => {
      const cluster = await ledByA();
      await cluster.crash(C);
      const began = cluster.world.now;
      await expect(cluster.settle(cluster.node(caller).removePeer(B))).rejects.toMatchObject({
        code: 'BUSY',
        message:
          'cannot remove "b:1" now: only 1 of 2 voters could vote, which is not a quorum (c:1 is not responding); retry later',
      });
      expect(cluster.world.now - began).toBeGreaterThanOrEqual(L);
      expect(cluster.world.now - began).toBeLessThan(L + H / 2);
      expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A, B, C]]);
    },
  );

  test('the error distinguishes voters that are down from voters that reject heartbeats', async () => {
    const E = 'e:1';
    const cluster = await ledByA([B, C, D, E]);
    await cluster.crash(C);
    const reply = { code: 'UNKNOWN_PEER', message: 'can not find peer: a:1' };
    cluster.network.treat((_, to) => (to === D ? { does: 'answer', reply } : null));
    await expect(cluster.settle(cluster.node(A).removePeer(E))).rejects.toThrow(
      '(c:1 is not responding; d:1 rejects heartbeats)',
    );
  });

  test('the change succeeds if the missing voter returns in time', async () => {
    const cluster = await ledByA();
    await cluster.stop(C);
    const removal = cluster.node(A).removePeer(B);
    await cluster.world.advance(0.7 * L);
    await expect(cluster.settle(cluster.node(A).removePeer(C))).rejects.toMatchObject({ code: 'BUSY' });
    await cluster.start([C]);
    await cluster.settle(removal);
    expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A, C]]);
  });

  test.each([
    ['becomes unreachable', { does: 'reject', cause: new Error('down') } as const],
    ['falls silent', LOSE],
  ])('if one voter comes back but another voter %s, the change still fails', async (_name, treatment) => {
    const cluster = await ledByA([B, C, D, 'e:1']);
    for (const ip of [D, 'e:1']) await cluster.stop(ip);
    const removal = cluster.node(A).removePeer(B);
    removal.catch(() => {});
    await cluster.world.advance(H / 2);
    cluster.network.treat((_, to) => (to === C ? treatment : null));
    await cluster.world.advance(4 * H);
    await cluster.start([D]);
    await expect(cluster.settle(removal)).rejects.toMatchObject({ code: 'BUSY' });
    expect(cluster.leaders).toEqual([A]);
  });

  test('a wiped voter does not count as available until it is readmitted', async () => {
    const cluster = await ledByA([B, C], { readmit: false });
    await cluster.wipe(C);
    await cluster.start([C]);
    await expect(cluster.settle(cluster.node(A).removePeer(B))).rejects.toThrow(
      'c:1 lost its data and has not been readmitted',
    );
    expect(cluster.leaders).toEqual([A]);
  });

  test('the leader can still readmit a wiped voter, and the change then succeeds', async () => {
    const cluster = await ledByA();
    await cluster.wipe(C);
    await cluster.start([C]);
    await cluster.world.advance(0.7 * L);
    await cluster.settle(cluster.node(A).removePeer(B));
    expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A, C]]);
  });

  test('the change fails with NO_LEADER if the leader resigns while waiting', async () => {
    const cluster = await ledByA();
    await cluster.crash(C);
    const removal = cluster.node(A).removePeer(B);
    void cluster.node(A).resign(B);
    await expect(cluster.settle(removal)).rejects.toMatchObject({ code: 'NO_LEADER' });
    expect(cluster.node(await cluster.leader()).members).toHaveLength(3);
  });
});

describe('removing a dead node', () => {
  test('commits without delay if the remaining voters form a quorum', async () => {
    const cluster = await ledByA();
    await cluster.crash(C);
    const began = cluster.world.now;
    await cluster.settle(cluster.node(A).removePeer(C));
    expect(cluster.world.now - began).toBeLessThan(H / 2);
  });

  test("from a two-node cluster succeeds while the leader's lease is still valid", async () => {
    const cluster = await ledByA([B]);
    await cluster.crash(B);
    await cluster.settle(cluster.node(A).removePeer(B));
    await cluster.world.advance(3 * L);
    expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A]]);
  });
});

describe('when removePeer() targets the leader', () => {
  test.each([A, B])(
    "the leader's job keeps running if the removal is rejected (called on node %s)",
    async (caller) => {
      const cluster = await ledByA();
      const { signal } = await cluster.node(A).elect();
      await cluster.crash(C);
      await cluster.world.advance(2 * H);
      await expect(cluster.settle(cluster.node(caller).removePeer(A))).rejects.toMatchObject({
        code: 'BUSY',
      });
      expect([signal.aborted, cluster.leaders]).toEqual([false, [A]]);
    },
  );

  test("if the leader's job is aborted and the removal then fails, leadership is still transferred", async () => {
    const cluster = await ledByA();
    const { signal } = await cluster.node(A).elect();
    await cluster.crash(C);
    await expect(cluster.settle(cluster.node(A).removePeer(A))).rejects.toMatchObject({ code: 'BUSY' });
    await cluster.world.advance(H);
    expect([signal.aborted, cluster.leaders, votersOf(cluster)]).toEqual([true, [B], [A, B, C]]);
  });

  test("the removal waits for the leader's job to finish", async () => {
    const cluster = await ledByA();
    let finish = () => {};
    void cluster.node(A).whileLeader(() => new Promise<void>((resolve) => (finish = resolve)));
    await cluster.stop(C);
    await cluster.world.advance(2 * H);
    const removal = cluster.node(A).removePeer(A);
    await cluster.start([C]);
    await cluster.world.advance(L / 2);
    expect(votersOf(cluster)).toEqual([A, B, C]);
    finish();
    await cluster.settle(removal);
    expect(votersOf(cluster)).toEqual([B, C]);
  });

  test('a duplicate of a rejected request is also rejected', async () => {
    const cluster = await ledByA();
    await cluster.stop(C);
    await cluster.world.advance(2 * H);
    await expect(cluster.settle(cluster.node(B).removePeer(A))).rejects.toMatchObject({ code: 'BUSY' });
    await cluster.start([C]);
    await cluster.world.advance(L / 2);
    const { request } = cluster.network.sent.find(({ request }) => request.type === 'member')!;
    expect(await cluster.settle(cluster.network.receive(A, request))).toMatchObject({ code: 'BUSY' });
    expect(votersOf(cluster)).toEqual([A, B, C]);
  });

  test('the call fails if all other available voters are witnesses (priority 0)', async () => {
    const cluster = await ledByA([B, { ip: C, priority: 0 }, { ip: D, priority: 0 }]);
    await cluster.crash(B);
    await expect(cluster.settle(cluster.node(A).removePeer(A))).rejects.toThrow(
      'no available voter could become the leader (b:1 is not responding)',
    );
  });
});

describe('during removePeer()', () => {
  const WITH_WITNESSES = [B, { ip: C, priority: 0 }, { ip: D, priority: 0 }];
  /**
   * Adds a delay of `ms` to node B's reply whenever a heartbeat carries batches. Other heartbeats are
   * unaffected.
   */
  const delayData = (cluster: Deployment, ms: number) =>
    cluster.network.treat((_, to, request) =>
      to === B && request.type === 'beat' && request.data?.batches?.length
        ? { does: 'carry', replyMs: ms }
        : null,
    );

  /**
   * Returns a cluster in which node B has just restarted and lags by the given number of batches. Each batch
   * takes `ms` to replicate.
   */
  async function withLaggingSuccessor(batches: number, ms: number, sendBeatOnly = false) {
    const cluster = await ledByA(WITH_WITNESSES, { registry: { maxMessageSize: 100 }, sendBeatOnly });
    await cluster.stop(B);
    for (let key = 0; key < batches; key++) await cluster.settle(cluster.node(A).publish(`k${key}`, key));
    delayData(cluster, ms);
    await cluster.start([B]);
    return cluster;
  }

  test.each([
    [20, 10, false],
    [20, 10, true],
    [200, H / 2, false],
  ])(
    'if the leader removes itself, a lagging successor takes over (lag: %i batches of %i ms, sendBeatOnly: %s)',
    async (lag, ms, sendBeatOnly) => {
      const cluster = await withLaggingSuccessor(lag, ms, sendBeatOnly);
      await cluster.settle(cluster.node(A).removePeer(A));
      await cluster.crash(A);
      await cluster.until(() => cluster.leaders.includes(B), lag * ms + 3 * L);
      await cluster.world.advance(H);
      expect(cluster.node(B).keys()).toHaveLength(lag);
    },
  );
});

describe('promote()', () => {
  slowTest('waits until the new node has caught up to the log entry that added it', async () => {
    const cluster = await ledByA([], { registry: { maxMessageSize: 100 } });
    for (let key = 0; key < 60; key++) await cluster.settle(cluster.node(A).publish(`k${key}`, key));
    await cluster.start([B], { members: [] });
    await cluster.settle(cluster.node(A).addPeer(B));
    await cluster.until(() => cluster.node(B).getDatum('k3') !== null);
    const promotion = cluster.node(A).promote(B);
    await cluster.until(() => votersOf(cluster).includes(B));
    expect(cluster.node(B).getDatum('k59')).not.toBeNull();
    await cluster.settle(promotion);
    expect(cluster.leaders).toEqual([A]);
  });

  test('rejects an observer whose store has just been wiped', async () => {
    const cluster = await ledByA();
    await addObserver(cluster, D);
    await cluster.wipe(D);
    await cluster.start([D], { members: [] });
    await expect(cluster.settle(cluster.node(A).promote(D))).rejects.toMatchObject({ code: 'BAD_TARGET' });
    expect(votersOf(cluster)).toEqual([A, B, C]);
  });

  test('rejects an observer that still has an empty store', async () => {
    const cluster = await ledByA();
    await addObserver(cluster, D);
    await cluster.wipe(D);
    cluster.network.treat((from) => (from === D ? LOSE : null));
    await cluster.start([D], { members: [], leaderTimeoutMs: 10 * L });
    await expect(cluster.settle(cluster.node(A).promote(D))).rejects.toThrow('"d:1" is still catching up');
  });

  test('rejects an offline observer if the cluster would have no quorum after the promotion', async () => {
    const cluster = await ledByA([]);
    await addObserver(cluster, B);
    await cluster.crash(B);
    await expect(cluster.settle(cluster.node(A).promote(B))).rejects.toThrow('b:1 is not responding');
    expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A]]);
  });

  test('accepts an offline observer if the other voters still form a quorum', async () => {
    const cluster = await ledByA();
    await addObserver(cluster, D);
    await cluster.crash(D);
    await cluster.settle(cluster.node(A).promote(D));
    expect([cluster.leaders, votersOf(cluster)]).toEqual([[A], [A, B, C, D]]);
  });
});

describe('with sendBeatOnly,', () => {
  const sendsData = async (cluster: Deployment) => {
    const before = cluster.network.sent.length;
    await cluster.world.advance(L);
    return cluster.network.sent.slice(before).some(({ request }) => request.type === 'beat' && request.data);
  };

  test('heartbeats stop carrying data once a wiped voter has been readmitted', async () => {
    const cluster = await ledByA([B, C], { sendBeatOnly: true });
    await cluster.wipe(C);
    await cluster.start([C], { members: [] });
    await cluster.world.advance(3 * L);
    expect([cluster.health(A).ok, cluster.health(C).ok]).toEqual([true, true]);
    expect(await sendsData(cluster)).toBe(false);
  });

  test('heartbeats carry no data while a wiped voter is offline', async () => {
    const cluster = await ledByA([B, C], { sendBeatOnly: true });
    await cluster.wipe(C);
    await cluster.start([C], { members: [] });
    await cluster.world.advance(1.2 * H);
    await cluster.stop(C);
    await cluster.world.advance(L);
    expect(await sendsData(cluster)).toBe(false);
  });

  slowTest('an observer that missed many writes catches up and can be promoted', async () => {
    const cluster = await ledByA([B, C], { sendBeatOnly: true });
    await addObserver(cluster, D);
    await cluster.stop(D);
    for (let key = 0; key < 120; key++) await cluster.settle(cluster.node(A).publish(`k${key}`, key));
    await cluster.world.advance(L);
    await cluster.start([D], { members: [] });
    await cluster.world.advance(L);
    await cluster.settle(cluster.node(A).promote(D));
    expect(votersOf(cluster)).toContain(D);
  });
});
