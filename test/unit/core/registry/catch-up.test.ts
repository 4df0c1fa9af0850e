import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { MEMBERS_KEY } from '../../../../src/core/registry/members.js';
import type { KeysReply, ListedKey } from '../../../../src/core/registry/messages.js';
import { A, B, C, CoreCluster, H, L, peer } from '../../../support/core/cluster.js';
import { refusal } from '../../../support/core/helpers.js';
import {
  batch,
  contents,
  datumsOf,
  disk,
  drop,
  formatReply,
  LIMITS,
  put,
  RegistryFixture,
  rev,
  SMALL,
  show,
  tailOf,
} from '../../../support/core/registry.js';

const KEEP_LITTLE = { ...LIMITS, maxHistorySize: 1_000 };

/** Returns a follower whose base is at 1/2 with `old` and `gone`, and whose tail is 1/3. */
function follower(registry = LIMITS): RegistryFixture {
  const tail = [
    batch('1/1', put('old', 'a', 1)),
    batch('1/2', put('gone', 'b', 1)),
    batch('1/3', put('x', 'c', 1)),
  ];
  const bench = new RegistryFixture({ stored: disk(1, tail), registry });
  bench.beat(1, '1/3', '', { committed: '1/2' });
  bench.host.changes.length = 0;
  bench.forget();
  return bench;
}

/** The leader reports that it is far ahead. */
function behind(bench: RegistryFixture, catchUp = '2/9', term = 2): void {
  bench.beat(term, '0/0', '', { catchUp });
}

function datum(key: string, value: unknown, timestamp: number, revision: string) {
  return { key, value: JSON.stringify(value), timestamp, revision: rev(revision) };
}

const OLD: ListedKey = { key: 'old', revision: rev('1/1') };
const NEW: ListedKey = { key: 'new', revision: rev('2/8') };
const LIST: KeysReply = { at: rev('2/9'), stampFloor: 6, keys: [OLD, NEW], total: 2 };

function list(bench: RegistryFixture, fields: Partial<KeysReply> = {}, place = 0, from = B): void {
  const reply = { ...LIST, ...fields };
  bench.give(() => bench.host.core.receivedKeys(from, place, reply, bench.cluster.now));
}

/** Replies to the latest request for values. */
function values(bench: RegistryFixture, ...datums: readonly ReturnType<typeof datum>[]): void {
  const asked = bench.requests('datums').at(-1)?.keys ?? [];
  const reply = { at: rev('2/9'), datums };
  bench.give(() => bench.host.core.receivedDatums(B, asked, reply, bench.cluster.now));
}

function asks(bench: RegistryFixture): readonly unknown[] {
  return bench.cluster.sent
    .map(({ request }) => request)
    .filter(({ type }) => type === 'keys' || type === 'datums')
    .map((request) => (request.type === 'datums' ? request.keys.map(({ key }) => key) : request));
}

describe('catching up 1: starting', () => {
  test("a follower behind the leader's history requests the key list", () => {
    const bench = follower();
    behind(bench);
    expect(bench.cluster.sent).toMatchObject([{ to: B, request: { type: 'keys', from: 0 } }]);
  });

  test('an up-to-date follower requests nothing', () => {
    const bench = follower();
    behind(bench, '1/2');
    expect(asks(bench)).toEqual([]);
  });

  test('does not duplicate a pending request', () => {
    const bench = follower();
    behind(bench);
    behind(bench);
    expect(asks(bench)).toHaveLength(1);
  });

  test('restarts with the new leader after a term change', () => {
    const bench = follower();
    behind(bench);
    behind(bench, '2/9', 3);
    expect(asks(bench)).toHaveLength(2);
  });

  test('retries a failed request on the next heartbeat', () => {
    const bench = follower();
    behind(bench);
    const [question] = bench.requests('keys');
    bench.give(() =>
      bench.host.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError('TIMEOUT', 'no answer'),
        bench.cluster.now,
      ),
    );
    behind(bench);
    expect(asks(bench)).toHaveLength(2);
  });

  test('the leader sends catchUp only to followers behind its history', () => {
    const bench = new RegistryFixture({ registry: KEEP_LITTLE });
    bench.lead();
    for (let number = 0; number < 40; number++) {
      bench.write({ key: 'k', value: JSON.stringify('x'.repeat(50)) });
      bench.ack(B, bench.last);
    }
    bench.forget();
    bench.cluster.run(H);
    expect(bench.sentTo(B).catchUp).toBeUndefined();
    expect(bench.sentTo(C)).toEqual({
      prev: rev('0/0'),
      batches: [],
      committed: rev('2/41'),
      membersRevision: rev('0/0'),
      catchUp: rev('2/41'),
    });
  });
});

