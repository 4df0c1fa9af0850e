import * as fc from 'fast-check';
import { RaftError, type ScheduleAttempt } from 'raftbeat';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { fitHistory } from '../../../src/schedule/state/history-budget.ts';
import { rankAttempts } from '../../../src/schedule/state/history-ranking.ts';
import { recentOf } from '../../../src/schedule/state/recent.ts';
import { encodeDocument, fallbackDocument } from '../../../src/schedule/state/record-document.ts';
import { INITIAL } from '../../../src/schedule/state/state.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { EVERY_SECOND, fail, ScheduleCluster, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

const RESULTS: Record<string, string> = { s: 'succeeded', f: 'failed', r: 'running' };

/** Builds states from strings such as `fsr`, with one letter per attempt. Each entry takes over 1 kB. */
const statesOf = (lists: readonly string[], padding = '') =>
  new Map(
    lists.map((letters, name) => {
      const recent = [...letters].map((letter, at) => ({
        scheduledAtMs: at,
        attempt: 1,
        result: RESULTS[letter],
        startedAtMs: 100 + 10 * at + name,
        finishedAtMs: 0,
        instance: 'x'.repeat(1_000) + padding,
      }));
      return [`${name}`, { ...INITIAL, ...(recent.length > 0 && { recent }) }];
    }),
  );

test.each([
  [['ssss', 's', 'ff'], 5, ['ss', 's', 'ff']],
  [['ssss', 'sss'], 4, ['ss', 'ss']],
  [['fss', 'sfs'], 4, ['fs', 'fs']],
  [['fss', 'ss'], 3, ['fs', 's']],
  [['f', 'r', 's'], 2, ['f', '', 's']],
  [['f', 'r', 's'], 1, ['f', '', '']],
  [['ffsr'], 3, ['ffr']],
  [['ffsr'], 2, ['fr']],
  [['ffsr'], 1, ['f']],
  [['f', 'f'], 1, ['', 'f']],
])('of the histories %j, the %i entries that remain are %j', (lists, count, kept) => {
  const fitted = fitHistory(statesOf(lists), count * 1_200);
  const letters = [...fitted.values()].map((state) => recentOf(state).map(({ result }) => result[0]));
  expect(letters.map((list) => list.join(''))).toEqual(kept);
});

test('attempts rank as: the newest failure, the latest attempt, lost runs and an aborted success, the rest', () => {
  const entries = [
    { scheduledAtMs: 0, result: 'succeeded', wasAborted: true },
    { scheduledAtMs: 1, result: 'succeeded', wasAborted: true },
    { scheduledAtMs: 2, result: 'failed' },
    { scheduledAtMs: 2, result: 'timedOut' },
    { scheduledAtMs: 3, result: 'interrupted' },
    { scheduledAtMs: 4, result: 'failed', isSuperseded: true },
    { scheduledAtMs: 4, result: 'succeeded' },
    { scheduledAtMs: 5, result: 'succeeded' },
  ] as Partial<ScheduleAttempt>[] as ScheduleAttempt[];
  expect(rankAttempts(entries).map(({ entry }) => entries.indexOf(entry))).toEqual([4, 7, 3, 1, 6, 5, 2, 0]);
});

test('the newest canceled attempt ranks first, even after a later failure and a later abort', () => {
  const entries = [
    { scheduledAtMs: 0, result: 'interrupted', wasCanceled: true },
    { scheduledAtMs: 1, result: 'interrupted', wasCanceled: true },
    { scheduledAtMs: 2, result: 'failed' },
    { scheduledAtMs: 3, result: 'succeeded', wasAborted: true },
    { scheduledAtMs: 4, result: 'succeeded', wasCanceled: true },
  ] as Partial<ScheduleAttempt>[] as ScheduleAttempt[];
  const first = rankAttempts(entries).filter(({ rank }) => rank === 0);
  expect(first.map(({ entry }) => entry.scheduledAtMs)).toEqual([2, 1]);
});

