import { EventEmitter } from 'node:events';
import { RedisTransport } from 'raftbeat/redis';
import { beforeEach, expect, test, vi } from 'vitest';
import { fakeTimers } from '../../support/fake-timers.ts';
import { gate } from '../../support/promises.ts';
import { answerPeer, rejection } from '../../support/transports/http.ts';

beforeEach(() => fakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] }));

/** Creates a transport whose fake subscriber receives everything that its fake client publishes. */
function newTransport() {
  const subscriber = Object.assign(new EventEmitter(), {
    subscribe: vi.fn(async () => {}),
    unsubscribe: vi.fn(async () => {}),
  });
  const publish = vi.fn(async (channel: string, message: string) =>
    Number(subscriber.emit('message', channel, message)),
  );
  const transport = new RedisTransport({ client: { status: 'ready', publish }, subscriber });
  /** Returns the number of messages that are published in the next ten seconds. */
  const countProbes = async (): Promise<number> => {
    publish.mockClear();
    await vi.advanceTimersByTimeAsync(10_000);
    return publish.mock.calls.length;
  };
  return { transport, subscriber, publish, countProbes };
}

test('RedisTransport probes its subscription only between start() and stop()', async () => {
  const { transport, countProbes } = newTransport();
  for (const round of ['first start', 'restart']) {
    await transport.start('a', answerPeer);
    expect(await countProbes(), round).toBe(20);
    await transport.stop();
    expect([vi.getTimerCount(), await countProbes()], round).toEqual([0, 0]);
  }
});

test('RedisTransport leaves no timer if it stops while Redis is unresponsive', async () => {
  const { transport, subscriber, publish, countProbes } = newTransport();
  await transport.start('a', answerPeer);
  const reply = gate();
  publish.mockImplementation(() => reply.shut.then(() => 1));
  subscriber.unsubscribe.mockReturnValue(reply.shut);
  expect(await countProbes()).toBeGreaterThan(0);
  await transport.stop();
  expect(vi.getTimerCount()).toBe(0);
  reply.open();
  expect([await countProbes(), vi.getTimerCount()]).toEqual([0, 0]);
});

test('RedisTransport leaves no timer if it stops during startup', async () => {
  const { transport, subscriber, publish, countProbes } = newTransport();
  const reply = gate();
  // The first probe arrives, but the reply to its PUBLISH is late.
  publish.mockImplementationOnce((channel, message) => {
    subscriber.emit('message', channel, message);
    return reply.shut.then(() => 1);
  });
  const started = rejection(transport.start('a', answerPeer));
  await vi.advanceTimersByTimeAsync(100);
  const stopped = transport.stop();
  reply.open();
  await stopped;
  expect((await started).code).toBe('ABORTED');
  expect([vi.getTimerCount(), await countProbes()]).toEqual([0, 0]);
});

test('RedisTransport waits for the ready check of ioredis, and cleans up if SUBSCRIBE is refused', async () => {
  const { transport, subscriber } = newTransport();
  Object.assign(subscriber, { status: 'connect' }).subscribe.mockRejectedValue(new Error('NOPERM'));
  const started = rejection(transport.start('a', answerPeer));
  await vi.advanceTimersByTimeAsync(100);
  expect(subscriber.subscribe).not.toHaveBeenCalled();
  Object.assign(subscriber, { status: 'ready' });
  expect((await started).code).toBe('UNREACHABLE');
  expect(subscriber.listenerCount('message')).toBe(0);
});

test('RedisTransport uses only its own channels', async () => {
  const { transport, subscriber, publish } = newTransport();
  const receive = vi.fn(answerPeer);
  await transport.start('a', receive);
  expect(publish.mock.lastCall?.[0]).toBe('raftbeat:all');
  for (const channel of ['mail:all', 'raftbeat:all'])
    subscriber.emit(
      'message',
      channel,
      JSON.stringify({ from: 'b', process: '1', to: null, frame: { q: 1, m: channel } }),
    );
  await transport.stop();
  expect(receive.mock.calls.map(([request]) => request)).toEqual(['raftbeat:all']);
});
