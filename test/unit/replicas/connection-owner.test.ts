// `postgres.test.ts` tests replacements and slow logins through a fake driver.
import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  ConnectionOwner,
  type ConnectionRunner,
} from '../../../src/replicas/connections/connection-owner.ts';
import { SelfClosingOwner } from '../../../src/replicas/connections/self-closing-owner.ts';
import { RecordClient } from '../../../src/replicas/record-client.ts';
import { World } from '../../support/virtual/time.ts';
import { never } from './fake-pg.ts';

const HANDSHAKE = new Error('bad handshake');
const OUTAGE = new Error('ECONNREFUSED');

class FakeConnection {
  isClosed = false;
  close = () => this.destroy();
  destroy = (): void => void Object.assign(this, { isClosed: true });
}

function fakeServer() {
  const startMs = Date.now();
  const connections: FakeConnection[] = [];
  const server = {
    /** When each login began, in seconds. */
    logins: [] as number[],
    logIn: async (): Promise<unknown> => null,
    countOpen: () => connections.filter(({ isClosed }) => !isClosed).length,
    connector: {
      async open(signal: AbortSignal) {
        const connection = new FakeConnection();
        connections.push(connection);
        signal.addEventListener('abort', connection.destroy);
        server.logins.push((Date.now() - startMs) / 1_000);
        await server.logIn();
        return connection;
      },
      risksBlock: (error: unknown) => error === HANDSHAKE,
    },
  };
  return server;
}

/** Makes one call per second, and returns the last one's error or `ok`. */
async function callFor(owner: ConnectionRunner<FakeConnection>, seconds: number): Promise<unknown> {
  let outcome: unknown;
  for (let second = 0; second < seconds; second++) {
    outcome = await owner.run(new AbortController().signal, async () => 'ok').catch((error) => error);
    await vi.advanceTimersByTimeAsync(1_000);
  }
  return outcome;
}

beforeEach(
  () =>
    void vi.useFakeTimers({
      toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
    }),
);
afterEach(() => void vi.useRealTimers());

describe('after a failed handshake', () => {
  test('the wait doubles from 1 s to 5 minutes, and calls report the reason', async () => {
    const server = fakeServer();
    server.logIn = () => Promise.reject(HANDSHAKE);
    const owner = new ConnectionOwner(server.connector);
    expect(await callFor(owner, 1_200)).toBe(HANDSHAKE);
    expect(server.logins).toEqual([0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1_111]);
    owner.close();
    expect(vi.getTimerCount()).toBe(0);
  });

  test('calls work again after the wait, and the next wait is short', async () => {
    const server = fakeServer();
    const owner = new ConnectionOwner(server.connector);
    server.logIn = () => Promise.reject(HANDSHAKE);
    await callFor(owner, 20);
    server.logIn = async () => {};
    expect(await callFor(owner, 12)).toBe('ok');
    owner.disconnect();
    server.logIn = () => Promise.reject(HANDSHAKE);
    await callFor(owner, 4);
    expect(server.logins.slice(-4)).toEqual([31, 32, 33, 35]);
  });

  test('replacements wait too, while the old connection stays in use', async () => {
    const [server, warn] = [fakeServer(), vi.fn()];
    const owner = new ConnectionOwner(server.connector, warn);
    await callFor(owner, 1);
    server.logIn = () => Promise.reject(HANDSHAKE);
    expect(await callFor(owner, 200)).toBe('ok');
    expect(server.logins).toEqual([0, 50, 55, 60, 65, 75, 95, 130, 195]);
    expect(warn.mock.calls).toEqual([
      [{ code: 'RECONNECT_FAILED', message: expect.stringContaining('bad handshake') }],
    ]);
  });
});

test('an outage delays no login', async () => {
  const server = fakeServer();
  server.logIn = () => Promise.reject(OUTAGE);
  expect(await callFor(new ConnectionOwner(server.connector), 20)).toBe(OUTAGE);
  expect(server.logins).toHaveLength(20);
});

test('a login that ends after close() leaves nothing open', async () => {
  const server = fakeServer();
  server.logIn = () => new Promise((resolve) => setTimeout(resolve, 500));
  const owner = new ConnectionOwner(server.connector);
  const work = vi.fn();
  const outcome = owner.run(new AbortController().signal, work).catch(String);
  owner.close();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await outcome).toContain('abandoned');
  expect([work.mock.calls, server.countOpen(), vi.getTimerCount()]).toEqual([[], 0, 0]);
});

