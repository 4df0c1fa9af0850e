import { NatsTransport, type NatsTransportConnection } from 'raftbeat/nats';
import { beforeEach, expect, test } from 'vitest';
import { BusEndpoint, fakeBusTime, SECRET } from '../../support/transports/bus.ts';

const subscriptions = new Map<string, Parameters<NatsTransportConnection['subscribe']>[1]>();
/** What the server or a third client sends to every reply subject, ahead of the peer's reply. */
let extraReply: string | null;

beforeEach(() => {
  fakeBusTime();
  extraReply = null;
});

/** Ignores the prefix, like a client that copies messages between subjects. */
const keyOf = (subject: string) => subject.split('.').slice(1, 3).join();

function deliver(subject: string, text: string): void {
  queueMicrotask(() => subscriptions.get(keyOf(subject))?.callback(null, { subject, string: () => text }));
}

const connection: NatsTransportConnection = {
  publish(subject, text, options) {
    if (options !== undefined && extraReply !== null) deliver(options.reply, extraReply);
    deliver(subject, text);
  },
  subscribe(subject, options) {
    subscriptions.set(keyOf(subject), options);
    return { unsubscribe: () => subscriptions.delete(keyOf(subject)) };
  },
  flush: async () => {},
};

const start = (ip: string, options = {}) =>
  new BusEndpoint(new NatsTransport({ connection, ...options })).start(ip);

test('NatsTransport works under a JetStream stream, and warns once', async () => {
  const [a] = [await start('a'), await start('b')];
  extraReply = '{"stream":"EVENTS","seq":1}';
  expect([await a.ask('b', 61_000), await a.ask('b')]).toEqual(['answered', 'answered']);
  expect(a.warnings).toEqual([{ code: 'SUSPICIOUS_VALUE', message: expect.stringContaining('JetStream') }]);
});

test('"no responders" fails a request at once, and proves the link', async () => {
  const a = await start('a');
  expect(await a.ask('b')).toBe('UNREACHABLE: no reply from b');
  extraReply = '';
  expect(await a.ask('b', 0)).toContain('b is not running');
});

test('with a secret, "no responders" only shortens the wait for a silent peer', async () => {
  const [a] = [await start('a', { secret: SECRET }), await start('b', { secret: SECRET })];
  extraReply = '';
  expect(await a.ask('b')).toBe('answered');
  subscriptions.delete(keyOf('raftbeat.to.b'));
  expect(await a.ask('b')).toContain('UNREACHABLE');
});

test('a signed message is invalid on another subject', async () => {
  const [a, b] = [
    await start('a', { secret: SECRET, subject: 'staging' }),
    await start('b', { secret: SECRET }),
  ];
  await a.ask('b');
  expect(b).toMatchObject({ received: [], warnings: [{ code: 'BAD_SIGNATURE' }] });
});
