import { describe, expect, test } from 'vitest';
import { A, B, C, L, peer } from '../../../support/core/cluster.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
import {
  batch,
  contents,
  disk,
  formatReply,
  put,
  RegistryFixture,
  rev,
} from '../../../support/core/registry.ts';

/**
 * Returns a follower that has committed up to revision 1/2, and holds the uncommitted batches 1/3 and 1/4.
 */
function follower(): RegistryFixture {
  const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2 1/3 1/4') });
  fixture.beat(1, '1/4', '', { committed: '1/2' });
  expect([fixture.base, fixture.tail]).toEqual(['1/2', '1/3 1/4']);
  return fixture;
}

describe('when a node receives batches from another term', () => {
  test('batches from a lower term are rejected and change nothing', () => {
    const fixture = new RegistryFixture({ stored: disk(3, '1/1') });
    expect(thrownBy(() => fixture.beat(2, '1/1', '2/2')).code).toBe('OUT_OF_DATE');
    expect(fixture.last).toBe('1/1');
  });

  test('a leader steps down and accepts the batches if their term is higher', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1') });
    fixture.lead();
    expect(formatReply(fixture.beat(9, '1/1', '9/2', { committed: '9/2' }))).toBe(
      'ok 9/2, base 9/2, last 9/2',
    );
    expect([fixture.node.self.state, fixture.node.self.term]).toEqual(['FOLLOWER', 9]);
  });

  test('the node saves the higher term before replying', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(5, '0/0', '5/1');
    expect([fixture.node.disk?.term, fixture.savedTail]).toEqual([5, '5/1']);
  });
});

describe("when a message starts before the follower's snapshot", () => {
  test('the follower skips the batches that its snapshot already covers, and appends the rest', () => {
    const fixture = follower();
    expect(formatReply(fixture.beat(1, '0/0', '1/1 1/2 1/3 1/4 1/5'))).toBe('ok 1/5, base 1/2, last 1/5');
  });

  test("and contains only batches that the snapshot already covers, the follower acknowledges the snapshot's revision", () => {
    expect(formatReply(follower().beat(1, '0/0', '1/1'))).toBe('ok 1/2, base 1/2, last 1/4');
  });

  test('the follower accepts the message without checking that `prev` matches its log', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2') });
    fixture.beat(1, '1/2', '', { committed: '1/2' });
    expect(formatReply(fixture.beat(2, '0/0'))).toBe('ok 1/2, base 1/2, last 1/2');
  });

  test("the follower throws INTERNAL if a batch conflicts with the snapshot's term", () => {
    expect(thrownBy(() => follower().beat(3, '0/0', '1/1 2/2 2/3')).code).toBe('INTERNAL');
  });
});

describe('a follower', () => {
  test.each([
    { what: 'beyond the end of the log', prev: '1/5', batches: '1/6' },
    { what: 'from a higher term than the log has at that position', prev: '2/4', batches: '2/5' },
    { what: 'from a lower term than the log has at that position', prev: '0/4', batches: '2/5' },
    { what: 'at the position of the snapshot but from another term', prev: '2/2', batches: '2/3' },
  ])('rejects a message whose previous batch (`prev`) is $what', ({ prev, batches }) => {
    const fixture = follower();
    expect(formatReply(fixture.beat(2, prev, batches, { committed: '2/5' }))).toBe('no, base 1/2, last 1/4');
    expect([fixture.base, fixture.tail, fixture.savedTail]).toEqual(['1/2', '1/3 1/4', '1/3 1/4']);
  });

  test("accepts a message that starts directly after the follower's snapshot", () => {
    expect(formatReply(follower().beat(1, '1/2'))).toBe('ok 1/2, base 1/2, last 1/4');
  });
});

describe('when a follower appends batches', () => {
  test('a message with only known batches leaves the log unchanged', () => {
    const fixture = follower();
    expect(formatReply(fixture.beat(1, '1/2', '1/3'))).toBe('ok 1/3, base 1/2, last 1/4');
    expect([fixture.tail, fixture.savedTail]).toEqual(['1/3 1/4', '1/3 1/4']);
  });

  test('the log is truncated at the first conflicting batch', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2 1/3 1/4') });
    expect(formatReply(fixture.beat(2, '1/1', '1/2 2/3'))).toBe('ok 2/3, base 0/0, last 2/3');
    expect([fixture.tail, fixture.savedTail]).toEqual(['1/1 1/2 2/3', '1/1 1/2 2/3']);
  });

  test('conflicts are detected by term, not by content', () => {
    const fixture = new RegistryFixture({ stored: disk(1, [batch('1/1', put('k', 'old', 1))]) });
    fixture.beat(2, '0/0', [batch('2/1', put('k', 'new', 1))], { committed: '2/1' });
    expect(contents(fixture.node)).toEqual({ k: 'new@1' });
  });

  test('new batches are added to the end of the log', () => {
    expect(follower().beat(1, '1/4', '1/5 1/6').last).toEqual(rev('1/6'));
  });

  test('a delayed message truncates nothing', () => {
    const fixture = follower();
    fixture.beat(2, '1/4', '2/5 2/6 2/7');
    expect(formatReply(fixture.beat(2, '1/4', '2/5'))).toBe('ok 2/5, base 1/2, last 2/7');
  });

  test('committed batches are never truncated', () => {
    expect(thrownBy(() => follower().beat(2, '1/1', '2/2')).code).toBe('INTERNAL');
  });

  test('if a key removal is truncated from the log, it no longer affects the timestamps of new keys', () => {
    const fixture = new RegistryFixture({
      stored: disk(1, [batch('1/1', { key: 'k', value: null, timestamp: 40 })]),
    });
    expect(fixture.datums.stampFloor).toBe(40);
    fixture.beat(2, '0/0', '2/1');
    expect([fixture.datums.stampFloor, fixture.datums.newest('k')]).toEqual([0, null]);
  });
});

