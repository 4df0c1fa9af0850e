// During a rolling upgrade, the dashboard of an upgraded follower gets the members from a leader of the last release.
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import * as core from 'raftbeat';
import { dashboard, type JobsReport } from 'raftbeat/dashboard';
import * as http from 'raftbeat/http';
import * as nacos from 'raftbeat/nacos';
import * as pubsub from 'raftbeat/pubsub';
import * as websocket from 'raftbeat/websocket';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { PATIENCE_MS } from '../../support/patience.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Previous } from '../../support/previous-release.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());

const CURRENT = { ...core, ...http, ...websocket, ...pubsub, ...nacos };
type Release = typeof CURRENT;
const PREVIOUS: Release = Object.assign(
  {},
  ...(await Promise.all(
    ['.', './http', './websocket', './pubsub', './nacos'].map((path) => previous.import(path)),
  )),
);

const secret = 'a secret of some length';
const subscribers = new Set<(body: string) => void>();

async function serverAt(ip: string): Promise<Server> {
  const server = createServer().listen(Number(ip.split(':')[1]), '127.0.0.1');
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  return server;
}

type Connect = (release: Release, ip: string) => core.Transport | Promise<core.Transport>;

const TRANSPORTS: Readonly<Record<string, Connect>> = {
  HTTP: ({ HttpTransport }) => new HttpTransport({ secret }),
  'HTTP on a shared server': async ({ HttpTransport }, ip) =>
    new HttpTransport({ secret, server: await serverAt(ip) }),
  WebSockets: ({ WebSocketTransport }) => new WebSocketTransport({ secret }),
  'WebSockets on a shared server': async ({ WebSocketTransport }, ip) =>
    new WebSocketTransport({ secret, server: await serverAt(ip) }),
  'a bus': ({ PubSubTransport }) =>
    new PubSubTransport({
      secret,
      publish: async (body) => {
        for (const deliver of subscribers) deliver(body);
      },
      subscribe: async (onMessage) => {
        subscribers.add(onMessage);
        return () => subscribers.delete(onMessage);
      },
    }),
};

/** Starts a leader of `release` and two followers, and returns the followers. */
async function followersOf(release: Release, connect: Connect, rules?: 'nacos') {
  const ips = await freeAddresses(3);
  const members = rules ? ips : ips.map((ip, at) => ({ ip, priority: at === 0 ? 1 : 0 }));
  const shared = { members, clock: runningClock(), leaderTimeoutMs: 1_000, ...(rules && { rules }) };
  const nodes = await Promise.all(
    ips.map(async (ip, at) => {
      const own = at === 0 ? release : CURRENT;
      return new own.RaftNode({
        ...shared,
        ip,
        store: new own.MemoryStore(),
        transport: await connect(own, ip),
      });
    }),
  );
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.stop()))));
  await Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  return nodes.filter((node) => !node.isLeader()) as [core.RaftNode, core.RaftNode];
}

function expectMembersOn(node: core.RaftNode) {
  const { fetch } = dashboard(node, { authorize: () => true });
  const members = async () =>
    ((await (await fetch(new Request('http://app/?json&page'))).json()) as JobsReport).members;
  return expect.poll(members, { timeout: PATIENCE_MS });
}

describe.each([
  ['the last release', PREVIOUS],
  ['this release', CURRENT],
])('with a leader of %s', (_, release) => {
  test.each(Object.entries(TRANSPORTS))(
    'a follower learns of a stopped member over %s',
    async (_, connect) => {
      const [follower, other] = await followersOf(release, connect);
      await other.stop();
      await expectMembersOn(follower).toEqual({ missing: [other.ip], nonVoting: [], failuresTolerated: 0 });
    },
  );
});

test('over the Nacos protocol, a follower says that it cannot know', async () => {
  const [follower] = await followersOf(
    CURRENT,
    () => new nacos.NacosTransport({ unauthenticated: true }),
    'nacos',
  );
  await expectMembersOn(follower).toMatchObject({ unknownReason: 'the Nacos protocol does not report it' });
});
