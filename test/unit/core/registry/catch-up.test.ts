import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { MEMBERS_KEY } from '../../../../src/core/registry/members.ts';
import type { KeysReply, ListedKey } from '../../../../src/core/registry/messages.ts';
import { A, B, C, CoreCluster, H, L, peer } from '../../../support/core/cluster.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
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
} from '../../../support/core/registry.ts';
import { slowTest } from '../../../support/sweeps.ts';

const KEEP_LITTLE = { ...LIMITS, maxHistorySize: 1_000 };

/**
 * Returns a follower that has committed the keys `old` and `gone` up to revision 1/2, and holds the
 * uncommitted batch 1/3.
 */
function follower(registry = LIMITS): RegistryFixture {
  const tail = [
    batch('1/1', put('old', 'a', 1)),
    batch('1/2', put('gone', 'b', 1)),
    batch('1/3', put('x', 'c', 1)),
  ];
  const fixture = new RegistryFixture({ stored: disk(1, tail), registry });
  fixture.beat(1, '1/3', '', { committed: '1/2' });
  fixture.node.changes.length = 0;
  fixture.clearSent();
  return fixture;
}

/** Delivers a heartbeat that tells the follower to catch up to the revision `catchUp`. */
function behind(fixture: RegistryFixture, catchUp = '2/9', term = 2): void {
  fixture.beat(term, '0/0', '', { catchUp });
}

function datum(key: string, value: unknown, timestamp: number, revision: string) {
  return { key, value: JSON.stringify(value), timestamp, revision: rev(revision) };
}

const OLD: ListedKey = { key: 'old', revision: rev('1/1') };
const NEW: ListedKey = { key: 'new', revision: rev('2/8') };
const LIST: KeysReply = { at: rev('2/9'), stampFloor: 6, keys: [OLD, NEW], total: 2 };

function list(fixture: RegistryFixture, fields: Partial<KeysReply> = {}, place = 0, from = B): void {
  const reply = { ...LIST, ...fields };
  fixture.input(() => fixture.node.core.receivedKeys(from, place, reply, fixture.cluster.now));
}

/** Replies to the latest request for values. */
function values(fixture: RegistryFixture, ...datums: readonly ReturnType<typeof datum>[]): void {
  const asked = fixture.requests('datums').at(-1)?.keys ?? [];
  const reply = { at: rev('2/9'), datums };
  fixture.input(() => fixture.node.core.receivedDatums(B, asked, reply, fixture.cluster.now));
}

function asks(fixture: RegistryFixture): readonly unknown[] {
  return fixture.cluster.sent
    .map(({ request }) => request)
    .filter(({ type }) => type === 'keys' || type === 'datums')
    .map((request) => (request.type === 'datums' ? request.keys.map(({ key }) => key) : request));
}

describe('catching up from a snapshot', () => {
  test("a follower starts by requesting the snapshot's keys from the leader", () => {
    const fixture = follower();
    behind(fixture);
    expect(fixture.cluster.sent).toMatchObject([{ to: B, request: { type: 'keys', from: 0 } }]);
  });

  test('an up-to-date follower requests nothing', () => {
    const fixture = follower();
    behind(fixture, '1/2');
    expect(asks(fixture)).toEqual([]);
  });

  test('a follower does not repeat a request that is still pending', () => {
    const fixture = follower();
    behind(fixture);
    behind(fixture);
    expect(asks(fixture)).toHaveLength(1);
  });

  test('a follower starts over with the new leader after a term change', () => {
    const fixture = follower();
    behind(fixture);
    behind(fixture, '2/9', 3);
    expect(asks(fixture)).toHaveLength(2);
  });

  test('a follower retries a failed request on the next heartbeat', () => {
    const fixture = follower();
    behind(fixture);
    const [question] = fixture.requests('keys');
    fixture.input(() =>
      fixture.node.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError('TIMEOUT', 'no answer'),
        fixture.cluster.now,
      ),
    );
    behind(fixture);
    expect(asks(fixture)).toHaveLength(2);
  });

  test('a follower is told to catch up only if the leader has discarded the missing batches', () => {
    const fixture = new RegistryFixture({ registry: KEEP_LITTLE });
    fixture.lead();
    for (let number = 0; number < 40; number++) {
      fixture.write({ key: 'k', value: JSON.stringify('x'.repeat(50)) });
      fixture.ack(B, fixture.last);
    }
    fixture.clearSent();
    fixture.cluster.run(H);
    expect(fixture.sentTo(B).catchUp).toBeUndefined();
    expect(fixture.sentTo(C)).toEqual({
      prev: rev('0/0'),
      batches: [],
      committed: rev('2/41'),
      membersRevision: rev('0/0'),
      catchUp: rev('2/41'),
    });
  });
});

