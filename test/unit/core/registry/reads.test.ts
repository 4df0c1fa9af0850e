import type { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L, LEASE } from '../../../support/core/cluster.ts';
import { thrownBy } from '../../../support/core/helpers.ts';
import {
  batch,
  contents,
  disk,
  formatResult,
  LIMITS,
  put,
  RegistryFixture,
} from '../../../support/core/registry.ts';

describe('a linearizable read', () => {
  test('runs only on the leader', () => {
    expect(thrownBy(() => new RegistryFixture().read('k')).code).toBe('NOT_LEADER');
  });

  test("is answered immediately while the leader's lease is valid", () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.write({ key: 'k', value: '"v"' });
    fixture.ack(B, fixture.last);
    expect([fixture.outcome(fixture.read('k')), fixture.outcome(fixture.read('none'))]).toEqual([
      'read v@1',
      'read null',
    ]);
  });

  test('does not see uncommitted writes', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.write({ key: 'k', value: '"v"' });
    expect(fixture.outcome(fixture.read('k'))).toBe('read null');
  });

  test('waits until a new leader has applied a batch from the current term', () => {
    const fixture = new RegistryFixture({ stored: disk(1, [batch('1/1', put('k', 'v', 1))]) });
    fixture.lead();
    const id = fixture.read('k');
    expect([fixture.node.core.isLeader(fixture.cluster.now), fixture.outcome(id)]).toEqual([true, 'open']);
    fixture.ack(B, '2/2');
    expect(fixture.outcome(id)).toBe('read v@1');
  });

  test('waits until a new leader has obtained its lease', () => {
    const fixture = new RegistryFixture();
    fixture.elect();
    const id = fixture.read('k');
    expect(fixture.outcome(id)).toBe('open');
    fixture.ack(B, '2/1');
    expect(fixture.outcome(id)).toBe('read null');
  });

  test('waits for a valid lease, even after a new leader has committed its first batch', () => {
    const fixture = new RegistryFixture();
    fixture.elect();
    const sentAt = fixture.cluster.now;
    fixture.cluster.run(LEASE + 20);
    fixture.ack(B, '2/1', { sentAt });
    expect([fixture.base, fixture.node.self.state]).toEqual(['2/1', 'LEADER']);
    const id = fixture.read('k');
    const [removal] = fixture.write({ key: 'k', value: null });
    expect([id, removal].map((each) => fixture.outcome(each))).toEqual(['open', 'open']);
    fixture.ack(C, '2/1');
    expect([id, removal].map((each) => fixture.outcome(each))).toEqual(['read null', 'ok null']);
  });

  test('fails if the leader steps down before answering', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    const id = fixture.read('k');
    fixture.beat(9, '0/0');
    expect(fixture.outcome(id)).toBe('NO_LEADER');
  });

  test('fails at the instant the lease expires', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.ack(B, '2/1');
    const start = fixture.cluster.now;
    fixture.cluster.now = start + Math.floor(LEASE);
    expect(fixture.outcome(fixture.read('k'))).toBe('read null');
    fixture.cluster.now = start + Math.ceil(LEASE);
    expect(thrownBy(() => fixture.read('k')).code).toBe('NOT_LEADER');
  });

  test('fails if the lease expired during a system suspend', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.node.core.wallClockGained(L);
    expect(thrownBy(() => fixture.read('k')).code).toBe('NOT_LEADER');
  });

  test('never returns stale data from a partitioned leader', () => {
    const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
    const first = cluster.elect();
    cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    cluster.isolate(first);
    const outcomes = new Set<string>();
    for (let ms = 0; ms < 4 * L; ms += 10) {
      cluster.run(10);
      const second = cluster.leaders.find((ip) => ip !== first);
      if (second !== undefined && ms % 100 === 0) cluster.write(second, { key: 'k', value: `${ms}` });
      const newest = Math.max(
        0,
        ...[...cluster.nodes.values()].map((node) => Number(contents(node)['k']?.split('@')[1])),
      );
      try {
        const answer = formatResult(cluster.node(first).answers.get(cluster.read(first, 'k')));
        if (answer.startsWith('read')) outcomes.add(answer.endsWith(`@${newest}`) ? 'current' : 'stale');
      } catch (error) {
        outcomes.add((error as RaftError).code);
      }
    }
    expect([...outcomes]).toEqual(['current', 'NOT_LEADER']);
    expect(cluster.leaders).not.toContain(first);
  });
});
