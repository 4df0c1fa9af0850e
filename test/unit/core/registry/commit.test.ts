import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, D, E, H, L } from '../../../support/core/cluster.ts';
import {
  batch,
  contents,
  disk,
  LIMITS,
  put,
  RegistryFixture,
  rev,
  SMALL,
  show,
  tailOf,
} from '../../../support/core/registry.ts';

const FIVE = [A, B, C, D, E];

describe('the leader', () => {
  test("commits a batch once a quorum has it, counting the leader's copy", () => {
    const fixture = new RegistryFixture({ members: FIVE });
    fixture.lead();
    fixture.ack(B, '2/1');
    expect(fixture.base).toBe('0/0');
    fixture.ack(C, '2/1');
    expect(fixture.base).toBe('2/1');
  });

  test('counts a duplicate acknowledgement only once toward a commit', () => {
    const fixture = new RegistryFixture({ members: FIVE });
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.ack(B, '2/1');
    expect(fixture.base).toBe('0/0');
  });

  test('does not count observers toward a commit', () => {
    const cluster = new CoreCluster([A, B, C, { ip: D, observer: true }, { ip: E, observer: true }], {
      registry: LIMITS,
    });
    const first = cluster.elect();
    cluster.run(H);
    for (const ip of [A, B, C]) if (ip !== first) cluster.cut(first, ip);
    const id = cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    expect([D, E].map((ip) => tailOf(cluster.node(ip)))).toEqual(['1/2', '1/2']);
    expect(cluster.node(first).answers.has(id)).toBe(false);
  });

  test('never commits a batch from an older term by counting replicas', () => {
    const fixture = new RegistryFixture({ members: FIVE, stored: disk(1, '1/1 1/2') });
    fixture.lead();
    for (const ip of [B, C, D, E]) fixture.ack(ip, '1/2');
    expect(fixture.base).toBe('0/0');
  });

  test('commits all earlier batches when it commits a batch from the current term', () => {
    const fixture = new RegistryFixture({ stored: disk(1, [batch('1/1', put('k', 'v', 1))]) });
    fixture.lead();
    fixture.ack(B, '2/2');
    expect([fixture.base, contents(fixture.node)]).toEqual(['2/2', { k: 'v@1' }]);
  });

  test('sends the next heartbeat early after a commit', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    const due = fixture.node.core.nextDeadline();
    fixture.cluster.run(H / 2);
    fixture.ack(B, '2/1');
    expect(fixture.node.core.nextDeadline()).toBe(fixture.cluster.now + H / 10);
    fixture.cluster.run(H / 10);
    const steady = fixture.node.core.nextDeadline();
    fixture.ack(C, '2/1');
    expect(fixture.node.core.nextDeadline()).toBe(steady);
    expect(steady).toBeGreaterThan(due);
  });

  test('counts itself toward a commit only after it has saved the batch', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.ack(B, '2/1');
    fixture.node.diskStalls = true;
    const [id] = fixture.write({ key: 'k', value: '1' });
    fixture.ack(B, '2/2');
    expect([fixture.base, fixture.outcome(id)]).toEqual(['2/1', 'open']);
    fixture.node.diskStalls = false;
    fixture.cluster.runOutputs(A);
    expect([fixture.base, fixture.outcome(id)]).toEqual(['2/2', 'ok 1']);
  });

  test('commits a batch that a quorum of followers has acknowledged, even if its own save is still pending', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.node.diskStalls = true;
    fixture.write({ key: 'k', value: '1' });
    fixture.ack(B, '2/2');
    fixture.ack(C, '2/2');
    expect(fixture.base).toBe('2/2');
  });

  test('waits for its own save before committing a batch, even if a discarded batch was once saved at the same log position', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2 1/3 1/4 1/5 1/6 1/7 1/8 1/9') });
    fixture.beat(2, '0/0', '', { catchUp: '2/4' });
    fixture.input(() =>
      fixture.node.core.receivedKeys(
        B,
        0,
        { at: rev('2/4'), stampFloor: 0, keys: [], total: 0 },
        fixture.cluster.now,
      ),
    );
    expect([fixture.base, fixture.last]).toEqual(['2/4', '2/4']);
    fixture.cluster.run(L);
    fixture.node.core.peers.on('stateChange', ({ to }) => {
      fixture.node.diskStalls = to === 'LEADER';
    });
    fixture.elect();
    fixture.ack(B, '3/5');
    expect([fixture.base, fixture.last]).toEqual(['2/4', '3/5']);
    fixture.node.diskStalls = false;
    fixture.cluster.runOutputs(A);
    expect(fixture.base).toBe('3/5');
  });

  test('notifies listeners of a commit before it answers the writer', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    const [id] = fixture.write({ key: 'k', value: '"v"' });
    expect([fixture.node.changes, contents(fixture.node), fixture.outcome(id)]).toEqual([[], {}, 'open']);
    fixture.input(() => fixture.ack(B, '2/2'));
    expect(fixture.node.changes.map(({ key, revision }) => `${key} ${show(revision)}`)).toEqual(['k 2/2']);
    expect(fixture.outcome(id)).toBe('ok 1');
  });

  test('commits a batch as soon as it is saved, if the cluster has only one node', () => {
    const fixture = new RegistryFixture({ members: [A] });
    fixture.node.diskStalls = true;
    const [id] = fixture.write({ key: 'k', value: '1' });
    expect(fixture.outcome(id)).toBe('open');
    fixture.node.diskStalls = false;
    fixture.cluster.runOutputs(A);
    expect([fixture.outcome(id), contents(fixture.node)]).toEqual(['ok 1', { k: '1@1' }]);
  });
});