describe('a snapshot pinned for a lagging follower', () => {
  /** Returns a leader with `count` keys, all committed. */
  function leader(count: number, registry = LIMITS): RegistryFixture {
    const fixture = new RegistryFixture({ registry });
    fixture.lead();
    fixture.write(
      ...Array.from({ length: count }, (_, at) => ({ key: `k${at}`, value: JSON.stringify(`v${at}`) })),
    );
    fixture.ack(B, fixture.last);
    return fixture;
  }

  function keys(fixture: RegistryFixture, at?: string, from = 0): KeysReply {
    return fixture.input(() =>
      fixture.node.core.listKeys(at === undefined ? undefined : rev(at), from, fixture.cluster.now),
    );
  }

  test('is unaffected by later writes', () => {
    const fixture = leader(3);
    const before = keys(fixture);
    fixture.write({ key: 'k0', value: '"later"' }, { key: 'k1', value: null }, { key: 'more', value: '1' });
    fixture.ack(B, fixture.last);
    const at = show(before.at);
    expect([keys(fixture, at), keys(fixture)]).toEqual([before, before]);
    const { datums } = fixture.node.core.listDatums(before.at, before.keys, fixture.cluster.now);
    expect(datums.slice(1).map(({ key, value }) => `${key} ${value}`)).toEqual([
      'k0 "v0"',
      'k1 "v1"',
      'k2 "v2"',
    ]);
    expect(before.keys.map(({ revision }) => show(revision))).toEqual(['0/0', '2/2', '2/2', '2/2']);
  });

  test('includes `stampFloor`, the lower bound for the timestamps of new keys', () => {
    const fixture = leader(1);
    fixture.write({ key: 'k0', value: null });
    fixture.ack(B, fixture.last);
    expect(keys(fixture)).toMatchObject({ stampFloor: 1, keys: [{ key: MEMBERS_KEY }], total: 1 });
  });

  slowTest('returns its keys in pages', () => {
    const fixture = leader(8_500);
    const at = show(keys(fixture).at);
    const pages: ListedKey[][] = [];
    for (let from = 0; from < 8_501; from += pages.at(-1)?.length ?? 0)
      pages.push([...keys(fixture, at, from).keys]);
    expect(pages).toHaveLength(3);
    expect(new Set(pages.flatMap((listed) => listed.map(({ key }) => key))).size).toBe(8_501);
  });

  test('has its keys split into pages, so that each page fits in one message', () => {
    const fixture = new RegistryFixture({ registry: { ...LIMITS, maxMessageSize: 3_500 } });
    fixture.lead();
    fixture.write(...[1, 2, 3, 4, 5].map((number) => ({ key: `${number}`.repeat(1_000), value: '1' })));
    fixture.ack(B, fixture.last);
    expect([1, 4].map((from) => keys(fixture, undefined, from).keys.length)).toEqual([3, 2]);
  });

  test('returns as many values as fit in a reply, but at least one', () => {
    const fixture = leader(4, { ...LIMITS, maxMessageSize: 10 });
    const { at, keys: listed } = keys(fixture);
    expect(fixture.node.core.listDatums(at, listed, fixture.cluster.now).datums).toHaveLength(1);
  });

  test.each(['2/1', '1/2', '2/3'])('answers GONE to a request for a different revision (%s)', (at) => {
    const fixture = leader(1);
    expect(show(keys(fixture).at)).toBe('2/2');
    expect(thrownBy(() => keys(fixture, at)).code).toBe('GONE');
    expect(thrownBy(() => fixture.node.core.listDatums(rev(at), [], fixture.cluster.now)).code).toBe('GONE');
  });

  test('is released when no follower has requested it for a while', () => {
    const fixture = leader(1);
    keys(fixture);
    fixture.write({ key: 'more', value: '1' });
    fixture.pass(L);
    fixture.ack(B, fixture.last);
    expect(show(keys(fixture, '2/2').at)).toBe('2/2');
    fixture.pass(3 * L);
    expect(show(keys(fixture).at)).toBe('2/3');
    expect(thrownBy(() => keys(fixture, '2/2')).code).toBe('GONE');
  });

  test('is released when leadership is lost', () => {
    const fixture = leader(1);
    keys(fixture);
    fixture.beat(3, '2/2');
    expect(thrownBy(() => keys(fixture, '2/2')).code).toBe('NOT_LEADER');
    fixture.cluster.run(L);
    fixture.clearSent();
    fixture.lead();
    expect(thrownBy(() => keys(fixture, '2/2')).code).toBe('GONE');
  });

  slowTest('makes the leader keep committed batches longer, up to a hard limit', () => {
    const fixture = leader(1, KEEP_LITTLE);
    const write = (): void => {
      fixture.write({ key: 'k0', value: JSON.stringify('x'.repeat(50)) });
      fixture.ack(B, fixture.last);
    };
    keys(fixture);
    for (let number = 0; number < 12; number++) write();
    expect(fixture.datums.since.seq).toBeLessThanOrEqual(2);
    for (let number = 0; number < 500; number++) write();
    expect(fixture.datums.last.seq - fixture.datums.since.seq).toBeLessThan(100);
    fixture.cluster.run(H);
    expect(thrownBy(() => keys(fixture, '2/2')).code).toBe('GONE');
  });
});

