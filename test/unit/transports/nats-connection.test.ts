import { PassThrough } from 'node:stream';
import { NatsTransport, type NatsTransportConnection } from 'raftbeat/nats';
import { beforeEach, expect, test, vi } from 'vitest';
import { heapBytes } from '../../support/heap.ts';
import { advance, BusEndpoint, fakeBusTime } from '../../support/transports/bus.ts';

beforeEach(fakeBusTime);

function newEndpoint() {
  const statuses = new PassThrough({ objectMode: true });
  const unsubscribe = vi.fn();
  const connection = {
    info: { max_payload: 1_000 },
    publish: vi.fn<NatsTransportConnection['publish']>(),
    subscribe: vi.fn<NatsTransportConnection['subscribe']>(() => ({ unsubscribe })),
    flush: vi.fn(async () => {}),
    status: vi.fn(() => new PassThrough()).mockReturnValueOnce(statuses),
  };
  return { a: new BusEndpoint(new NatsTransport({ connection })), connection, statuses, unsubscribe };
}

test.each<[string, unknown]>([
  ['connection', undefined],
  ['connection', {}],
  ...[7, '', 'a.*', '>.a', 'a b', 'a..b'].map((subject): [string, unknown] => ['subject', subject]),
])('NatsTransport rejects %s: %j', (name, value) => {
  const options = { connection: newEndpoint().connection, subject: 'eu.billing.raft' };
  expect(() => new NatsTransport(options)).not.toThrow();
  expect(() => new NatsTransport({ ...options, [name]: value })).toThrow(`${name}: expected`);
});

test('NatsTransport escapes node ids in its subjects, and unsubscribes when it stops', async () => {
  const { a, connection, unsubscribe } = newEndpoint();
  await a.start('a.1');
  await a.ask('b *', 0);
  expect(connection.subscribe.mock.calls.map(([subject]) => subject)).toEqual([
    'raftbeat.all',
    'raftbeat.to.a%2E1',
    'raftbeat.unheard.a%2E1.*',
  ]);
  expect(connection.publish.mock.calls).toEqual([
    ['raftbeat.all', expect.any(String)],
    ['raftbeat.to.b%20%2A', expect.any(String), { reply: 'raftbeat.unheard.a%2E1.b%20%2A' }],
  ]);
  await a.transport.stop();
  expect(unsubscribe).toHaveBeenCalledTimes(3);
});

test('NatsTransport ignores a reply on a malformed subject', async () => {
  const { a, connection } = newEndpoint();
  await a.start('a');
  const outcome = a.ask('%', 0);
  connection.subscribe.mock.lastCall?.[1].callback(null, {
    subject: 'raftbeat.unheard.a.%',
    string: () => '',
  });
  expect(await outcome).toBe('pending');
});

test('NatsTransport does not start if a subscription is denied', async () => {
  const { a, connection, unsubscribe } = newEndpoint();
  const cause = new Error('Permissions Violation');
  connection.flush.mockImplementation(async () =>
    connection.subscribe.mock.lastCall?.[1].callback(cause, {} as never),
  );
  await expect(a.start('a')).rejects.toMatchObject({ code: 'UNREACHABLE', cause });
  expect(unsubscribe).toHaveBeenCalledTimes(3);
});

test('NatsTransport fails a request at once if it is too large, or the connection is closed', async () => {
  const { a, connection } = newEndpoint();
  await a.start('a');
  expect(a.transport.maxRequestBytes).toBe(1_000);
  expect(await a.ask('b', 0, { text: 'é'.repeat(500) })).toContain('TOO_LARGE');
  connection.publish.mockImplementation(() => {
    throw new Error('closed');
  });
  expect(await a.ask('b', 0)).toContain('UNREACHABLE');
  Object.assign(connection, { info: undefined });
  expect(a.transport.maxRequestBytes).toBeUndefined();
});

test('NatsTransport reports errors on its own subjects, and both remedies for a closed connection', async () => {
  const { a, statuses } = newEndpoint();
  await a.start('a');
  const error = new Error('Permissions Violation for Publish to "raftbeat.all"');
  statuses.write({ type: 'reconnect', error: new Error('not an error on "raftbeat.all"') });
  statuses.write({ type: 'error' });
  statuses.write({ type: 'error', error: new Error('Permissions Violation for Publish to "mail.all"') });
  statuses.end({ type: 'error', error });
  await advance(0);
  expect(a.errors).toMatchObject([
    {
      code: 'UNREACHABLE',
      cause: error,
      message: expect.stringMatching(`${error.message}.*restart this node`),
    },
    { message: expect.stringMatching(/ignoreAuthErrorAbort: true.*maxReconnectAttempts: -1/) },
  ]);
});

test('an open connection does not keep the callbacks of a stopped node', async () => {
  const statuses = new PassThrough({ objectMode: true });
  const connection = {
    publish() {},
    subscribe: () => ({ unsubscribe() {} }),
    flush: async () => {},
    status: () => statuses,
  };
  const startAndStop = async () => {
    const failed = (): void => {};
    const transport = new NatsTransport({ connection });
    await transport.start('a', async () => ({}) as never, failed);
    await transport.stop();
    return new WeakRef(failed);
  };
  const reference = await startAndStop();
  await advance(60_000);
  heapBytes();
  expect(reference.deref()).toBeUndefined();
  statuses.end();
});
