import * as fc from 'fast-check';
import type { RaftWarning, Receive, Transport } from 'raftbeat';
import type { PubSubTransportOptions } from 'raftbeat/pubsub';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { fakeTimers } from '../../support/fake-timers.ts';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../support/promises.ts';
import { type OnMessage, Topic } from '../../support/transports/topic.ts';

forbidUnhandledRejections();

let topic: Topic;
let warnings: RaftWarning[];
const failed = vi.fn();
const advance = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const codes = (): string[] => warnings.map(({ code }) => code);
const echo: Receive = async (request) => request as never;
const fromPeer = (frame: object, from = 'b'): string =>
  JSON.stringify({ from, process: '1', to: null, frame });

function throws(): never {
  throw new Error('no access to bus://app:hunter2@broker.example');
}
const rejects = async (): Promise<never> => throws();
const hangs = (): Promise<never> => new Promise(() => {});

beforeEach(() => {
  fakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] });
  topic = new Topic();
  warnings = [];
  failed.mockClear();
});

async function start(transport: Transport, ip = 'a', receive = echo): Promise<Transport> {
  cleanups.push(() => Promise.all([transport.stop(), advance(1_000)]));
  await transport.start(ip, receive, failed, (warning) => warnings.push(warning));
  await settle();
  return transport;
}

/** Makes the started transport publish a pong. */
async function ping(): Promise<void> {
  topic.inject(fromPeer({ p: 1 }));
  await settle();
}

test.each([
  ['publish', undefined],
  ['subscribe', {}],
  ['maxMessageBytes', 3_999],
  ['maxMessageBytes', '8000'],
  ['maxMessageBytes', Number.NaN],
])('PubSubTransport rejects the option %s: %o', (name, value) => {
  expect(() => topic.transport({ [name]: value })).toThrow(`${name}: expected`);
});

describe('publishing', () => {
  test.each(Object.entries({ throws, rejects }))(
    'warns once a minute with the masked cause if publish %s',
    async (_, publish) => {
      await start(topic.transport({ publish }));
      await advance(59_999);
      await ping();
      expect(warnings).toEqual([
        { code: 'SEND_FAILED', message: expect.stringContaining('no access to bus://***@broker.example') },
      ]);
      await advance(1);
      await ping();
      topic.inject('stray');
      expect(codes()).toEqual(['SEND_FAILED', 'SEND_FAILED', 'BAD_MESSAGE']);
      expect(failed).not.toHaveBeenCalled();
    },
  );

  test('warns when no call has settled for 5 s, however many calls follow', async () => {
    await start(topic.transport({ publish: hangs }));
    await advance(4_999);
    await ping();
    expect(warnings).toEqual([]);
    await advance(1_001);
    expect(warnings).toEqual([{ code: 'SEND_FAILED', message: expect.stringContaining('5 s') }]);
  });

  test('does not warn about one hung call if a later one settles', async () => {
    await start(topic.transport({ publish: vi.fn().mockImplementationOnce(hangs) }));
    await ping();
    await advance(20_000);
    expect(warnings).toEqual([]);
  });
});

describe('receiving', () => {
  test.each([
    ['text', 'private'],
    ['an empty message', ''],
    ['foreign JSON', '{"private":1}'],
    ['a message without a frame', '{"from":"private","process":"1","to":null}'],
    ['invalid UTF-8', Buffer.from(fromPeer({ h: 1 }, 'é'), 'latin1')],
    ["the client's envelope", { content: 'private' }],
    ['undefined', undefined],
  ])('warns once about %s, without the content', async (_, body) => {
    await start(topic.transport());
    topic.inject(body);
    topic.inject(body);
    expect(warnings).toEqual([{ code: 'BAD_MESSAGE', message: expect.not.stringContaining('private') }]);
  });

  test('never throws or exceeds the size limit, whatever arrives', async () => {
    await start(topic.transport({ maxMessageBytes: 4_000 }));
    const value = fc.oneof(fc.nat(2), fc.jsonValue());
    const frame = fc.dictionary(fc.constantFrom('q', 'a', 'x', 'm', 'p', 'h', 'end'), value);
    const message = fc.tuple(frame, fc.constantFrom('', 'a', 'b', 'b'.repeat(4_000)));
    const bodies = fc.oneof(
      fc.anything(),
      message.map((parts) => fromPeer(...parts)),
    );
    for (const body of await fc.sample(bodies, { seed: 1, numRuns: 500 })) topic.inject(body);
    await settle();
    expect(topic.published.filter((text) => Buffer.byteLength(text) > 4_000)).toEqual([]);
  });
});