describe('a follower that downloads a snapshot', () => {
  test('requests only the values that it lacks', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    expect(asks(fixture).slice(1)).toEqual([['new']]);
  });

  test('requests 50 values at first, then more or fewer depending on how many the leader returns', () => {
    const fixture = follower();
    behind(fixture);
    const keys = Array.from({ length: 5_000 }, (_, at) => ({ key: `k${at}`, revision: rev('2/7') }));
    list(fixture, { keys, total: 5_000 });
    const counts = (): readonly number[] => fixture.requests('datums').map((request) => request.keys.length);
    const answer = (count: number): void => {
      const asked = fixture.requests('datums').at(-1)?.keys ?? [];
      values(fixture, ...asked.slice(0, count).map(({ key }) => datum(key, 'v', 1, '2/7')));
    };
    for (let asked = 0; asked < 6; asked++) answer(1_000);
    expect(counts()).toEqual([50, 50, 50, 50, 100, 200, 400, 800, 1_000, 1_000]);
    answer(70);
    expect(counts().at(-1)).toBe(70);
  });

  test('asks for no more keys than fit into a message', () => {
    const fixture = follower();
    behind(fixture);
    const keyOf = (at: number): string => `${at}`.padEnd(1_024, '\u7d44');
    const keys = Array.from({ length: 3_000 }, (_, at) => ({ key: keyOf(at), revision: rev('2/7') }));
    list(fixture, { keys, total: 3_000 });
    for (let asked = 0; asked < 8; asked++)
      values(
        fixture,
        ...(fixture.requests('datums').at(-1)?.keys ?? []).map(({ key }) => datum(key, 'v', 1, '2/7')),
      );
    const sizes = fixture.requests('datums').map((request) => Buffer.byteLength(JSON.stringify(request)));
    expect(Math.max(...sizes)).toBeLessThan(2 ** 20);
  });

  test('has at most four requests for values in flight', () => {
    const fixture = follower();
    behind(fixture);
    const keys = Array.from({ length: 260 }, (_, at) => ({ key: `k${at}`, revision: rev('2/7') }));
    list(fixture, { keys, total: 260 });
    expect(fixture.requests('datums')).toHaveLength(4);
    values(fixture);
    expect(fixture.requests('datums')).toHaveLength(5);
  });

  test('has at most one request for keys in flight', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [OLD] });
    behind(fixture);
    expect(fixture.requests('keys')).toHaveLength(2);
    expect(fixture.cluster.sent).toHaveLength(2);
  });

  test('ignores a page of keys at the wrong offset', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [NEW], total: 2 }, 1);
    list(fixture, { keys: [OLD], total: 2 });
    expect(asks(fixture).at(-1)).toEqual({ type: 'keys', at: rev('2/9'), from: 1 });
  });

  test('ignores unsolicited and duplicate values', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    const asked = fixture.requests('datums').at(-1)?.keys ?? [];
    const give = (keys: readonly ListedKey[]): void => {
      const reply = { at: rev('2/9'), datums: [] };
      fixture.input(() => fixture.node.core.receivedDatums(B, keys, reply, fixture.cluster.now));
    };
    give([...asked]);
    expect(fixture.requests('datums')).toHaveLength(1);
    give(asked);
    give(asked);
    expect(fixture.requests('datums')).toHaveLength(2);
  });

  test('fetches all keys before it requests any values', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [OLD] });
    expect(asks(fixture).at(-1)).toEqual({ type: 'keys', at: rev('2/9'), from: 1 });
    list(fixture, { keys: [NEW] }, 1);
    expect(asks(fixture).at(-1)).toEqual(['new']);
  });

  test('does not change its data or notify listeners until the download is complete', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [OLD, NEW, { key: 'more', revision: rev('2/7') }], total: 3 });
    values(fixture, datum('new', 'n', 1, '2/8'));
    expect([fixture.base, fixture.tail, fixture.savedTail]).toEqual(['1/2', '1/3', '1/3']);
    expect([contents(fixture.node), fixture.node.changes]).toEqual([{ old: 'a@1', gone: 'b@1' }, []]);
    expect(formatReply(fixture.beat(2, '1/3'))).toBe('ok 1/3, base 1/2, last 1/3');
  });

  test('uses the last revision of its own log when it requests votes, not the revision of the snapshot', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    fixture.cluster.run(3 * L);
    expect(fixture.requests('vote')[0]?.revision).toEqual(rev('1/3'));
  });

  test('requests a value again if the value arrives with the wrong revision', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    values(fixture, datum('new', 'wrong', 1, '2/7'));
    expect([fixture.base, ...asks(fixture).slice(1)]).toEqual(['1/2', ['new'], ['new']]);
  });

  test('ignores a page of keys from another snapshot', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [OLD] });
    list(fixture, { at: rev('2/10'), keys: [NEW] }, 1);
    expect(fixture.requests('datums')).toEqual([]);
  });

  test('ignores a page of keys that is a duplicate or does not come from the leader', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [NEW], total: 1 }, 0, C);
    list(fixture, { keys: [OLD], total: 2 });
    list(fixture, { keys: [OLD], total: 2 });
    expect([fixture.base, fixture.requests('datums')]).toEqual(['1/2', []]);
  });

  test.each([
    { what: 'GONE', starts: 1 },
    { what: 'TIMEOUT', starts: 0 },
  ] as const)('starts over only if a request fails with GONE (error: $what)', ({ what, starts }) => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    const [question] = fixture.requests('datums');
    fixture.input(() =>
      fixture.node.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError(what, 'failed'),
        fixture.cluster.now,
      ),
    );
    fixture.clearSent();
    behind(fixture);
    expect(fixture.requests('keys')).toHaveLength(starts);
    expect(fixture.requests('datums')).toHaveLength(1 - starts);
  });

  test('reuses fetched values when the download starts over', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [OLD, NEW, { key: 'more', revision: rev('2/7') }], total: 3 });
    values(fixture, datum('new', 'n', 1, '2/8'));
    const question = fixture.requests('datums').at(-1);
    fixture.input(() =>
      fixture.node.core.requestFailed(
        B,
        question as RaftRequest,
        new RaftError('GONE', 'gone'),
        fixture.cluster.now,
      ),
    );
    fixture.clearSent();
    behind(fixture);
    list(fixture, { at: rev('2/12') });
    expect([fixture.base, contents(fixture.node)]).toEqual(['2/12', { old: 'a@1', new: 'n@1' }]);
  });

  test('ignores late replies after a term change', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    const beat = fixture.beat(3, '1/3', '', { from: C });
    values(fixture, datum('new', 'n', 1, '2/8'));
    expect([beat.ok, fixture.base]).toEqual([true, '1/2']);
  });

  test.each([
    { what: 'keys', isListed: false },
    { what: 'values', isListed: true },
  ])('ignores $what from the old leader as soon as the term changes', ({ isListed }) => {
    const fixture = follower();
    behind(fixture);
    if (isListed) list(fixture);
    const higher = { ...peer(C, { term: 3 }), granted: false };
    fixture.input(() => fixture.node.core.receivedVoteReply(C, higher, fixture.cluster.now));
    if (isListed) values(fixture, datum('new', 'n', 1, '2/8'));
    else list(fixture, { keys: [OLD], total: 1 });
    expect(fixture.base).toBe('1/2');
  });

  test('ignores a late error reply from the former leader', () => {
    const fixture = follower();
    behind(fixture);
    const [question] = fixture.requests('keys');
    const beat = () => fixture.beat(3, '0/0', '', { catchUp: '2/9', from: C });
    beat();
    const error = new RaftError('GONE', 'gone');
    fixture.input(() =>
      fixture.node.core.requestFailed(B, question as RaftRequest, error, fixture.cluster.now),
    );
    beat();
    expect(fixture.requests('keys', C)).toHaveLength(1);
  });

  test('ignores late replies after winning an election', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    fixture.cluster.run(L);
    fixture.lead();
    values(fixture, datum('new', 'n', 1, '2/8'));
    expect([fixture.base, fixture.last]).toEqual(['1/2', '3/4']);
  });
});

