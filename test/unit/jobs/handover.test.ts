import type { LeaderContext } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { NodeCluster, type Peer } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const LONGEST = 5_000;

/** Runs a job with steps of `stepMs` on every node, and records whether steps ever overlap. */
function work(cluster: NodeCluster, stepMs: number) {
  const seen = { atWork: new Set<string>(), together: false, steps: 0, last: null as LeaderContext | null };
  for (const { ip, node, host } of cluster.peers)
    void node.whileLeader(async (context) => {
      seen.last = context;
      while (!context.signal.aborted) {
        seen.atWork.add(ip);
        seen.together ||= seen.atWork.size > 1;
        await new Promise<void>((resolve) => void host.setTimer(resolve, stepMs));
        seen.steps++;
        seen.atWork.delete(ip);
      }
    });
  return seen;
}

async function atWork(stepMs: number, options = {}) {
  const cluster = new NodeCluster([A, B, C], options);
  const seen = work(cluster, stepMs);
  const { leader } = await cluster.elect();
  await cluster.until(() => seen.atWork.has(leader.ip));
  return { cluster, seen, leader };
}

describe.each([
  ['resign()', ({ node }: Peer) => node.resign()],
  ['stop()', ({ node }: Peer) => node.stop()],
])('%s', (_, handOver) => {
  test("aborts the job's signal immediately, but waits for the job to end before another node leads", async () => {
    const { cluster, seen, leader } = await atWork(3 * L);
    const { signal } = seen.last as LeaderContext;
    const done = handOver(leader);
    expect([signal.aborted, leader.node.isLeader(), leader.node.fencingToken]).toEqual([true, false, null]);
    await cluster.advance(2 * L);
    expect([cluster.leaders, [...seen.atWork]]).toEqual([[], [leader.ip]]);
    await cluster.until(() => cluster.leaders.length === 1);
    await done;
    await cluster.until(() => seen.atWork.size === 1 && !seen.atWork.has(leader.ip));
    expect(seen.together).toBe(false);
  });

  test('waits at most `handoverMs` for a job, and then emits a warning', async () => {
    const { cluster, leader } = await atWork(100 * L);
    const { node } = leader;
    const warnings: string[] = [];
    node.on('warning', ({ message }) => void warnings.push(message));
    const done = handOver(leader);
    await cluster.advance(LONGEST - 1);
    expect([cluster.leaders, warnings]).toEqual([[], []]);
    await cluster.until(() => cluster.leaders.length === 1, H);
    await done;
    expect(warnings).toEqual([expect.stringContaining('handoverMs')]);
  });

  test('does not wait for a job if `handoverMs` is 0', async () => {
    const { cluster, leader } = await atWork(100 * L, { handoverMs: 0 });
    const done = handOver(leader);
    await cluster.until(() => cluster.leaders.length === 1, H);
    await done;
    expect(leader.events.filter((event) => event.startsWith('warning'))).toEqual([]);
  });

  test('when called from a job, does not wait for that job', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const ended = leader.node.whileLeader(async () => {
      await settle();
      await handOver(leader);
    });
    await cluster.until(() => cluster.leaders.some((ip) => ip !== leader.ip), L);
    expect(await outcome(handOver(leader).catch(() => {}))).not.toBe('pending');
    void ended;
  });
});

test('stop() waits for the running job even if resign() is already in progress', async () => {
  const { cluster, seen, leader } = await atWork(L);
  const resigned = leader.node.resign().catch(() => {});
  const stopped = leader.node.stop();
  await cluster.advance(L / 2);
  expect([cluster.leaders, leader.store.closes]).toEqual([[], 0]);
  await cluster.until(() => cluster.leaders.length === 1);
  await Promise.all([resigned, stopped]);
  expect(seen.together).toBe(false);
});

test('resign() rejects an impossible transfer without aborting the job', async () => {
  const { cluster, seen, leader } = await atWork(L);
  await expect(leader.node.resign('nobody:1')).rejects.toMatchObject({ code: 'BAD_TARGET' });
  expect([cluster.leaders, seen.last?.signal.aborted]).toEqual([[leader.ip], false]);
});

test('a resigning leader steps down even if its chosen successor is removed while the job is ending', async () => {
  const { cluster, leader } = await atWork(L, { registry: true });
  const heir = [A, B, C].find((ip) => ip !== leader.ip) ?? '';
  const resigned = leader.node.resign(heir);
  const refused = expect(resigned).rejects.toMatchObject({ code: 'BAD_TARGET' });
  void leader.node.removePeer(heir);
  await cluster.until(() => cluster.leaders.length === 1);
  await refused;
  expect(cluster.leaders).not.toContain(leader.ip);
});

test('a leader that is being removed waits for its job to end before changing the membership', async () => {
  const { cluster, seen, leader } = await atWork(4 * L, { registry: true });
  const others = cluster.peers.filter((peer) => peer !== leader);
  const removed = others[0]?.node.removePeer(leader.ip);
  await cluster.until(() => seen.last?.signal.aborted === true);
  await cluster.advance(L / 2);
  expect([cluster.leaders, others[0]?.node.members.length]).toEqual([[], 3]);
  await cluster.until(() => cluster.leaders.length === 1);
  await removed;
  expect([seen.together, others[0]?.node.members.length]).toEqual([false, 2]);
});

test('a rejected removePeer() call does not abort the running job', async () => {
  const cluster = new NodeCluster([A], { registry: true });
  const seen = work(cluster, L);
  await cluster.start();
  await cluster.until(() => seen.atWork.has(A));
  const refused = expect(cluster.node(A).removePeer(A)).rejects.toMatchObject({ code: 'BAD_TARGET' });
  await cluster.advance(1);
  await refused;
  expect(seen.last?.signal.aborted).toBe(false);
});

describe('when a leader removes itself from the cluster', () => {
  async function elected() {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const { leader } = await cluster.elect();
    await cluster.advance(H);
    return { cluster, ...leader };
  }

  test('removePeer() waits for the job even if the id is given in uppercase', async () => {
    const { cluster, ip, node, host } = await elected();
    void node.whileLeader(async (context) => {
      await untilAborted(context);
      await new Promise<void>((resolve) => void host.setTimer(resolve, L));
    });
    await settle();
    void node.removePeer(ip.toUpperCase());
    expect(await cluster.until(() => cluster.leaders.length === 1)).toBeGreaterThanOrEqual(L);
  });

  test.each(['after', 'during'])(
    'the leadership transfer completes even if stop() is called %s the removal',
    async (when) => {
      const { cluster, ip, node } = await elected();
      const removed = node.removePeer(ip);
      const stopped = when === 'after' ? removed.then(() => node.stop()) : node.stop();
      await cluster.advance(H);
      await Promise.all([removed, stopped]);
      expect(cluster.sent(ip, 'transfer').map(({ signal }) => signal.aborted)).toEqual([false]);
      expect(cluster.leaders).toHaveLength(1);
    },
  );

  test('the job keeps running if removePeer() rejects with BUSY', async () => {
    const { cluster, ip, node, store } = await elected();
    const { signal } = await node.elect();
    void node.removePeer(ip === A ? B : A);
    await settle();
    store.hangs = true;
    void node.publish('key', 1);
    await cluster.advance(H / 2);
    const removed = node.removePeer(ip).catch(({ code }) => code);
    store.release();
    await cluster.advance(H);
    expect([await removed, signal.aborted]).toEqual(['BUSY', false]);
  });
});
