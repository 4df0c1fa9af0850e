import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { HttpTransport } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { fakeTimers } from '../../support/fake-timers.ts';
import { heapBytes } from '../../support/heap.ts';
import { answerPeer, cleanups, dial, listening, send, serve } from '../../support/transports/http.ts';

const app: RequestListener = (_req, res) => void res.end('theirs');

/** Asks for a keep-alive connection, and returns the server's decision. */
async function connectionAfter(ip: string, path = '/raft/peer'): Promise<string | undefined> {
  return (await send(ip, path, { headers: { connection: 'keep-alive' } })).headers.connection;
}

describe.each([
  ['HttpTransport', HttpTransport],
  ['WebSocketTransport', WebSocketTransport],
  ['NacosTransport', NacosTransport],
])('a stopped %s', (_, Transport) => {
  test.each(['a shared server', 'a server without a listener', 'a mounted handler'])(
    "keeps no peer's connection alive on %s, until it restarts",
    async (setup) => {
      const server = setup === 'a shared server' ? createServer(app) : createServer();
      const isMounted = setup === 'a mounted handler';
      const transport = new Transport({ path: '/raft', ...(isMounted ? { listen: false } : { server }) });
      if (isMounted) server.on('request', transport.handler);
      cleanups.push(() => transport.stop());
      const ip = await listening(server);
      await transport.start(ip, answerPeer);
      await transport.stop();
      expect(await connectionAfter(ip)).toBe('close');
      await transport.start(ip, answerPeer);
      expect(await connectionAfter(ip)).toBe('keep-alive');
    },
  );
});

test('the application and other transports keep their connections after a stop', async () => {
  const server = createServer(app);
  const ip = await listening(server);
  await (await serve({ server })).transport.stop();
  for (const path of ['/', '/rafting']) expect(await connectionAfter(ip, path)).toBe('keep-alive');
  await serve({ server, path: '/raft/inner' });
  expect(await connectionAfter(ip, '/raft/inner/peer')).toBe('keep-alive');
});

test.each([
  ['/raft/link', false, true],
  ['/raft/link', true, false],
  ['/chat', false, false],
])(
  'an upgrade at %s reaches the application after the stop (answered: %s, closed: %s)',
  async (path, isAnswered, isClosed) => {
    const server = createServer(app);
    const ip = await listening(server);
    const transport = new WebSocketTransport({ server });
    await transport.start(ip, answerPeer);
    await transport.stop();
    fakeTimers({ toFake: ['setTimeout'] });
    dial(ip).write(`GET ${path} HTTP/1.1\r\nHost: b\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`);
    const [, socket] = await once(server, 'upgrade');
    cleanups.push(() => socket.destroy());
    if (isAnswered) socket.write('theirs');
    vi.advanceTimersByTime(1_000);
    expect(socket.destroyed).toBe(isClosed);
  },
);

test('each stopped path covers the URLs under it, and no others', async () => {
  const server = createServer(app);
  const ip = await listening(server);
  for (const path of ['/rooms/10', '/a']) await (await serve({ server, path })).transport.stop();
  for (const url of ['/rooms/10', '/rooms/10?x', '/rooms/10/datum/commit', '/a/'])
    expect(await connectionAfter(ip, url), url).toBe('close');
  for (const url of ['/rooms', '/rooms/1', '/rooms/100/peer', '/b/a'])
    expect(await connectionAfter(ip, url), url).toBe('keep-alive');
});

test('a server without a listener answers for a stopped transport', async () => {
  const server = createServer();
  const ip = await listening(server);
  await (await serve({ server })).transport.stop();
  expect(await send(ip, '/raft/peer')).toMatchObject({ status: 503, body: { code: 'NOT_RUNNING' } });
});

test('the server does not keep a stopped transport in memory', async () => {
  const server = createServer(app);
  const ip = await listening(server);
  const startAndStop = async (
    Transport: typeof HttpTransport | typeof WebSocketTransport | typeof NacosTransport,
  ) => {
    const transport = new Transport({ server, path: `/${Transport.name}` });
    await transport.start(ip, answerPeer);
    await transport.stop();
    return new WeakRef(transport);
  };
  const references = await Promise.all([HttpTransport, WebSocketTransport, NacosTransport].map(startAndStop));
  await new Promise(setImmediate);
  heapBytes();
  expect(references.filter((reference) => reference.deref())).toHaveLength(0);
});
