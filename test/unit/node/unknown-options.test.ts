import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Discovery } from '../../../src/discovery/discovery.ts';
import { byAddress, bySrv, checkFound } from '../../../src/discovery/find.ts';
import { fromEnv } from '../../../src/env/index.ts';
import { RaftHost } from '../../../src/host/host.ts';
import { startJobs } from '../../../src/jobs/index.ts';
import { RaftNode } from '../../../src/node/node.ts';
import { dashboard } from '../../../src/observe/dashboard.ts';
import { Replica } from '../../../src/replicas/replica.ts';
import { MemoryStore } from '../../../src/runtime/store/memory-store.ts';
import { FileGroupStore, FileStore } from '../../../src/stores/file/file.ts';
import { checkLinearizable, simulate } from '../../../src/testing/index.ts';
import { MemoryRecord } from '../../../src/testing/memory-record.ts';
import { BroadcastTransport } from '../../../src/transports/broadcast.ts';
import { ClusterTransport } from '../../../src/transports/cluster.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { settingsOf } from '../../../src/transports/http/options.ts';
import { NacosTransport } from '../../../src/transports/nacos/nacos.ts';
import { NatsTransport } from '../../../src/transports/nats.ts';
import { PubSubTransport } from '../../../src/transports/pubsub/pubsub.ts';
import { RedisTransport } from '../../../src/transports/redis/redis.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { rejection } from '../../support/transports/http.ts';
import { World } from '../../support/virtual/time.ts';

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

const transport = (extra: object) => ({ publish() {}, subscribe: () => () => {}, ...extra });
const replica = () => new Replica({ record: new MemoryRecord() });

test.each<[string, (extra: object) => unknown]>([
  ['RaftNode', (extra) => new RaftNode({ ip: 'a', ...extra })],
  ['registry', (extra) => new RaftNode({ ip: 'a', registry: extra })],
  ['RaftHost', (extra) => new RaftHost({ ip: 'a', ...extra })],
  ['group', (extra) => new RaftHost({ ip: 'a' }).group('g', extra)],
  ['Replica', (extra) => new Replica({ record: new MemoryRecord(), ...extra })],
  ['fromEnv', (extra) => fromEnv(extra)],
  ['HttpTransport', (extra) => new HttpTransport(extra)],
  ['bind', (extra) => new HttpTransport({ bind: extra })],
  ['ui', (extra) => new HttpTransport({ ui: { token: SECRET, ...extra } })],
  ['WebSocketTransport', (extra) => new WebSocketTransport({ pingMs: 500, ...extra })],
  ['NacosTransport', (extra) => new NacosTransport(extra)],
  ['NatsTransport', (extra) => new NatsTransport({ connection: client, ...extra })],
  ['RedisTransport', (extra) => new RedisTransport({ client, subscriber: new Proxy(client, {}), ...extra })],
  ['PubSubTransport', (extra) => new PubSubTransport(transport(extra))],
  ['BroadcastTransport', (extra) => new BroadcastTransport(extra)],
  ['ClusterTransport', (extra) => new ClusterTransport({ port: client, ...extra })],
  ['FileStore', (extra) => new FileStore('raft', extra)],
  ['FileGroupStore', (extra) => new FileGroupStore('groups', extra)],
  ['Discovery', (extra) => new Discovery({ find: async () => [], ...extra })[Symbol.dispose]()],
  [
    'Discovery.members',
    async (extra) => {
      using discovery = new Discovery({ find: async () => ['a:1'] });
      await discovery.members(1, extra);
    },
  ],
  ['byAddress', (extra) => byAddress('billing', 7001, extra)],
  ['bySrv', (extra) => bySrv('billing', extra)],
  ['dashboard', (extra) => dashboard(replica(), { token: SECRET, ...extra })],
  ['checkLinearizable', (extra) => checkLinearizable([], extra)],
  ['simulate', (extra) => simulate({ seed: 1, peers: 1, hours: 0.001, ...extra })],
  ['listen', async (extra) => (await registry()).listen({ prefix: 'a', ...extra }, () => {})],
  ['publish', async (extra) => (await registry()).publish('a', 1, extra)],
  ['remove', async (extra) => (await registry()).remove('a', extra)],
])('%s rejects an unknown option without showing its value, unless it is undefined', async (_, use) => {
  const error = await rejection((async () => use({ extra: SECRET }))());
  expect(error).toMatchObject({
    code: 'BAD_OPTION',
    message: expect.stringContaining('has no option "extra"'),
  });
  expect(error.message).not.toContain(SECRET);
  await use({ extra: undefined });
});