describe('maxMessageBytes', () => {
  const limited = (): Transport => topic.transport({ maxMessageBytes: 4_000 });
  const ask = (transport: Transport, id: string): Promise<unknown> =>
    transport.request('b', { type: 'peer', id } as never, new AbortController());

  test('counts the UTF-8 bytes of the whole message', async () => {
    const a = await start(limited());
    await start(limited(), 'b', async () => ({}) as never);
    await ask(a, '');
    const fitting = '€'.repeat(1_000) + 'x'.repeat(1_000 - topic.published.at(-2)!.length);
    await expect(ask(a, fitting)).resolves.toEqual({});
    await expect(ask(a, `${fitting}x`)).rejects.toMatchObject({ code: 'TOO_LARGE' });
    expect(a.maxRequestBytes).toBe(4_000);
  });

  test('replaces an oversized reply with an error reply', async () => {
    const a = await start(limited());
    await start(limited(), 'b', async () => ({ text: 'x'.repeat(4_000) }) as never);
    await expect(ask(a, '')).resolves.toMatchObject({ code: 'TOO_LARGE' });
  });

  test.each([{ p: 1 }, { q: 1, m: {} }])('warns if no answer to %o fits', async (frame) => {
    await start(limited());
    topic.inject(fromPeer(frame, 'b'.repeat(4_000)));
    await settle();
    expect(codes()).toEqual(['SEND_FAILED']);
  });
});

describe('starting', () => {
  test.each(Object.entries({ throws, rejects, hangs }))(
    'fails with UNREACHABLE if subscribe %s',
    async (_, subscribe) => {
      const error = start(topic.transport({ subscribe })).catch((cause) => cause);
      await advance(5_000);
      expect(await error).toMatchObject({
        code: 'UNREACHABLE',
        message: expect.not.stringContaining('hunter2'),
      });
      expect(vi.getTimerCount()).toBe(0);
    },
  );

  test('fails with BAD_OPTION if subscribe returns no function, and does not show the result', async () => {
    const subscribe = async () => ({ password: 'hunter2' }) as never;
    await expect(start(topic.transport({ subscribe }))).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message: expect.not.stringContaining('hunter2'),
    });
  });

  /** Lets a first start time out. Its subscription succeeds when `confirm` is called. */
  async function timedOut() {
    const { shut, open: confirm } = gate();
    const unsubscribe = vi.fn(rejects);
    const subscribe = vi
      .fn<PubSubTransportOptions['subscribe']>(() => unsubscribe)
      .mockImplementationOnce(() => shut.then(() => unsubscribe));
    const transport = topic.transport({ subscribe });
    await Promise.all([expect(start(transport)).rejects.toThrow('timed out'), advance(5_000)]);
    const onMessage: OnMessage = subscribe.mock.calls[0]![0];
    return { transport, confirm, unsubscribe, onMessage };
  }

  test('ends a subscription that is confirmed after its start timed out', async () => {
    const { confirm, unsubscribe } = await timedOut();
    confirm();
    await settle();
    expect(unsubscribe).toHaveBeenCalledOnce();
  });

  test('keeps a late subscription until the next start has stopped, and ignores its messages', async () => {
    const { transport, confirm, unsubscribe, onMessage } = await timedOut();
    const receive = vi.fn(echo);
    await start(transport, 'a', receive);
    confirm();
    onMessage(fromPeer({ q: 1, m: {} }));
    await settle();
    expect(receive).not.toHaveBeenCalled();
    expect(unsubscribe).not.toHaveBeenCalled();
    await transport.stop();
    expect(unsubscribe).toHaveBeenCalledTimes(2);
  });
});

describe('stopping', () => {
  test('waits for the last publish, and then for the unsubscribe', async () => {
    const [published, unsubscribed] = [gate(), gate()];
    const unsubscribe = vi.fn(() => unsubscribed.shut);
    const transport = topic.transport({ publish: () => published.shut, subscribe: () => unsubscribe });
    const stopped = (await start(transport)).stop();
    await advance(499);
    expect(unsubscribe).not.toHaveBeenCalled();
    published.open();
    expect(await outcome(stopped)).toBe('pending');
    unsubscribed.open();
    expect(await outcome(stopped)).toBe('resolved');
    expect(vi.getTimerCount()).toBe(0);
  });

  test.each(Object.entries({ throws, rejects, hangs }))(
    'succeeds silently within a second if the client %s',
    async (_, fail) => {
      const publish = vi.fn<() => unknown>(fail).mockReturnValueOnce(undefined);
      const transport = await start(topic.transport({ publish, subscribe: () => fail }));
      const stopped = transport.stop();
      await advance(1_000);
      expect(await outcome(stopped)).toBe('resolved');
      expect(warnings).toEqual([]);
      expect(vi.getTimerCount()).toBe(0);
    },
  );
});
