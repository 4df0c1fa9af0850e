import { EventEmitter } from 'node:events';
import { inspect } from 'node:util';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { RedisTransport } from '../../../src/transports/redis/redis.ts';
import { fakeBusTime } from '../../support/transports/bus.ts';

beforeEach(fakeBusTime);

describe.each(['subscribe', 'publish'])('if %s fails at startup', (method) => {
  function startWith(cause: unknown): Promise<unknown> {
    const newClient = () =>
      Object.assign(new EventEmitter(), {
        status: 'ready',
        publish: async () => 0,
        subscribe: async () => {},
        unsubscribe: async () => {},
        [method]() {
          vi.advanceTimersByTime(3_000);
          return Promise.reject(cause);
        },
      });
    const transport = new RedisTransport({ client: newClient(), subscriber: newClient() });
    return transport.start('a', vi.fn()).catch((error) => error);
  }

  test.each(['auth', 'hello'])('the error keeps its cause, without the password of %s', async (name) => {
    const cause = Object.assign(new Error('WRONGPASS'), { command: { name, args: ['billing', 'hunter2'] } });
    const error = await startWith(cause);
    expect(error).toMatchObject({ cause: { message: 'WRONGPASS', command: { name, args: [] } } });
    expect(inspect(error, { depth: null })).not.toContain('hunter2');
  });

  test('the arguments of another command stay', async () => {
    const error = await startWith({ command: { name: method, args: ['raftbeat:all'] } });
    expect(error).toMatchObject({ cause: { command: { args: ['raftbeat:all'] } } });
  });

  test('a cause without a command stays', async () => {
    expect(await startWith(null)).toMatchObject({ cause: null });
  });
});
