import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L } from '../../../support/core/cluster.js';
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
} from '../../../support/core/registry.js';

/** A leader in term 2 with batches 1/1 to 1/5 and its own unacknowledged 2/6. */
function leader(options: ConstructorParameters<typeof RegistryFixture>[0] = {}): RegistryFixture {
  const bench = new RegistryFixture({ stored: disk(1, '1/1 1/2 1/3 1/4 1/5'), ...options });
  bench.lead();
  return bench;
}

describe('a new leader', () => {
  test('begins with an empty batch of its own term', () => {
    const bench = leader();
    expect([bench.tail, bench.kept]).toEqual(['1/1 1/2 1/3 1/4 1/5 2/6', '1/1 1/2 1/3 1/4 1/5 2/6']);
    expect(bench.datums.after(5, 1)[0]?.ops).toEqual([]);
  });

  test('starts replicating from the previous end of its log', () => {
    expect(formatBatches(leader().sentTo(B))).toBe('1/5: 2/6');
  });
});

describe('a heartbeat', () => {
  test("has no batches, and uses the follower's match as prev", () => {
    const bench = leader();
    bench.ack(B, '2/6');
    bench.ack(C, '2/6');
    bench.forget();
    bench.cluster.run(H);
    expect(bench.sentTo(B)).toEqual({
      prev: rev('2/6'),
      batches: [],
      committed: rev('2/6'),
      membersRevision: rev('0/0'),
    });
  });
});

