import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome } from '../../support/promises.ts';
import { HOLD, LOSE, type Sent, type Treatment } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { beat } from '../../support/virtual/requests.ts';

forbidUnhandledRejections();

const hold = (ip: string, wait = true) => ({ type: 'hold', ip, wait });

/** Creates a cluster with a leader. The returned `ask` function sends a request to one of the nodes. */
async function newCluster(options: { releaseOnDisconnect?: boolean } = { releaseOnDisconnect: true }) {
  const cluster = new NodeCluster([A, B, C], options);
  const { leader } = await cluster.elect();
  const [follower, other] = cluster.peers.filter((peer) => peer !== leader);
  if (follower === undefined || other === undefined) throw new Error('expected two followers');
  const gone = new AbortController();
  const ask = (to: string, request: object) => cluster.network.receive(to, request, gone.signal);
  return { cluster, leader, follower, other, gone, ask };
}

describe("a follower's long poll for detecting disconnects", () => {
  test('is kept open by the leader', async () => {
    const { leader, follower, ask } = await newCluster();
    expect(await ask(leader.ip, hold(follower.ip, false))).toEqual({ held: true });
    expect(await outcome(ask(leader.ip, hold(follower.ip)))).toBe('pending');
  });

  test.each<[string, object, (it: Awaited<ReturnType<typeof newCluster>>) => Promise<unknown>]>([
    [
      'from an unknown peer',
      { code: 'UNKNOWN_PEER', message: 'can not find peer: x:1' },
      (it) => it.ask(it.leader.ip, hold('x:1')),
    ],
    ['to a follower', { code: 'NOT_LEADER' }, (it) => it.ask(it.follower.ip, hold(it.other.ip))],
    [
      'over a transport that cannot detect disconnects',
      { code: 'UNSUPPORTED' },
      (it) => it.cluster.network.receive(it.leader.ip, hold(it.follower.ip)),
    ],
  ])('is rejected when it is sent %s', async (_what, expected, asked) => {
    expect(await asked(await newCluster())).toMatchObject(expected);
  });

  test('is rejected if releaseOnDisconnect is off', async () => {
    const { leader, follower, ask } = await newCluster({});
    expect(await ask(leader.ip, hold(follower.ip))).toMatchObject({ code: 'UNSUPPORTED' });
  });

  test("is rejected with NOT_RUNNING after the leader's store has failed", async () => {
    const { cluster, leader, follower, gone, ask } = await newCluster();
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    await ask(leader.ip, beat(follower.ip, 4));
    const held = leader.transport.receive?.(hold(follower.ip), follower.ip, gone.signal);
    expect(await held).toMatchObject({ code: 'NOT_RUNNING' });
    expect(cluster.leaders).toEqual([]);
  });

  test('ends when the leader stops', async () => {
    const { cluster, leader, follower, ask } = await newCluster();
    const held = ask(leader.ip, hold(follower.ip));
    const stopped = leader.node.stop();
    await cluster.until(() => leader.node.leader === null);
    await cluster.advance(H);
    expect(await held).toMatchObject({ code: 'NOT_RUNNING' });
    await stopped;
  });

  test("if every follower's poll is aborted, the leader steps down immediately", async () => {
    const { leader, follower, other, gone, ask } = await newCluster();
    for (const { ip } of [follower, other]) void ask(leader.ip, hold(ip));
    await outcome(Promise.resolve());
    expect(leader.node.isLeader()).toBe(true);
    gone.abort();
    await outcome(Promise.resolve());
    expect(leader.node.isLeader()).toBe(false);
  });
});

describe('followers with releaseOnDisconnect', () => {
  const isHold = ({ request }: Sent): boolean => request.type === 'hold';
  const held: Treatment = { does: 'answer', reply: { held: true } };

  test('send long polls to detect a disconnect only while there is a leader', async () => {
    const cluster = new NodeCluster([A, B, C], { releaseOnDisconnect: true });
    let isPartitioned = false;
    cluster.network.treat((_from, _to, { type }) => {
      if (type === 'hold') return held;
      return isPartitioned ? LOSE : null;
    });
    const { leader, followers } = await cluster.elect();
    await cluster.advance(5 * H);
    const asked = (): readonly string[] =>
      cluster.network.sent.filter(isHold).map(({ from, to }) => `${from} ${to}`);
    expect(new Set(asked())).toEqual(new Set(followers.map(({ ip }) => `${ip} ${leader.ip}`)));
    isPartitioned = true;
    await cluster.until(() => cluster.peers.every(({ node }) => node.leader === null));
    const { length } = asked();
    await cluster.advance(5 * H);
    expect(asked().slice(length)).toEqual([]);
  });

  test("fail over as soon as the leader's process dies", async () => {
    const cluster = new NodeCluster([A, B, C], { releaseOnDisconnect: true });
    cluster.network.treat((_from, _to, { type, ...request }) => {
      if (type !== 'hold') return null;
      return 'wait' in request && request.wait ? HOLD : held;
    });
    const { leader } = await cluster.elect();
    await cluster.advance(2 * H);
    leader.host.stall();
    cluster.network.detach(leader.ip);
    cluster.network.release();
    expect(await cluster.until(() => cluster.leaders.some((ip) => ip !== leader.ip))).toBeLessThan(L / 2);
  });
});

test('without releaseOnDisconnect, followers send no long polls to the leader', async () => {
  const { cluster } = await newCluster({});
  await cluster.advance(10 * H);
  expect(cluster.network.sent.filter(({ request }) => request.type === 'hold')).toEqual([]);
});
