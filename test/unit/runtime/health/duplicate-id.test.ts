import type { RaftError, RaftRequest } from 'raftbeat';
import { expect, test } from 'vitest';
import { DuplicateIdDetector } from '../../../../src/runtime/health/duplicate-id.ts';
import { settle } from '../../../support/promises.ts';
import { World } from '../../../support/virtual/time.ts';

type Probe = Extract<RaftRequest, { readonly type: 'peer' }>;

/**
 * Returns a detector for the node id `a`. The `carry` callback simulates the network: it receives each probe
 * and returns the reply.
 */
function setUp(carry: (probe: Probe) => unknown, isHost = false) {
  const found: RaftError[] = [];
  const asked: Probe[] = [];
  const transport = {
    start: async () => {},
    stop: async () => {},
    request: async (_: string, request: RaftRequest) => {
      asked.push(request as Probe);
      return carry(request as Probe);
    },
  };
  const options = { ip: 'a', transport, clock: new World().host(), random: () => 0.5 };
  const detector = new DuplicateIdDetector(options, (error) => found.push(error), isHost);
  return { detector, found, asked };
}

const OTHER = { ip: 'a', state: 'FOLLOWER' };

test.each<
  [what: string, arrives: (id: number) => readonly (number | undefined)[], reply: unknown, isFound: boolean]
>([
  ["reports a duplicate if another process answers a probe sent to the node's own id", () => [], OTHER, true],
  ['reports nothing if the node receives its own probe', (id) => [id], OTHER, false],
  [
    'reports nothing if the node receives its own probe without the request id',
    () => [undefined],
    OTHER,
    false,
  ],
  ['reports a duplicate if only a probe from another process arrives', () => [7], OTHER, true],
  ['reports nothing if the reply to a probe is an error', () => [], { code: 'BUSY', message: '' }, false],
  ['reports nothing if a node with another id answers', () => [], { ...OTHER, ip: 'b' }, false],
  ['reports nothing if the reply to a probe is empty', () => [], null, false],
  ['reports nothing if the reply to a probe is a string', () => [], 'ip', false],
])('DuplicateIdDetector %s', async (_, arrives, reply, isFound) => {
  const { detector, found } = setUp(({ id }) => {
    for (const requestId of arrives(id ?? 0)) detector.onPeerRequest(requestId);
    return reply;
  });
  await detector.check();
  expect(found).toMatchObject(isFound ? [{ code: 'DUPLICATE_PEER', ip: 'a' }] : []);
});

test('DuplicateIdDetector sends one probe at a time until it finds a duplicate', async () => {
  let reply: Promise<unknown> = Promise.reject(new Error('no node is listening'));
  const { detector, found, asked } = setUp(() => reply);
  await Promise.all([detector.check(), detector.check()]);
  expect(asked).toMatchObject([{ type: 'peer', id: 2 ** 47 }]);
  reply = Promise.resolve(OTHER);
  detector.onPeerRequest(asked[0]?.id); // The first probe arrives too late to count.
  for (let time = 0; time < 3; time++) await detector.check();
  expect([found.length, asked.length]).toEqual([1, 2]);
});

test('DuplicateIdDetector neither probes nor reports after stop()', async () => {
  let answer = (_: unknown): void => {};
  const { detector, found, asked } = setUp(() => new Promise((resolve) => (answer = resolve)));
  void detector.check();
  await settle();
  detector.stop();
  answer(OTHER);
  await settle();
  await detector.check();
  expect([found.length, asked.length]).toEqual([0, 1]);
});

test('a request for an unknown group does not hide a duplicate host', async () => {
  const { detector, found } = setUp(() => {
    detector.onUnknownGroup('billing');
    return { replies: [{ code: 'UNKNOWN_GROUP', message: '' }] };
  }, true);
  await detector.check();
  expect(found).toMatchObject([{ code: 'DUPLICATE_PEER' }]);
});
