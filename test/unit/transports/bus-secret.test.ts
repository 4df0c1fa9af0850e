import { createHmac } from 'node:crypto';
import * as fc from 'fast-check';
import { PubSubTransport, type PubSubTransportOptions } from 'raftbeat/pubsub';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { SeenNumbers } from '../../../src/transports/broker/seen-numbers.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { advance, BusEndpoint, fakeBusTime, SECRET } from '../../support/transports/bus.ts';
import { FAKE_BROKERS } from '../../support/transports/fake-brokers.ts';
import { Topic } from '../../support/transports/topic.ts';

type Options = Partial<PubSubTransportOptions>;

const OTHER = 'the secret of another cluster';
let topic: Topic;

beforeEach(() => {
  fakeBusTime();
  topic = new Topic();
});

describe.each(FAKE_BROKERS)('on $name,', ({ name, scope, transportOn }) => {
  const start = (ip: string, options: Options = { secret: SECRET }) =>
    new BusEndpoint(transportOn(topic, options)).start(ip);

  /** Signs a request from b to a as the specification says, without the library's code. */
  function signed({
    secret = SECRET,
    timeMs = Date.now(),
    number = 1,
    channel = scope,
    ...fields
  }: Record<string, unknown> = {}) {
    const message = { from: 'b', process: '1', to: ['a'], signed: { q: number, m: 'é' }, ...fields };
    const body = JSON.stringify(message).slice(1);
    const signature = createHmac('sha256', String(secret))
      .update(`["bus","${channel}","${timeMs}.${number}"]\n${body}`)
      .digest('base64url');
    return `{"auth":"${timeMs}.${number}.${signature}",${body}`;
  }

  async function inject(text: string): Promise<void> {
    topic.inject(text);
    await advance(0);
  }

  test('a node reads and writes the specified format, and ignores surrounding whitespace', async () => {
    const a = await start('a');
    await inject(` ${signed()}\r\n`);
    const { process } = JSON.parse(topic.published[0] as string);
    expect(a).toMatchObject({ received: ['é'], warnings: [] });
    expect(topic.published[1]).toBe(
      signed({ number: 2, from: 'a', process, to: ['b'], signed: { a: 1, m: 1 } }),
    );
  });

  test.each([
    ['is unsigned', () => '{"from":"b","process":"1","to":["a"],"frame":{"q":1}}', /unsigned/],
    ['has another secret', () => signed({ secret: OTHER }), /another secret/],
    ['was signed for another channel', () => signed({ channel: 'staging' }), /another secret/],
    ['has an altered payload', () => signed().replace('é', 'e'), /altered/],
    ['has an altered number', () => signed().replace('.1.', '.2.'), /altered/],
    ['was redirected', () => signed({ to: ['c'] }).replace('["c"]', '["a"]'), /altered/],
    ['was reformatted', () => JSON.stringify(JSON.parse(signed()), null, 1), /unchanged/],
    ['is late', () => signed({ timeMs: Date.now() - 30_001 }), /30001 ms.*late delivery/],
    ['is early', () => signed({ timeMs: Date.now() + 30_001 }), /clocks/],
  ])(
    'a message that %s has no effect, and both the warning and later errors say why',
    async (_, text, cause) => {
      const a = await start('a');
      await inject(text());
      expect(a).toMatchObject({
        received: [],
        warnings: [{ code: 'BAD_SIGNATURE', message: expect.stringMatching(cause) }],
      });
      expect(topic.published).toHaveLength(1);
      expect(await a.ask('B')).toBe(
        `UNREACHABLE: no reply from B, and ${a.warnings[0]?.message.replace('"b"', '"B"')}`,
      );
    },
  );

  test('a node without a secret obeys no signed message, and warns once a minute', async () => {
    const a = await start('a', {});
    for (const [waitMs, count] of [
      [0, 1],
      [59_999, 1],
      [1, 2],
    ] as const) {
      await advance(waitMs);
      await inject(signed());
      expect(a.warnings).toHaveLength(count);
    }
    expect(a.warnings[0]?.message).toContain('this node has no secret');
    expect(a.received).toEqual([]);
  });

  test('a peer stops counting as ignored after a valid message, or three timeouts of silence', async () => {
    const a = await start('a');
    await inject(signed({ secret: OTHER }));
    await inject(signed());
    expect(await a.ask('b')).toContain('is not running');
    await inject(signed({ secret: OTHER }));
    await advance(5_250);
    expect(await a.ask('b', 750)).toContain('another secret');
    expect(await a.ask('b')).toContain('is not running');
  });

  test('invented senders fill neither the memory nor the log', async () => {
    const a = await start('a');
    const long = '\n'.repeat(1_001);
    for (const from of [long, ...Array(101).keys()])
      topic.inject(signed({ secret: OTHER, from: String(from) }));
    expect(a.warnings[0]?.message).toMatch(/^.{1,400}$/);
    expect(await a.ask('99')).toContain('another secret');
    for (const ip of [long, '100']) expect(await a.ask(ip)).toContain('is not running');
  });

  test('a replay is dropped silently for as long as its time is valid', async () => {
    const a = await start('a', { secret: SECRET, authWindowMs: 1_000 });
    const text = signed({ timeMs: Date.now() + 1_000 });
    await inject(text);
    await inject(signed({ number: 2 }));
    for (let ms = 0; ms < 2_000; ms += 250) {
      await advance(250);
      await inject(text);
    }
    expect(a).toMatchObject({ received: ['é', 'é'], warnings: [] });
    // The number is free again, which shows that the process has been forgotten.
    await advance(250);
    await inject(signed());
    expect(a.received).toHaveLength(3);
  });

  test('a restarted node drops a replay without a warning', async () => {
    const a = await start('a');
    const text = signed();
    await inject(text);
    await a.transport.stop();
    await advance(2);
    await a.start('a');
    await inject(text);
    expect(a).toMatchObject({ received: ['é'], warnings: [] });
    expect(await a.ask('b')).toContain('before this node started');
  });

  test('a message for others is verified only if another process sent it with the id of this node', async () => {
    const a = await start('a');
    await inject(signed({ secret: OTHER, to: ['c'] }));
    expect(a.warnings).toEqual([]);
    await inject(signed({ secret: OTHER, from: 'a', to: ['c'] }));
    expect(a.errors).toEqual([]);
    await inject(signed({ from: 'A', to: ['c'] }));
    expect(a.errors).toMatchObject([{ code: 'DUPLICATE_PEER' }]);
  });

  test('a signed message without a frame is dropped, and a truncated one is unreadable', async () => {
    const a = await start('a');
    await inject(signed({ signed: null }));
    await inject(signed().split('"signed"')[0] as string);
    const warnings = name === 'PubSubTransport' ? [{ code: 'BAD_MESSAGE' }] : [];
    expect(a).toMatchObject({ received: [], warnings });
  });

  const STAGES: readonly Options[] = [
    {},
    { secret: SECRET, unsigned: 'send' },
    { secret: SECRET, unsigned: 'accept' },
    { secret: SECRET },
    { secret: [SECRET, OTHER] },
    { secret: [`${OTHER}\r\n`, SECRET] },
    { secret: OTHER },
  ];

  test.each(STAGES.slice(1))('a node with %j works beside one at the previous stage', async (stage) => {
    const a = await start('a', STAGES[STAGES.indexOf(stage) - 1]);
    const b = await start('b', stage);
    expect([await a.ask('b'), await b.ask('a')]).toEqual(['answered', 'answered']);
  });

  test.each<[Options, string]>([
    [{ secret: undefined, authWindowMs: -1 }, 'has no secret'],
    [{ secret: null as never }, 'has no secret'],
    [{ unsigned: 'send' }, 'has no secret'],
    [{ secret: SECRET, unsigned: 'send' }, "change it to 'accept'"],
    [{ secret: SECRET, unsigned: 'accept' }, 'remove it'],
  ])('a node with %o warns that the bus is open', async (options, text) => {
    const { warnings } = await start('a', options);
    expect(warnings).toEqual([{ code: 'NO_AUTHENTICATION', message: expect.stringContaining(text) }]);
  });

  test.each([
    ['secret', 'fifteen letters\n'],
    ['secret', []],
    ['secret', [SECRET, 'short']],
    ['secret', [SECRET, 7]],
    ['authWindowMs', 0],
    ['authWindowMs', '30'],
    ['unsigned', true],
  ])('the option %s: %j is rejected', (name, value) => {
    expect(() => transportOn(topic, { secret: 'sixteen letters.', [name]: value })).toThrow(
      `${name}: expected`,
    );
  });

  test('only a secret needs node:crypto', () => {
    vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
    expect(() => transportOn(topic, { secret: SECRET })).toThrow('needs node:crypto');
    expect(() => transportOn(topic, {})).not.toThrow();
  });
});

