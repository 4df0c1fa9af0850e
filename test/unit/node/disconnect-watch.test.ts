import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { DisconnectWatch } from '../../../src/node/disconnect-watch.ts';
import { A, B, C, H } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome, settle } from '../../support/promises.ts';
import { World } from '../../support/virtual/time.ts';

forbidUnhandledRejections();

const HELD = { held: true };

interface PendingRequest {
  readonly to: string;
  readonly request: RaftRequest;
  readonly deadlineMs: number | undefined;
  readonly answer: (reply: unknown) => void;
  readonly fail: (cause: unknown) => void;
}

/** Returns a DisconnectWatch for node A, whose peers reply only when the test says so. */
function setUp() {
  const world = new World();
  const asked: PendingRequest[] = [];
  const lost: string[] = [];
  const watch = new DisconnectWatch({
    ip: A,
    clock: world.host(),
    heartbeatMs: H,
    ask: (to, request, deadlineMs) =>
      new Promise((answer, fail) => {
        asked.push({ to, request, deadlineMs, answer, fail });
      }),
    lost: (ip) => lost.push(ip),
  });
  const newest = (): PendingRequest => asked.at(-1) as PendingRequest;
  const answer = async (reply: unknown): Promise<void> => {
    newest().answer(reply);
    await settle();
  };
  const fail = async (cause: unknown): Promise<void> => {
    newest().fail(cause);
    await settle();
  };
  return { world, watch, asked, lost, newest, answer, fail };
}

const lostConnection = new RaftError('UNREACHABLE', 'the connection was closed');

describe("a follower's DisconnectWatch", () => {
  test('probes the leader before sending a long-poll request', async () => {
    const { watch, asked, answer } = setUp();
    watch.follow(B);
    await answer(HELD);
    expect(asked.map(({ to, request }) => [to, request])).toEqual([
      [B, { type: 'hold', ip: A, wait: false }],
      [B, { type: 'hold', ip: A, wait: true }],
    ]);
  });

  test('reports a dropped connection only once', async () => {
    const { watch, lost, answer, fail } = setUp();
    watch.follow(B);
    await answer(HELD);
    expect(lost).toEqual([]);
    await fail(lostConnection);
    expect(lost).toEqual([B]);
  });

  test('treats a shutdown reply as the loss of the leader', async () => {
    const { watch, lost, answer } = setUp();
    watch.follow(B);
    await answer(HELD);
    await answer({ code: 'NOT_RUNNING', message: 'stopped' });
    expect(lost).toEqual([B]);
  });

  test.each([HELD, { code: 'BUSY', message: 'no room' }])(
    'treats the reply %j as proof that the leader is alive',
    async (reply) => {
      const { watch, lost, answer, asked, world } = setUp();
      watch.follow(B);
      await answer(HELD);
      await answer(reply);
      expect(lost).toEqual([]);
      await world.advance(H);
      expect(asked).toHaveLength(3);
    },
  );

  test('sets no deadline on the long poll, and retries if the transport times out', async () => {
    const { watch, lost, asked, answer, fail, world } = setUp();
    watch.follow(B);
    await answer(HELD);
    expect(asked.map(({ deadlineMs }) => deadlineMs)).toEqual([undefined, Number.POSITIVE_INFINITY]);
    await fail(new RaftError('TIMEOUT', 'held for too long'));
    expect(lost).toEqual([]);
    await world.advance(H);
    expect(asked).toHaveLength(3);
  });

  test('retries without reporting a disconnect if the first request never reached the leader', async () => {
    const { watch, lost, asked, fail, world } = setUp();
    watch.follow(B);
    await fail(lostConnection);
    expect([lost, asked.length]).toEqual([[], 1]);
    await world.advance(H);
    expect(asked).toHaveLength(2);
  });

  test('does not retry if the leader does not support long polling', async () => {
    const { watch, asked, answer, world } = setUp();
    watch.follow(B);
    await answer({ code: 'UNSUPPORTED', message: 'not here' });
    await world.advance(10 * H);
    expect(asked).toHaveLength(1);
  });

  test('reconnects after a disconnect if the leader is unchanged', async () => {
    const { watch, asked, answer, fail, world } = setUp();
    watch.follow(B);
    await answer(HELD);
    await fail(lostConnection);
    await world.advance(H);
    expect(asked.slice(2).map(({ request }) => request)).toEqual([{ type: 'hold', ip: A, wait: false }]);
  });

  test('ignores the outcome of requests that were sent to a former leader', async () => {
    const { watch, asked, lost, newest, answer, fail, world } = setUp();
    watch.follow(B);
    const probe = newest();
    watch.follow(C);
    probe.answer(HELD);
    await answer(HELD);
    expect(asked.map(({ to }) => to)).toEqual([B, C, C]);
    watch.follow(null);
    await fail(lostConnection);
    await world.advance(H);
    expect([lost, asked.length]).toEqual([[], 3]);
  });

  test('cancels retries to a former leader', async () => {
    const { watch, asked, newest, answer, world } = setUp();
    watch.follow(B);
    const probe = newest();
    watch.follow(C);
    await answer(HELD);
    probe.fail(lostConnection);
    await settle();
    await world.advance(H);
    expect(asked.map(({ to }) => to)).toEqual([B, C, C]);
  });

  test('sends no requests while there is no leader, or after the follower becomes the leader', async () => {
    const { watch, asked } = setUp();
    watch.follow(A);
    watch.follow(null);
    expect(asked).toEqual([]);
  });
});

describe("a leader's DisconnectWatch", () => {
  const wait = { ip: B, wait: true } as const;

  test("answers a follower's probe immediately, but keeps a long poll open until the follower disconnects", async () => {
    const { watch, lost } = setUp();
    const { signal } = new AbortController();
    const gone = new AbortController();
    expect(await watch.received({ ip: B, wait: false }, signal)).toEqual(HELD);
    const held = watch.received(wait, gone.signal);
    expect([await outcome(held), lost]).toEqual(['pending', []]);
    gone.abort();
    expect([await outcome(held), lost]).toEqual(['resolved', [B]]);
  });

  test('detects a follower that disconnected before its long poll was handled', async () => {
    const { watch, lost } = setUp();
    await watch.received(wait, AbortSignal.abort());
    expect(lost).toEqual([B]);
  });

  test('keeps only the latest long poll from each follower open', async () => {
    const { watch, lost } = setUp();
    const [first, second] = [new AbortController(), new AbortController()];
    const former = watch.received(wait, first.signal);
    const held = watch.received(wait, second.signal);
    expect(await former).toEqual(HELD);
    first.abort();
    expect([await outcome(held), lost]).toEqual(['pending', []]);
    second.abort();
    expect([await held, lost]).toEqual([HELD, [B]]);
  });

  test('rejects a long poll if the transport cannot detect disconnects', async () => {
    const { watch } = setUp();
    await expect(watch.received(wait, undefined)).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });

  test('rejects open long polls on stop(), without reporting a disconnect', async () => {
    const { watch, lost } = setUp();
    const gone = new AbortController();
    const held = watch.received(wait, gone.signal);
    watch.stop(new RaftError('NOT_RUNNING', 'stopped'));
    await expect(held).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    gone.abort();
    expect(lost).toEqual([]);
  });
});