describe('with calls of at most 1 s,', () => {
  async function outcomesOf(
    work: (connection: FakeConnection) => Promise<unknown>,
    count: number,
    loginMs = 900,
  ) {
    const server = fakeServer();
    server.logIn = () => new Promise((resolve) => setTimeout(resolve, loginMs));
    const owner = new ConnectionOwner(server.connector);
    const outcomes: unknown[] = [];
    while (outcomes.length < count) {
      const call = new AbortController();
      const twice = owner.run(call.signal, work).then(() => owner.run(call.signal, work));
      const outcome = twice.then(() => 'ok', String);
      await vi.advanceTimersByTimeAsync(1_000);
      call.abort('timeout');
      outcomes.push(await outcome);
      await vi.advanceTimersByTimeAsync(0);
    }
    return { outcomes, logins: server.logins };
  }

  test.each([70, 200])(
    'after a login of 900 ms, requests of %d ms succeed from the second call on',
    async (ms) => {
      const work = () => new Promise((resolve) => setTimeout(resolve, ms));
      expect(await outcomesOf(work, 3)).toEqual({ outcomes: ['timeout', 'ok', 'ok'], logins: [0] });
    },
  );

  test.each([
    [900, 1.9],
    [300, 1.3],
    [10, 1],
  ])('after a login of %d ms, a silent connection is replaced at %d s', async (loginMs, second) => {
    expect((await outcomesOf(never, 2, loginMs)).logins).toEqual([0, second]);
  });
});

test('calls take turns, and aborting a waiting call leaves the running one alone', async () => {
  const server = fakeServer();
  const owner = new ConnectionOwner(server.connector);
  const slow = () => new Promise((resolve) => setTimeout(resolve, 500));
  const [waiting, work] = [new AbortController(), vi.fn()];
  const first = owner.run(new AbortController().signal, slow);
  const second = owner.run(waiting.signal, work).catch((reason) => reason);
  await vi.advanceTimersByTimeAsync(100);
  waiting.abort('too late');
  expect(await second).toBe('too late');
  await vi.advanceTimersByTimeAsync(500);
  await first;
  expect([work.mock.calls, server.logins, server.countOpen()]).toEqual([[], [0], 1]);
});

test('a finished call leaves no listener on its signal', async () => {
  const { signal } = new AbortController();
  await new ConnectionOwner(fakeServer().connector).run(signal, async () => {});
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

describe('a connection that nobody closes', () => {
  /** A caller such as the schedules of one elector. Its calls time out when `timeOut` is called. */
  function clientOf(owner: ConnectionRunner<FakeConnection>, work = async () => 'a') {
    const world = new World();
    const record = { read: ({ signal }: { signal: AbortSignal }) => owner.run(signal, work), swap: never };
    const options = {
      clock: world.host(),
      timeoutMs: 1_000,
      timeoutText: 'late',
      instance: 'a',
      onNonBoolean() {},
    };
    return Object.assign(new RecordClient(record, options), { timeOut: () => world.advance(2_000) });
  }

  test('is replaced while it is used, and closed after 90 s without a call', async () => {
    const server = fakeServer();
    const owner = new SelfClosingOwner(server.connector);
    await callFor(owner, 120);
    await vi.advanceTimersByTimeAsync(88_000);
    expect(server.countOpen()).toBe(1);
    await vi.advanceTimersByTimeAsync(2_000);
    expect([server.logins, server.countOpen(), vi.getTimerCount()]).toEqual([[0, 50, 100, 150, 200], 0, 0]);
    expect(await callFor(owner, 1)).toBe('ok');
  });

  test('keeps a login after a timeout, and abandons it when its caller stops between calls', async () => {
    const server = fakeServer();
    server.logIn = never;
    const client = clientOf(new SelfClosingOwner(server.connector));
    const outcome = client.read().catch(({ code }) => code);
    await client.timeOut();
    expect([await outcome, server.countOpen()]).toEqual(['TIMEOUT', 1]);
    client.close();
    expect(server.countOpen()).toBe(0);
  });

  test('abandons a replacement when its caller stops, even after a restart of that caller', async () => {
    const server = fakeServer();
    const client = clientOf(new SelfClosingOwner(server.connector));
    client.close();
    client.reopen();
    await client.read();
    client.reopen();
    server.logIn = never;
    await vi.advanceTimersByTimeAsync(51_000);
    expect(server.countOpen()).toBe(2);
    client.close();
    expect(server.countOpen()).toBe(0);
  });

  test('abandons a login when its caller stops during the call, or when a direct call is aborted', async () => {
    const server = fakeServer();
    server.logIn = never;
    const owner = new SelfClosingOwner(server.connector);
    const [client, direct] = [clientOf(owner), new AbortController()];
    for (const [call, stop] of [
      [() => client.read(), () => client.close()],
      [() => owner.run(direct.signal, never), () => direct.abort()],
    ] as const) {
      const outcome = call().catch(({ name }) => name);
      expect(server.countOpen()).toBe(1);
      stop();
      expect([await outcome, server.countOpen()]).toEqual(['AbortError', 0]);
    }
  });

  test("stays open for another caller's call when one caller stops", async () => {
    const server = fakeServer();
    const owner = new SelfClosingOwner(server.connector);
    const stopping = clientOf(owner);
    await stopping.read();
    void clientOf(owner, never).read();
    stopping.close();
    expect(server.countOpen()).toBe(1);
  });
});
