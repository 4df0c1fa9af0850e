import { describe, expect, test } from 'vitest';
import { wireSizeOf } from '../../../../src/core/registry/datums.ts';
import { A, B, C, CoreCluster, H, L } from '../../../support/core/cluster.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
import {
  batch,
  contents,
  disk,
  drop,
  LIMITS,
  put,
  RegistryFixture,
  show,
  tailOf,
} from '../../../support/core/registry.ts';
import { slowTest } from '../../../support/sweeps.ts';

/** Returns a leader of term 2 whose first batch is committed. */
function leader(options: ConstructorParameters<typeof RegistryFixture>[0] = {}): RegistryFixture {
  const fixture = new RegistryFixture(options);
  fixture.lead();
  fixture.ack(B, fixture.last);
  return fixture;
}

/** Commits all pending writes. */
function commit(fixture: RegistryFixture): void {
  fixture.ack(B, fixture.last);
}

function depose(fixture: RegistryFixture): void {
  fixture.beat(9, '0/0');
}

describe('the timestamp of a key', () => {
  test('starts at 1 and increases with each write to the key', () => {
    const fixture = leader();
    const ids = [1, 2, 3].map((value) => fixture.write({ key: 'k', value: `${value}` })[0]);
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['ok 1', 'ok 2', 'ok 3']);
    expect(contents(fixture.node)).toEqual({ k: '3@3' });
  });

  test('keeps increasing when the key is removed and written again', () => {
    const fixture = leader();
    for (let number = 0; number < 3; number++) {
      fixture.write({ key: 'k', value: '1' });
      fixture.write({ key: 'k', value: null });
    }
    fixture.write({ key: 'k', value: '1' }, { key: 'other', value: '1' });
    commit(fixture);
    expect(contents(fixture.node)).toEqual({ k: '1@4', other: '1@4' });
  });

  test('keeps increasing if one leader removes the key and the next leader recreates it', () => {
    const stored = disk(1, [batch('1/1', put('k', 'old', 41)), batch('1/2', drop('k', 41))]);
    const fixture = new RegistryFixture({ stored });
    fixture.lead();
    const [id] = fixture.write({ key: 'k', value: '1' });
    commit(fixture);
    expect(fixture.outcome(id)).toBe('ok 42');
  });

  test('keeps increasing when the key is removed, the node restarts and the key is recreated', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    fixture.write({ key: 'k', value: null });
    commit(fixture);
    fixture.cluster.restart(A);
    fixture.cluster.run(L);
    fixture.clearSent();
    fixture.lead();
    const [id] = fixture.write({ key: 'k', value: '1' });
    commit(fixture);
    expect(fixture.outcome(id)).toBe('ok 2');
  });

  test('keeps increasing even while earlier writes to the key are uncommitted', () => {
    const fixture = leader();
    const ids = fixture.write({ key: 'k', value: '1' }, { key: 'k', value: '2' }, { key: 'k', value: null });
    const more = fixture.write({ key: 'k', value: '3' });
    commit(fixture);
    expect([...ids, ...more].map((id) => fixture.outcome(id))).toEqual(['ok 1', 'ok 2', 'ok 2', 'ok 3']);
  });
});

describe('when the leader groups writes into batches', () => {
  test('writes submitted together share a batch', () => {
    const fixture = leader();
    fixture.write({ key: 'a', value: '1' }, { key: 'b', value: '1' }, { key: 'c', value: '1' });
    expect(fixture.tail).toBe('2/2');
  });

  test('a key appears at most once per batch', () => {
    const fixture = leader();
    fixture.write({ key: 'a', value: '1' }, { key: 'b', value: '1' }, { key: 'a', value: '2' });
    expect(fixture.tail).toBe('2/2 2/3');
  });

  test('no batch is appended for writes that change nothing', () => {
    const fixture = leader();
    const ids = fixture.write({ key: 'a', value: null }, { key: 'b', value: '1', ifTimestamp: 7 });
    expect([fixture.tail, ...ids.map((id) => fixture.outcome(id))]).toEqual(['', 'ok null', 'CONFLICT']);
  });

  test('many small writes are spread over several batches, so that each batch fits in a message', () => {
    const fixture = leader({ registry: { ...LIMITS, maxMessageSize: 1_000 } });
    fixture.write(...Array.from({ length: 100 }, (_, at) => ({ key: `${at}`, value: '1' })));
    const counts = fixture.datums.after(1, Number.POSITIVE_INFINITY).map(({ ops }) => ops.length);
    expect(Math.max(...counts)).toBeLessThan(20);
  });

  test.each([
    [0, [2]],
    [1, [1, 1]],
  ])('two writes that exceed a message by %i characters form batches of %j', (excess, counts) => {
    const maxMessageSize = 2 * wireSizeOf({ key: 'a', value: '1' }) - excess;
    const fixture = leader({ registry: { ...LIMITS, maxMessageSize } });
    fixture.write({ key: 'a', value: '1' }, { key: 'b', value: '1' });
    expect(fixture.datums.after(1, Number.POSITIVE_INFINITY).map(({ ops }) => ops.length)).toEqual(counts);
  });
});

