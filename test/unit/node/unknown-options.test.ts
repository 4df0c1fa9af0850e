import { afterEach, expect, test } from 'vitest';
import { Discovery } from '../../../src/discovery/discovery.js';
import { RaftNode } from '../../../src/node/node.js';
import { BroadcastTransport } from '../../../src/transports/broadcast.js';
import { ClusterTransport } from '../../../src/transports/cluster.js';
import { HttpTransport } from '../../../src/transports/http/http.js';
import { settingsOf } from '../../../src/transports/http/options.js';
import { NacosTransport } from '../../../src/transports/nacos/nacos.js';
import { NatsTransport } from '../../../src/transports/nats.js';
import { RedisTransport } from '../../../src/transports/redis.js';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.js';

const SECRET = 'a secret of some length';

test.each([
  ['HttpTransport', () => new HttpTransport({ secrt: SECRET } as object)],
  ['HttpTransport.bind', () => new HttpTransport({ bind: { secrt: 1 } as object })],
  ['WebSocketTransport', () => new WebSocketTransport({ secrt: SECRET } as object)],
  ['NacosTransport', () => new NacosTransport({ secrt: SECRET } as object)],
  ['NatsTransport', () => new NatsTransport({ secrt: SECRET } as never)],
  ['RedisTransport', () => new RedisTransport({ secrt: SECRET } as never)],
  ['BroadcastTransport', () => new BroadcastTransport({ secrt: SECRET } as object)],
  ['ClusterTransport', () => new ClusterTransport({ secrt: SECRET } as object)],
  ['Discovery', () => new Discovery({ find: async () => [], secrt: SECRET } as never)],
])('%s refuses an option that it does not know', (_name, make) => {
  expect(make).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION', message: 'secrt: there is no such option' }),
  );
});

test('A text where a number is expected is shown as a text', () => {
  expect(() => new HttpTransport({ authWindowMs: '5' as never })).toThrow('got "5"');
  const members = [{ ip: 'a', observer: 'true' as never }];
  expect(() => new RaftNode({ ip: 'a', members })).toThrow('got "true"');
});

test('The end of a line after a secret is no part of it', () => {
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
    'prefix: expected a text, got undefined',
    (it) => it.listen({ prefix: undefined } as never, () => {}),
  ],
  ['listen', 'prefx: there is no such option', (it) => it.listen({ prefx: 'a' } as never, () => {})],
  ['listen', 'listener: expected a function', (it) => it.listen('a', undefined as never)],
  ['publish', 'ifTimestap: there is no such option', (it) => it.publish('a', 1, { ifTimestap: 0 } as object)],
  ['remove', 'ifTimestap: there is no such option', (it) => it.remove('a', { ifTimestap: 0 } as object)],
  ['addPeer', 'priorty: there is no such option', (it) => it.addPeer('b', { priorty: 0 } as object)],
  ['addPeer', 'an integer from 0 to 1000, got NaN', (it) => it.addPeer('b', { priority: Number.NaN })],
  ['addPeer', 'an integer from 0 to 1000, got "2"', (it) => it.addPeer('b', { priority: '2' as never })],
])('%s refuses what it cannot use: %s', async (_name, what, call) => {
  const node = new RaftNode({ ip: 'a', registry: true });
  nodes.push(node);
  await node.start();
  await node.waitForLeader();
  await expect((async () => call(node))()).rejects.toThrow(what);
});
