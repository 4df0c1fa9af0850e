import { MemoryNetwork, type Transport } from 'raftbeat';
import { transportContract } from 'raftbeat/testing';
import { expect, test } from 'vitest';

/** Runs the contract's check of every message, on a transport that calls `refuse` for some types of request. */
function checkGuarded(types: readonly string[], refuse: () => Promise<unknown>): Promise<void> {
  const guard = (inner: Transport): Transport => ({
    start: (local, receive) => inner.start(local, receive),
    request: (to, request, options) =>
      types.includes(request.type) ? refuse() : inner.request(to, request, options),
    stop: () => inner.stop(),
  });
  const network = new MemoryNetwork();
  const ips = ['a', 'b', 'c'];
  const create = async () => ({
    ips,
    transports: ips.map(() => guard(network.transport())),
    async dispose() {},
  });
  return transportContract({ create })
    .find(({ name }) => name.startsWith('carries every field'))!
    .run();
}

const reject = () => Promise.reject(new Error('forbidden'));

test.each([
  ['rejects', reject],
  ['drops', () => new Promise(() => {})],
  ['answers', async () => ({ code: 'UNAUTHORIZED', message: 'forbidden' })],
])("the contract passes a transport that %s operators' requests", async (_, refuse) => {
  await expect(checkGuarded(['resign', 'members', 'metrics', 'leader'], refuse)).resolves.toBeUndefined();
});

test.each(['transfer', 'state'])(
  'the contract fails a transport that rejects %s, which nodes send',
  async (type) => {
    await expect(checkGuarded([type], reject)).rejects.toThrow('forbidden');
  },
);