describe('catching up 2: the pinned snapshot', () => {
  /** Returns a leader with `count` keys, all committed. */
  function leader(count: number, registry = LIMITS): RegistryFixture {
    const bench = new RegistryFixture({ registry });
    bench.lead();
    bench.write(
      ...Array.from({ length: count }, (_, at) => ({ key: `k${at}`, value: JSON.stringify(`v${at}`) })),
    );
    bench.ack(B, bench.last);
    return bench;
  }

  function keys(bench: RegistryFixture, at?: string, from = 0): KeysReply {
    return bench.give(() =>
      bench.host.core.listKeys(at === undefined ? undefined : rev(at), from, bench.cluster.now),
    );
  }

  test('is unaffected by later writes', () => {
    const bench = leader(3);
    const before = keys(bench);
    bench.write({ key: 'k0', value: '"later"' }, { key: 'k1', value: null }, { key: 'more', value: '1' });
    bench.ack(B, bench.last);
    const at = show(before.at);
    expect([keys(bench, at), keys(bench)]).toEqual([before, before]);
    const { datums } = bench.host.core.listDatums(before.at, before.keys, bench.cluster.now);
    expect(datums.slice(1).map(({ key, value }) => `${key} ${value}`)).toEqual([
      'k0 "v0"',
      'k1 "v1"',
      'k2 "v2"',
    ]);
    expect(before.keys.map(({ revision }) => show(revision))).toEqual(['0/0', '2/2', '2/2', '2/2']);
  });

  test('includes stampFloor', () => {
    const bench = leader(1);
    bench.write({ key: 'k0', value: null });
    bench.ack(B, bench.last);
    expect(keys(bench)).toMatchObject({ stampFloor: 1, keys: [{ key: MEMBERS_KEY }], total: 1 });
  });

  test('is listed in pages', () => {
    const bench = leader(8_500);
    const at = show(keys(bench).at);
    const pages: ListedKey[][] = [];
    for (let from = 0; from < 8_501; from += pages.at(-1)?.length ?? 0)
      pages.push([...keys(bench, at, from).keys]);
    expect(pages).toHaveLength(3);
    expect(new Set(pages.flatMap((listed) => listed.map(({ key }) => key))).size).toBe(8_501);
  });

  test('limits each page to the message size', () => {
    const bench = new RegistryFixture({ registry: { ...LIMITS, maxMessageSize: 3_500 } });
    bench.lead();
    bench.write(...[1, 2, 3, 4, 5].map((number) => ({ key: `${number}`.repeat(1_000), value: '1' })));
    bench.ack(B, bench.last);
    expect([1, 4].map((from) => keys(bench, undefined, from).keys.length)).toEqual([3, 2]);
  });

  test('returns as many values as fit in a reply, but at least one', () => {
    const bench = leader(4, { ...LIMITS, maxMessageSize: 10 });
    const { at, keys: listed } = keys(bench);
    expect(bench.host.core.listDatums(at, listed, bench.cluster.now).datums).toHaveLength(1);
  });

  test.each(['2/1', '1/2', '2/3'])('another revision, %s, is GONE', (at) => {
    const bench = leader(1);
    expect(show(keys(bench).at)).toBe('2/2');
    expect(refusal(() => keys(bench, at)).code).toBe('GONE');
    expect(refusal(() => bench.host.core.listDatums(rev(at), [], bench.cluster.now)).code).toBe('GONE');
  });

  test('is released when idle', () => {
    const bench = leader(1);
    keys(bench);
    bench.write({ key: 'more', value: '1' });
    bench.pass(L);
    bench.ack(B, bench.last);
    expect(show(keys(bench, '2/2').at)).toBe('2/2');
    bench.pass(3 * L);
    expect(show(keys(bench).at)).toBe('2/3');
    expect(refusal(() => keys(bench, '2/2')).code).toBe('GONE');
  });

  test('is released when leadership is lost', () => {
    const bench = leader(1);
    keys(bench);
    bench.beat(3, '2/2');
    expect(refusal(() => keys(bench, '2/2')).code).toBe('NOT_LEADER');
    bench.cluster.run(L);
    bench.forget();
    bench.lead();
    expect(refusal(() => keys(bench, '2/2')).code).toBe('GONE');
  });

  test('extends history retention up to a hard limit', () => {
    const bench = leader(1, KEEP_LITTLE);
    const write = (): void => {
      bench.write({ key: 'k0', value: JSON.stringify('x'.repeat(50)) });
      bench.ack(B, bench.last);
    };
    keys(bench);
    for (let number = 0; number < 12; number++) write();
    expect(bench.datums.since.seq).toBeLessThanOrEqual(2);
    for (let number = 0; number < 500; number++) write();
    expect(bench.datums.last.seq - bench.datums.since.seq).toBeLessThan(100);
    bench.cluster.run(H);
    expect(refusal(() => keys(bench, '2/2')).code).toBe('GONE');
  });
});

