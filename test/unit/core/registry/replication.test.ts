import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L } from '../../../support/core/cluster.ts';
import {
  batch,
  contents,
  disk,
  formatBatches,
  put,
  RegistryFixture,
  rev,
  SMALL,
  show,
  tailOf,
} from '../../../support/core/registry.ts';

/**
 * Returns a leader in term 2 that inherited batches 1/1 to 1/5, and whose own batch 2/6 is unacknowledged.
 */
function leader(options: ConstructorParameters<typeof RegistryFixture>[0] = {}): RegistryFixture {
  const fixture = new RegistryFixture({ stored: disk(1, '1/1 1/2 1/3 1/4 1/5'), ...options });
  fixture.lead();
  return fixture;
}

describe('a new leader', () => {
  test('first appends an empty batch in the new term', () => {
    const fixture = leader();
    expect([fixture.tail, fixture.savedTail]).toEqual(['1/1 1/2 1/3 1/4 1/5 2/6', '1/1 1/2 1/3 1/4 1/5 2/6']);
    expect(fixture.datums.after(5, 1)[0]?.ops).toEqual([]);
  });

  test('includes only its own new batch in its first message to a follower', () => {
    expect(formatBatches(leader().sentTo(B))).toBe('1/5: 2/6');
  });
});

describe('a heartbeat to an up-to-date follower', () => {
  test("carries no batches and names the follower's last acknowledged revision as `prev`", () => {
    const fixture = leader();
    fixture.ack(B, '2/6');
    fixture.ack(C, '2/6');
    fixture.clearSent();
    fixture.cluster.run(H);
    expect(fixture.sentTo(B)).toEqual({
      prev: rev('2/6'),
      batches: [],
      committed: rev('2/6'),
      membersRevision: rev('0/0'),
    });
  });
});