describe("a follower's reply", () => {
  test("acknowledges only up to the last batch in the message, even if the follower's log is longer", () => {
    expect(formatReply(follower().beat(1, '1/2', '1/3'))).toContain('ok 1/3');
  });

  test('acknowledges the `prev` revision if the message contains no batches', () => {
    expect(formatReply(follower().beat(1, '1/3'))).toContain('ok 1/3');
  });
});

describe('a follower that receives batches', () => {
  test('saves the term, truncation and new batches together', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2') });
    fixture.beat(2, '1/1', '');
    fixture.node.diskStalls = true;
    fixture.beat(2, '1/1', '2/2 2/3');
    const saves = fixture.node.stalled.filter((output) => output.type === 'save');
    expect(saves).toHaveLength(1);
    expect(saves[0]).toMatchObject({ data: { cutFrom: 2, append: [{ revision: rev('2/2') }, {}] } });
  });

  test('replies only after the save is durable', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.cluster.drops = () => false;
    const answers: unknown[] = [];
    fixture.cluster.start(B, disk(1), { registry: undefined });
    const data = {
      prev: rev('0/0'),
      batches: [batch('1/1')],
      committed: rev('0/0'),
      membersRevision: rev('0/0'),
    };
    const beat = {
      type: 'beat' as const,
      peer: peer(B, { state: 'LEADER', term: 1, voteFor: B }),
      datums: [],
      data,
    };
    fixture.node.diskStalls = true;
    fixture.cluster.ask(B, A, beat, (answer) => answers.push(answer));
    fixture.cluster.run(50);
    expect([fixture.tail, fixture.savedTail, answers]).toEqual(['1/1', '', []]);
    fixture.node.diskStalls = false;
    fixture.cluster.runOutputs(A);
    fixture.cluster.run(50);
    expect([fixture.savedTail, answers]).toEqual(['1/1', [expect.any(Function)]]);
  });

  test('saves the batches before it tells listeners and the store that they are committed', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.node.diskStalls = true;
    fixture.beat(1, '0/0', [batch('1/1', put('k', 1, 1))], { committed: '1/1' });
    expect(fixture.node.stalled.map(({ type }) => type)).toEqual(['save', 'save', 'fold', 'changes']);
    expect(fixture.node.changes).toEqual([]);
  });

  test('does not notify listeners if the committed batch is empty or the commit point is unchanged', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.node.diskStalls = true;
    for (let number = 0; number < 2; number++) fixture.beat(1, '0/0', '1/1', { committed: '1/1' });
    const seen = fixture.node.stalled.filter(({ type }) => type !== 'save');
    expect(seen.map(({ type }) => type)).toEqual(['fold']);
  });

  test("applies only batches that are known to match the leader's log", () => {
    const fixture = follower();
    fixture.beat(1, '1/2', '1/3', { committed: '1/9' });
    expect(fixture.base).toBe('1/3');
  });

  test("applies nothing beyond the leader's commit point", () => {
    const fixture = follower();
    fixture.beat(1, '1/4', '1/5 1/6', { committed: '1/5' });
    expect([fixture.base, fixture.tail]).toEqual(['1/5', '1/6']);
  });

  test('applies nothing from a rejected message', () => {
    const fixture = follower();
    fixture.beat(2, '2/4', '', { committed: '2/4' });
    expect(fixture.base).toBe('1/2');
  });

  test('keeps its commit point when a delayed message carries an older commit point', () => {
    const fixture = follower();
    fixture.beat(1, '1/4', '', { committed: '1/4' });
    expect(formatReply(fixture.beat(1, '1/4', '', { committed: '1/2' }))).toBe('ok 1/4, base 1/4, last 1/4');
  });

  test('compares commit points by sequence number, not by term', () => {
    const fixture = new RegistryFixture({ stored: disk(5, '1/1 1/2') });
    expect(fixture.beat(5, '1/2', '', { committed: '5/1' }).base).toEqual(rev('1/1'));
    const other = new RegistryFixture({ stored: disk(5, '4/1 4/2') });
    expect(other.beat(6, '4/2', '6/3', { committed: '4/2' }).base).toEqual(rev('4/2'));
  });
});

describe('a restarted follower', () => {
  test('recovers acknowledged batches from the stored log', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(1, '0/0', [batch('1/1', put('k', 'v', 1)), batch('1/2')], { committed: '1/1' });
    fixture.cluster.restart(A);
    expect([fixture.base, fixture.tail, contents(fixture.node)]).toEqual(['1/1', '1/2', { k: 'v@1' }]);
  });

  test.each([
    { written: 0, tail: '' },
    { written: 2, tail: '1/1' },
  ])(
    'has either all or none of the data from an interrupted save (completed saves: $written)',
    ({ written, tail }) => {
      const fixture = new RegistryFixture({ stored: disk(1) });
      fixture.node.diskStalls = true;
      fixture.beat(1, '0/0', '1/1');
      fixture.cluster.restart(A, written);
      expect(fixture.tail).toBe(tail);
    },
  );

  test('resumes replication where it stopped', () => {
    const fixture = new RegistryFixture({ stored: disk(1) });
    fixture.beat(1, '0/0', '1/1 1/2');
    fixture.cluster.restart(A);
    expect(formatReply(fixture.beat(2, '1/2', '2/3', { from: C, committed: '1/2' }))).toBe(
      'ok 2/3, base 1/2, last 2/3',
    );
    fixture.cluster.run(L / 2);
    expect(fixture.tail).toBe('2/3');
  });
});
