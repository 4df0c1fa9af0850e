import { type LeaderContext, RaftError, RaftPeerSet } from 'raftbeat';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { HOLD } from '../../support/virtual/network.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

/** A job that records its runs, and works until its signal is aborted. */
class Job {
  readonly runs: LeaderContext[] = [];
  running = 0;
  most = 0;

  readonly run = async (context: LeaderContext): Promise<void> => {
    this.runs.push(context);
    this.most = Math.max(this.most, ++this.running);
    await new Promise<void>((resolve) => {
      context.signal.addEventListener('abort', () => resolve());
    });
    this.running--;
  };

  get tokens(): readonly number[] {
    return this.runs.map(({ fencingToken }) => fencingToken);
  }

  get last(): LeaderContext {
    const context = this.runs.at(-1);
    if (context === undefined) throw new Error('the job never ran');
    return context;
  }
}

describe('a whileLeader() job', () => {
  test('runs only on the current leader, with the term as its fencing token', async () => {
    const cluster = new NodeCluster();
    const jobs = cluster.peers.map(({ node }) => {
      const job = new Job();
      void node.whileLeader(job.run);
      return job;
    });
    const { leader } = await cluster.elect();
    await cluster.advance(5 * L);
    const own = jobs[cluster.peers.indexOf(leader)]!;
    expect(jobs.map(({ runs }) => runs.length).toSorted()).toEqual([0, 0, 1]);
    expect(own.tokens).toEqual([leader.node.fencingToken]);
    expect(own.last.signal.aborted).toBe(false);
  });

  test('starts immediately if the node is already the leader', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    expect(job.runs).toHaveLength(1);
  });

  test('does not start if the lease expires before makeLeader is emitted', async () => {
    const cluster = new NodeCluster();
    const job = new Job();
    for (const { node } of cluster.peers) void node.whileLeader(job.run);
    const { announceLeader } = RaftPeerSet.prototype;
    const announced = vi.spyOn(RaftPeerSet.prototype, 'announceLeader');
    // Simulate a process pause after the core has become the leader, but before `makeLeader` is emitted.
    announced.mockImplementation(function (this: RaftPeerSet) {
      announceLeader.call(this);
      const { host } = cluster.peer(this.self.ip);
      const now = host.now.bind(host);
      if (this.self.state === 'LEADER') host.now = () => now() + 2 * L;
    });
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ ip, events }) => events.includes(`makeLeader ${ip} 1`)));
    announced.mockRestore();
    await settle();
    expect([cluster.leaders, job.runs]).toEqual([[], []]);
  });

  test('does not start until the election winner holds a lease', async () => {
    const cluster = new NodeCluster();
    const jobs = cluster.peers.map(({ node }) => {
      const job = new Job();
      void node.whileLeader(job.run);
      return job;
    });
    cluster.network.treat((_from, _to, { type }) => (type === 'beat' ? HOLD : null));
    await cluster.start();
    await cluster.until(() => cluster.peers.some(({ node }) => node.state === 'LEADER'));
    await cluster.advance(H / 2);
    expect(jobs.map(({ runs }) => runs.length)).toEqual([0, 0, 0]);
    cluster.network.release();
    await cluster.advance(H);
    expect(jobs.map(({ runs }) => runs.length).toSorted()).toEqual([0, 0, 1]);
  });

  slowTest('is aborted exactly when the lease expires', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    cluster.network.isolate(leader.ip);
    while (leader.node.isLeader()) {
      expect(job.last.signal.aborted).toBe(false);
      await cluster.advance(1);
    }
    expect(job.last.signal.aborted).toBe(true);
    expect(job.last.signal.reason).toMatchObject({ code: 'NOT_LEADER', term: 1 });
  });

  test('is already aborted by the time isLeader() returns false', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    leader.host.stall();
    await cluster.advance(2 * L);
    expect(leader.node.isLeader()).toBe(false);
    expect(job.last.signal.aborted).toBe(true);
  });

  test('is aborted by resign() before the transfer request is sent', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    let abortedFirst: boolean | null = null;
    cluster.network.treat((_from, _to, { type }) => {
      if (type === 'transfer') abortedFirst = job.last.signal.aborted;
      return null;
    });
    void leader.node.resign();
    await settle();
    expect(abortedFirst).toBe(true);
    await cluster.advance(H);
  });

  test.each([1, 3])(
    'is aborted by stop(), and the returned promise resolves (cluster size: %i)',
    async (size) => {
      const cluster = new NodeCluster([A, B, C].slice(0, size));
      const { leader } = await cluster.elect();
      const job = new Job();
      const ended = leader.node.whileLeader(job.run);
      await settle();
      const stopped = leader.node.stop();
      await settle();
      expect(job.last.signal.aborted).toBe(true);
      await cluster.advance(H);
      await stopped;
      expect(await outcome(ended)).toBe('resolved');
      expect(job.runs).toHaveLength(1);
    },
  );

  test('is aborted as soon as the node sees a higher term, even while the store hangs', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    leader.store.hangs = true;
    cluster.network.treat((from, _to, { type }) =>
      from === leader.ip && type === 'beat'
        ? { does: 'answer', reply: { code: 'OUT_OF_DATE', message: 'over', term: 7 } }
        : null,
    );
    await cluster.until(() => leader.node.term === 7, 2 * H);
    expect(leader.store.asked.at(-1)?.term).toBe(7);
    expect(leader.store.state?.term).toBe(1);
    expect(leader.node.isLeader()).toBe(false);
    expect(job.last.signal.aborted).toBe(true);
    expect(leader.events).not.toContain(`leaderLost ${leader.ip} 1`);
    leader.store.release();
    await settle();
    expect(leader.events).toContain(`leaderLost ${leader.ip} 1`);
  });

  test('is aborted by a fatal node error, and the returned promise rejects with that error', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const job = new Job();
    const ended = leader.node.whileLeader(job.run);
    await settle();
    leader.store.saveFault = { how: 'reject', cause: new Error('full') };
    cluster.network.treat((from, _to, { type }) =>
      from === leader.ip && type === 'beat'
        ? { does: 'answer', reply: { code: 'OUT_OF_DATE', message: 'over', term: 7 } }
        : null,
    );
    const failed = expect(ended).rejects.toMatchObject({ code: 'STORE_FAILED' });
    await cluster.until(() => leader.errors.length > 0, 2 * H);
    expect(job.last.signal.aborted).toBe(true);
    await failed;
  });

  test('runs again with a higher fencing token when its node is re-elected', async () => {
    const cluster = new NodeCluster([{ ip: A, priority: 9 }, B, C]);
    const { leader } = await cluster.elect();
    giveJobs(cluster.peers.map(({ node }) => node));
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    const heal = cluster.network.isolate(leader.ip);
    await cluster.advance(3 * L);
    expect(job.running).toBe(0);
    heal();
    await cluster.advance(2 * H);
    const other = cluster.peer(cluster.leaders[0]!);
    void other.node.resign(leader.ip);
    await cluster.until(() => leader.node.isLeader());
    expect(job.runs).toHaveLength(2);
    expect(job.tokens[1]).toBe(leader.node.fencingToken);
    expect(job.tokens[1]).toBeGreaterThan(job.tokens[0]!);
    expect([job.running, job.most]).toEqual([1, 1]);
  });

  test('never runs concurrently with itself, even if it ignores its signal', async () => {
    const cluster = new NodeCluster([A, B, C], { handoverMs: H });
    const { leader, followers } = await cluster.elect();
    const finish = gate();
    const tokens: number[] = [];
    void leader.node.whileLeader(async ({ fencingToken }) => {
      tokens.push(fencingToken);
      await finish.shut;
    });
    await settle();
    for (const [from, to] of [
      [leader, followers[0]],
      [followers[0], leader],
    ] as const) {
      void from.node.resign(to.ip);
      await cluster.until(() => to.node.isLeader());
      await cluster.advance(H);
    }
    expect(leader.node.fencingToken).toBe(3);
    expect(tokens).toEqual([1]);
    finish.open();
    await settle();
    expect(tokens).toEqual([1, 3]);
  });

  test('that has returned does not run again until the node is re-elected', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    giveJobs(cluster.peers.map(({ node }) => node));
    const tokens: number[] = [];
    void leader.node.whileLeader(({ fencingToken }) => {
      tokens.push(fencingToken);
    });
    await cluster.advance(5 * L);
    expect(tokens).toEqual([1]);
    void leader.node.resign(followers[0].ip);
    await cluster.until(() => followers[0].node.isLeader());
    await cluster.advance(L);
    expect(tokens).toEqual([1]);
    void followers[0].node.resign(leader.ip);
    await cluster.until(() => leader.node.isLeader());
    expect(tokens).toEqual([1, 3]);
  });

  test('runs concurrently with other jobs on the same leader', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const jobs = [new Job(), new Job(), new Job()];
    for (const job of jobs) void leader.node.whileLeader(job.run);
    await settle();
    expect(jobs.map(({ running }) => running)).toEqual([1, 1, 1]);
    void leader.node.resign();
    await cluster.advance(H);
    expect(jobs.map(({ running }) => running)).toEqual([0, 0, 0]);
  });
});