describe('replication on the leader', () => {
  test("a late acknowledgement never lowers a follower's recorded progress", () => {
    const fixture = leader();
    fixture.ack(B, '2/6');
    fixture.ack(B, '1/3');
    expect(fixture.base).toBe('2/6');
    fixture.clearSent();
    fixture.cluster.run(H);
    expect(formatBatches(fixture.sentTo(B))).toBe('2/6: ');
  });

  test('a reply from another term neither commits a batch nor renews the lease', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1') });
    fixture.elect();
    fixture.ack(B, '2/2', { requestTerm: 1 });
    expect([fixture.base, fixture.node.core.isLeader(fixture.cluster.now)]).toEqual(['0/0', false]);
    fixture.ack(B, '2/2');
    expect([fixture.base, fixture.node.core.isLeader(fixture.cluster.now)]).toEqual(['2/2', true]);
  });

  test.each([{ last: 'an acknowledgement' }, { last: 'a local save' }])(
    'if the lease expires while a batch still needs $last to reach a quorum, the leader steps down instead of committing the batch',
    ({ last }) => {
      const fixture = leader();
      fixture.ack(C, '2/6');
      fixture.node.diskStalls = true;
      const [id] = fixture.write({ key: 'k', value: '1' });
      fixture.ack(C, '2/7');
      fixture.cluster.now += 2 * L;
      if (last === 'an acknowledgement') fixture.ack(B, '2/7');
      fixture.node.diskStalls = false;
      fixture.cluster.runOutputs(A);
      expect([fixture.node.self.state, fixture.outcome(id)]).toEqual(['FOLLOWER', 'OUTCOME_UNKNOWN']);
    },
  );

  test('a higher term in a reply makes the leader step down', () => {
    const fixture = leader();
    fixture.input(() =>
      fixture.node.core.receivedBeatReply(
        B,
        {
          ip: B,
          term: 9,
          voteFor: null,
          state: 'FOLLOWER',
          leaderDueMs: 0,
          heartbeatDueMs: 0,
          requestTerm: 2,
        },
        fixture.cluster.now,
      ),
    );
    expect([fixture.node.self.state, fixture.node.self.term]).toEqual(['FOLLOWER', 9]);
  });

  test("after a follower rejects a message, the leader resumes from the last batch in the follower's log", () => {
    const fixture = leader();
    fixture.clearSent();
    fixture.ack(B, '0/0', { ok: false, last: rev('1/3') });
    expect(formatBatches(fixture.sentTo(B))).toBe('1/3: 1/4 1/5 2/6');
  });

  test.each(['9/9', '0/3', '2/5'])(
    "if a follower's log has diverged (last revision: %s), the leader resends everything after the follower's snapshot",
    (last) => {
      const fixture = leader();
      fixture.clearSent();
      fixture.ack(B, '0/0', { ok: false, last: rev(last), base: rev('1/2') });
      expect(formatBatches(fixture.sentTo(B))).toBe('1/2: 1/3 1/4 1/5 2/6');
    },
  );

  test("a follower's recorded progress stays unchanged when the follower rejects a message", () => {
    const fixture = leader();
    fixture.ack(B, '1/4');
    fixture.clearSent();
    fixture.ack(B, '0/0', { ok: false, last: rev('1/1') });
    expect(formatBatches(fixture.sentTo(B))).toBe('1/4: 1/5 2/6');
    fixture.ack(C, '2/6');
    expect(fixture.base).toBe('2/6');
  });

  test('a follower gets batches rather than a snapshot while the leader still has all the missing batches', () => {
    const fixture = leader();
    fixture.ack(C, '2/6');
    fixture.clearSent();
    fixture.ack(B, '0/0', { ok: false });
    expect(fixture.sentTo(B).catchUp).toBeUndefined();
    expect(formatBatches(fixture.sentTo(B))).toBe('0/0: 1/1 1/2 1/3 1/4 1/5 2/6');
  });

  test("an acknowledgement is ignored if the leader's log lacks the acknowledged revision", () => {
    const fixture = leader();
    fixture.ack(B, '3/6');
    fixture.ack(C, '2/9');
    expect(fixture.base).toBe('0/0');
  });

  test('a message stays within the size limit, but always carries at least one batch', () => {
    const batches = [1, 2, 3, 4].map((seq) => batch(`1/${seq}`, put('k', 'x'.repeat(120), seq)));
    const fixture = leader({ stored: disk(1, batches), registry: SMALL });
    fixture.clearSent();
    fixture.ack(B, '0/0', { ok: false });
    expect(formatBatches(fixture.sentTo(B))).toBe('0/0: 1/1');
    fixture.ack(B, '1/1');
    expect(formatBatches(fixture.sentTo(B))).toBe('1/1: 1/2');
  });

  test('after a failed delivery, the next write makes the leader resend the lost batches', () => {
    const fixture = leader();
    fixture.pass(H);
    const [beat] = fixture.requests('beat', B).slice(-1);
    fixture.write({ key: 'k', value: '1' });
    const error = new RaftError('UNREACHABLE', 'no way');
    fixture.input(() => fixture.node.core.requestFailed(B, beat as RaftRequest, error, fixture.cluster.now));
    fixture.clearSent();
    fixture.write({ key: 'k', value: '2' });
    expect(fixture.requests('beat', C)).toEqual([]);
    expect(formatBatches(fixture.sentTo(B))).toBe('1/5: 2/6 2/7 2/8');
  });

  test('new writes and membership changes are not sent while earlier batches are in flight', () => {
    const fixture = leader();
    fixture.ack(B, '2/6');
    fixture.write({ key: 'k', value: '1' });
    fixture.clearSent();
    fixture.write({ key: 'k', value: '2' });
    fixture.input(() =>
      fixture.node.core.changeMembers(
        { id: 1, change: { action: 'add', ip: 'd:1' }, term: 2 },
        fixture.cluster.now,
      ),
    );
    expect(fixture.cluster.sent.map(({ to }) => to)).toEqual(['d:1']);
  });

  test('a write submitted to a follower is not replicated', () => {
    const fixture = new RegistryFixture({ stored: disk(1, '1/1') });
    fixture.clearSent();
    const [id] = fixture.write({ key: 'k', value: '1' });
    expect([fixture.outcome(id), fixture.cluster.sent]).toEqual(['NO_LEADER', []]);
  });

  test('unacknowledged batches are sent again after one round-trip time', () => {
    const fixture = leader();
    fixture.clearSent();
    fixture.pass(2 * H);
    expect(formatBatches(fixture.sentTo(B))).toBe('1/5: 2/6');
  });
});

describe('in a three-node cluster', () => {
  test('a write is visible on every node within one heartbeat interval', () => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    for (const node of cluster.nodes.values()) expect(contents(node)).toEqual({ k: '1@1' });
  });

  test("a former leader's uncommitted write is overwritten after a partition heals", () => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    cluster.run(H);
    cluster.isolate(first);
    const id = cluster.write(first, { key: 'k', value: '"lost"' });
    expect(tailOf(cluster.node(first))).toBe('1/2');
    cluster.run(3 * L);
    const [second] = cluster.leaders as [string];
    cluster.write(second, { key: 'k', value: '"kept"' });
    cluster.heal();
    cluster.run(L);
    for (const node of cluster.nodes.values()) expect(contents(node)).toEqual({ k: 'kept@1' });
    expect(cluster.node(first).answers.get(id)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    const ends = [...cluster.nodes.values()].map(({ core }) => core.datums && show(core.datums.last));
    expect(new Set(ends).size).toBe(1);
  });
});