test('replay memory holds two generations of numbers', () => {
  const seen = new SeenNumbers();
  for (let number = 3; number < 3 + 8_191; number++) seen.add(number, 0);
  expect(seen.add(1, 0)).toBe(true);
  expect(seen.add(10_000, 0)).toBe(true);
  expect([2, 4_098, 4_099, 10_000, 9_999].filter((number) => seen.add(number, 0))).toEqual([9_999]);
});

test('no order of delivery gets a number accepted twice', async () => {
  const runs = fc.array(fc.tuple(fc.integer({ min: 1, max: 20_000 }), fc.nat(6_000)), { minLength: 6 });
  const property = fc.property(runs, (ranges) => {
    const seen = new SeenNumbers();
    const numbers = ranges.flatMap(([first, length]) => Array.from({ length }, (_, at) => first + at));
    const accepted = [...numbers, ...numbers].filter((number) => seen.add(number, 0));
    expect(new Set(accepted).size).toBe(accepted.length);
  });
  await fc.assert(property, { seed: 1, numRuns: sweepOr(30, 3) });
});

test('a method of an adapter class is not taken for the secret', async () => {
  const adapter = Object.create({ secret() {}, publish() {}, subscribe: () => () => {} });
  const { codes } = await new BusEndpoint(new PubSubTransport(adapter)).start('a');
  expect(codes).toEqual(['NO_AUTHENTICATION']);
});

test('the size limit covers the signature', async () => {
  const start = (ip: string, options: Options) => new BusEndpoint(topic.transport(options)).start(ip);
  const request = { text: 'x'.repeat(3_880) };
  const plain = await start('a', { maxMessageBytes: 4_000 });
  const signing = await start('b', { maxMessageBytes: 4_000, secret: SECRET });
  expect(await plain.ask('c', 0, request)).toBe('pending');
  expect(await signing.ask('c', 0, request)).toContain('TOO_LARGE');
  expect(plain.transport.maxRequestBytes).toBe(4_000);
  expect(signing.transport.maxRequestBytes).toBe(3_904);
  expect(topic.transport({ secret: SECRET }).maxRequestBytes).toBeUndefined();
});