describe('when the log is full', () => {
  const value = JSON.stringify('x'.repeat(300));

  test('writes are rejected with BUSY until there is room again', () => {
    const fixture = new RegistryFixture({ registry: SMALL });
    fixture.lead();
    const ids = Array.from({ length: 12 }, (_, at) => fixture.write({ key: `k${at}`, value })[0]);
    const outcomes = ids.map((id) => fixture.outcome(id));
    expect(new Set(outcomes)).toEqual(new Set(['open', 'BUSY']));
    expect(fixture.datums.last.seq - 1).toBe(outcomes.filter((outcome) => outcome === 'open').length);
    fixture.ack(B, fixture.last);
    const [id] = fixture.write({ key: 'k', value: '1' });
    expect(fixture.outcome(id)).toBe('open');
  });

  test('and one call contains many writes, the writes that do not fit are rejected with BUSY', () => {
    const fixture = new RegistryFixture({ registry: SMALL });
    fixture.lead();
    const ids = fixture.write(...Array.from({ length: 50 }, (_, at) => ({ key: `k${at}`, value })));
    expect(ids.filter((id) => fixture.outcome(id) === 'BUSY').length).toBeGreaterThan(40);
    expect(fixture.datums.tailSize).toBeLessThan(2 * SMALL.maxTailSize);
  });
});

describe('a five-node cluster', () => {
  test('can overwrite an uncommitted batch from an older term, even if a quorum has stored it', () => {
    // This test follows Figure 8 of the Raft paper. In that figure, server S1 leads term 2, S5 leads term 3,
    // and S1 leads term 4. Finally, S5 wins again.
    const data = (term: number, tail: string) => disk(term, tail);
    const cluster = new CoreCluster(FIVE, { registry: LIMITS }, data(3, '1/1'));
    cluster.drops = () => true;
    const restart = (ip: string, term: number, tail: string): void => {
      cluster.kill(ip);
      cluster.start(ip, data(term, tail), ip === A || ip === E ? {} : { random: () => 0.9 });
    };
    for (const ip of [A, B]) restart(ip, 3, '1/1 2/2');
    restart(E, 3, '1/1 3/2');
    // Node A wins term 4 with the votes of nodes B, C and D. Its old batch 2/2 then reaches node C, so a
    // quorum (A, B and C) holds that batch.
    cluster.drops = (from, to) => [from, to].includes(E);
    cluster.delays = (_from, _to, request) =>
      request.type === 'beat' && request.data?.batches.some(({ revision }) => revision.term === 4) === true
        ? []
        : [1];
    cluster.runUntil(
      () => cluster.node(A).self.state === 'LEADER' || cluster.node(B).self.state === 'LEADER',
    );
    const first = [A, B].find((ip) => cluster.node(ip).self.state === 'LEADER') as string;
    const old = {
      prev: rev('1/1'),
      batches: [batch('2/2')],
      committed: rev('0/0'),
      membersRevision: rev('0/0'),
    };
    const { self } = cluster.node(first);
    for (const ip of [A, B, C]) {
      if (ip === first) continue;
      const beat = { peer: self.snapshot(), datums: [], leaderTimeoutMs: L, sentAt: cluster.now, data: old };
      const reply = cluster.core(ip).receivedBeat(beat, cluster.now);
      cluster.runOutputs(ip);
      cluster.core(first).receivedBeatReply(ip, reply, cluster.now);
      cluster.runOutputs(first);
    }
    expect([A, B, C].map((ip) => tailOf(cluster.node(ip)).startsWith('1/1 2/2'))).toEqual([true, true, true]);
    expect(show(cluster.core(first).datums?.base ?? rev('9/9'))).toBe('0/0');
    // Nodes A and B die. Node E has a last batch from term 3, so it wins with the votes of nodes C and D.
    // Node E then safely overwrites batch 2/2.
    cluster.kill(A);
    cluster.kill(B);
    cluster.drops = () => false;
    cluster.delays = () => [1];
    cluster.run(6 * L);
    expect(cluster.leaders).toHaveLength(1);
    const ends = [C, D, E].map((ip) => show(cluster.core(ip).datums?.base ?? rev('9/9')));
    expect(new Set(ends).size).toBe(1);
  });
});
