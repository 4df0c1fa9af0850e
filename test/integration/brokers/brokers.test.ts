import { type RaftError, RaftNode } from 'raftbeat';
import { transportContract } from 'raftbeat/testing';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import { blockEventLoop } from '../../support/block.ts';
import { testContract } from '../../support/contract-tests.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { MEDIUMS, type Medium } from '../../support/servers/brokers.ts';
import { Server } from '../../support/servers/server.ts';
import { answerPeer, cleanups, PEER, rejection, SNAPSHOT } from '../../support/transports/http.ts';
import { proxyTo } from '../../support/transports/proxy.ts';

let clusters = 0;

for (const medium of MEDIUMS)
  describe.skipIf(!medium.isThere)(`The transport over ${medium.name}`, () => rules(medium));

/** The tests shared by all brokers. */
function rules({ program, newClient, publishRaw }: Medium): void {
  let broker: Server;

  beforeAll(async () => {
    broker = await Server.start(program);
  });
  afterAll(() => broker.end());

  describe.each([
    ['', false],
    [' when broker traffic is delayed and fragmented', true],
  ])('satisfies the transport contract%s', (_, isSlow) => {
    const create = async (count: number) => {
      const ips = ['one', 'zwei 2.*>', '\ud83d\ude00'].slice(0, count);
      const cluster = `contract-${clusters++}`;
      const clients = await Promise.all(
        ips.map(async () => newClient((await proxyTo(broker.address, { isSlow })).ip, cluster)),
      );
      return {
        ips,
        transports: clients.map(({ transport }) => transport),
        dispose: async () => void (await Promise.all(clients.map((client) => client.close()))),
      };
    };
    testContract(transportContract({ create }, { strict: true }));
  });

  /** Starts a transport that reaches the broker through its own proxy. */
  async function peer(ip: string, cluster: string, receive: Receive = answerPeer) {
    const proxy = await proxyTo(broker.address);
    const { transport, close } = await newClient(proxy.ip, cluster);
    cleanups.push(async () => {
      proxy.isHeld = false;
      await transport.stop();
      await close();
    });
    await transport.start(ip, receive);
    const ask = (to: string, signal = AbortSignal.timeout(PATIENCE_MS)) =>
      transport.request(to, PEER, { signal });
    return { transport, ask, proxy };
  }

  async function pair(receive?: Receive) {
    const cluster = `pair-${clusters++}`;
    return { a: await peer('a', cluster), b: await peer('b', cluster, receive), cluster };
  }

  test('fails a request immediately if the recipient is not subscribed', async () => {
    const { a } = await pair();
    const slow = new Promise((resolve) => setTimeout(resolve, 500, 'silence'));
    const told = rejection(a.ask('nobody')).then(({ code }) => code);
    expect(await Promise.race([told, slow])).toBe('UNREACHABLE');
  });

  test('isolates clusters with different prefixes on one broker', async () => {
    const { a } = await pair();
    const other = await peer('c', `pair-${clusters++}`);
    expect((await rejection(a.ask('c'))).code).toBe('UNREACHABLE');
    expect((await rejection(other.ask('a'))).code).toBe('UNREACHABLE');
  });

  test('reconnects after the broker connection is closed', async () => {
    const { a, b } = await pair();
    expect(await a.ask('b')).toEqual(SNAPSHOT);
    for (const { proxy } of [a, b]) {
      proxy.cut();
      await vi.waitFor(
        async () => expect(await a.ask('b', AbortSignal.timeout(200))).toEqual(SNAPSHOT),
        20_000,
      );
      await vi.waitFor(
        async () => expect(await b.ask('a', AbortSignal.timeout(200))).toEqual(SNAPSHOT),
        20_000,
      );
    }
  });

  test('fails requests while the broker connection is stalled, then recovers', async () => {
    const { a, b } = await pair();
    b.proxy.isHeld = true;
    expect((await rejection(a.ask('b'))).code).toBe('UNREACHABLE');
    b.proxy.isHeld = false;
    await vi.waitFor(
      async () => expect(await a.ask('b', AbortSignal.timeout(200))).toEqual(SNAPSHOT),
      20_000,
    );
  });

  test('if the broker does not confirm the subscription, start() and pending requests fail, and start() can be retried', async () => {
    const proxy = await proxyTo(broker.address);
    const { transport, close } = await newClient(proxy.ip, `start-${clusters++}`);
    cleanups.push(async () => {
      await transport.stop();
      await close();
    });
    proxy.isHeld = true;
    const started = rejection(transport.start('a', answerPeer));
    const asked = rejection(transport.request('b', PEER, { signal: new AbortController().signal }));
    expect((await started).code).toBe('UNREACHABLE');
    expect(['ABORTED', 'UNREACHABLE']).toContain((await asked).code);
    proxy.isHeld = false;
    proxy.cut();
    await vi.waitFor(() => transport.start('a', answerPeer), PATIENCE_MS);
    expect((await rejection(transport.request('b', PEER, { signal: AbortSignal.timeout(9_000) }))).code).toBe(
      'UNREACHABLE',
    );
  });

  test('starts even if the event loop is blocked for longer than the subscription timeout', async () => {
    const { transport, close } = await newClient(broker.address, `blocked-${clusters++}`);
    cleanups.push(async () => {
      await transport.stop();
      await close();
    });
    // Start the transport, and block the event loop before the broker's reply can be read. No I/O is
    // processed between the two `setImmediate` callbacks, because they run in the same event loop phase.
    const started = new Promise((resolve) => setImmediate(() => resolve(transport.start('a', answerPeer))));
    setImmediate(() => blockEventLoop(5_100));
    await expect(started).resolves.toBeUndefined();
  });

  test('stops without waiting for an unresponsive broker', async () => {
    const { a } = await pair(() => new Promise(() => {}));
    a.proxy.isHeld = true;
    const asked = rejection(a.ask('b'));
    await a.transport.stop();
    expect((await asked).code).toBe('ABORTED');
  });

  test('reports an error in both processes when two processes use the same node id', async () => {
    const cluster = `pair-${clusters++}`;
    const told = [0, 1].map(async () => {
      const { transport, close } = await newClient(broker.address, cluster);
      cleanups.push(async () => {
        await transport.stop();
        await close();
      });
      const errors: RaftError[] = [];
      // The error can arrive before start() resolves. Wait for both the error and start(), or the test's
      // cleanup would abort start().
      await transport.start('a', answerPeer, (error) => errors.push(error));
      return vi.waitUntil(() => errors[0], PATIENCE_MS);
    });
    for (const error of told) expect((await error).code).toBe('DUPLICATE_PEER');
  });

  test('ignores messages on its channel that are not from raftbeat', async () => {
    const { a, cluster } = await pair();
    for (const text of ['', '{', 'null', '7', '[]', '{"from":"b"}', JSON.stringify({ from: 'b', to: 7 })])
      await publishRaw(broker.address, cluster, text);
    expect(await a.ask('b')).toEqual(SNAPSHOT);
  });

  describe('in a cluster', () => {
    const nodes: RaftNode[] = [];
    let overlaps = 0;

    afterEach(() => {
      nodes.length = 0;
      overlaps = 0;
    });

    /**
     * Starts three nodes behind separate proxies, and checks for split brain at every leader
     * change.
     */
    async function cluster() {
      const name = `cluster-${clusters++}`;
      const members = ['one', 'two', 'three'];
      const proxies = await Promise.all(members.map(() => proxyTo(broker.address)));
      for (const [at, ip] of members.entries()) {
        const { transport, close } = await newClient(proxies[at]?.ip ?? '', name);
        const node = new RaftNode({
          ip,
          members,
          transport,
          registry: true,
          leaderTimeoutMs: 3_000,
          clock: runningClock(),
        });
        node.on('makeLeader', () => {
          if (nodes.filter((each) => each.isLeader()).length > 1) overlaps++;
        });
        node.on('error', () => {});
        nodes.push(node);
        cleanups.push(async () => {
          await node.stop();
          await close();
        });
      }
      await Promise.all(nodes.map((node) => node.start()));
      return { proxies };
    }

    const leader = () =>
      vi.waitUntil(() => nodes.find((node) => node.isLeader()), PATIENCE_MS) as Promise<RaftNode>;
    const agreed = () =>
      vi.waitUntil(() => new Set(nodes.map((node) => node.leader?.ip ?? node.ip)).size === 1, {
        timeout: PATIENCE_MS,
      });

    test('a leader that cannot reach the broker is replaced, and rejoins when the partition heals', async () => {
      const { proxies } = await cluster();
      const first = await leader();
      await first.publish('key', 'one');
      const proxy = proxies[nodes.indexOf(first)];
      if (proxy === undefined) throw new Error('the leader has no proxy');
      proxy.isHeld = true;
      await vi.waitUntil(() => !first.isLeader(), PATIENCE_MS);
      const second = await leader();
      expect(second).not.toBe(first);
      await second.publish('key', 'two');
      proxy.isHeld = false;
      proxy.cut();
      await agreed();
      await expect.poll(async () => (await first.readDatum('key'))?.value).toBe('two');
      expect(overlaps).toBe(0);
    });

    test('the nodes recover after a broker restart', async () => {
      await cluster();
      await (await leader()).publish('key', 'one');
      await broker.restart();
      await vi.waitFor(async () => (await leader()).publish('key', 'two'), PATIENCE_MS);
      await agreed();
      expect(overlaps).toBe(0);
    });
  });
}
