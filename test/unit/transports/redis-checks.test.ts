import { EventEmitter } from 'node:events';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { RedisLink } from '../../../src/transports/redis/link.ts';
import { advance, fakeBusTime } from '../../support/transports/bus.ts';

beforeEach(fakeBusTime);

const PROBE_MS = 500;

/** Creates a link whose probes are echoed and counted, until the test changes `client.publish`. */
function newLink() {
  const subscriber = Object.assign(new EventEmitter(), {
    status: 'ready',
    subscribe: async () => {},
    unsubscribe: async () => {},
    disconnect: vi.fn(),
  });
  const client = {
    status: 'ready',
    call: vi.fn(async (): Promise<unknown> => ({ role: 'master' })),
    publish: vi.fn(async (): Promise<number> => {
      link.onEcho();
      return 1;
    }),
  };
  const listener = { onProbe: vi.fn(), onProbeEcho: vi.fn(), setFault: vi.fn(), failed: vi.fn() };
  const link: RedisLink = new RedisLink(client, subscriber, ['a', 'all'], listener as never);
  return { link, client, subscriber, listener };
}

async function watchedLink() {
  const parts = newLink();
  await parts.link.verify();
  parts.link.watch();
  return parts;
}

describe('at startup, RedisLink', () => {
  test('rejects a replica', async () => {
    const { link, client } = newLink();
    client.call.mockResolvedValue({ role: 'replica' });
    await expect(link.verify()).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringContaining('not a replica'),
    });
    expect(client.call.mock.calls).toEqual([['HELLO']]);
  });

  const cause = new Error('NOPERM');

  test.each([
    ['fails', () => Promise.reject(cause), { message: 'client cannot publish: NOPERM', cause }],
    ['succeeds', async () => 0, { message: expect.stringContaining('subscriber did not receive') }],
  ])('explains a missing echo if the last PUBLISH %s', async (_, publish, error) => {
    const { link, client } = newLink();
    client.publish.mockRejectedValueOnce(new Error('LOADING')).mockImplementationOnce(() => {
      vi.advanceTimersByTime(3_000);
      return publish();
    });
    await expect(link.verify()).rejects.toMatchObject({ code: 'BAD_OPTION', ...error });
  });
});

describe('while it watches, RedisLink', () => {
  test('reconnects after three lost probes, and still trusts the count', async () => {
    const { link, client, subscriber } = await watchedLink();
    client.publish.mockResolvedValue(0);
    await advance(3 * PROBE_MS);
    expect(subscriber.disconnect).not.toHaveBeenCalled();
    await advance(PROBE_MS);
    expect(subscriber.disconnect).toHaveBeenCalledOnce();
    expect(link.countsAll).toBe(true);
  });

  test('leaves a subscriber alone that is already reconnecting', async () => {
    const { link, client, subscriber } = await watchedLink();
    client.publish.mockResolvedValue(0);
    await advance(PROBE_MS);
    link.onEcho();
    subscriber.status = 'reconnecting';
    await advance(10 * PROBE_MS);
    expect(subscriber.disconnect).not.toHaveBeenCalled();
  });

  test('does not trust the count again before PUBLISH has replied, even if it cannot reconnect', async () => {
    const { link, client, subscriber } = await watchedLink();
    Object.assign(subscriber, { disconnect: undefined });
    client.publish.mockResolvedValueOnce(0).mockReturnValue(new Promise(() => {}));
    for (let probes = 0; probes < 3; probes++) {
      await advance(PROBE_MS);
      link.onEcho();
    }
    expect(link.countsAll).toBe(false);
  });

  test('goes on probing a deaf subscriber that it cannot reconnect', async () => {
    const { client, subscriber } = await watchedLink();
    Object.assign(subscriber, { disconnect: undefined });
    client.publish.mockClear().mockResolvedValue(0);
    await advance(5 * PROBE_MS);
    expect(client.publish).toHaveBeenCalledTimes(5);
  });

  test('reports a closed subscriber once', async () => {
    const { subscriber, listener } = await watchedLink();
    subscriber.status = 'end';
    await advance(2 * PROBE_MS);
    expect(listener.failed.mock.calls).toMatchObject([[{ code: 'UNREACHABLE' }]]);
    expect(listener.setFault.mock.calls).toEqual([[expect.stringContaining('is closed')]]);
  });

  test.each(['client', 'subscriber'] as const)('resumes once a closed %s is reconnected', async (name) => {
    const { [name]: connection, listener } = await watchedLink();
    connection.status = 'end';
    await advance(11 * PROBE_MS);
    expect(listener.setFault).toHaveBeenCalledOnce();
    expect(listener.onProbe).not.toHaveBeenCalled();
    connection.status = 'ready';
    await advance(2 * PROBE_MS);
    expect(listener.setFault.mock.calls).toEqual([[expect.stringContaining('is closed')], [null]]);
    expect(listener.onProbe).toHaveBeenCalledTimes(2);
    expect(listener.failed).toHaveBeenCalledOnce();
  });
});
