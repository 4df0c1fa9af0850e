import { RaftError, type RequestOptions, type Transport } from 'raftbeat';
import { expect, test } from 'vitest';
import { systemClock } from '../../../src/runtime/clock.ts';
import { RpcClient } from '../../../src/runtime/driving/rpc-client.ts';
import { RpcStats } from '../../../src/runtime/reporting/rpc-stats.ts';
import { settle } from '../../support/promises.ts';
import { World } from '../../support/virtual/time.ts';

/** A transport that never replies, and records the options of each request. */
function silent(): { transport: Transport; options: RequestOptions[] } {
  const options: RequestOptions[] = [];
  const transport: Transport = {
    start: async () => {},
    stop: async () => {},
    request: (_to, _request, given) => {
      options.push(given);
      return new Promise(() => {});
    },
  };
  return { transport, options };
}

const ignore = (): void => {};

test('after RpcClient abandons a request, the transport sees an aborted signal', async () => {
  const { transport, options } = silent();
  const requests = new RpcClient(transport, systemClock, 1_000);
  const error = new RaftError('NOT_RUNNING', 'over');
  const asked = [requests.ask('b:1', { type: 'peer' }), requests.ask('c:1', { type: 'peer' })];
  const before = options[0]?.signal;
  expect(before?.aborted).toBe(false);
  requests.abortAll(error);
  await Promise.allSettled(asked);
  expect([before?.aborted, options[0]?.signal, options[1]?.signal.reason]).toEqual([true, before, error]);
});

test('to avoid MaxListenersExceededWarning, RpcClient shares an abort signal among at most five requests', () => {
  const { transport, options } = silent();
  const to = Array.from({ length: 12 }, (_, at) => `p${at}:1`);
  new RpcClient(transport, systemClock, 1).begin(to, { type: 'peer' }, ignore, ignore);
  const signals = options.map(({ signal }) => signal);
  expect(signals).toHaveLength(12);
  expect([...new Set(signals)].map((each) => signals.filter((signal) => signal === each).length)).toEqual([
    5, 5, 2,
  ]);
});

test("when a transport copies RpcClient's request options, the copy still has the abort signal", () => {
  const { transport, options } = silent();
  const requests = new RpcClient(transport, systemClock, 1_000);
  const asked = requests.ask('b:1', { type: 'peer' });
  const copied = { ...options[0] };
  requests.abortAll(new RaftError('NOT_RUNNING', 'over'));
  expect(copied.signal?.aborted).toBe(true);
  return expect(asked).rejects.toMatchObject({ code: 'NOT_RUNNING' });
});

test("when the transport fails, RpcClient's error identifies the peer and the cause", async () => {
  const cause = new Error('reset');
  const transport: Transport = { ...silent().transport, request: () => Promise.reject(cause) };
  const asked = new RpcClient(transport, systemClock, 1_000).ask('b:1', { type: 'peer' });
  await expect(asked).rejects.toMatchObject({ code: 'UNREACHABLE', ip: 'b:1', cause });
});

test("RpcClient's TIMEOUT error identifies the peer", async () => {
  const asked = new RpcClient(silent().transport, systemClock, 1).ask('b:1', { type: 'peer' });
  await expect(asked).rejects.toMatchObject({ code: 'TIMEOUT', ip: 'b:1' });
});

test('RpcClient sets no timer for an infinite deadline', () => {
  const timed: number[] = [];
  const setTimer = (_run: () => void, ms: number) => {
    timed.push(ms);
    return ignore;
  };
  const requests = new RpcClient(silent().transport, { ...systemClock, setTimer }, 1_000);
  for (const deadlineMs of [undefined, Number.POSITIVE_INFINITY])
    requests.begin(['b:1'], { type: 'peer' }, ignore, ignore, deadlineMs);
  expect(timed).toEqual([1_000]);
});

test('RpcClient records exactly one outcome per peer for each broadcast', () => {
  let onReply = (_from: string, _reply: unknown): void => {};
  let fireTimer = (): void => {};
  const transport: Transport = {
    ...silent().transport,
    broadcast: (_to, _request, { answered }) => {
      onReply = answered;
    },
  };
  const clock = {
    ...systemClock,
    setTimer: (run: () => void) => {
      fireTimer = run;
      return () => {};
    },
  };
  const outcomes: string[] = [];
  const traffic = new RpcStats();
  new RpcClient(transport, clock, 1_000, traffic).publish(
    ['b:1', 'c:1'],
    { type: 'peer' },
    (reply, from) => void outcomes.push(`${from} ${reply}`),
    ({ code }, to) => void outcomes.push(`${to} ${code}`),
  );
  for (const from of ['b:1', 'b:1', 'd:1']) onReply(from, 'answers');
  fireTimer();
  onReply('c:1', 'answers');
  fireTimer();
  expect(outcomes).toEqual(['b:1 answers', 'c:1 TIMEOUT']);
  expect(traffic.metrics().sent.peer).toMatchObject({ timedOut: 1, failed: 0 });
});

