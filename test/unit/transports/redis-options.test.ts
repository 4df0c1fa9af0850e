import { RedisTransport } from 'raftbeat/redis';
import { expect, test, vi } from 'vitest';
import { answerPeer, rejection } from '../../support/transports/http.js';

test.each(['client', 'subscriber'])(
  'RedisTransport rejects a node-redis client in the `%s` option, with an error that recommends ioredis or PubSubTransport',
  async (option) => {
    const methods = {
      publish: vi.fn(),
      subscribe: vi.fn(),
      unsubscribe: vi.fn(async () => {}),
      on: vi.fn(),
      off: vi.fn(),
    };
    const ioredis = () => ({ ...methods, status: 'ready' });
    const transport = new RedisTransport({
      client: ioredis(),
      subscriber: ioredis(),
      [option]: { ...methods, pSubscribe: vi.fn() },
    });
    expect(await rejection(transport.start('a', answerPeer))).toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringMatching(`^${option}.*ioredis.*PubSubTransport`),
    });
    expect(methods.subscribe).not.toHaveBeenCalled();
  },
);
