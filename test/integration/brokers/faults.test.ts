import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@nats-io/transport-node';
import { Cluster, Redis } from 'ioredis';
import { type RaftError, RaftNode } from 'raftbeat';
import { NatsTransport } from 'raftbeat/nats';
import { RedisTransport } from 'raftbeat/redis';
import { describe, expect, test, vi } from 'vitest';
import { blockEventLoop } from '../../support/block.ts';
import { isInstalled } from '../../support/debian.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { NATS, type Program, REDIS, Server } from '../../support/servers/server.ts';
import { answerPeer, cleanups, PEER, rejection, SNAPSHOT } from '../../support/transports/http.ts';
import { proxyTo } from '../../support/transports/proxy.ts';

/** Starts a server that is stopped after the test. */
async function serverOf({ name, args }: Program, ...more: readonly string[]): Promise<Server> {
  const server = await Server.start({ name, args: (port) => [...args(port), ...more] });
  cleanups.push(() => server.end());
  return server;
}

describe.skipIf(!(await isInstalled('redis-server')))('The transport over Redis', () => {
  function clientOf(address: string): Redis {
    const client = new Redis(`redis://${address}`, { retryStrategy: () => 50, maxRetriesPerRequest: null });
    cleanups.push(() => client.disconnect());
    return client.on('error', () => {});
  }

  /** Creates a transport that is stopped after the test. */
  function transportOf(client: Redis | Cluster, subscriber: Redis | Cluster): RedisTransport {
    const transport = new RedisTransport({ client, subscriber });
    cleanups.push(() => transport.stop());
    return transport;
  }

  test('reconnects a subscriber whose connection is half-open', async () => {
    const { address } = await serverOf(REDIS);
    const proxy = await proxyTo(address);
    const a = transportOf(clientOf(address), clientOf(address));
    const b = transportOf(clientOf(address), clientOf(proxy.ip));
    await Promise.all([a.start('a', answerPeer), b.start('b', answerPeer)]);
    proxy.lose();
    const ask = () => a.request('b', PEER, { signal: AbortSignal.timeout(200) });
    await vi.waitFor(async () => expect(await ask()).toEqual(SNAPSHOT), PATIENCE_MS);
    expect(proxy.connections).toBe(2);
  });

  test('starts even if the `subscriber` client is still connecting', async () => {
    const { address } = await serverOf(REDIS);
    const subscriber = clientOf(address);
    await new Promise((resolve) => subscriber.once('connect', resolve));
    const transport = transportOf(clientOf(address), subscriber);
    await expect(transport.start('a', answerPeer)).resolves.toBeUndefined();
  });

  test('starts even if the event loop is blocked during the startup check', async () => {
    const { address } = await serverOf(REDIS);
    const client = clientOf(address);
    vi.spyOn(client, 'publish').mockImplementationOnce(async () => {
      blockEventLoop(3_100);
      return 0;
    });
    await expect(transportOf(client, clientOf(address)).start('a', answerPeer)).resolves.toBeUndefined();
  });

  test('reports a permanently closed client', async () => {
    const { address } = await serverOf(REDIS);
    const client = clientOf(address);
    const failed = vi.fn<(error: RaftError) => void>();
    await transportOf(client, clientOf(address)).start('a', answerPeer, failed);
    client.disconnect();
    await vi.waitFor(() => expect(failed).toHaveBeenCalledTimes(1), PATIENCE_MS);
    expect(failed.mock.calls[0]?.[0].message).toContain('permanently closed');
  });

  test('fails to start if `client` is connected to a Redis replica, or if `subscriber` is connected to a different server', async () => {
    const [primary, other] = [await serverOf(REDIS), await serverOf(REDIS)];
    const replica = await serverOf(REDIS, '--replicaof', '127.0.0.1', String(primary.port));
    const startOf = (client: Server, subscriber: Server) =>
      rejection(transportOf(clientOf(client.address), clientOf(subscriber.address)).start('a', answerPeer));
    expect((await startOf(replica, replica)).message).toContain('replica');
    expect((await startOf(primary, other)).message).toContain('same server');
  });

  test.each(['replica', 'cluster'])(
    'replicates writes in a Redis %s setup, where PUBLISH does not count subscribers on other servers',
    async (kind) => {
      const { client, subscriber } = kind === 'cluster' ? await redisCluster() : await withReplica();
      const members = ['a', 'b', 'c'];
      const nodes = members.map(
        (ip) =>
          new RaftNode({
            ip,
            members,
            registry: true,
            leaderTimeoutMs: 3_000,
            clock: runningClock(),
            transport: transportOf(client(), subscriber()),
          }),
      );
      cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
      await Promise.all(nodes.map((node) => node.start()));
      await Promise.all(nodes.map((node) => node.waitForLeader()));
      for (let write = 0; write < 30; write++)
        expect(await nodes[write % 3]?.publish(`${write}`, write)).toMatchObject({ timestamp: 1 });
    },
  );

  async function withReplica() {
    const primary = await serverOf(REDIS);
    const replica = await serverOf(REDIS, '--replicaof', '127.0.0.1', String(primary.port));
    const admin = clientOf(replica.address);
    await vi.waitFor(async () => expect(await admin.info()).toContain('master_link_status:up'), PATIENCE_MS);
    return { client: () => clientOf(primary.address), subscriber: () => clientOf(replica.address) };
  }

  /** Starts a Redis Cluster of three servers, each with about a third of the slots. */
  async function redisCluster() {
    const folder = mkdtempSync(join(tmpdir(), 'raftbeat-redis-'));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    const servers: Server[] = [];
    const admins: Redis[] = [];
    for (const [first, last] of [
      [0, 5_999],
      [6_000, 11_999],
      [12_000, 16_383],
    ] as const) {
      const [, busPort = ''] = (await freeAddress()).split(':');
      const place = ['--dir', folder, '--cluster-config-file', `${first}.conf`, '--cluster-port', busPort];
      const server = await serverOf(REDIS, '--bind', '127.0.0.1', '--cluster-enabled', 'yes', ...place);
      servers.push(server);
      admins.push(clientOf(server.address));
      await admins.at(-1)?.cluster('ADDSLOTSRANGE', first, last);
      await admins[0]?.call('CLUSTER', 'MEET', '127.0.0.1', server.port, busPort);
    }
    const isWhole = async () => {
      const infos = await Promise.all(admins.map((admin) => admin.cluster('INFO')));
      for (const info of infos) expect(info).toMatch(/state:ok.*known_nodes:3/s);
    };
    await vi.waitFor(isWhole, PATIENCE_MS);
    const client = () => {
      const all = new Cluster(servers.map(({ port }) => ({ host: '127.0.0.1', port })));
      cleanups.push(() => all.disconnect());
      return all.on('error', () => {});
    };
    return { client, subscriber: client };
  }
});