describe('catching up 3: staging', () => {
  test('requests only missing values', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    expect(asks(bench).slice(1)).toEqual([['new']]);
  });

  test('requests 50 values, doubles after a full reply, and shrinks to fit a partial one', () => {
    const bench = follower();
    behind(bench);
    const keys = Array.from({ length: 5_000 }, (_, at) => ({ key: `k${at}`, revision: rev('2/7') }));
    list(bench, { keys, total: 5_000 });
    const counts = (): readonly number[] => bench.requests('datums').map((request) => request.keys.length);
    const answer = (count: number): void => {
      const asked = bench.requests('datums').at(-1)?.keys ?? [];
      values(bench, ...asked.slice(0, count).map(({ key }) => datum(key, 'v', 1, '2/7')));
    };
    for (let asked = 0; asked < 6; asked++) answer(1_000);
    expect(counts()).toEqual([50, 50, 50, 50, 100, 200, 400, 800, 1_000, 1_000]);
    answer(70);
    expect(counts().at(-1)).toBe(70);
  });

  test('asks for no more keys than fit into a message', () => {
    const bench = follower();
    behind(bench);
    const keyOf = (at: number): string => `${at}`.padEnd(1_024, '\u7d44');
    const keys = Array.from({ length: 3_000 }, (_, at) => ({ key: keyOf(at), revision: rev('2/7') }));
    list(bench, { keys, total: 3_000 });
    for (let asked = 0; asked < 8; asked++)
      values(
        bench,
        ...(bench.requests('datums').at(-1)?.keys ?? []).map(({ key }) => datum(key, 'v', 1, '2/7')),
      );
    const sizes = bench.requests('datums').map((request) => Buffer.byteLength(JSON.stringify(request)));
    expect(Math.max(...sizes)).toBeLessThan(2 ** 20);
  });

  test('keeps at most four value requests in flight', () => {
    const bench = follower();
    behind(bench);
    const keys = Array.from({ length: 260 }, (_, at) => ({ key: `k${at}`, revision: rev('2/7') }));
    list(bench, { keys, total: 260 });
    expect(bench.requests('datums')).toHaveLength(4);
    values(bench);
    expect(bench.requests('datums')).toHaveLength(5);
  });

  test('keeps at most one key request in flight', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [OLD] });
    behind(bench);
    expect(bench.requests('keys')).toHaveLength(2);
    expect(bench.cluster.sent).toHaveLength(2);
  });

  test('ignores a page at the wrong offset', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [NEW], total: 2 }, 1);
    list(bench, { keys: [OLD], total: 2 });
    expect(asks(bench).at(-1)).toEqual({ type: 'keys', at: rev('2/9'), from: 1 });
  });

  test('ignores unsolicited and duplicate values', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    const asked = bench.requests('datums').at(-1)?.keys ?? [];
    const give = (keys: readonly ListedKey[]): void => {
      const reply = { at: rev('2/9'), datums: [] };
      bench.give(() => bench.host.core.receivedDatums(B, keys, reply, bench.cluster.now));
    };
    give([...asked]);
    expect(bench.requests('datums')).toHaveLength(1);
    give(asked);
    give(asked);
    expect(bench.requests('datums')).toHaveLength(2);
  });

  test('asks for all pages before it asks for values', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [OLD] });
    expect(asks(bench).at(-1)).toEqual({ type: 'keys', at: rev('2/9'), from: 1 });
    list(bench, { keys: [NEW] }, 1);
    expect(asks(bench).at(-1)).toEqual(['new']);
  });

  test('changes no data and notifies no listeners until complete', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [OLD, NEW, { key: 'more', revision: rev('2/7') }], total: 3 });
    values(bench, datum('new', 'n', 1, '2/8'));
    expect([bench.base, bench.tail, bench.kept]).toEqual(['1/2', '1/3', '1/3']);
    expect([contents(bench.host), bench.host.changes]).toEqual([{ old: 'a@1', gone: 'b@1' }, []]);
    expect(formatReply(bench.beat(2, '1/3'))).toBe('ok 1/3, base 1/2, last 1/3');
  });

  test('still votes according to its own log', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    bench.cluster.run(3 * L);
    expect(bench.requests('vote')[0]?.revision).toEqual(rev('1/3'));
  });

  test('refetches a value with the wrong revision', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    values(bench, datum('new', 'wrong', 1, '2/7'));
    expect([bench.base, ...asks(bench).slice(1)]).toEqual(['1/2', ['new'], ['new']]);
  });

  test('ignores a page of another snapshot', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [OLD] });
    list(bench, { at: rev('2/10'), keys: [NEW] }, 1);
    expect(bench.requests('datums')).toEqual([]);
  });

  test('ignores duplicate pages and pages from another peer', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [NEW], total: 1 }, 0, C);
    list(bench, { keys: [OLD], total: 2 });
    list(bench, { keys: [OLD], total: 2 });
    expect([bench.base, bench.requests('datums')]).toEqual(['1/2', []]);
  });

  test.each([
    { what: 'GONE', starts: 1 },
    { what: 'TIMEOUT', starts: 0 },
  ] as const)('restarts or retries after $what', ({ what, starts }) => {
    const bench = follower();
    behind(bench);
    list(bench);
    const [question] = bench.requests('datums');
    bench.give(() =>
      bench.host.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError(what, 'failed'),
        bench.cluster.now,
      ),
    );
    bench.forget();
    behind(bench);
    expect(bench.requests('keys')).toHaveLength(starts);
    expect(bench.requests('datums')).toHaveLength(1 - starts);
  });

  test('reuses fetched values after restarting', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [OLD, NEW, { key: 'more', revision: rev('2/7') }], total: 3 });
    values(bench, datum('new', 'n', 1, '2/8'));
    const question = bench.requests('datums').at(-1);
    bench.give(() =>
      bench.host.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError('GONE', 'gone'),
        bench.cluster.now,
      ),
    );
    bench.forget();
    behind(bench);
    list(bench, { at: rev('2/12') });
    expect([bench.base, contents(bench.host)]).toEqual(['2/12', { old: 'a@1', new: 'n@1' }]);
  });

  test('ignores late replies after a term change', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    const beat = bench.beat(3, '1/3', '', { from: C });
    values(bench, datum('new', 'n', 1, '2/8'));
    expect([beat.ok, bench.base]).toEqual([true, '1/2']);
  });

  test.each([
    { what: 'the list', isListed: false },
    { what: 'the values', isListed: true },
  ])('ignores a late reply ($what) even before the new leader is known', ({ isListed }) => {
    const bench = follower();
    behind(bench);
    if (isListed) list(bench);
    const higher = { ...peer(C, { term: 3 }), granted: false };
    bench.give(() => bench.host.core.receivedVoteReply(C, higher, bench.cluster.now));
    if (isListed) values(bench, datum('new', 'n', 1, '2/8'));
    else list(bench, { keys: [OLD], total: 1 });
    expect(bench.base).toBe('1/2');
  });

  test('a late failure from the former leader does not affect the new catch-up', () => {
    const bench = follower();
    behind(bench);
    const [question] = bench.requests('keys');
    const beat = () => bench.beat(3, '0/0', '', { catchUp: '2/9', from: C });
    beat();
    const error = new RaftError('GONE', 'gone');
    bench.give(() => bench.host.core.requestFailed(B, question as RaftRequest, error, bench.cluster.now));
    beat();
    expect(bench.requests('keys', C)).toHaveLength(1);
  });

  test('ignores late replies after winning an election', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    bench.cluster.run(L);
    bench.lead();
    values(bench, datum('new', 'n', 1, '2/8'));
    expect([bench.base, bench.last]).toEqual(['1/2', '3/4']);
  });
});