test("a later cancel does not displace a lost run's error", () => {
  const entries = [
    { scheduledAtMs: 0, result: 'failed' },
    { scheduledAtMs: 1, result: 'interrupted', wasCanceled: true },
    { scheduledAtMs: 2, result: 'running' },
  ] as Partial<ScheduleAttempt>[] as ScheduleAttempt[];
  const first = rankAttempts(entries).filter(({ rank }) => rank === 0);
  expect(first.map(({ entry }) => entry.scheduledAtMs)).toEqual([1, 0]);
});

test('five lost runs all stay in the history, despite their retries and those of later runs', async () => {
  const { cluster } = singleNode(
    { cron: EVERY_SECOND, retryDelaysMs: [0, 0, 0] },
    ({ scheduledAt, attempt }) => (scheduledAt.getTime() <= wallMs(5) || attempt < 4) && fail(),
  );
  await cluster.runTo(7.5);
  expect(cluster.history.filter(({ result }) => result === 'failed')).toMatchObject(
    [1, 2, 3, 4, 5].map((second) => ({ scheduledAtMs: wallMs(second), attempt: 4 })),
  );
});

test.each([1, 2, 3, 4])('an outage that rejects %i swaps damages no error', async (count) => {
  const errors = ['余额不足', '无法扣款'];
  const { cluster, record } = singleNode({ maxAttempts: 1 }, ({ scheduledAt }) => {
    const isSecond = scheduledAt.getTime() === wallMs(20);
    for (let left = isSecond ? count : 0; left > 0; left--)
      swap.mockRejectedValueOnce(new Error('lock timeout'));
    throw new Error(errors[Number(isSecond)]);
  });
  const swap = vi.spyOn(record, 'swap');
  await cluster.runTo(22);
  expect(recentOf(record.state).map(({ error }) => error)).toEqual(errors);
});

test('a fallback keeps the characters that the record has accepted', () => {
  const stored = encodeDocument(statesOf(['f'], 'é')).text;
  const rejected = encodeDocument(statesOf(['f'], 'é❌'));
  expect(fallbackDocument(rejected, new Error('invalid encoding'), stored, false)?.text).toContain('xé?"');
});

test('eviction keeps the newest entries of each kind', () => {
  const [state] = fitHistory(statesOf(['ffss']), 3 * 1_200).values();
  expect(recentOf(state).map(({ startedAtMs }) => startedAtMs)).toEqual([100, 110, 130]);
});

test('the budget counts every byte of the history', () => {
  const states = statesOf(['fs', 'f']);
  const size = (each: typeof states) => encodeDocument(each).text.length;
  const bytes = size(states) - size(statesOf(['', '']));
  const kept = (budget: number) => [...fitHistory(states, budget).values()].flatMap(recentOf).length;
  expect([kept(bytes), kept(bytes - 1)]).toEqual([3, 2]);
});

test.each([
  ['TOO_LARGE leaves no history', new RaftError('TOO_LARGE', 'no'), false, 0],
  ['a size error leaves what fits the stored size', new Error('value too long'), false, 1],
  ['an encoding error is no reason to evict', new Error('invalid encoding'), false, 2],
  ['a first outage changes nothing', new Error('ECONNREFUSED'), false, null],
  ['a second rejection leaves what fits the stored size', new Error('ECONNREFUSED'), true, 1],
  ['a timeout is never repeated', new RaftError('TIMEOUT', 'no reply'), true, null],
])('after a rejected swap, %s', (_, cause, isRepeated, entries) => {
  const stored = encodeDocument(statesOf(['f'], 'é')).text;
  const fallback = fallbackDocument(encodeDocument(statesOf(['ff'], 'è')), cause, stored, isRepeated);
  expect(fallback && recentOf(fallback.states.get('0')).length).toBe(entries);
});

