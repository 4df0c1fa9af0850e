import { checkVoters, RaftError, RaftNode, type RaftWarning, type Transport } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { PubSubTransport } from 'raftbeat/pubsub';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { type Clock, systemClock } from '../../../src/runtime/clock.ts';
import { BUS_LINK } from '../../../src/runtime/health/bus-link.ts';
import { cleanups } from '../../support/cleanups.ts';
import { advance, BusEndpoint, fakeBusTime, SECRET } from '../../support/transports/bus.ts';
import type { OnMessage } from '../../support/transports/topic.ts';
import { smallNumbers } from '../../support/virtual/node-cluster.ts';

const subscribers = new Map<string, OnMessage>();
let random: () => number;
let delivers: (from: string, to: string, text: string) => boolean;

beforeEach(() => {
  fakeBusTime();
  random = smallNumbers();
  subscribers.clear();
  delivers = () => true;
});

function transportOf(ip: string, secret?: string): PubSubTransport {
  return new PubSubTransport({
    ...(secret && { secret }),
    publish(text) {
      for (const [to, onMessage] of subscribers)
        if (delivers(ip, to, text)) queueMicrotask(() => onMessage(text));
    },
    subscribe(onMessage) {
      subscribers.set(ip, onMessage);
      return () => subscribers.delete(ip);
    },
  });
}

describe('the link check', () => {
  const start = (ip: string) => new BusEndpoint(transportOf(ip)).start(ip);

  function stateOf({ transport }: BusEndpoint): string {
    const doubt = BUS_LINK.of(transport)!.doubt(['b']);
    if (doubt === null) return 'up';
    return doubt.isCutOff ? 'broken' : 'suspect';
  }

  async function startPair(): Promise<readonly [BusEndpoint, BusEndpoint]> {
    const pair = [await start('a'), await start('b')] as const;
    await pair[0].ask('b');
    return pair;
  }

  test('needs three lost messages to call the link of a mute node broken', async () => {
    const [a, b] = await startPair();
    delivers = (from) => from !== 'a';
    await advance(5_000);
    const askOnce = () =>
      b.transport.broadcast?.(
        ['a'],
        { type: 'peer' },
        { signal: new AbortController().signal, answered() {} },
      );
    for (const [waitMs, state] of [
      [250, 'up'],
      [5_000, 'suspect'],
      [250, 'broken'],
    ] as const) {
      askOnce();
      await advance(waitMs);
      expect(stateOf(a)).toBe(state);
    }
    expect(b.warnings).toEqual([]);
  });

  test.each([
    [500, 2_000],
    [5_000, 5_000],
  ])('with an election timeout of %d ms, tolerates an outage of %d ms', async (timeoutMs, ms) => {
    const [a] = await startPair();
    BUS_LINK.of(a.transport)!.setElectionTimeout(timeoutMs);
    delivers = () => false;
    await a.ask('b', 500);
    expect(stateOf(a)).toBe('suspect');
    expect(BUS_LINK.of(a.transport)!.doubt([])?.sentences).toEqual([]);
    await advance(ms - 500);
    expect(a.codes).toEqual([]);
    await advance(250);
    expect(a.codes).toEqual(['CUT_OFF']);
  });

  test('warns once per outage, and postpones a warning within a minute of the last', async () => {
    const [a] = await startPair();
    async function outage(ms: number): Promise<number> {
      delivers = () => false;
      expect(await a.ask('b', ms)).toBe('UNREACHABLE: no reply from b');
      delivers = () => true;
      await a.ask('b');
      return a.warnings.length;
    }
    expect([await outage(15_000), await outage(15_000), await outage(100_000)]).toEqual([1, 1, 2]);
  });

  test.each<[string, typeof delivers]>([
    ['has no echo', (from, to) => from !== to],
    ['routes by recipient', (_, to, text) => JSON.parse(text).to?.includes(to) ?? true],
  ])('is never certain on a bus that %s', async (_, route) => {
    delivers = route;
    const [a, b] = await startPair();
    expect(stateOf(b)).toBe('up');
    for (const endpoint of [b, a, a, a]) await endpoint.ask('dead');
    expect(stateOf(a)).toBe('suspect');
    // b has never had an answer, so a request from a peer does not show that b can publish.
    await a.ask('b');
    expect([stateOf(a), stateOf(b)]).toEqual(['up', 'suspect']);
    await a.ask('dead');
    await b.ask('a');
    expect([stateOf(a), stateOf(b)]).toEqual(['up', 'up']);
  });

  test('reads no unknown key from a proxy of another transport', () => {
    const get = vi.fn();
    expect(BUS_LINK.of(new Proxy({}, { get }))).toBeUndefined();
    expect(get).not.toHaveBeenCalled();
  });
});