test("RpcClient cancels a broadcast's timer after all peers have replied", () => {
  const { transport, options } = silent();
  const timers = new Set<() => void>();
  const clock = {
    ...systemClock,
    setTimer: (run: () => void) => {
      timers.add(run);
      return () => void timers.delete(run);
    },
  };
  const broadcast: Transport['broadcast'] = (to, _request, given) => {
    options.push(given);
    for (const ip of to) given.answered(ip, 'answers');
  };
  const requests = new RpcClient({ ...transport, broadcast }, clock, 1_000);
  requests.publish(['b:1', 'c:1'], { type: 'peer' }, ignore, ignore);
  expect(timers.size).toBe(0);
  requests.abortAll(new RaftError('NOT_RUNNING', 'over'));
  expect(options[0]?.signal.reason).toMatchObject({ code: 'ABORTED' });
});

test("RpcClient aborts a broadcast's signal only after the last reply", () => {
  const { transport } = silent();
  const before: boolean[] = [];
  let signal: AbortSignal | undefined;
  const broadcast: Transport['broadcast'] = (to, _request, given) => {
    signal = given.signal;
    for (const ip of to) {
      before.push(signal.aborted);
      given.answered(ip, 'answers');
    }
  };
  const requests = new RpcClient({ ...transport, broadcast }, systemClock, 1_000);
  requests.publish(['b:1', 'c:1'], { type: 'peer' }, ignore, ignore);
  expect([before, signal?.aborted]).toEqual([[false, false], true]);
});

test("when the transport's broadcast() throws, RpcClient immediately reports every peer as unreachable", () => {
  const cause = new Error('not connected');
  const transport: Transport = {
    ...silent().transport,
    broadcast: () => {
      throw cause;
    },
  };
  const failures: [string, RaftError][] = [];
  const failed = (error: RaftError, to: string): void => void failures.push([to, error]);
  new RpcClient(transport, systemClock, 1_000).publish(['b:1', 'c:1'], { type: 'peer' }, ignore, failed);
  expect(failures).toMatchObject([
    ['b:1', { code: 'UNREACHABLE', cause }],
    ['c:1', { code: 'UNREACHABLE', cause }],
  ]);
});

test('RpcClient ignores a reply to an abandoned request', async () => {
  let reply = (_reply: unknown): void => {};
  const late = new Promise<unknown>((resolve) => {
    reply = resolve;
  });
  const requests = new RpcClient({ ...silent().transport, request: () => late }, systemClock, 1_000);
  const outcomes: unknown[] = [];
  const note = (outcome: unknown): void => void outcomes.push(outcome);
  requests.begin(['b:1'], { type: 'peer' }, note, note);
  const error = new RaftError('NOT_RUNNING', 'over');
  requests.abortAll(error);
  reply('too late');
  await late;
  await Promise.resolve();
  expect(outcomes).toEqual([error]);
});

test.each([
  [{ code: 'UNKNOWN_PEER', message: '' }],
  [{ senderRole: 'unlisted' }],
  [{ replies: [{ code: 'UNKNOWN_PEER', message: '' }] }],
])('after the reply %j, requests carry the member list until the peer accepts one', async (rejection) => {
  const replies = [{}, rejection, {}, {}];
  const lists: unknown[] = [];
  const request = async (_to: string, sent: object) => {
    lists.push(Object(sent).members);
    return replies.shift();
  };
  const transport = { ...silent().transport, request };
  const requests = new RpcClient(transport, systemClock, Infinity, new RpcStats(), () => ['a:1', 'b:1']);
  while (replies.length > 0) await requests.ask('b:1', { type: 'peer' });
  expect(lists).toEqual([undefined, undefined, ['a:1', 'b:1'], undefined]);
});

test('requests to five peers leave no timer once all have been answered', async () => {
  const clock = new World().host();
  const transport = { ...silent().transport, request: async () => ({}) };
  new RpcClient(transport, clock, 1_000).begin([...'bcdef'], { type: 'peer' }, ignore, ignore);
  await settle();
  expect(clock.timers).toBe(0);
});
