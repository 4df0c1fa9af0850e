import { describe, expect, test } from 'vitest';
import { Replication } from '../../../../src/core/registry/replication.ts';
import { A, B, CoreCluster, L } from '../../../support/core/cluster.ts';
import { batch, holding, LIMITS, rev, seqs, show } from '../../../support/core/registry.ts';

describe('when the leader tracks replication progress', () => {
  const answer = (match: string, fields = {}) => ({
    ok: true,
    match: rev(match),
    base: rev(match),
    last: rev(match),
    ...fields,
  });

  /** Returns a leader with batches 1/1 to 1/5, of which three are applied. */
  function leader(maxHistorySize = 10_000) {
    const datums = holding('1/1 1/2 1/3 1/4 1/5', maxHistorySize);
    datums.fold(3);
    datums.trim(Number.POSITIVE_INFINITY);
    const timing = { heartbeatMs: 100, requestTimeoutMs: 100 };
    return { datums, replication: new Replication(datums, new Map(), LIMITS.maxMessageSize, timing) };
  }

  /**
   * Formats the recipients, the `prev` revision and the batches of each message that the leader would send.
   */
  const sent = (
    { replication }: ReturnType<typeof leader>,
    followers: string[],
    isBeat: boolean,
    now: number,
  ) =>
    replication
      .messages(followers, isBeat, now)
      .map(({ to, data }) => `${to} ${show(data.prev)}: ${seqs(data.batches)}`);

  test('a follower has no progress until it replies', () => {
    const { replication } = leader();
    expect([replication.match('b'), replication.isExcluded('b')]).toEqual([0, false]);
    expect(replication.majorityMatch(['a', 'b', 'c'], 'a', 5)).toBe(0);
  });

  test("progressOf() returns a follower's progress, or null if it is called on a follower", () => {
    const cluster = new CoreCluster([A, B], { registry: LIMITS });
    const leader = cluster.elect();
    cluster.run(L);
    const follower = leader === A ? B : A;
    expect(cluster.core(leader).progressOf(follower)).toEqual({ seq: 1, isLearner: false });
    expect(cluster.core(follower).progressOf(leader)).toBeNull();
  });

  test('each new leader starts with no recorded progress', () => {
    const { replication } = leader();
    replication.answered('b', answer('1/5'), true);
    replication.begin();
    expect([replication.match('b'), replication.isExcluded('b')]).toEqual([0, false]);
  });

  test('an acknowledgement counts even if its batch has been trimmed from the log', () => {
    const { datums, replication } = leader(1);
    expect(datums.at(2)).toBeUndefined();
    replication.answered('b', answer('1/2'), false);
    replication.answered('c', answer('0/3'), false);
    expect(['b', 'c'].map((ip) => replication.match(ip))).toEqual([2, 3]);
  });

  test("a follower's progress is reset if its learner status changes", () => {
    const { replication } = leader();
    replication.answered('b', answer('1/5'), false);
    replication.answered('b', answer('1/1'), true);
    expect([replication.match('b'), replication.isExcluded('b')]).toEqual([1, true]);
    replication.answered('b', answer('1/2'), true);
    replication.answered('b', answer('0/0'), false);
    expect([replication.match('b'), replication.isExcluded('b')]).toEqual([0, false]);
  });

  test('it resends a batch only if a round-trip time has passed, the request failed, or the follower rejected the batch', () => {
    const sender = leader();
    expect(sent(sender, ['b'], false, 0)).toEqual(['b 1/4: 5']);
    expect(sent(sender, ['b'], false, 99)).toEqual([]);
    expect(sent(sender, ['b'], true, 99)).toEqual(['b 0/0: ']);
    expect(sent(sender, ['b'], false, 100)).toEqual(['b 1/4: 5']);
    sender.replication.failed('b', 'TIMEOUT');
    expect(sent(sender, ['b'], false, 101)).toEqual(['b 1/4: 5']);
    sender.replication.answered('b', answer('0/0', { ok: false, last: rev('1/3') }), false);
    expect(sent(sender, ['b'], false, 102)).toEqual(['b 1/3: 4,5']);
  });

  test('a repeated acknowledgement does not cause batches to be resent', () => {
    const sender = leader();
    sender.replication.answered('b', answer('1/4'), false);
    expect(sent(sender, ['b'], false, 0)).toEqual(['b 1/4: 5']);
    sender.replication.answered('b', answer('1/4'), false);
    sender.replication.answered('b', answer('1/3'), false);
    expect(sent(sender, ['b'], false, 1)).toEqual([]);
    sender.datums.append(batch('1/6'));
    sender.replication.answered('b', answer('1/5'), false);
    expect(sent(sender, ['b'], false, 2)).toEqual(['b 1/5: 6']);
  });

  test('followers at the same log position share one message', () => {
    const sender = leader(1);
    sender.replication.answered('b', answer('1/4'), false);
    sender.replication.answered('c', answer('1/4'), false);
    sender.replication.answered('d', answer('0/0', { ok: false }), false);
    expect(sent(sender, ['b', 'c', 'd'], false, 0)).toEqual(['b,c 1/4: 5']);
    const [, behind] = sender.replication.messages(['b', 'd'], true, 0);
    expect([behind?.to, behind?.data.catchUp]).toEqual([['d'], rev('1/3')]);
  });
});