test('after TOO_LARGE, the ranges of lost runs go only if leaving out the history was not enough', () => {
  const ranges = [10, 30].map((ms) => ({ firstMs: ms, lastMs: ms }));
  const loss = { cause: 'failed', firstMs: 10, lastMs: 30, clearedFromMs: 30, ranges };
  const full = encodeDocument(new Map([['0', { ...Object(statesOf(['ff']).get('0')), loss }]]));
  const shrink = (rejected: typeof full) =>
    fallbackDocument(rejected, new RaftError('TOO_LARGE', 'no'), '', false)!;
  expect(shrink(full).text).toMatch(/^(?!.*"recent").*"ranges"/);
  expect(shrink(shrink(full)).text).not.toContain('"ranges"');
});

test('a document fills its limit in bytes as far as it can, and has at most 32 KiB of history', async () => {
  const lists = fc.array(fc.stringMatching(/^[sfr]{0,11}$/), { maxLength: 12 });
  const property = fc.property(
    lists,
    fc.constantFrom('', '😀é'),
    fc.nat(50_000),
    (all, padding, maxBytes) => {
      const states = statesOf(all, padding);
      const bare = Buffer.byteLength(encodeDocument(statesOf(all.map(() => ''))).text);
      const whole = Buffer.byteLength(JSON.stringify({ version: 1, schedules: Object.fromEntries(states) }));
      const limit = Math.max(bare, Math.min(maxBytes, bare + 32_768));
      const bytes = Buffer.byteLength(encodeDocument(states, maxBytes).text);
      expect(bytes).toBeLessThanOrEqual(limit);
      expect(bytes).toBeGreaterThan(Math.min(whole - 1, limit - 1_200));
    },
  );
  await fc.assert(property, { seed: 1 });
});

slowTest('evictions cause no conflicts, and 60 failing schedules each keep their last error', async () => {
  const run = async (history: 'full' | 'none') => {
    const cluster = new ScheduleCluster([A], { registry: false });
    const record = new MemoryRecord();
    const swap = vi.spyOn(record, 'swap');
    for (let at = 0; at < 60; at++)
      void cluster.add({ name: `${at}`, cron: `${at % 10}/10 * * * * *`, record, history }, () =>
        Promise.reject(new Error('é'.repeat(100))),
      );
    await cluster.runTo(15);
    return {
      swaps: swap.mock.calls.length,
      states: Object.values(JSON.parse(record.value ?? '').schedules),
    };
  };
  const [full, none] = [await run('full'), await run('none')];
  expect(full.swaps).toBe(none.swaps);
  expect(full.states.flatMap(recentOf).length).toBeLessThan(2 * 60);
  expect(full.states.every((state) => recentOf(state).at(-1)?.error)).toBe(true);
});

describe('with a record that holds only 1,000 bytes,', () => {
  function limited(error: Error, maxBytes?: number) {
    const record = Object.assign(new ScheduleRecord(), { maxBytes });
    const realSwap = record.swap.bind(record);
    const swap = vi
      .spyOn(record, 'swap')
      .mockImplementation((expected, next, options) =>
        next.length > 1_000 ? Promise.reject(error) : realSwap(expected, next, options),
      );
    return { ...singleNode({ maxAttempts: 1 }, fail, record), swap };
  }

  test('maxBytes shortens the history before the write, and uses all of the space', async () => {
    const { cluster, swap, record } = limited(new Error('no'), 1_000);
    await cluster.runTo(61);
    expect(swap.mock.settledResults.filter(({ type }) => type === 'rejected')).toEqual([]);
    expect(cluster.history).toHaveLength(2);
    expect(record.value?.length).toBeGreaterThan(800);
  });

  test.each([
    new RaftError('TOO_LARGE', 'no'),
    new Error("Data too long for column 'value'"),
    new Error('new row for relation "records" violates check constraint "records_v_check"'),
    new Error('Item size has exceeded the maximum'),
  ])('a write that is rejected with %s is repeated with less history', async (error) => {
    const { cluster, record } = limited(error);
    await cluster.runTo(61);
    expect(new Set(cluster.errorCodes)).toEqual(new Set(['JOB_FAILED']));
    expect(cluster.ticks()).toEqual([10, 20, 30, 40, 50, 60]);
    expect(record.state.run).toMatchObject({ result: 'failed' });
  });

  test('an error that does not mention the size stops no run either', async () => {
    const { cluster } = limited(new Error('no'));
    await cluster.runTo(61);
    expect(cluster.ticks()).toEqual([10, 20, 30, 40, 50, 60]);
    expect(cluster.history.length).toBeGreaterThan(1);
  });
});

