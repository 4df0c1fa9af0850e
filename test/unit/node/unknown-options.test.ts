import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Discovery } from '../../../src/discovery/discovery.js';
import { checkFound } from '../../../src/discovery/find.js';
import { RaftHost } from '../../../src/host/host.js';
import { RaftNode } from '../../../src/node/node.js';
import { Replica } from '../../../src/replicas/replica.js';
import { MemoryRecord } from '../../../src/testing/memory-record.js';
import { BroadcastTransport } from '../../../src/transports/broadcast.js';
import { ClusterTransport } from '../../../src/transports/cluster.js';
import { HttpTransport } from '../../../src/transports/http/http.js';
import { settingsOf } from '../../../src/transports/http/options.js';
import { NacosTransport } from '../../../src/transports/nacos/nacos.js';
import { NatsTransport } from '../../../src/transports/nats.js';
import { RedisTransport } from '../../../src/transports/redis/redis.js';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.js';
import { World } from '../../support/virtual/time.js';

const SECRET = 'a secret of some length';

function processWarnings() {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([message]) => message);
}

/** A stub that passes validation as a broker client or an IPC channel. */
const client = new Proxy({}, { get: (_, name) => (name === 'isCluster' ? false : () => {}) }) as never;

async function registry() {
  const node = new RaftNode({ ip: 'a', registry: true });
  nodes.push(node);
  await node.elect();
  return node;
}

test.each<[string, (extra: object) => unknown]>([
  ['HttpTransport', (extra) => new HttpTransport(extra)],
  ['bind', (extra) => new HttpTransport({ bind: extra })],
  ['WebSocketTransport', (extra) => new WebSocketTransport(extra)],
  ['NacosTransport', (extra) => new NacosTransport(extra)],
  ['NatsTransport', (extra) => new NatsTransport({ connection: client, ...extra })],
  ['RedisTransport', (extra) => new RedisTransport({ client, subscriber: new Proxy(client, {}), ...extra })],
  ['BroadcastTransport', (extra) => new BroadcastTransport(extra)],
  ['ClusterTransport', (extra) => new ClusterTransport({ port: client, ...extra })],
  ['Discovery', (extra) => new Discovery({ find: async () => [], ...extra })[Symbol.dispose]()],
  ['a discovered peer', (extra) => checkFound({ ip: 'a', address: 'a:1', ...extra })],
  ['listen', async (extra) => (await registry()).listen({ prefix: 'a', ...extra }, () => {})],
  ['publish', async (extra) => (await registry()).publish('a', 1, extra)],
  ['remove', async (extra) => (await registry()).remove('a', extra)],
  [
    'addPeer',
    async (extra) =>
      expect((await registry()).addPeer('b', extra)).rejects.toHaveProperty('code', 'UNREACHABLE'),
  ],
])(
  "an unknown field passed to %s causes one warning, and the warning omits the field's value",
  async (name, use) => {
    const warnings = processWarnings();
    await use({ [`extra of ${name}`]: SECRET });
    await use({ [`extra of ${name}`]: SECRET });
    expect(warnings()).toEqual([expect.stringContaining(`extra of ${name}`)]);
    expect(warnings().join()).not.toContain(SECRET);
  },
);

test('addPeer() names itself when it reports an unknown option or an invalid priority', async () => {
  const warnings = processWarnings();
  const added = (await registry()).addPeer('b', { priority: -1, weight: 1 } as object);
  await expect(added).rejects.toThrow(/^addPeer/);
  expect(warnings()).toEqual(['addPeer: ignoring unknown field "weight"']);
});

test.each(['secrt', 'Secret', 'secrets', 'secert', 'TLS', 'tsl', 'mtls', 'remote_order'])(
  'HTTP and WebSocket transports reject the option %s as a likely misspelling of a security option',
  (name) => {
    for (const Transport of [HttpTransport, WebSocketTransport])
      expect(() => new Transport({ [name]: SECRET })).toThrow(
        expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(name) }),
      );
  },
);

