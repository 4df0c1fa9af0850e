import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { DisconnectWatch } from '../../../src/node/disconnect-watch.js';
import { A, B, C, H } from '../../support/constants.js';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.js';
import { World } from '../../support/virtual/time.js';

forbidUnhandledRejections();

const HELD = { held: true };

interface Asked {
  readonly to: string;
  readonly request: RaftRequest;
  readonly deadlineMs: number | undefined;
  readonly answer: (reply: unknown) => void;
  readonly fail: (cause: unknown) => void;
}

/** Returns a DisconnectWatch for node A, whose peers reply only when the test says so. */
function holds() {
  const world = new World();
  const asked: Asked[] = [];
  const lost: string[] = [];
  const own = new DisconnectWatch({
    ip: A,
    clock: world.host(),
    heartbeatMs: H,
    ask: (to, request, deadlineMs) =>
      new Promise((answer, fail) => {
        asked.push({ to, request, deadlineMs, answer, fail });
      }),
    lost: (ip) => lost.push(ip),
  });
  const newest = (): Asked => asked.at(-1) as Asked;
  const answer = async (reply: unknown): Promise<void> => {
    newest().answer(reply);
    await settle();
  };
  const fail = async (cause: unknown): Promise<void> => {
    newest().fail(cause);
    await settle();
  };
  return { world, own, asked, lost, newest, answer, fail };
}

const lostConnection = new RaftError('UNREACHABLE', 'the connection was closed');

describe("a follower's DisconnectWatch", () => {
  test('probes the leader before sending a long-poll request', async () => {
    const { own, asked, answer } = holds();
    own.follow(B);
    await answer(HELD);
    expect(asked.map(({ to, request }) => [to, request])).toEqual([
      [B, { type: 'hold', ip: A, wait: false }],
      [B, { type: 'hold', ip: A, wait: true }],
    ]);
  });

  test('reports a dropped connection once', async () => {
    const { own, lost, answer, fail } = holds();
    own.follow(B);
    await answer(HELD);
    expect(lost).toEqual([]);
    await fail(lostConnection);
    expect(lost).toEqual([B]);
  });

  test('treats a shutdown reply as the loss of the leader', async () => {
    const { own, lost, answer } = holds();
    own.follow(B);
    await answer(HELD);
    await answer({ code: 'NOT_RUNNING', message: 'stopped' });
    expect(lost).toEqual([B]);
  });

  test.each([HELD, { code: 'BUSY', message: 'no room' }])(
    'treats the reply %j as proof that the leader is alive',
    async (reply) => {
      const { own, lost, answer, asked, world } = holds();
      own.follow(B);
      await answer(HELD);
      await answer(reply);
      expect(lost).toEqual([]);
      await world.advance(H);
      expect(asked).toHaveLength(3);
    },
  );

  test('sets no deadline on the long poll, and retries if the transport times out', async () => {
    const { own, lost, asked, answer, fail, world } = holds();
    own.follow(B);
    await answer(HELD);
    expect(asked.map(({ deadlineMs }) => deadlineMs)).toEqual([undefined, Number.POSITIVE_INFINITY]);
    await fail(new RaftError('TIMEOUT', 'held for too long'));
    expect(lost).toEqual([]);
    await world.advance(H);
    expect(asked).toHaveLength(3);
  });

  test('retries without reporting a disconnect if it never reached the leader', async () => {
    const { own, lost, asked, fail, world } = holds();
    own.follow(B);
    await fail(lostConnection);
    expect([lost, asked.length]).toEqual([[], 1]);
    await world.advance(H);
    expect(asked).toHaveLength(2);
  });

  test('does not retry if the leader does not support hold requests', async () => {
    const { own, asked, answer, world } = holds();
    own.follow(B);
    await answer({ code: 'UNSUPPORTED', message: 'not here' });
    await world.advance(10 * H);
    expect(asked).toHaveLength(1);
  });

  test('reconnects after a disconnect if the leader is unchanged', async () => {
    const { own, asked, answer, fail, world } = holds();
    own.follow(B);
    await answer(HELD);
    await fail(lostConnection);
    await world.advance(H);
    expect(asked.slice(2).map(({ request }) => request)).toEqual([{ type: 'hold', ip: A, wait: false }]);
  });

  test('ignores requests still pending to a former leader', async () => {
    const { own, asked, lost, newest, answer, fail, world } = holds();
    own.follow(B);
    const probe = newest();
    own.follow(C);
    probe.answer(HELD);
    await answer(HELD);
    expect(asked.map(({ to }) => to)).toEqual([B, C, C]);
    own.follow(null);
    await fail(lostConnection);
    await world.advance(H);
    expect([lost, asked.length]).toEqual([[], 3]);
  });

  test('cancels retries to a former leader', async () => {
    const { own, asked, newest, answer, world } = holds();
    own.follow(B);
    const probe = newest();
    own.follow(C);
    await answer(HELD);
    probe.fail(lostConnection);
    await settle();
    await world.advance(H);
    expect(asked.map(({ to }) => to)).toEqual([B, C, C]);
  });

  test('sends nothing to itself, or without a leader', async () => {
    const { own, asked } = holds();
    own.follow(A);
    own.follow(null);
    expect(asked).toEqual([]);
  });
});

describe("a leader's DisconnectWatch", () => {
  const wait = { ip: B, wait: true } as const;

  test('answers a probe immediately, and holds a long poll until the follower disconnects', async () => {
    const { own, lost } = holds();
    const { signal } = new AbortController();
    const gone = new AbortController();
    expect(await own.received({ ip: B, wait: false }, signal)).toEqual(HELD);
    const held = own.received(wait, gone.signal);
    expect([await outcome(held), lost]).toEqual(['pending', []]);
    gone.abort();
    expect([await outcome(held), lost]).toEqual(['resolved', [B]]);
  });

  test('detects a follower that disconnected before its request was held', async () => {
    const { own, lost } = holds();
    await own.received(wait, AbortSignal.abort());
    expect(lost).toEqual([B]);
  });

  test('holds only the latest request from each follower', async () => {
    const { own, lost } = holds();
    const [first, second] = [new AbortController(), new AbortController()];
    const former = own.received(wait, first.signal);
    const held = own.received(wait, second.signal);
    expect(await former).toEqual(HELD);
    first.abort();
    expect([await outcome(held), lost]).toEqual(['pending', []]);
    second.abort();
    expect([await held, lost]).toEqual([HELD, [B]]);
  });

  test('rejects the request if the transport cannot detect disconnects', async () => {
    const { own } = holds();
    await expect(own.received(wait, undefined)).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });

  test('rejects held requests when it stops, without reporting a disconnect', async () => {
    const { own, lost } = holds();
    const gone = new AbortController();
    const held = own.received(wait, gone.signal);
    own.stop(new RaftError('NOT_RUNNING', 'stopped'));
    await expect(held).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    gone.abort();
    expect(lost).toEqual([]);
  });
});
