import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L, LEASE } from '../../../support/core/cluster.js';
import { refusal } from '../../../support/core/helpers.js';
import {
  batch,
  contents,
  disk,
  formatResult,
  LIMITS,
  put,
  RegistryFixture,
} from '../../../support/core/registry.js';

describe('a linearizable read', () => {
  test('runs only on the leader', () => {
    expect(refusal(() => new RegistryFixture().read('k')).code).toBe('NOT_LEADER');
  });

  test('is answered at once within the lease', () => {
    const bench = new RegistryFixture();
    bench.lead();
    bench.write({ key: 'k', value: '"v"' });
    bench.ack(B, bench.last);
    expect([bench.told(bench.read('k')), bench.told(bench.read('none'))]).toEqual(['read v@1', 'read null']);
  });

  test('does not see uncommitted writes', () => {
    const bench = new RegistryFixture();
    bench.lead();
    bench.ack(B, '2/1');
    bench.write({ key: 'k', value: '"v"' });
    expect(bench.told(bench.read('k'))).toBe('read null');
  });

  test("waits until a batch from the leader's term is applied", () => {
    const bench = new RegistryFixture({ stored: disk(1, [batch('1/1', put('k', 'v', 1))]) });
    bench.lead();
    const id = bench.read('k');
    expect([bench.host.core.isLeader(bench.cluster.now), bench.told(id)]).toEqual([true, 'open']);
    bench.ack(B, '2/2');
    expect(bench.told(id)).toBe('read v@1');
  });

  test('waits for the first lease', () => {
    const bench = new RegistryFixture();
    bench.elect();
    const id = bench.read('k');
    expect(bench.told(id)).toBe('open');
    bench.ack(B, '2/1');
    expect(bench.told(id)).toBe('read null');
  });

  test('waits for a valid lease even if a late reply commits the first batch', () => {
    const bench = new RegistryFixture();
    bench.elect();
    const sentAt = bench.cluster.now;
    bench.cluster.run(LEASE + 20);
    bench.ack(B, '2/1', { sentAt });
    expect([bench.base, bench.host.self.state]).toEqual(['2/1', 'LEADER']);
    const id = bench.read('k');
    const [removal] = bench.write({ key: 'k', value: null });
    expect([id, removal].map((each) => bench.told(each))).toEqual(['open', 'open']);
    bench.ack(C, '2/1');
    expect([id, removal].map((each) => bench.told(each))).toEqual(['read null', 'ok null']);
  });

  test('fails if leadership is lost first', () => {
    const bench = new RegistryFixture();
    bench.lead();
    const id = bench.read('k');
    bench.beat(9, '0/0');
    expect(bench.told(id)).toBe('NO_LEADER');
  });

  test('fails at the instant the lease expires', () => {
    const bench = new RegistryFixture();
    bench.lead();
    bench.ack(B, '2/1');
    const start = bench.cluster.now;
    bench.cluster.now = start + Math.floor(LEASE);
    expect(bench.told(bench.read('k'))).toBe('read null');
    bench.cluster.now = start + Math.ceil(LEASE);
    expect(refusal(() => bench.read('k')).code).toBe('NOT_LEADER');
  });

  test('fails if the lease expired during a system suspend', () => {
    const bench = new RegistryFixture();
    bench.lead();
    bench.ack(B, '2/1');
    bench.host.core.wallClockGained(L);
    expect(refusal(() => bench.read('k')).code).toBe('NOT_LEADER');
  });

  test('never returns stale data from a partitioned leader', () => {
    const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
    const first = cluster.elect();
    cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    cluster.isolate(first);
    for (let ms = 0; ms < 4 * L; ms += 10) {
      cluster.run(10);
      const second = cluster.leaders.find((ip) => ip !== first);
      if (second !== undefined && ms % 100 === 0) cluster.write(second, { key: 'k', value: `${ms}` });
      const newest = Math.max(
        0,
        ...[...cluster.hosts.values()].map((host) => Number(contents(host)['k']?.split('@')[1])),
      );
      try {
        const answer = formatResult(cluster.host(first).answers.get(cluster.read(first, 'k')));
        if (answer.startsWith('read')) expect(answer.endsWith(`@${newest}`)).toBe(true);
      } catch (error) {
        expect(error).toMatchObject({ code: 'NOT_LEADER' });
      }
    }
    expect(cluster.leaders).not.toContain(first);
  });
});