test.each([
  [
    'character with byte sequence 0xe2 0x9d 0x8c in encoding "UTF8" has no equivalent in encoding "LATIN1"',
    0,
  ],
  ["Incorrect string value: '\\xF0' for column 'value'", 0],
  ['no', 1],
])('a record that rejects non-ASCII text with %j stops no run', async (message, stateErrors) => {
  const job = (): unknown => cluster.attempts.length === 3 && Promise.reject(new Error('upload failed ❌'));
  const { cluster, record } = singleNode({ maxAttempts: 1 }, job);
  const realSwap = record.swap.bind(record);
  vi.spyOn(record, 'swap').mockImplementation((expected, next, options) =>
    next.includes('❌') ? Promise.reject(new Error(message)) : realSwap(expected, next, options),
  );
  await cluster.runTo(41);
  expect(cluster.ticks()).toEqual([10, 20, 30, 40]);
  expect(cluster.history.at(-2)?.error).toBe('upload failed ?');
  expect(cluster.errorCodes.filter((code) => code !== 'JOB_FAILED')).toHaveLength(stateErrors);
});

test('an outage does not erase the history', async () => {
  const { cluster, record } = singleNode({ maxAttempts: 1 }, fail);
  await cluster.runTo(31);
  const swap = vi.spyOn(record, 'swap').mockRejectedValue(new Error('ECONNREFUSED'));
  await cluster.runTo(42);
  swap.mockRestore();
  await cluster.runTo(45);
  expect(cluster.history.map(({ error }) => error)).toEqual(Array(4).fill('mail server is down'));
});

test('a rejected write that took effect does not run the job twice or not at all', async () => {
  const { cluster, record } = singleNode({ maxAttempts: 1 });
  const realSwap = record.swap.bind(record);
  await cluster.runTo(11);
  vi.spyOn(record, 'swap').mockImplementationOnce(async (...args) => {
    await realSwap(...args);
    throw new Error('the reply took too long');
  });
  await cluster.runTo(25);
  expect(cluster.ticks()).toEqual([10, 20]);
});

test('a registry write with an unknown outcome is not repeated without its history', async () => {
  const cluster = new ScheduleCluster();
  const node = cluster.node(A);
  const publish = node.publish.bind(node);
  void cluster.add({ maxAttempts: 1 });
  await cluster.runTo(9);
  vi.spyOn(node, 'publish').mockImplementationOnce(async (...args) => {
    await publish(...args);
    throw new RaftError('OUTCOME_UNKNOWN', 'no reply');
  });
  await cluster.runTo(12);
  expect(cluster.ticks()).toEqual([10]);
});

describe('in the registry, no history is stored', () => {
  const stored = (cluster: ScheduleCluster) =>
    recentOf(cluster.node(A).getDatum('raftbeat/schedules/report')?.value);

  test('above half of maxDataSize', async () => {
    const cluster = new ScheduleCluster([A], { registry: { maxDataSize: 10_000 } });
    void cluster.add();
    await cluster.runTo(11);
    expect(stored(cluster)).toHaveLength(1);
    await cluster.finish(cluster.node(A).publish('large', 'x'.repeat(5_000)));
    await cluster.runTo(21);
    expect([stored(cluster), cluster.ticks()]).toEqual([[], [10, 20]]);
  });

  test('if it would exceed maxValueLength', async () => {
    const cluster = new ScheduleCluster([A], { registry: { maxValueLength: 500 } });
    void cluster.add();
    await cluster.runTo(21);
    expect([stored(cluster), cluster.ticks(), cluster.errorCodes]).toEqual([[], [10, 20], []]);
  });
});