describe.each(['node', 'host'])('a %s on a bus', (kind) => {
  const members = ['a', 'b', { ip: 'c', priority: 0 }];
  const clock: Clock = { ...systemClock, afterMail: (run) => void setTimeout(run) };
  const BLAME = /is not running|raftbeat recover/;

  async function start(ip: string, secret?: string, wrap = (bus: Transport) => bus) {
    const options = {
      ip,
      members,
      clock,
      random,
      leaderTimeoutMs: 4_000,
      transport: wrap(transportOf(ip, secret)),
    };
    const warnings: RaftWarning[] = [];
    const record = (warning: RaftWarning) => warnings.push(warning);
    const raft =
      kind === 'node'
        ? new RaftNode(options).on('warning', record)
        : new RaftHost(options).on('warning', record);
    cleanups.push(() => Promise.all([raft.stop(), advance(10_000)]));
    await raft.start();
    if (raft instanceof RaftHost) raft.group('eu');
    const health = () => raft.metrics().health;
    /** Returns what health, `NO_LEADER` and the deploy gate say. */
    async function reports() {
      const [{ problems }] = await Promise.all([checkVoters(raft), advance(5_000)]);
      return [health().text, warnings.findLast(({ code }) => code === 'NO_LEADER')?.message, problems.join()];
    }
    return { raft, warnings, health, reports };
  }

  async function startFollower(secret?: string, wrap?: (bus: Transport) => Transport) {
    const [c] = await Promise.all([start('c', secret, wrap), start('a', secret), start('b', secret)]);
    await advance(20_000);
    expect(c.health().ok).toBe(true);
    return c;
  }

  test.each([undefined, SECRET])(
    'names its own link while it is deaf, with the secret %j',
    async (secret) => {
      const c = await startFollower(secret);
      delivers = (_, to) => to !== 'c';
      for (let step = 0; step < 60; step++) {
        await advance(500);
        expect(c.health().text).not.toMatch(BLAME);
      }
      for (const text of await c.reports()) {
        expect(text).toContain('c is cut off from the bus');
        expect(text).not.toMatch(/is not running|Start or reconnect/);
      }
      delivers = () => true;
      await advance(5_000);
      expect(c.health()).toMatchObject({ ok: true, text: expect.not.stringContaining('bus') });
    },
  );

  test.each<[string, (bus: Transport) => Transport['start']]>([
    ['receive', (bus) => (ip, receive) => bus.start(ip, receive, null as never)],
    ['failed', (bus) => (ip, receive, failed) => bus.start(ip, receive.bind(null), failed)],
    ['warn', (bus) => (ip, receive, _, warn) => bus.start(ip, receive.bind(null), undefined, warn)],
  ])('names its own link through a frozen wrapper that forwards only %s', async (_, startOf) => {
    const c = await startFollower(undefined, (bus) =>
      Object.freeze({ start: startOf(bus), request: bus.request.bind(bus), stop: () => bus.stop() }),
    );
    delivers = (_, to) => to !== 'c';
    await advance(30_000);
    for (const text of await c.reports()) {
      expect(text).toContain('c is cut off from the bus');
      expect(text).not.toMatch(BLAME);
    }
    delivers = (from, to) => from === to;
    await advance(30_000);
    expect(c.health().text).toContain('raftbeat recover');
  });

  test('does not advise recovery from the errors of an outage that has ended', async () => {
    const c = await startFollower();
    delivers = (_, to) => to !== 'c';
    await advance(30_000);
    // Its echoes return before it has heard from its peers.
    delivers = (from, to) => to !== 'c' || from === 'c';
    await advance(5_000);
    expect(c.health().text).not.toMatch(/cut off|raftbeat recover/);
    await advance(10_000);
    expect(c.health().text).toContain('raftbeat recover');
  });

  test('does not advise recovery while it hears a peer that does not answer', async () => {
    const c = await startFollower();
    delivers = (from, to) => from === to || (from === 'a' && to === 'c');
    await advance(30_000);
    expect(c.health().text).toContain('No quorum');
    expect(c.health().text).not.toContain('raftbeat recover');
  });

  test('stays ok while it is mute, but says so after an election timeout', async () => {
    const c = await startFollower();
    delivers = (from) => from !== 'c';
    await advance(3_900);
    expect(c.health().text).not.toContain('bus');
    await advance(2_000);
    expect(c.health()).toMatchObject({ ok: true, text: expect.stringContaining('cut off') });
    expect(c.warnings).toContainEqual(expect.objectContaining({ code: 'CUT_OFF' }));
  });

  test('suspects its link if it has no echo and its peers are silent', async () => {
    delivers = (from, to) => from !== to;
    const c = await startFollower();
    delivers = () => false;
    await advance(30_000);
    for (const text of await c.reports()) {
      expect(text).toContain("Check this node's own link to the bus first");
      expect(text).not.toMatch(BLAME);
    }
  });

  test('advises recovery if it hears itself and its peers are silent', async () => {
    const c = await startFollower();
    delivers = (from, to) => from === to;
    await advance(30_000);
    expect(c.health().text).toContain('raftbeat recover');
  });

  test('explains only the silent peer in the deploy gate', async () => {
    const [c] = await Promise.all([
      start('c', SECRET),
      start('a', SECRET),
      start('b', 'the secret of another cluster'),
    ]);
    await advance(30_000);
    const [, , gate] = await c.reports();
    expect(gate).toMatch(/no reply from b, and .*another secret/);
    expect(gate).not.toMatch(/no reply from [ac]/);
  });

  test.each([
    ['TIMEOUT', ['b'], 'b may be running'],
    ['UNAUTHORIZED', [], 'the original error'],
  ] as const)('after %s, the deploy gate asks the link about the peers %j', async (code, silent, problem) => {
    const bus = transportOf('c');
    const c = await startFollower(undefined, () => bus);
    const request = bus.request.bind(bus);
    bus.request = (to, ...rest) =>
      to === 'b' ? Promise.reject(new RaftError(code, 'the original error')) : request(to, ...rest);
    vi.spyOn(BUS_LINK.of(bus)!, 'doubt').mockImplementation((peers) => ({
      isCutOff: false,
      sentences: [`silent: [${peers}]`],
      describeSilence: (ip) => `${ip} may be running`,
    }));
    const [{ problems }] = await Promise.all([checkVoters(c.raft), advance(5_000)]);
    expect(problems).toEqual([`silent: [${silent}]`, `b: ${problem}`, 'b did not respond']);
  });

  test.each([true, false])('names a wrong secret instead of its link (echo: %s)', async (hasEcho) => {
    delivers = (from, to) => hasEcho || from !== to;
    await (await startFollower(SECRET)).raft.stop();
    const c = await start('c', 'the secret of another cluster');
    await advance(30_000);
    for (const text of await c.reports()) {
      expect(text).toContain('another secret');
      expect(text).not.toMatch(/own link|cut off|is not running|raftbeat recover/);
    }
  });
});
