import { EventEmitter } from 'node:events';
import { RedisTransport } from 'raftbeat/redis';
import { beforeEach, expect, test, vi } from 'vitest';
import { gate } from '../../support/promises.ts';
import { advance, BusEndpoint, fakeBusTime } from '../../support/transports/bus.ts';

beforeEach(fakeBusTime);

/** Starts the only node on a fake Redis, whose behavior the test can change. */
async function start(changes = {}, options?: object) {
  const redis = {
    mode: 'standalone',
    role: 'master',
    hasHello: true,
    delivers: true,
    counts: true,
    isCluster: false,
    stringNumbers: false,
    reply: Promise.resolve(),
    ...changes,
  };
  const subscriber = Object.assign(new EventEmitter(), {
    options,
    subscribe: vi.fn(async () => {}),
    unsubscribe: async () => {},
    disconnect: vi.fn(),
  });
  const client = {
    status: 'ready',
    isCluster: redis.isCluster,
    call: vi.fn(async () => {
      if (!redis.hasHello) throw new Error('unknown command');
      return ['mode', redis.mode, 'role', redis.role];
    }),
    async publish(channel: string, text: string) {
      const isDelivered = redis.delivers && !channel.endsWith(':b');
      if (isDelivered) subscriber.emit('message', channel, text);
      await redis.reply;
      const count = Number(isDelivered && redis.counts);
      return redis.stringNumbers ? (String(count) as never) : count;
    },
  };
  const a = await new BusEndpoint(new RedisTransport({ client, subscriber })).start('a');
  await advance(1_000);
  return { a, redis, client, subscriber, subscribe: subscriber.subscribe, reconnect: subscriber.disconnect };
}

test('RedisTransport counts one lost probe when many are answered at once', async () => {
  const { a, redis, reconnect } = await start();
  const reply = gate();
  Object.assign(redis, { delivers: false, reply: reply.shut });
  await advance(8_000);
  expect(a.codes).toEqual(['CUT_OFF']);
  expect(reconnect).not.toHaveBeenCalled();
  reply.open();
  await advance(1_000);
  expect(reconnect).not.toHaveBeenCalled();
  await advance(500);
  expect(reconnect.mock.calls).toEqual([[true]]);
  await advance(1_500);
  expect(reconnect).toHaveBeenCalledTimes(2);
});

test.each([
  [{ isCluster: true, status: 'connect' }, 1],
  [{ isCluster: true, status: 'reconnecting' }, 0],
  [{ isCluster: false, status: 'connect' }, 0],
])('RedisTransport interrupts only the ready check of a Cluster (%j)', async (state, count) => {
  const { redis, subscriber, reconnect } = await start();
  Object.assign(subscriber, state);
  redis.delivers = false;
  await advance(5_000);
  expect(reconnect).not.toHaveBeenCalled();
  await advance(1_000);
  expect(reconnect).toHaveBeenCalledTimes(count);
});

test('RedisTransport counts afresh once a slow Cluster is ready', async () => {
  const { redis, subscriber, reconnect } = await start();
  Object.assign(subscriber, { isCluster: true, status: 'connect' });
  redis.delivers = false;
  await advance(4_000);
  Object.assign(subscriber, { status: 'ready' });
  await advance(1_000);
  expect(reconnect).not.toHaveBeenCalled();
});

test('RedisTransport subscribes again if ioredis does not', async () => {
  const { redis, subscribe, reconnect } = await start({}, { autoResubscribe: false });
  expect(subscribe).toHaveBeenCalledOnce();
  redis.delivers = false;
  subscribe.mockRejectedValueOnce(new Error('LOADING')).mockImplementationOnce(async () => {
    redis.delivers = true;
  });
  await advance(5_000);
  expect(subscribe.mock.calls).toEqual(Array(3).fill(['raftbeat:to:a', 'raftbeat:all']));
  expect(reconnect).not.toHaveBeenCalled();
});