test('a call with an unknown option does nothing', async () => {
  const node = await registry();
  await node.publish('balance', 'kept');
  await expect(node.publish('balance', 'lost', { ifVersion: 9 } as object)).rejects.toThrow(
    'publish has no option "ifVersion"; remove it. The only option is ifTimestamp',
  );
  await expect(node.addPeer('b', { weight: 1 } as object)).rejects.toThrow('addPeer has no option "weight"');
  expect([node.getDatum('balance')?.value, node.members.length, node.isLeader()]).toEqual(['kept', 1, true]);
});

describe.each([
  ['a node', async () => new RaftNode({ ip: 'a' })],
  ['a host', async () => new RaftHost({ ip: 'a' })],
  ['a replica', async () => new Replica({ record: new MemoryRecord() })],
  [
    'fromEnv',
    async () => fromEnv({ store: new MemoryStore(), stopOnSignals: false }).on('warning', () => {}),
  ],
  ['startJobs', () => startJobs({ record: new MemoryRecord(), stopOnSignals: false })],
])('a bound stop() of %s', (_, create) => {
  test.each([
    ['a signal handler', 'SIGTERM'],
    ['close-with-grace', { signal: 'SIGTERM' }],
    ['Fastify or Hapi', { server: {}, version: '5' }],
    ['an error handler', Object.assign(new Error('failed'), { code: 'EPIPE' })],
  ])('stops when %s passes its argument', async (_hook, argument) => {
    const service = await create();
    await service.start();
    await service.stop.bind(service)(argument as never);
    expect(service.metrics().isRunning).toBe(false);
  });
});

test("a discovered peer's unknown field causes one warning, without its value", () => {
  const warnings = processWarnings();
  for (const _ of [1, 2]) checkFound({ ip: 'a', address: 'a:1', rack: SECRET } as never);
  expect(warnings()).toEqual(['discovered peer: ignoring unknown field "rack"']);
});

test('addPeer() names itself when it rejects a priority', async () => {
  await expect((await registry()).addPeer('b', { priority: -1 })).rejects.toThrow(/^addPeer/);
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

test.each(['ttl', 'tld', 'ts', 'urls', 'socket', 'jwtSecret'])(
  '%s is not taken for a misspelling',
  (name) => {
    expect(() => new HttpTransport({ [name]: 1 })).toThrow(
      `"${name}"; remove it. The options are path, server`,
    );
  },
);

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
    '%s rejects an unknown option, and no known one',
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
      const options = { signal: new AbortController().signal, timeoutMs: 300 };
      const call =
        method === 'whileLeader'
          ? raft.whileLeader(() => {}, { name: 'poll', retry: true, ...options })
          : raft[method](options);
      await expect(call).rejects.toThrow(`${method} has no option "timeoutMs"`);
      await world.settle(service.stop(), 5_000);
    },
  );
});

test('only mayLead gets the advice to use priority 0', () => {
  expect(() => new RaftNode({ ip: 'a', mayLead: () => false } as never)).toThrow(
    /mayLead.*only for replicas.*priority: 0/,
  );
  expect(() => new RaftNode({ ip: 'a', colour: 'red' } as never)).toThrow(/^(?!.*priority: 0).*colour/s);
});
