import { EventEmitter } from 'node:events';
import { RedisTransport } from 'raftbeat/redis';
import { beforeEach, expect, test, vi } from 'vitest';
import { gate } from '../../support/promises.js';
import { advance, BusEndpoint, fakeBusTime } from '../../support/transports/bus.js';

beforeEach(fakeBusTime);

/** Starts the only node on a fake Redis, whose behavior the test can change. */
async function start(changes = {}, options?: object) {
  const redis = {
    mode: 'standalone',
    role: 'master',
    hasHello: true,
    delivers: true,
    counts: true,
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
    call: vi.fn(async () => {
      if (!redis.hasHello) throw new Error('unknown command');
      return ['mode', redis.mode, 'role', redis.role];
    }),
    async publish(channel: string, text: string) {
      const isDelivered = redis.delivers && !channel.endsWith(':b');
      if (isDelivered) subscriber.emit('message', channel, text);
      await redis.reply;
      return Number(isDelivered && redis.counts);
    },
  };
  const a = await new BusEndpoint(new RedisTransport({ client, subscriber })).start('a');
  await advance(1_000);
  return { a, redis, client, subscribe: subscriber.subscribe, reconnect: subscriber.disconnect };
}

test('RedisTransport reconnects a deaf subscriber when many probes are answered at once', async () => {
  const { a, redis, reconnect } = await start();
  const reply = gate();
  Object.assign(redis, { delivers: false, reply: reply.shut });
  await advance(8_000);
  expect(a.codes).toEqual(['CUT_OFF']);
  expect(reconnect).not.toHaveBeenCalled();
  reply.open();
  await advance(500);
  expect(reconnect.mock.calls).toEqual([[true]]);
  await advance(1_500);
  expect(reconnect).toHaveBeenCalledTimes(2);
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
  'RedisTransport sends no command on a silent subscriber with the options %j',
  async (options) => {
    const { redis, subscribe } = await start({}, options);
    redis.delivers = false;
    await advance(5_000);
    expect(subscribe).toHaveBeenCalledOnce();
  },
);

test('RedisTransport distrusts the count and reconnects once after each failover', async () => {
  const { a, redis, reconnect } = await start();
  for (const failovers of [1, 2]) {
    redis.counts = false;
    await advance(5_000);
    expect(await a.ask('b', 0)).toBe('pending');
    redis.counts = true;
    await advance(1_000);
    expect(await a.ask('b', 0)).toContain('b is not running');
    expect(reconnect.mock.calls).toEqual(Array(failovers).fill([true]));
  }
});

test.each([{ mode: 'cluster' }, { counts: false }])(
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