test('an unknown option whose name only loosely resembles `secret` or `tls` causes a warning, not an error', async () => {
  const warnings = processWarnings();
  new HttpTransport({ ttl: 1, tld: 1, ts: 1, urls: 1, socket: 1, jwtSecret: 1 } as object);
  new HttpTransport({ secret: SECRET, secrets: {} } as object);
  await (await registry()).publish('a', 1, { timestamp: 5 } as object);
  expect(warnings()).toHaveLength(3);
});

test.each(Object.entries({ RaftNode, RaftHost }))(
  'a %s warns about unknown fields in an element of the `members` array',
  async (_, Subject) => {
    const logger = { info() {}, warn: vi.fn(), error() {} };
    await using subject = new Subject({ ip: 'a', members: [{ ip: 'a', priorty: 0 } as never], logger });
    await subject.start();
    expect(logger.warn.mock.calls).toMatchObject([
      [{ code: 'UNKNOWN_OPTION' }, expect.stringContaining('priorty')],
    ]);
  },
);

test('the error message for an invalid option puts a string value in quotes', () => {
  expect(() => new HttpTransport({ authWindowMs: '5' as never })).toThrow('got "5"');
  const members = [{ ip: 'a', observer: 'true' as never }];
  expect(() => new RaftNode({ ip: 'a', members })).toThrow('got "true"');
});

test('a transport strips a trailing newline from its secret', () => {
  const request = { method: 'POST', path: '/raft/vote', to: 'a', body: Buffer.from('{}') };
  const [one, other] = [SECRET, `${SECRET}\r\n`].map((secret) => settingsOf({ secret }).auth);
  expect(other?.verify(request, one?.sign(request).header ?? '')).not.toBeNull();
  expect(() => new HttpTransport({ secret: `${'x'.repeat(15)}\n` })).toThrow('at least 16 characters');
});

const nodes: RaftNode[] = [];
afterEach(() => Promise.all(nodes.splice(0).map((node) => node.stop())));

test.each<[string, string, (node: RaftNode) => unknown]>([
  [
    'listen',
    'prefix: expected a string, got undefined',
    (it) => it.listen({ prefix: undefined } as never, () => {}),
  ],
  ['listen', 'prefix', (it) => it.listen({ prefx: 'a' } as never, () => {})],
  ['listen', 'listener: expected a function', (it) => it.listen('a', undefined as never)],
  ['publish', 'publish has no option "ifTimestap"', (it) => it.publish('a', 1, { ifTimestap: 0 } as object)],
  ['remove', 'remove has no option "ifTimestap"', (it) => it.remove('a', { ifTimestap: 0 } as object)],
  ['addPeer', 'an integer from 0 to 1000, got NaN', (it) => it.addPeer('b', { priority: Number.NaN })],
  ['addPeer', 'an integer from 0 to 1000, got "2"', (it) => it.addPeer('b', { priority: '2' as never })],
])('%s() rejects an invalid argument with an error that contains %j', async (_name, what, call) => {
  const node = new RaftNode({ ip: 'a', registry: true });
  nodes.push(node);
  await node.start();
  await node.waitForLeader();
  await expect((async () => call(node))()).rejects.toThrow(what);
});

describe.each(['node', 'group', 'replica'] as const)('on a %s that knows its leader,', (kind) => {
  test.each(['waitForLeader', 'elect', 'whileLeader'] as const)(
    '%s reports an unknown option, and no known one',
    async (method) => {
      const world = new World();
      const clock = world.host();
      const service = {
        node: () => new RaftNode({ ip: 'a', clock }),
        group: () => new RaftHost({ ip: 'a', clock }),
        replica: () => new Replica({ record: new MemoryRecord(), leaderTimeoutMs: 1_000, clock }),
      }[kind]();
      const raft = service instanceof RaftHost ? service.group('g') : service;
      await service.start();
      await world.settle(raft.elect(), 5_000);
      const warnings = processWarnings();
      // A process reports each unknown field only once.
      const options = { signal: new AbortController().signal, [`${kind}TimeoutMs`]: 300 };
      if (method === 'whileLeader')
        void raft.whileLeader(() => {}, { ...options, name: 'poll', retry: true });
      else await raft[method](options);
      expect(warnings()).toEqual([`${method}: ignoring unknown field "${kind}TimeoutMs"`]);
      await world.settle(service.stop(), 5_000);
    },
  );
});