test.each([undefined, { autoResubscribe: true }])(
  'RedisTransport sends a silent subscriber a command only after it disconnects it, with the options %j',
  async (options) => {
    const { redis, subscribe, reconnect } = await start({}, options);
    const calls: string[] = [];
    subscribe.mockImplementation(async () => void calls.push('subscribe'));
    reconnect.mockImplementation(() => calls.push('disconnect'));
    redis.delivers = false;
    await advance(4_000);
    expect(calls).toEqual(['disconnect', 'subscribe', 'disconnect', 'subscribe']);
  },
);

test('RedisTransport repeats a SUBSCRIBE that could not be queued, until a probe arrives', async () => {
  const { redis, subscribe, reconnect } = await start();
  redis.delivers = false;
  subscribe
    .mockRejectedValueOnce(new Error('enableOfflineQueue is false'))
    .mockImplementationOnce(async () => {
      redis.delivers = true;
    });
  await advance(5_000);
  expect(reconnect).toHaveBeenCalledOnce();
  redis.delivers = false;
  await advance(1_500);
  expect(subscribe).toHaveBeenCalledTimes(3);
});

test.each([{}, { stringNumbers: true }])(
  'RedisTransport distrusts the count and reconnects once after each failover, with %j',
  async (setup) => {
    const { a, redis, reconnect } = await start(setup);
    for (const failovers of [1, 2]) {
      redis.counts = false;
      await advance(5_000);
      expect(await a.ask('b', 0)).toBe('pending');
      redis.counts = true;
      await advance(1_000);
      expect(await a.ask('b', 0)).toContain('b is not running');
      expect(reconnect.mock.calls).toEqual(Array(failovers).fill([true]));
    }
  },
);

test.each([{ mode: 'cluster' }, { counts: false }, { isCluster: true, hasHello: false }])(
  'RedisTransport never trusts the count with %j',
  async (setup) => {
    const { a, redis, reconnect } = await start(setup);
    redis.counts = true;
    await advance(1_000);
    expect(await a.ask('b', 0)).toBe('pending');
    expect(reconnect).not.toHaveBeenCalled();
  },
);

test('RedisTransport suspects its link for as long as its server is a replica', async () => {
  const { a, redis } = await start();
  redis.role = 'replica';
  await advance(70_000);
  expect(a).toMatchObject({
    errors: [],
    warnings: [{ code: 'CUT_OFF', message: expect.stringContaining('replica') }],
  });
  expect(await a.ask('b')).toBe('UNREACHABLE: no reply from b');
  redis.role = 'master';
  await advance(5_000);
  expect(await a.ask('b')).toContain('b is not running');
  await a.transport.stop();
  expect(vi.getTimerCount()).toBe(0);
});

test.each([{ hasHello: false }, { mode: 'cluster' }])(
  'RedisTransport does not repeat HELLO with %j',
  async (setup) => {
    const { client } = await start(setup);
    await advance(10_000);
    expect(client.call).toHaveBeenCalledOnce();
  },
);

test.each(['reconnecting', 'end'])(
  'RedisTransport blames no peer while its client has the status %s',
  async (status) => {
    const { a, client } = await start();
    client.status = status;
    await advance(5_000);
    expect(a.codes).toEqual(['CUT_OFF']);
    expect(a.errors).toHaveLength(status === 'end' ? 1 : 0);
    expect(await a.ask('b')).toBe('UNREACHABLE: no reply from b');
    expect(client.call).toHaveBeenCalledOnce();
  },
);

test('RedisTransport fails a request at once if it cannot publish, even where it distrusts the count', async () => {
  const { a, client } = await start({ isCluster: true });
  const publish = vi.spyOn(client, 'publish').mockRejectedValue(new Error('NOPERM'));
  expect(await a.ask('b', 0)).toContain('UNREACHABLE');
  client.status = 'reconnecting';
  expect(await a.ask('b', 0)).toContain('UNREACHABLE');
  expect(publish).toHaveBeenCalledOnce();
});
