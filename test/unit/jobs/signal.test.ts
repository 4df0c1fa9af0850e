import type { LeaderContext, RaftNode } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { Leadership } from '../../../src/runtime/jobs/lease-signal.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

test("a job's signal aborts only once, even on Deno, where abort() reads `signal.aborted`", () => {
  const { abort } = AbortController.prototype;
  vi.spyOn(AbortController.prototype, 'abort').mockImplementation(function (this: AbortController, reason) {
    if (!this.signal.aborted) abort.call(this, reason);
  });
  const leadership: Leadership = new Leadership(7, () => leadership.end());
  const listener = vi.fn();
  leadership.signal.addEventListener('abort', listener);
  expect(leadership.signal.aborted).toBe(true);
  expect(leadership.signal.reason).toMatchObject({ code: 'NOT_LEADER', term: 7 });
  expect(listener).toHaveBeenCalledOnce();
});

describe("a leader's abort signal", () => {
  const READS = {
    aborted: (signal: AbortSignal) => expect(signal.aborted).toBe(true),
    reason: (signal: AbortSignal) => expect(signal.reason).toMatchObject({ code: 'NOT_LEADER', term: 1 }),
    'throwIfAborted()': (signal: AbortSignal) =>
      expect(() => signal.throwIfAborted()).toThrow(expect.objectContaining({ code: 'NOT_LEADER' })),
  };
  const inJob = (node: RaftNode, options = {}) =>
    new Promise<LeaderContext>((resolve) => void node.whileLeader(resolve, options));
  const SOURCES = {
    whileLeader: inJob,
    "whileLeader with a caller's signal": (node: RaftNode) =>
      inJob(node, { signal: new AbortController().signal }),
    elect: (node: RaftNode) => node.elect(),
  };

  // Each accessor in `READS` checks the lease, and aborts the signal if the lease has expired. Each is
  // therefore tested on a new cluster, so that an earlier read cannot affect the result.
  describe.each(Object.entries(SOURCES))('provided by %s', (_, contextOf) => {
    test.each(Object.entries(READS))(
      'is aborted as soon as a process pause outlasts the lease (checked with `%s`)',
      async (_, read) => {
        const cluster = new NodeCluster();
        const { leader } = await cluster.elect();
        const { signal } = await contextOf(leader.node);
        await settle();
        leader.host.stall();
        await cluster.advance(2 * L);
        read(signal);
      },
    );
  });

  test('fires at lease expiry, even while a write to the store hangs', async () => {
    const cluster = new NodeCluster([A, B, C], { registry: true });
    const { leader } = await cluster.elect();
    const { signal } = await leader.node.elect();
    let abortedAt = 0;
    signal.addEventListener('abort', () => {
      abortedAt = cluster.now;
    });
    leader.store.hangs = true;
    void leader.node.publish('key', 1).catch(() => {});
    await settle();
    const endsAt = cluster.now + leader.node.leaseLeftMs;
    await cluster.advance(2 * L);
    expect(abortedAt).toBeGreaterThanOrEqual(endsAt);
    expect(abortedAt).toBeLessThanOrEqual(endsAt + 1);
    leader.store.release();
  });
});

describe('a Leadership object', () => {
  test('keeps the original abort reason when end() is called twice', () => {
    const leadership = new Leadership(7);
    expect([leadership.fencingToken, leadership.signal.aborted]).toEqual([7, false]);
    leadership.end();
    const { reason } = leadership.signal;
    expect(reason).toMatchObject({ code: 'NOT_LEADER', term: 7 });
    leadership.end();
    expect(leadership.signal.reason).toBe(reason);
  });
});
