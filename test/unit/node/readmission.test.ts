import { MemoryStore, type RaftNodeOptions } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest, sweepOr } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { HOLD, TestTransport } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const [D, E] = ['d:1', 'e:1'];
const FIRST = { ip: A, priority: 9 };

/** Starts a cluster that has registry data and is led by node A. */
async function running(options: Partial<RaftNodeOptions> = {}): Promise<Deployment> {
  const { members = [FIRST, B, { ip: C, priority: 3 }] } = options;
  const cluster = new Deployment({ registry: true, members, ...options });
  await cluster.start(members.map((member) => (typeof member === 'string' ? member : member.ip)));
  expect(await cluster.leader()).toBe(A);
  await cluster.settle(cluster.node(A).publish('key', 'kept'));
  return cluster;
}

function votes(cluster: Deployment, ip: string): boolean {
  const node = cluster.node(ip);
  const { rejoining, learning } = node.metrics();
  return !rejoining && !learning && node.members.some((member) => member.ip === ip && !member.observer);
}

const suspended = (cluster: Deployment, ip: string = A): readonly string[] =>
  cluster
    .node(ip)
    .members.filter((member) => 'readmit' in member)
    .map((member) => member.ip);

/**
 * Wipes node C's store. Then advances time just until the leader has appended the first step of node C's
 * readmission.
 */
async function duringReadmission(options: Partial<RaftNodeOptions> = {}): Promise<Deployment> {
  const cluster = await running(options);
  await cluster.start([C]);
  await cluster.until(() => suspended(cluster).length > 0);
  return cluster;
}

test.each<[string, Partial<RaftNodeOptions>]>([
  ['catching up from the log', {}],
  ['catching up from a snapshot', { registry: { maxHistorySize: 1 } }],
  ['with sendBeatOnly', { sendBeatOnly: true }],
])(
  'a wiped node regains its vote and priority within 1.5 election timeouts after it catches up (%s)',
  async (_name, options) => {
    const cluster = await running(options);
    await cluster.start([C], { members: [A, B, C] });
    await cluster.until(() => cluster.node(C).getDatum('key') !== null);
    expect(votes(cluster, C)).toBe(false);
    await cluster.until(() => votes(cluster, C), 1.5 * L);
    expect(cluster.node(A).members[2]).toMatchObject({ ip: C, priority: 3, observer: false });
    await cluster.stop(A);
    await cluster.leader();
    expect(await cluster.settle(cluster.node(C).readDatum('key'))).toMatchObject({ value: 'kept' });
  },
);

test('rolling restarts with wiped stores keep every acknowledged write, provided that each restart waits for health.ok', async () => {
  const cluster = await running();
  const keys = ['key'];
  for (let deploy = 0; deploy < sweepOr(10, 2); deploy++) {
    for (const ip of [A, B, C]) {
      await cluster.start([ip]);
      const leader = cluster.node(await cluster.leader());
      keys.push((await cluster.settle(leader.publish(`${deploy} ${ip}`, 1))).key);
      await cluster.until(() => leader.metrics().health.ok && votes(cluster, ip), 3 * L);
    }
  }
  for (const ip of [A, B, C]) expect(cluster.node(ip).keys()).toEqual(keys.toSorted());
});

slowTest(
  'when two voters lose their stores, the leader restores their voting rights one at a time',
  async () => {
    const cluster = await running({ members: [FIRST, B, C, D, E] });
    await cluster.start([D, E]);
    const seen = new Set<string>();
    await cluster.until(() => {
      seen.add(suspended(cluster).join());
      return votes(cluster, D) && votes(cluster, E);
    });
    expect([...seen].sort()).toEqual(['', D, E]);
  },
);

slowTest('if a node is wiped again during its readmission, the leader still readmits it', async () => {
  const cluster = await duringReadmission();
  await cluster.start([C]);
  await cluster.until(() => votes(cluster, C));
  expect(cluster.node(C).keys()).toEqual(['key']);
});

test('resign() does not choose a wiped node as the successor, and the new leader finishes readmitting that node', async () => {
  const cluster = await duringReadmission({ members: [FIRST, C, B] });
  expect(await cluster.settle(cluster.node(A).resign())).toBe(B);
  await cluster.until(() => votes(cluster, C), L / 2);
});