describe.skipIf(!(await isInstalled('nats-server')))('The transport over NATS', () => {
  /** Starts a server whose only user has the given permissions. */
  async function serverFor(permissions: string): Promise<Server> {
    const folder = mkdtempSync(join(tmpdir(), 'raftbeat-nats-'));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    const user = `{ user: "a", password: "a", permissions: ${permissions} }`;
    writeFileSync(join(folder, 'nats.conf'), `authorization { users: [ ${user} ] }`);
    return serverOf(NATS, '-c', join(folder, 'nats.conf'));
  }

  async function transportTo({ address }: Server, options: object = {}) {
    const connection = await connect({ servers: address, user: 'a', pass: 'a', ...options });
    const transport = new NatsTransport({ connection });
    cleanups.push(async () => {
      await transport.stop();
      await connection.close();
    });
    return transport;
  }

  test('fails to start without subscribe permission', async () => {
    const server = await serverFor('{ publish: ">", subscribe: ["other.>"] }');
    const error = await rejection((await transportTo(server)).start('a', answerPeer));
    expect(error).toMatchObject({ code: 'UNREACHABLE', message: expect.stringContaining('raftbeat.all') });
  });

  test('reports a missing publish permission', async () => {
    const server = await serverFor('{ publish: ["other.>"], subscribe: ">" }');
    const transport = await transportTo(server);
    const error = await new Promise((resolve) => void transport.start('a', answerPeer, resolve));
    expect(error).toMatchObject({ code: 'UNREACHABLE', message: expect.stringContaining('raftbeat.all') });
  });

  test('reports a permanently closed connection', async () => {
    const server = await serverOf(NATS);
    const transport = await transportTo(server, { maxReconnectAttempts: 1, reconnectTimeWait: 10 });
    const failed = new Promise((resolve) => void transport.start('a', answerPeer, resolve));
    await rejection(transport.request('nobody', PEER, { signal: AbortSignal.timeout(PATIENCE_MS) }));
    await server.end();
    expect(await failed).toMatchObject({ message: expect.stringContaining('maxReconnectAttempts: -1') });
  });
});