describe('catching up 4: installing the snapshot', () => {
  test('replaces the snapshot and log in one save, then notifies listeners', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    bench.host.diskStalls = true;
    values(bench, datum('new', 'n', 7, '2/8'));
    expect(bench.host.stalled.map(({ type }) => type)).toEqual(['save', 'changes']);
    expect(bench.host.changes).toEqual([]);
    bench.host.diskStalls = false;
    bench.cluster.runOutputs(A);
    expect([bench.base, bench.last, bench.tail, bench.kept]).toEqual(['2/9', '2/9', '', '']);
    expect(contents(bench.host)).toEqual({ old: 'a@1', new: 'n@7' });
    expect(bench.host.changes.map(({ key, datum: now }) => `${key} ${now?.value}`)).toEqual([
      `${MEMBERS_KEY} undefined`,
      'gone undefined',
      'new "n"',
    ]);
  });

  test('emits an empty change list, because listeners may have seen newer data before a restart', () => {
    const bench = follower();
    behind(bench);
    bench.host.diskStalls = true;
    const keys = [...bench.datums.all().values()];
    list(bench, { keys, total: keys.length });
    expect(bench.base).toBe('2/9');
    expect(bench.host.stalled).toEqual([
      expect.objectContaining({ type: 'save' }),
      { type: 'changes', changes: [] },
    ]);
  });

  test('is atomic across a crash', () => {
    for (const [written, base, tail] of [
      [0, '1/2', '1/3'],
      [1, '2/9', ''],
    ] as const) {
      const bench = follower();
      behind(bench);
      list(bench);
      bench.host.diskStalls = true;
      values(bench, datum('new', 'n', 7, '2/8'));
      bench.cluster.restart(A, written);
      expect([bench.base, bench.tail]).toEqual([base, tail]);
    }
  });

  test('adopts stampFloor', () => {
    const bench = follower();
    behind(bench);
    list(bench);
    values(bench, datum('new', 'n', 7, '2/8'));
    expect(bench.datums.stampFloor).toBe(6);
    expect(bench.host.diskData?.copy().base.stampFloor).toBe(6);
  });

  test.each([
    { history: 'reaches', maxHistorySize: LIMITS.maxHistorySize },
    { history: 'no longer reaches', maxHistorySize: 1 },
  ])('discards an outdated snapshot when the history $history it', ({ maxHistorySize }) => {
    const bench = follower({ ...LIMITS, maxHistorySize });
    behind(bench);
    list(bench, { at: rev('2/4') });
    bench.beat(2, '1/3', [batch('2/4', drop('gone', 1)), batch('2/5')], { committed: '2/5' });
    const asked = bench.requests('datums').at(-1)?.keys ?? [];
    const reply = { at: rev('2/4'), datums: [datum('new', 'n', 1, '2/8')] };
    bench.give(() => bench.host.core.receivedDatums(B, asked, reply, bench.cluster.now));
    expect([bench.base, contents(bench.host)]).toEqual(['2/5', { old: 'a@1', x: 'c@1' }]);
  });

  test('applies a matching log up to the snapshot and keeps the rest', () => {
    const bench = follower();
    behind(bench);
    bench.beat(2, '1/3', [batch('2/4', put('new', 'n', 7)), batch('2/5')]);
    list(bench, { at: rev('2/4'), keys: [], total: 0 });
    expect([bench.base, bench.tail, bench.kept]).toEqual(['2/4', '2/5', '2/5']);
    expect(contents(bench.host)).toEqual({ old: 'a@1', gone: 'b@1', x: 'c@1', new: 'n@7' });
  });

  test('a discarded log does not affect later writes', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [], total: 0 });
    expect([bench.datums.newest('x'), bench.datums.tailSize]).toEqual([null, 0]);
  });

  test('discards a conflicting log', () => {
    const bench = follower();
    behind(bench, '2/3');
    list(bench, { at: rev('2/3'), keys: [], total: 0 });
    expect([bench.base, bench.tail, contents(bench.host)]).toEqual(['2/3', '', {}]);
  });

  test('reports the new snapshot in the next reply', () => {
    const bench = follower();
    behind(bench);
    list(bench, { keys: [], total: 0 });
    expect(formatReply(bench.beat(2, '2/9', '2/10', { committed: '2/10' }))).toBe(
      'ok 2/10, base 2/10, last 2/10',
    );
  });
});

