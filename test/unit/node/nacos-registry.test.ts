import { NacosDatums, RaftCore, RaftError, RaftPeerSet, type RaftRequest, type RulesName } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { NacosRegistry } from '../../../src/node/nacos/registry.ts';
import { A, B, C, TIMING } from '../../support/constants.ts';
import { outcome, settle } from '../../support/promises.ts';

const key = 'com.alibaba.nacos.naming.domains.meta.a';
const value = { name: 'a' };
const refused = new RaftError('TIMEOUT', 'no majority', { cause: new Error('refused') });

/**
 * Creates a NacosRegistry whose core has no driver. Returns the registry and a list of the requests that it
 * forwards to the leader.
 */
function registry(leader: string | null, rules: RulesName = 'nacos') {
  const peers = new RaftPeerSet({ local: A, members: [A, B, C], rules });
  const core = new RaftCore({
    peers,
    timing: TIMING,
    random: () => 0.99,
    nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host) : undefined,
  });
  const dues = { leaderDueMs: 1, heartbeatDueMs: 1 };
  if (leader !== null) peers.makeLeader({ ip: leader, state: 'LEADER', term: 1, voteFor: leader, ...dues });
  const asked: [string, RaftRequest][] = [];
  let answer: () => unknown = () => ({ done: true });
  const nacos = new NacosRegistry(
    core,
    async (input) => input(core, 0),
    async (to, request) => {
      asked.push([to, request]);
      return answer();
    },
  );
  let published: readonly number[] = [];
  const answerWith = (next: () => unknown): void => {
    answer = next;
  };
  /** Returns the term of each commit request that the core has produced so far. */
  const terms = (): readonly number[] =>
    (published = published.concat(
      core
        .takeOutputs()
        .flatMap((output) =>
          output.type === 'send' && output.request.type === 'nacosCommit' ? [output.request.source.term] : [],
        ),
    ));
  return { nacos, asked, answerWith, terms };
}

describe('a Nacos publish', () => {
  test('is forwarded to the leader at most once', async () => {
    const { nacos, asked } = registry(B);
    await nacos.publish({ key, value });
    expect(asked).toEqual([[B, { type: 'nacosPublish', key, value, forwarded: true }]]);
    await expect(nacos.publish({ key, value, forwarded: true })).rejects.toMatchObject({
      code: 'NOT_LEADER',
    });
    expect(asked).toHaveLength(1);
  });

  test.each([
    [{ code: 'TIMEOUT', message: 'no majority' }, 'TIMEOUT'],
    [{ code: 'NO_LEADER', message: 'no leader is known' }, 'NO_LEADER'],
    [{ code: 'BAD_OPTION', message: 'what no peer says' }, 'BAD_REPLY'],
    [{ done: false }, 'BAD_REPLY'],
    [null, 'BAD_REPLY'],
  ])('fails if the leader replies with %j (error code: %s)', async (answer, code) => {
    const { nacos, answerWith } = registry(B);
    answerWith(() => answer);
    await expect(nacos.publish({ key, value })).rejects.toMatchObject({ code });
  });

  test.each([[10n], [undefined], [new Map()], [Number.NaN], [() => {}], [new Date()]])(
    'rejects a value that is not JSON: %s',
    async (inner) => {
      const { nacos, asked } = registry(B);
      await expect(nacos.publish({ key, value: { inner } })).rejects.toMatchObject({ code: 'BAD_REQUEST' });
      expect(asked).toEqual([]);
    },
  );

  test('starts only after the previous publish has finished', async () => {
    const { nacos, terms } = registry(A);
    const first = nacos.publish({ key, value });
    const second = nacos.publish({ key, value });
    await settle();
    expect(terms()).toEqual([100]);
    nacos.ended({ write: 100, error: null });
    await first;
    await settle();
    expect(terms()).toEqual([100, 200]);
    nacos.abortAll(new RaftError('NOT_RUNNING', 'stopped'));
    await expect(second).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('is rolled back if it fails', async () => {
    const { nacos } = registry(A);
    const kept: unknown[] = [];
    for (const [write, name, error] of [
      [100, 'a', refused],
      [200, 'b', null],
      [300, 'c', refused],
    ] as const) {
      const published = nacos.publish({ key, value: { name } }).catch(() => {});
      await settle();
      nacos.ended({ write, error });
      await published;
      kept.push(nacos.datums.get(key)?.value);
    }
    expect(kept).toEqual([undefined, { name: 'b' }, { name: 'b' }]);
  });

  test.each([
    [
      'fails together with the queued writes if no peer responds',
      new RaftError('TIMEOUT', 'no peer responded'),
      'rejected',
    ],
    [
      'fails together with the queued writes if the peers are unreachable',
      new RaftError('TIMEOUT', '', { cause: new RaftError('UNREACHABLE', '') }),
      'rejected',
    ],
    ['fails without affecting the next write if the peers reject it', refused, 'pending'],
    [
      'fails without affecting the next write if the cause is not a timeout',
      new RaftError('NOT_LEADER', ''),
      'pending',
    ],
  ])('%s', async (_what, error, next) => {
    const { nacos } = registry(A);
    const first = nacos.publish({ key, value });
    const second = nacos.publish({ key, value });
    await settle();
    nacos.ended({ write: 100, error });
    await expect(first).rejects.toBe(error);
    expect(await outcome(second)).toBe(next);
  });

  test('fails with BUSY when 1,000 others are queued', async () => {
    const { nacos } = registry(A);
    for (let count = 0; count < 1_000; count++) void nacos.publish({ key, value });
    await expect(nacos.publish({ key, value })).rejects.toMatchObject({ code: 'BUSY' });
  });

  test('is accepted after 1,000 others have finished', async () => {
    const { nacos } = registry(B);
    await Promise.all(Array.from({ length: 1_000 }, () => nacos.publish({ key, value })));
    await expect(nacos.publish({ key, value })).resolves.toBeUndefined();
  });

  test('fails with UNSUPPORTED under the raftbeat rules', async () => {
    const { nacos } = registry(null, 'raftbeat');
    await expect(nacos.publish({ key, value })).rejects.toMatchObject({ code: 'UNSUPPORTED' });
    await expect(nacos.remove({ key })).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });
});

test('the leader handles the removal of a Nacos key; without a leader, the removal fails with NO_LEADER', async () => {
  const { nacos, asked } = registry(C);
  await nacos.remove({ key });
  expect(asked).toEqual([[C, { type: 'nacosRemove', key, forwarded: true }]]);
  await expect(registry(null).nacos.remove({ key })).rejects.toMatchObject({ code: 'NO_LEADER' });
  const leading = registry(A);
  await leading.nacos.remove({ key });
  expect(leading.asked).toEqual([]);
});
