import type { BroadcastOptions, RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, DEADLINE, H, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { NodeCluster, type NodeClusterOptions, type Peer } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

/** The requests that a node has broadcast, and those that it has sent to a single peer. */
interface SentRequests {
  readonly published: { readonly to: readonly string[]; readonly request: RaftRequest }[];
  readonly direct: RaftRequest[];
}

type Broadcast = (to: readonly string[], request: RaftRequest, options: BroadcastOptions) => void;

/** Adds a reliable `broadcast` to the node's transport, and records the requests that the node sends. */
function addBroadcast({ transport }: Peer): SentRequests {
  const sent: SentRequests = { published: [], direct: [] };
  const request = transport.request.bind(transport);
  const carry: Broadcast = (to, asked, { signal, answered }) => {
    for (const ip of to)
      request(ip, asked, { signal }).then(
        (reply) => answered(ip, reply),
        () => {},
      );
  };
  Object.assign(transport, {
    request: (...args: Parameters<typeof request>) => {
      sent.direct.push(args[1]);
      return request(...args);
    },
    broadcast: (...args: Parameters<Broadcast>) => {
      sent.published.push({ to: args[0], request: args[1] });
      carry(...args);
    },
  });
  return sent;
}

function broadcastCluster(options: NodeClusterOptions = {}, members?: readonly string[]) {
  const cluster = new NodeCluster(members, options);
  return { cluster, sent: new Map(cluster.peers.map((peer) => [peer.ip, addBroadcast(peer)])) };
}

function beatsOf({ direct }: SentRequests): readonly RaftRequest[] {
  return direct.filter(({ type }) => type === 'beat');
}

describe('with a transport that supports broadcast,', () => {
  test('each heartbeat is one broadcast, and the replies renew the lease', async () => {
    const { cluster, sent } = broadcastCluster();
    const { leader, followers } = await cluster.elect();
    const own = sent.get(leader.ip) as SentRequests;
    const before = own.published.length;
    await cluster.advance(10 * H);
    expect(own.published.length - before).toBe(10);
    expect(new Set(own.published.flatMap(({ to }) => to))).toEqual(new Set(followers.map(({ ip }) => ip)));
    expect(beatsOf(own)).toEqual([]);
    expect(leader.node.isLeader()).toBe(true);
  });

  test('vote requests are not broadcast', async () => {
    const { cluster, sent } = broadcastCluster();
    await cluster.elect();
    const types = [...sent.values()].flatMap(({ published }) => published.map(({ request }) => request.type));
    expect(new Set(types)).toEqual(new Set(['beat']));
  });

  test('the leader contacts each peer individually while heartbeats carry data, and then resumes broadcasting', async () => {
    const { cluster, sent } = broadcastCluster({ registry: true });
    const { leader } = await cluster.elect();
    await cluster.advance(3 * H);
    const own = sent.get(leader.ip) as SentRequests;
    const direct = beatsOf(own).length;
    const written = leader.node.publish('key', 1);
    await cluster.advance(3 * H);
    await written;
    expect(beatsOf(own).length).toBe(direct + 2);
    const published = own.published.length;
    await cluster.advance(5 * H);
    expect(own.published.length).toBe(published + 5);
    for (const { request } of own.published) expect(request).not.toHaveProperty('data.batches.0');
  });

  test('the leader does not broadcast heartbeats if there is only one follower', async () => {
    const { cluster, sent } = broadcastCluster({}, [A, B]);
    const { leader } = await cluster.elect();
    await cluster.advance(10 * H);
    const own = sent.get(leader.ip) as SentRequests;
    expect([own.published.length, beatsOf(own).length > 10]).toEqual([0, true]);
  });

  test('the leader does not broadcast a heartbeat that is meant for only some followers', async () => {
    const { cluster, sent } = broadcastCluster({ registry: true }, [A, B, C, 'd:1']);
    const { leader, followers } = await cluster.elect();
    await cluster.advance(3 * H);
    cluster.network.isolate(followers[0].ip);
    const written = leader.node.publish('key', 1);
    await cluster.advance(H);
    await written;
    const own = sent.get(leader.ip) as SentRequests;
    const published = own.published.length;
    await cluster.advance(3 * H);
    expect(own.published.length).toBe(published);
    expect(leader.node.isLeader()).toBe(true);
  });

  test.each<[string, Broadcast]>([
    ['reaches no peer', () => {}],
    [
      'throws',
      () => {
        throw new Error('not connected');
      },
    ],
    ['is answered by unknown peers', (_to, _request, { answered }) => answered('x:1', {})],
    ['gets malformed replies', (to, _request, { answered }) => to.map((ip) => answered(ip, undefined))],
  ])('the leader steps down, as in a network partition, if every broadcast %s', async (_, broadcast) => {
    let breaks = false;
    const { cluster } = broadcastCluster();
    const { leader } = await cluster.elect();
    const { broadcast: works } = leader.transport as unknown as { broadcast: Broadcast };
    Object.assign(leader.transport, {
      broadcast: (...args: Parameters<Broadcast>) => (breaks ? broadcast : works)(...args),
    });
    await cluster.advance(2 * H);
    breaks = true;
    await cluster.until(() => !leader.node.isLeader(), L);
    breaks = false;
    await cluster.until(() => cluster.leaders.length === 1, 5 * L);
    expect(cluster.peers.flatMap(({ errors }) => errors)).toEqual([]);
  });

  test('an unanswered broadcast is aborted at its deadline or when the node stops', async () => {
    const { cluster } = broadcastCluster();
    const { leader, followers } = await cluster.elect();
    const signals: AbortSignal[] = [];
    Object.assign(leader.transport, {
      broadcast: ((_to, _request, { signal }) => void signals.push(signal)) satisfies Broadcast,
    });
    await cluster.advance(H + DEADLINE);
    expect(signals[0]?.aborted).toBe(true);
    expect(signals.at(-1)?.aborted).toBe(false);
    for (const { node } of [leader, ...followers]) void node.stop();
    await cluster.advance(2 * L);
    expect(signals.every(({ aborted }) => aborted)).toBe(true);
    expect(leader.host.timers).toBe(0);
  });
});