describe('compare-and-swap', () => {
  test.each([
    { present: 0, ifTimestamp: 0, outcome: 'ok 1' },
    { present: 0, ifTimestamp: 1, outcome: 'CONFLICT' },
    { present: 2, ifTimestamp: 0, outcome: 'CONFLICT' },
    { present: 2, ifTimestamp: 1, outcome: 'CONFLICT' },
    { present: 2, ifTimestamp: 2, outcome: 'ok 3' },
    { present: 2, ifTimestamp: 3, outcome: 'CONFLICT' },
  ])(
    "returns $outcome if the key's timestamp is $present and `ifTimestamp` is $ifTimestamp",
    ({ present, ifTimestamp, outcome }) => {
      const fixture = leader();
      for (let number = 0; number < present; number++) fixture.write({ key: 'k', value: '1' });
      commit(fixture);
      const [id] = fixture.write({ key: 'k', value: '2', ifTimestamp });
      commit(fixture);
      expect(fixture.outcome(id)).toBe(outcome);
    },
  );

  test('takes uncommitted writes into account', () => {
    const fixture = leader();
    const ids = [0, 0, 1, 1].map((ifTimestamp) => fixture.write({ key: 'k', value: '1', ifTimestamp })[0]);
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['ok 1', 'CONFLICT', 'ok 2', 'CONFLICT']);
  });

  test('takes into account earlier writes that were submitted in the same call', () => {
    const fixture = leader();
    const ids = fixture.write({ key: 'k', value: '1' }, { key: 'k', value: '2', ifTimestamp: 0 });
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['ok 1', 'CONFLICT']);
  });

  test('also works for the removal of a key', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    const ids = [2, 1, 1].map((ifTimestamp) => fixture.write({ key: 'k', value: null, ifTimestamp })[0]);
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['CONFLICT', 'ok 1', 'CONFLICT']);
  });

  test('reports a conflict only after the write that caused the conflict commits', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    const ids = fixture.write({ key: 'k', value: '2', ifTimestamp: 0 }, { key: 'none', value: null });
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['open', 'open']);
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['CONFLICT', 'ok null']);
  });

  test('on a new leader, a conflict is not reported until the leader has committed its first batch', () => {
    const stored = disk(1, [batch('1/1', put('k', 'v', 1))]);
    const fixture = new RegistryFixture({ stored });
    fixture.beat(1, '1/1', '', { committed: '1/1' });
    fixture.cluster.run(L);
    fixture.lead();
    const [id] = fixture.write({ key: 'k', value: '2', ifTimestamp: 0 });
    expect(fixture.outcome(id)).toBe('open');
    commit(fixture);
    expect(fixture.outcome(id)).toBe('CONFLICT');
  });

  test('fails with NO_LEADER if it conflicts with an uncommitted write and the leader then steps down', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    const ids = fixture.write({ key: 'k', value: '2', ifTimestamp: 0 }, { key: 'none', value: null });
    depose(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['NO_LEADER', 'NO_LEADER']);
  });
});