describe('whileLeader()', () => {
  test('may be called before start(), and again after a restart', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = cluster.peer(A);
    const first = new Job();
    const ended = node.whileLeader(first.run);
    expect(await outcome(ended)).toBe('pending');
    await cluster.elect();
    expect(first.runs).toHaveLength(1);
    await node.stop();
    await node.start();
    const second = new Job();
    void node.whileLeader(second.run);
    await cluster.until(() => node.isLeader());
    expect([first.tokens, second.tokens]).toEqual([[1], [2]]);
  });

  test('resolves when the node is stopped, even if it was never the leader', async () => {
    const cluster = new NodeCluster();
    const { followers } = await cluster.elect();
    const job = new Job();
    const ended = followers[0].node.whileLeader(job.run);
    expect(await outcome(ended)).toBe('pending');
    await followers[0].node.stop();
    expect(await outcome(ended)).toBe('resolved');
    expect(job.runs).toEqual([]);
  });

  test('stays pending after stop() until the job has actually ended', async () => {
    const cluster = new NodeCluster([A, B, C], { handoverMs: 0 });
    const { leader } = await cluster.elect();
    const finish = gate();
    const ended = leader.node.whileLeader(() => finish.shut);
    await settle();
    const stopped = leader.node.stop();
    await cluster.advance(H);
    await stopped;
    expect(await outcome(ended)).toBe('pending');
    finish.open();
    expect(await outcome(ended)).toBe('resolved');
  });

  test('does not run its job again after the node is stopped and restarted', async () => {
    const cluster = new NodeCluster([A]);
    const { leader } = await cluster.elect();
    const job = new Job();
    void leader.node.whileLeader(job.run);
    await settle();
    await leader.node.stop();
    await leader.node.start();
    await cluster.until(() => leader.node.isLeader());
    await cluster.advance(L);
    expect(job.tokens).toEqual([1]);
  });

  test('resolves when the caller aborts the `signal` option, whether or not the job has started', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const before = new Job();
    await leader.node.whileLeader(before.run, { signal: AbortSignal.abort() });
    expect(before.runs).toEqual([]);

    const waiting = new Job();
    const aborter = new AbortController();
    const waited = followers[0].node.whileLeader(waiting.run, { signal: aborter.signal });
    expect(await outcome(waited)).toBe('pending');
    aborter.abort();
    expect(await outcome(waited)).toBe('resolved');

    const running = new Job();
    const stopper = new AbortController();
    const ran = leader.node.whileLeader(running.run, { signal: stopper.signal });
    await settle();
    expect(running.running).toBe(1);
    const reason = new Error('enough');
    stopper.abort(reason);
    expect(running.last.signal.reason).toBe(reason);
    expect(await outcome(ran)).toBe('resolved');
    expect(leader.node.isLeader()).toBe(true);
  });

  test('keeps the job registered if the job throws after leadership has ended', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const failure = new Error('broken pipe');
    const tokens: number[] = [];
    void leader.node.whileLeader(
      async ({ signal, fencingToken }) => {
        tokens.push(fencingToken);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        throw failure;
      },
      { retry: false },
    );
    await settle();
    void leader.node.resign(followers[0].ip);
    await cluster.until(() => followers[0].node.isLeader());
    expect(leader.errors).toMatchObject([{ code: 'LISTENER_FAILED', cause: failure }]);
    void followers[0].node.resign(leader.ip);
    await cluster.until(() => leader.node.isLeader());
    expect(tokens).toEqual([1, 3]);
  });

  test.each([
    ['`signal.reason`', (signal: AbortSignal) => signal.reason],
    ['an AbortError', () => new DOMException('aborted', 'AbortError')],
  ])('reports no error if an aborted job throws %s', async (_, cause) => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    void leader.node.whileLeader(
      async ({ signal }) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        throw cause(signal);
      },
      { retry: false },
    );
    await settle();
    void leader.node.resign();
    await cluster.advance(H);
    expect(leader.node.isLeader()).toBe(false);
    expect(leader.errors).toEqual([]);
  });

  test('keeps working if the job throws a value that cannot be converted to a string', async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    const ended = leader.node.whileLeader(
      async ({ signal }) => {
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        throw Object.create(null);
      },
      { retry: false },
    );
    await settle();
    void leader.node.resign();
    await cluster.advance(H);
    expect(await outcome(ended)).toBe('pending');
    expect(leader.errors).toMatchObject([{ code: 'LISTENER_FAILED' }]);
    expect(leader.errors[0]).toBeInstanceOf(RaftError);
  });
});

test('whileLeader() resolves when the job itself calls stop()', async () => {
  const cluster = new NodeCluster([A]);
  const { node, store } = cluster.peer(A);
  await node.start();
  const ended = node.whileLeader(async () => {
    await node.stop();
  });
  await cluster.until(() => store.closes > 0);
  expect(await outcome(ended)).toBe('resolved');
  expect(node.isLeader()).toBe(false);
});

slowTest('jobs never overlap across nodes under network partitions', async () => {
  const cluster = new NodeCluster();
  let running = 0;
  let most = 0;
  for (const { node } of cluster.peers) {
    void node.whileLeader(async ({ signal }) => {
      most = Math.max(most, ++running);
      signal.addEventListener('abort', () => running--);
    });
  }
  await cluster.start();
  for (let round = 0; round < 10; round++) {
    await cluster.until(() => cluster.leaders.length === 1, 20 * L);
    const heal = cluster.network.isolate(cluster.leaders[0]!);
    await cluster.advance(2.5 * L);
    heal();
  }
  expect(most).toBe(1);
  expect(cluster.tooEarly).toEqual([]);
});