describe('installing a downloaded snapshot', () => {
  test('replaces the old snapshot and the log in one save, and then notifies listeners', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    fixture.node.diskStalls = true;
    values(fixture, datum('new', 'n', 7, '2/8'));
    expect(fixture.node.stalled.map(({ type }) => type)).toEqual(['save', 'changes']);
    expect(fixture.node.changes).toEqual([]);
    fixture.node.diskStalls = false;
    fixture.cluster.runOutputs(A);
    expect([fixture.base, fixture.last, fixture.tail, fixture.savedTail]).toEqual(['2/9', '2/9', '', '']);
    expect(contents(fixture.node)).toEqual({ old: 'a@1', new: 'n@7' });
    expect(fixture.node.changes.map(({ key, datum: now }) => `${key} ${now?.value}`)).toEqual([
      `${MEMBERS_KEY} undefined`,
      'gone undefined',
      'new "n"',
    ]);
  });

  test('notifies listeners even if no key changed', () => {
    const fixture = follower();
    behind(fixture);
    fixture.node.diskStalls = true;
    const keys = [...fixture.datums.all().values()];
    list(fixture, { keys, total: keys.length });
    expect(fixture.base).toBe('2/9');
    expect(fixture.node.stalled).toEqual([
      expect.objectContaining({ type: 'save' }),
      { type: 'changes', changes: [] },
    ]);
  });

  test('is atomic, even if the node crashes', () => {
    for (const [written, base, tail] of [
      [0, '1/2', '1/3'],
      [1, '2/9', ''],
    ] as const) {
      const fixture = follower();
      behind(fixture);
      list(fixture);
      fixture.node.diskStalls = true;
      values(fixture, datum('new', 'n', 7, '2/8'));
      fixture.cluster.restart(A, written);
      expect([fixture.base, fixture.tail]).toEqual([base, tail]);
    }
  });

  test('also sets `stampFloor`, the lower bound for the timestamps of new keys', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture);
    values(fixture, datum('new', 'n', 7, '2/8'));
    expect(fixture.datums.stampFloor).toBe(6);
    expect(fixture.node.diskData?.copy().base.stampFloor).toBe(6);
  });

  test.each([
    { history: 'untrimmed', maxHistorySize: LIMITS.maxHistorySize },
    { history: 'trimmed', maxHistorySize: 1 },
  ])('is skipped if the follower has already committed newer data (log: $history)', ({ maxHistorySize }) => {
    const fixture = follower({ ...LIMITS, maxHistorySize });
    behind(fixture);
    list(fixture, { at: rev('2/4') });
    fixture.beat(2, '1/3', [batch('2/4', drop('gone', 1)), batch('2/5')], { committed: '2/5' });
    const asked = fixture.requests('datums').at(-1)?.keys ?? [];
    const reply = { at: rev('2/4'), datums: [datum('new', 'n', 1, '2/8')] };
    fixture.input(() => fixture.node.core.receivedDatums(B, asked, reply, fixture.cluster.now));
    expect([fixture.base, contents(fixture.node)]).toEqual(['2/5', { old: 'a@1', x: 'c@1' }]);
  });

  test("keeps the later batches if the follower's log already contains the snapshot's revision", () => {
    const fixture = follower();
    behind(fixture);
    fixture.beat(2, '1/3', [batch('2/4', put('new', 'n', 7)), batch('2/5')]);
    list(fixture, { at: rev('2/4'), keys: [], total: 0 });
    expect([fixture.base, fixture.tail, fixture.savedTail]).toEqual(['2/4', '2/5', '2/5']);
    expect(contents(fixture.node)).toEqual({ old: 'a@1', gone: 'b@1', x: 'c@1', new: 'n@7' });
  });

  test('forgets the uncommitted writes in the discarded log', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [], total: 0 });
    expect([fixture.datums.newest('x'), fixture.datums.tailSize]).toEqual([null, 0]);
  });

  test('discards a conflicting log', () => {
    const fixture = follower();
    behind(fixture, '2/3');
    list(fixture, { at: rev('2/3'), keys: [], total: 0 });
    expect([fixture.base, fixture.tail, contents(fixture.node)]).toEqual(['2/3', '', {}]);
  });

  test('lets the follower accept the batches that follow the snapshot', () => {
    const fixture = follower();
    behind(fixture);
    list(fixture, { keys: [], total: 0 });
    expect(formatReply(fixture.beat(2, '2/9', '2/10', { committed: '2/10' }))).toBe(
      'ok 2/10, base 2/10, last 2/10',
    );
  });
});

describe('in a three-node cluster', () => {
  slowTest.each([3, 300])(
    'a node that returns from a partition catches up while writes continue (keys: %i)',
    (count) => {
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
      expect(contents(cluster.node(last))).toEqual(contents(cluster.node(first)));
      expect(Object.keys(contents(cluster.node(last)))).toHaveLength(count);
      expect(tailOf(cluster.node(last))).toBe('');
    },
  );

  test('listeners on a lagging follower receive the latest values after it catches up', () => {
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
    for (const { key, datum: now } of cluster.node(last).changes) seen.set(key, now?.value ?? null);
    expect(Object.fromEntries(seen)).toEqual({ gone: null, k: '49' });
    expect(show(datumsOf(cluster.node(last)).base)).toBe(show(datumsOf(cluster.node(first)).base));
  });
});