describe('write outcomes', () => {
  test('concurrent writes complete in order', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    const ids = fixture.write({ key: 'a', value: '1' }, { key: 'k', value: '2', ifTimestamp: 0 });
    commit(fixture);
    expect([...fixture.node.answers.keys()].slice(-2)).toEqual(ids);
  });

  test('a follower rejects writes', () => {
    const fixture = new RegistryFixture();
    const [id] = fixture.write({ key: 'k', value: '1' });
    expect([fixture.outcome(id), fixture.last]).toEqual(['NO_LEADER', '0/0']);
  });

  test('a node without a registry rejects writes and reads', () => {
    const fixture = new RegistryFixture({ registry: undefined });
    expect(thrownBy(() => fixture.write({ key: 'k', value: '1' })).code).toBe('UNSUPPORTED');
    expect(thrownBy(() => fixture.read('k')).code).toBe('UNSUPPORTED');
  });

  test.each([
    { what: 'key', key: 'k'.repeat(1_025), value: '1' },
    { what: 'value', key: 'k', value: JSON.stringify('x'.repeat(65_535)) },
  ])('a write with an oversized $what is rejected and not appended', ({ key, value }) => {
    const fixture = leader();
    const [id] = fixture.write({ key, value });
    expect([fixture.outcome(id), fixture.tail]).toEqual(['TOO_LARGE', '']);
  });

  test('a write to a reserved key is rejected', () => {
    const fixture = leader();
    const [id] = fixture.write({ key: 'raftbeat:members', value: '[]' });
    expect([fixture.outcome(id), fixture.tail]).toEqual(['BAD_REQUEST', '']);
  });

  test('a write with a key and a value of the maximum length is accepted', () => {
    const fixture = leader();
    const [id] = fixture.write({ key: 'k'.repeat(1_024), value: JSON.stringify('x'.repeat(65_534)) });
    commit(fixture);
    expect(fixture.outcome(id)).toBe('ok 1');
  });

  test('a write gets BUSY only if the uncommitted data already exceeds `maxTailSize`', () => {
    const { tailSize } = (() => {
      const fixture = leader();
      fixture.write({ key: 'k', value: '1' });
      return fixture.datums;
    })();
    for (const [maxTailSize, outcome] of [
      [tailSize, 'ok 2'],
      [tailSize - 1, 'BUSY'],
    ] as const) {
      const fixture = leader({ registry: { ...LIMITS, maxTailSize } });
      fixture.write({ key: 'k', value: '1' });
      const [id] = fixture.write({ key: 'k', value: '2' });
      commit(fixture);
      expect(fixture.outcome(id)).toBe(outcome);
    }
  });

  test('a rejected write does not count toward maxTailSize for later writes', () => {
    const fixture = leader({ registry: { ...LIMITS, maxTailSize: 1_000, maxValueLength: 100 } });
    const long = { key: 'long', value: JSON.stringify('x'.repeat(2_000)) };
    const ids = fixture.write(long, { key: 'k', value: '1' });
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['TOO_LARGE', 'ok 1']);
  });

  test('an appended write gets OUTCOME_UNKNOWN if the leader steps down', () => {
    const fixture = leader();
    const [id] = fixture.write({ key: 'k', value: '1' });
    depose(fixture);
    expect(fixture.outcome(id)).toBe('OUTCOME_UNKNOWN');
  });

  test('a write gets OUTCOME_UNKNOWN if a new leader overwrites it in the log', () => {
    const fixture = leader();
    const [id] = fixture.write({ key: 'k', value: '1' });
    fixture.beat(9, '2/1', '9/2');
    expect([fixture.last, fixture.outcome(id)]).toEqual(['9/2', 'OUTCOME_UNKNOWN']);
  });

  test('an appended write gets OUTCOME_UNKNOWN if the leader resigns or loses its lease', () => {
    for (const end of [
      (fixture: RegistryFixture) => fixture.input(() => fixture.node.core.resign(fixture.cluster.now)),
      (fixture: RegistryFixture) => fixture.cluster.run(2 * L),
    ]) {
      const fixture = leader();
      const [id] = fixture.write({ key: 'k', value: '1' });
      end(fixture);
      expect(fixture.outcome(id)).toBe('OUTCOME_UNKNOWN');
    }
  });

  test('a write that got OUTCOME_UNKNOWN may still be committed by the next leader', () => {
    const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
    const first = cluster.elect();
    cluster.run(H);
    for (const ip of [A, B, C]) if (ip !== first) cluster.cut(ip, first);
    const ids = [901, 902];
    const writes = ids.map((id) => ({ id, key: id === 901 ? 'a' : 'b', value: '1' }));
    cluster.core(first).write(writes, cluster.now);
    cluster.runOutputs(first);
    cluster.run(3 * L);
    expect(ids.map((id) => cluster.node(first).answers.get(id))).toMatchObject([
      { code: 'OUTCOME_UNKNOWN' },
      { code: 'OUTCOME_UNKNOWN' },
    ]);
    cluster.heal();
    cluster.run(2 * L);
    for (const node of cluster.nodes.values()) expect(contents(node)).toEqual({ a: '1@1', b: '1@1' });
  });

  test('each write is answered exactly once', () => {
    const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
    const first = cluster.elect();
    const counts = new Map<number, number>();
    for (let number = 0; number < 20; number++) {
      cluster.write(first, { key: `k${number % 3}`, value: '1', ifTimestamp: number % 4 }, () =>
        counts.set(number, (counts.get(number) ?? 0) + 1),
      );
      cluster.run(3);
    }
    cluster.isolate(first);
    cluster.run(3 * L);
    expect([...counts.values()]).toEqual(Array(20).fill(1));
  });
});