describe('a cluster', () => {
  test.each([3, 300])('catches up a returning node with %i keys while writes continue', (count) => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    const last = cluster.ips.find((ip) => ip !== first) as string;
    cluster.run(H);
    cluster.isolate(last);
    for (let number = 0; number < count; number++) {
      cluster.write(first, { key: `k${number}`, value: `${number}` });
      cluster.run(5);
    }
    for (let number = 0; number < 100; number++)
      cluster.write(first, { key: `k${number % 3}`, value: `${number}` });
    cluster.write(first, { key: 'k0', value: null });
    cluster.run(5 * H);
    cluster.heal();
    for (let number = 0; number < 100; number++) {
      cluster.write(first, { key: `k${number % 3}`, value: `${number}` });
      cluster.run(5);
    }
    cluster.run(L);
    expect(cluster.sent.some(({ from, request }) => from === last && request.type === 'keys')).toBe(true);
    expect(contents(cluster.host(last))).toEqual(contents(cluster.host(first)));
    expect(Object.keys(contents(cluster.host(last)))).toHaveLength(count);
    expect(tailOf(cluster.host(last))).toBe('');
  });

  test('listeners receive the final values after a catch-up', () => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    const last = cluster.ips.find((ip) => ip !== first) as string;
    cluster.write(first, { key: 'gone', value: '1' });
    cluster.run(2 * H);
    cluster.isolate(last);
    cluster.write(first, { key: 'gone', value: null });
    for (let number = 0; number < 50; number++) {
      cluster.write(first, { key: 'k', value: `${number}` });
      cluster.run(5);
    }
    cluster.heal();
    cluster.run(L);
    const seen = new Map<string, string | null>();
    for (const { key, datum: now } of cluster.host(last).changes) seen.set(key, now?.value ?? null);
    expect(Object.fromEntries(seen)).toEqual({ gone: null, k: '49' });
    expect(show(datumsOf(cluster.host(last)).base)).toBe(show(datumsOf(cluster.host(first)).base));
  });
});
