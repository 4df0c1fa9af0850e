import { RedisTransport } from 'raftbeat/redis';
import { expect, test, vi } from 'vitest';
import { answerPeer, rejection } from '../../support/transports/http.ts';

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

test('RedisTransport names an invalid option', () => {
  const client = { publish() {}, subscribe() {} };
  const invalid = { client: [undefined, {}], subscriber: [undefined, {}, client], channel: ['', 7] };
  for (const [name, values] of Object.entries(invalid))
    for (const value of values)
      expect(() => new RedisTransport({ client, subscriber: { ...client }, [name]: value } as never)).toThrow(
        `${name}: expected`,
      );
});