test.each([A, B])(
  'if a wiped node is removed before it regains its vote, it cannot vote until node %s adds and promotes it',
  async (ip) => {
    const cluster = await duringReadmission();
    await cluster.settle(cluster.node(ip).removePeer(C));
    expect(cluster.node(A).members.map((member) => member.ip)).toEqual([A, B]);
    await cluster.settle(cluster.node(ip).addPeer(C));
    await cluster.world.advance(3 * L);
    expect(votes(cluster, C)).toBe(false);
    await cluster.settle(cluster.node(ip).promote(C));
    await cluster.until(() => votes(cluster, C), H);
  },
);

test('removePeer(), addPeer() and promote() still work on a node that was readmitted automatically', async () => {
  const cluster = await duringReadmission();
  await cluster.until(() => votes(cluster, C));
  for (const action of ['removePeer', 'addPeer', 'promote'] as const)
    await cluster.settle(cluster.node(A)[action](C));
  await cluster.stop(A);
  expect([B, C]).toContain(await cluster.leader());
});

test('a queued membership change fails with NO_LEADER if leadership is lost while a wiped node is being readmitted', async () => {
  const cluster = await running();
  await cluster.start([C]);
  cluster.network.treat(() => (suspended(cluster).length > 0 ? HOLD : null));
  await cluster.until(() => suspended(cluster).length > 0);
  await expect(cluster.settle(cluster.node(A).removePeer(C))).rejects.toMatchObject({ code: 'NO_LEADER' });
});

test.each<[string, Partial<RaftNodeOptions>, readonly string[]]>([
  ['with readmit: false', { readmit: false }, [C]],
  ['if it is an observer', { members: [FIRST, B, { ip: C, observer: true }] }, [C]],
  ['when two of three stores are lost', {}, [B, C]],
  ['when one of two stores is lost', { members: [FIRST, C] }, [C]],
])('a wiped node is not readmitted %s', async (_name, options, wiped) => {
  const cluster = await running(options);
  const before = cluster.node(A).members;
  await cluster.start(wiped);
  await cluster.world.advance(4 * L);
  expect(cluster.node(A).members).toEqual(before);
  expect(votes(cluster, C)).toBe(false);
});

test("with sendBeatOnly, a learner's replies do not renew the lease", async () => {
  const cluster = await running({ sendBeatOnly: true, readmit: false });
  await cluster.start([C]);
  await cluster.leader();
  await cluster.stop(B);
  await cluster.world.advance(L);
  expect(cluster.leaders).toEqual([]);
});

slowTest(
  'when a node switches from a new store back to its old store, it cannot vote until it is readmitted',
  async () => {
    const cluster = await running();
    const store = new MemoryStore();
    for (const options of [{ store }, {}]) {
      await cluster.start([C], options);
      await cluster.until(() => votes(cluster, C));
    }
    await cluster.start([C], { store });
    await cluster.world.advance(L / 2);
    expect(votes(cluster, C)).toBe(false);
    await cluster.until(() => votes(cluster, C));
  },
);

test('a readmitted node saves the new member list before clearing its learner status', async () => {
  const cluster = await running();
  const store = new MemoryStore();
  const save = vi.spyOn(store, 'save');
  await cluster.start([C], { store });
  await cluster.until(() => votes(cluster, C));
  const [state, data] = save.mock.calls.find(([{ learner }]) => learner === undefined) ?? [];
  expect(state).toBeDefined();
  expect(data).toBeUndefined();
});

test("the leader's health report lists a wiped voter as non-voting, even with sendBeatOnly", async () => {
  const cluster = await running({ sendBeatOnly: true, readmit: false });
  await cluster.world.advance(L);
  await cluster.start([C]);
  await cluster.world.advance(3 * L);
  expect(cluster.node(A).metrics().health).toMatchObject({ ok: false, failuresTolerated: 0, nonVoting: [C] });
});

test("a vote reply includes the id of the voter's store", async () => {
  const cluster = await running();
  const request = {
    type: 'vote',
    preVote: true,
    peer: { ...cluster.node(A).leader, ip: C, state: 'CANDIDATE' },
  };
  const clock = cluster.world.host();
  const transport = new TestTransport(cluster.network, clock);
  await transport.start(D, () => Promise.reject(new Error('unused')));
  const reply = await cluster.settle(transport.request(B, request as never, new AbortController() as never));
  expect(reply).toMatchObject({ granted: false, store: 0 });
});
