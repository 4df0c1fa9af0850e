import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { build } from 'esbuild';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import { BroadcastTransport, type BroadcastTransportChannel } from '../../../src/transports/broadcast.ts';
import type { BusMessage } from '../../../src/transports/bus/bus-message.ts';
import type { RaftReply } from '../../../src/wire/replies.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { slowTest } from '../../support/sweeps.ts';
import { answerPeer, cleanups, PEER, rejection, SNAPSHOT } from '../../support/transports/http.ts';

/** Starts a transport and returns it with a request helper. */
async function peer(ip: string, channel?: BroadcastTransportChannel, receive = answerPeer) {
  const transport = new BroadcastTransport(channel === undefined ? {} : { channel });
  cleanups.push(() => transport.stop());
  await transport.start(ip, receive);
  const ask = (to: string, request: RaftRequest = PEER) =>
    transport.request(to, request, { signal: AbortSignal.timeout(PATIENCE_MS) });
  return { transport, ask };
}

function pair() {
  const { port1, port2 } = new MessageChannel();
  cleanups.push(() => port1.close());
  return { port1, port2 };
}

/** Bundles a program into one string. */
async function bundled(program: URL): Promise<string> {
  const entryPoints = [fileURLToPath(program)];
  const { outputFiles } = await build({ entryPoints, bundle: true, write: false, platform: 'node' });
  return outputFiles[0]?.text ?? '';
}

test('BroadcastTransport works over a MessagePort, and stop() leaves the port open', async () => {
  const { port1, port2 } = pair();
  const [a, b] = [await peer('a', port1), await peer('b', port2)];
  expect(await a.ask('b')).toEqual(SNAPSHOT);
  await b.transport.stop();
  await b.transport.start('b', answerPeer);
  await expect.poll(() => a.ask('b').catch(() => null)).toEqual(SNAPSHOT);
});

test('BroadcastTransport fails pending requests when the peer stops', async () => {
  const { port1, port2 } = pair();
  let asked = (): void => {};
  const arrived = new Promise<void>((resolve) => {
    asked = resolve;
  });
  const silent = (): Promise<RaftReply> => {
    asked();
    return new Promise(() => {});
  };
  const [a, b] = [await peer('a', port1), await peer('b', port2, silent)];
  const answer = rejection(a.ask('b'));
  await arrived;
  await b.transport.stop();
  expect((await answer).code).toBe('UNREACHABLE');
});

test('BroadcastTransport fails pending requests when the peer restarts', async () => {
  const { port1, port2 } = pair();
  const a = await peer('a', port1);
  const asked = new Promise<void>((resolve) => {
    port2.on('message', ({ frame }) => frame.q !== undefined && resolve());
  });
  const first = rejection(a.ask('b'));
  await asked;
  const from = { from: 'b', to: ['a'] };
  port2.postMessage({ ...from, process: '1', frame: { h: 1 } });
  port2.postMessage({ ...from, process: '2', frame: { h: 1 } });
  expect((await first).code).toBe('UNREACHABLE');
});

test('BroadcastTransport fails a pending request only after the peer stops answering pings', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let isResponsive = true;
  const pong = { from: 'b', process: '1', to: ['a'], frame: { h: 1 } };
  const events = new EventTarget();
  const postMessage = ({ frame }: BusMessage): void => {
    if (frame.p !== undefined && isResponsive)
      events.dispatchEvent(new MessageEvent('message', { data: pong }));
  };
  const a = await peer('a', Object.assign(events, { postMessage }));
  const settled = vi.fn();
  a.ask('b').then(settled, settled);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(settled).not.toHaveBeenCalled();
  isResponsive = false;
  await vi.advanceTimersByTimeAsync(11_000);
  expect(settled).toHaveBeenCalledWith(expect.objectContaining({ code: 'UNREACHABLE' }));
});

test.each([
  null,
  7,
  'text',
  {},
  { from: 'b' },
  { from: 'b', process: 1, to: null, frame: {} },
  { from: 'b', process: '1', to: 'a', frame: {} },
  { from: 'b', process: '1', to: [7], frame: {} },
  { from: 'b', process: '1', to: null, frame: null },
  { from: 'b', process: '1', to: ['c'], frame: { q: 1, m: PEER } },
  { from: 'b', process: '1', to: null, frame: { q: '1', a: null } },
])('BroadcastTransport ignores the malformed or misaddressed message %j', async (message) => {
  const { port1, port2 } = pair();
  const received: unknown[] = [];
  await peer('a', port1, async (request) => {
    received.push(request);
    return SNAPSHOT;
  });
  const [hello] = await once(port2, 'message');
  expect(hello).toMatchObject({ from: 'a', to: null, frame: { h: 1 } });
  port2.postMessage(message);
  port2.postMessage({ from: 'b', process: '1', to: ['a'], frame: { q: 2, m: { ...PEER, id: 2 } } });
  const [answer] = await once(port2, 'message');
  expect(answer).toMatchObject({ from: 'a', to: ['b'], frame: { a: 2, m: SNAPSHOT } });
  expect(received).toEqual([{ ...PEER, id: 2 }]);
});

test('BroadcastTransport rejects a channel without postMessage', () => {
  expect(() => new BroadcastTransport({ channel: {} as never })).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION' }),
  );
});

slowTest("nodes in worker threads elect a new leader when the leader's thread terminates", async () => {
  const members = ['one', 'two', 'three'];
  const code = await bundled(new URL('broadcast-peer.ts', import.meta.url));
  const threads = new Map(
    members.map((ip) => {
      const worker = new Worker(code, { eval: true, workerData: { ip, members } });
      cleanups.push(() => worker.terminate());
      return [ip, { worker, knows: '' }];
    }),
  );
  for (const thread of threads.values())
    thread.worker.on('message', ({ knows }) => {
      thread.knows = knows;
    });
  const agreed = () => new Set([...threads.values()].map(({ knows }) => knows));
  await expect.poll(() => [...agreed()].join()).toMatch(/^\w+$/);
  const [first = ''] = agreed();
  await threads.get(first)?.worker.terminate();
  threads.delete(first);
  await expect.poll(() => agreed().has(first) || agreed().size > 1).toBe(false);
});

test('when a request comes from a node with the same id, BroadcastTransport reports DUPLICATE_PEER', async () => {
  const { port1, port2 } = pair();
  const transport = new BroadcastTransport({ channel: port1 });
  cleanups.push(() => transport.stop());
  const failed = new Promise((resolve) => void transport.start('a', answerPeer, resolve));
  await once(port2, 'message');
  port2.postMessage({ from: 'a', process: '1', to: null, frame: { q: 1, m: PEER } });
  const [hello] = await once(port2, 'message');
  expect(hello).toMatchObject({ from: 'a', to: ['a'], frame: { h: 1 } });
  expect(await failed).toMatchObject({ code: 'DUPLICATE_PEER', ip: 'a' });
});