describe('forwarded writes', () => {
  test('a write that arrives several times is applied once, and every copy gets the same result', () => {
    const fixture = leader();
    const ids = [1, 1].map((number) => fixture.forward(number, 2, { key: 'k', value: '1' }));
    commit(fixture);
    ids.push(fixture.forward(1, 2, { key: 'k', value: '1' }));
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['ok 1', 'ok 1', 'ok 1']);
    expect([fixture.tail, contents(fixture.node)]).toEqual(['', { k: '1@1' }]);
  });

  test('distinct writes from one process are all applied', () => {
    const fixture = leader();
    const ids = [2, 1].map((number) => fixture.forward(number, 2, { key: 'k', value: '1' }));
    commit(fixture);
    expect(ids.map((id) => fixture.outcome(id))).toEqual(['ok 1', 'ok 2']);
  });

  test('a duplicate of a rejected write is rejected too, even if the conflict has since disappeared', () => {
    const fixture = leader();
    fixture.write({ key: 'k', value: '1' });
    commit(fixture);
    const first = fixture.forward(1, 2, { key: 'k', value: '2', ifTimestamp: 0 });
    fixture.write({ key: 'k', value: null });
    const again = fixture.forward(1, 2, { key: 'k', value: '2', ifTimestamp: 0 });
    commit(fixture);
    expect([fixture.outcome(first), fixture.outcome(again), contents(fixture.node)]).toEqual([
      'CONFLICT',
      'CONFLICT',
      {},
    ]);
  });

  test('the leader answers OUTCOME_UNKNOWN if the write is for another term', () => {
    const fixture = leader();
    const id = fixture.forward(1, 3, { key: 'k', value: '1' });
    expect([fixture.outcome(id), fixture.tail]).toEqual(['OUTCOME_UNKNOWN', '']);
  });

  test('a follower that receives a forwarded write answers OUTCOME_UNKNOWN', () => {
    const fixture = new RegistryFixture();
    fixture.beat(4, '0/0');
    expect(fixture.outcome(fixture.forward(1, 3, { key: 'k', value: '1' }))).toBe('OUTCOME_UNKNOWN');
  });

  test('after the leader has stepped down, a duplicate gets the same result as the original write', () => {
    const fixture = leader();
    const first = fixture.forward(1, 2, { key: 'k', value: '1' });
    depose(fixture);
    const again = fixture.forward(1, 2, { key: 'k', value: '1' });
    expect([fixture.outcome(first), fixture.outcome(again)]).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN']);
    expect(fixture.outcome(fixture.forward(2, 2, { key: 'k', value: '1' }))).toBe('NO_LEADER');
  });

  test('after the leader is re-elected, a duplicate gets OUTCOME_UNKNOWN and is not applied again', () => {
    const fixture = leader();
    fixture.forward(1, 2, { key: 'k', value: '1' });
    fixture.beat(3, '2/2');
    fixture.cluster.run(L);
    fixture.clearSent();
    expect(fixture.lead()).toBe(4);
    const again = fixture.forward(1, 2, { key: 'k', value: '1' });
    commit(fixture);
    expect([fixture.outcome(again), contents(fixture.node)]).toEqual(['OUTCOME_UNKNOWN', { k: '1@1' }]);
  });

  test('after the leader restarts, a duplicate gets OUTCOME_UNKNOWN', () => {
    const fixture = leader();
    fixture.forward(1, 2, { key: 'k', value: '1' });
    fixture.cluster.restart(A);
    fixture.cluster.run(1);
    const again = fixture.forward(1, 2, { key: 'k', value: '1' });
    expect([tailOf(fixture.node), fixture.outcome(again)]).toEqual(['2/2', 'OUTCOME_UNKNOWN']);
  });

  slowTest('a duplicate is not applied again, even after the original result has left the cache', () => {
    const fixture = leader();
    for (let number = 1; number <= 10_050; number++) {
      fixture.forward(number, 2, { key: `k${number % 10}`, value: '1' });
      if (number % 500 === 0) commit(fixture);
    }
    commit(fixture);
    const { seq } = fixture.datums.last;
    expect(fixture.outcome(fixture.forward(1, 2, { key: 'k1', value: '1' }))).toBe('OUTCOME_UNKNOWN');
    expect(fixture.outcome(fixture.forward(10_050, 2, { key: 'k1', value: '1' }))).toMatch(/^ok /);
    expect(fixture.datums.last.seq).toBe(seq);
  });

  test('the result of a write includes the revision at which the write was committed', () => {
    const fixture = leader();
    const id = fixture.forward(1, 2, { key: 'k', value: '1' });
    commit(fixture);
    const answer = fixture.node.answers.get(id);
    expect(answer && 'revision' in answer && show(answer.revision)).toBe('2/2');
  });
});