describe('handling replies', () => {
  test('success advances match, and a late reply never lowers it', () => {
    const bench = leader();
    bench.ack(B, '2/6');
    bench.ack(B, '1/3');
    expect(bench.base).toBe('2/6');
    bench.forget();
    bench.cluster.run(H);
    expect(formatBatches(bench.sentTo(B))).toBe('2/6: ');
  });

  test('ignores a reply from another term, even for the lease', () => {
    const bench = new RegistryFixture({ stored: disk(1, '1/1') });
    bench.elect();
    bench.ack(B, '2/2', { requestTerm: 1 });
    expect([bench.base, bench.host.core.isLeader(bench.cluster.now)]).toEqual(['0/0', false]);
    bench.ack(B, '2/2');
    expect([bench.base, bench.host.core.isLeader(bench.cluster.now)]).toEqual(['2/2', true]);
  });

  test.each([{ last: 'an answer' }, { last: 'a local save' }])(
    '$last commits nothing once the lease is over',
    ({ last }) => {
      const bench = leader();
      bench.ack(C, '2/6');
      bench.host.diskStalls = true;
      const [id] = bench.write({ key: 'k', value: '1' });
      bench.ack(C, '2/7');
      bench.cluster.now += 2 * L;
      if (last === 'an answer') bench.ack(B, '2/7');
      bench.host.diskStalls = false;
      bench.cluster.runOutputs(A);
      expect([bench.host.self.state, bench.told(id)]).toEqual(['FOLLOWER', 'OUTCOME_UNKNOWN']);
    },
  );

  test('a higher term in an answer ends the leadership', () => {
    const bench = leader();
    bench.give(() =>
      bench.host.core.receivedBeatReply(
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
        bench.cluster.now,
      ),
    );
    expect([bench.host.self.state, bench.host.self.term]).toEqual(['FOLLOWER', 9]);
  });

  test("after a rejection, resumes from the follower's last revision if it matches", () => {
    const bench = leader();
    bench.forget();
    bench.ack(B, '0/0', { ok: false, last: rev('1/3') });
    expect(formatBatches(bench.sentTo(B))).toBe('1/3: 1/4 1/5 2/6');
  });

  test.each(['9/9', '0/3', '2/5'])(
    "resumes from the follower's snapshot if its last revision %s does not match",
    (last) => {
      const bench = leader();
      bench.forget();
      bench.ack(B, '0/0', { ok: false, last: rev(last), base: rev('1/2') });
      expect(formatBatches(bench.sentTo(B))).toBe('1/2: 1/3 1/4 1/5 2/6');
    },
  );

  test('a rejection leaves match unchanged', () => {
    const bench = leader();
    bench.ack(B, '1/4');
    bench.forget();
    bench.ack(B, '0/0', { ok: false, last: rev('1/1') });
    expect(formatBatches(bench.sentTo(B))).toBe('1/4: 1/5 2/6');
    bench.ack(C, '2/6');
    expect(bench.base).toBe('2/6');
  });

  test("starts no catch-up while the history covers the follower's snapshot", () => {
    const bench = leader();
    bench.ack(C, '2/6');
    bench.forget();
    bench.ack(B, '0/0', { ok: false });
    expect(bench.sentTo(B).catchUp).toBeUndefined();
    expect(formatBatches(bench.sentTo(B))).toBe('0/0: 1/1 1/2 1/3 1/4 1/5 2/6');
  });

  test("ignores a match that is not in the leader's log", () => {
    const bench = leader();
    bench.ack(B, '3/6');
    bench.ack(C, '2/9');
    expect(bench.base).toBe('0/0');
  });

  test('limits the message size, but sends at least one batch', () => {
    const batches = [1, 2, 3, 4].map((seq) => batch(`1/${seq}`, put('k', 'x'.repeat(120), seq)));
    const bench = leader({ stored: disk(1, batches), registry: SMALL });
    bench.forget();
    bench.ack(B, '0/0', { ok: false });
    expect(formatBatches(bench.sentTo(B))).toBe('0/0: 1/1');
    bench.ack(B, '1/1');
    expect(formatBatches(bench.sentTo(B))).toBe('1/1: 1/2');
  });

  test('the next write resends failed batches, but not those in flight', () => {
    const bench = leader();
    bench.pass(H);
    const [beat] = bench.requests('beat', B).slice(-1);
    bench.write({ key: 'k', value: '1' });
    const error = new RaftError('UNREACHABLE', 'no way');
    bench.give(() => bench.host.core.requestFailed(B, beat as RaftRequest, error, bench.cluster.now));
    bench.forget();
    bench.write({ key: 'k', value: '2' });
    expect(bench.requests('beat', C)).toEqual([]);
    expect(formatBatches(bench.sentTo(B))).toBe('1/5: 2/6 2/7 2/8');
  });

  test('holds back writes and membership changes while batches are in flight', () => {
    const bench = leader();
    bench.ack(B, '2/6');
    bench.write({ key: 'k', value: '1' });
    bench.forget();
    bench.write({ key: 'k', value: '2' });
    bench.give(() =>
      bench.host.core.changeMembers(
        { id: 1, change: { action: 'add', ip: 'd:1' }, term: 2 },
        bench.cluster.now,
      ),
    );
    expect(bench.cluster.sent.map(({ to }) => to)).toEqual(['d:1']);
  });

  test('a peer that does not lead sends nothing for a write', () => {
    const bench = new RegistryFixture({ stored: disk(1, '1/1') });
    bench.forget();
    const [id] = bench.write({ key: 'k', value: '1' });
    expect([bench.told(id), bench.cluster.sent]).toEqual(['NO_LEADER', []]);
  });

  test('retransmits lost batches after a round trip', () => {
    const bench = leader();
    bench.forget();
    bench.pass(2 * H);
    expect(formatBatches(bench.sentTo(B))).toBe('1/5: 2/6');
  });
});

describe('three peers', () => {
  test('a write is visible on every node within one heartbeat', () => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    for (const host of cluster.hosts.values()) expect(contents(host)).toEqual({ k: '1@1' });
  });

  test('a divergent log is truncated only from the first conflict', () => {
    const cluster = new CoreCluster([A, B, C], { registry: SMALL });
    const first = cluster.elect();
    cluster.run(H);
    cluster.isolate(first);
    const id = cluster.write(first, { key: 'k', value: '"lost"' });
    expect(tailOf(cluster.host(first))).toBe('1/2');
    cluster.run(3 * L);
    const [second] = cluster.leaders as [string];
    cluster.write(second, { key: 'k', value: '"kept"' });
    cluster.heal();
    cluster.run(L);
    for (const host of cluster.hosts.values()) expect(contents(host)).toEqual({ k: 'kept@1' });
    expect(cluster.host(first).answers.get(id)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    const ends = [...cluster.hosts.values()].map(({ core }) => core.datums && show(core.datums.last));
    expect(new Set(ends).size).toBe(1);
  });
});
