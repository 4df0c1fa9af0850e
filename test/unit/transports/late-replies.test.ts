import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import { type BusListener, BusTransport } from '../../../src/transports/bus/bus.ts';
import type { BusMessage } from '../../../src/transports/bus/bus-message.ts';
import { fakeTimers } from '../../support/fake-timers.ts';
import { settle } from '../../support/promises.ts';
import { answerPeer, cleanups, PEER, SNAPSHOT } from '../../support/transports/http.ts';

type Frame = BusMessage['frame'];

beforeEach(() => void fakeTimers({ toFake: ['setInterval', 'clearInterval'] }));

/** Starts the node `a` on a bus where the test plays the node `b`. */
async function startNode(receive: Receive = answerPeer) {
  const sent: Frame[] = [];
  const open = vi.fn(async (_local: string, _listener: BusListener) => {});
  const transport = new BusTransport({
    open,
    send: ({ frame }) => void sent.push(frame),
    close: async () => {},
  });
  cleanups.push(() => transport.stop());
  await transport.start('a', receive);
  return {
    transport,
    lastId: (): number => sent.findLast(({ q }) => q !== undefined)?.q ?? Number.NaN,
    replies: (): readonly Frame[] => sent.filter(({ a }) => a !== undefined),
    deliver: (frame: Frame, process = '1') =>
      open.mock.lastCall?.[1].onMessage({ from: 'b', process, to: ['a'], frame }),
  };
}

type Node = Awaited<ReturnType<typeof startNode>>;

const SENDERS: Record<string, (node: Node, signal: AbortSignal) => Promise<unknown>> = {
  request: ({ transport }, signal) => transport.request('b', PEER, { signal }),
  broadcast: ({ transport }, signal) =>
    new Promise((resolve) =>
      transport.broadcast(['b'], PEER, { signal, answered: (_, reply) => resolve(reply) }),
    ),
};

const INTERRUPTIONS: Record<string, (node: Node) => Promise<Node>> = {
  'the idle peer is dropped': async (node) => {
    vi.advanceTimersByTime(1_000);
    return node;
  },
  'the transport restarts': async (node) => {
    await node.transport.stop();
    await node.transport.start('a', answerPeer);
    return node;
  },
  'the process restarts': () => startNode(),
};

describe.each(Object.entries(SENDERS))('a late reply does not answer the next %s', (_, send) => {
  test.each(Object.entries(INTERRUPTIONS))('after %s', async (_, interrupt) => {
    const before = await startNode();
    const timeout = new AbortController();
    send(before, timeout.signal).catch(() => {});
    const lateId = before.lastId();
    timeout.abort();
    const after = await interrupt(before);
    const reply = send(after, new AbortController().signal);
    after.deliver({ a: lateId, m: 'late' });
    after.deliver({ a: after.lastId(), m: 'own' });
    expect(await reply).toBe('own');
  });
});

test('a restarted peer that reuses a request id does not get the reply meant for its predecessor', async () => {
  const { deliver, replies } = await startNode(async (request) => ({ ...SNAPSHOT, id: Object(request).id }));
  deliver({ q: 0, m: { ...PEER, id: 1 } }, 'first');
  deliver({ q: 0, m: { ...PEER, id: 2 } }, 'second');
  await settle();
  expect(replies()).toEqual([{ a: 0, m: { ...SNAPSHOT, id: 2 } }]);
});

test('a request that the bus delivers twice gets its own reply, not BUSY', async () => {
  const { deliver, replies } = await startNode();
  deliver({ q: 0, m: { ...PEER } });
  deliver({ q: 0, m: { ...PEER } });
  await settle();
  expect(replies()).toEqual([{ a: 0, m: SNAPSHOT }]);
});
