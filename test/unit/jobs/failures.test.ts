import { type LeaderContext, RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { delayTransferReplies, giveJobs, PEER_CLUSTERS } from '../../support/jobs/clusters.ts';
import { startCluster, startWorkers } from '../../support/jobs/suite.ts';
import { outcome, settle } from '../../support/promises.ts';
import { sweep } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

checkHosts();

const failure = new Error('the database does not answer');
const fail = (): Promise<never> => Promise.reject(failure);

function untilAborted({ signal }: LeaderContext): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
}

describe('when a job throws on the leader', () => {
  test("leadership moves to another node, and whileLeader() rejects with the job's error", async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const workers: string[] = [];
    for (const { ip, node } of followers)
      void node.whileLeader((context) => {
        workers.push(ip);
        return untilAborted(context);
      });
    const ended = leader.node.whileLeader(
      () => {
        throw failure;
      },
      { retry: false },
    );
    const rejected = expect(ended).rejects.toBe(failure);
    await cluster.until(() => workers.length > 0);
    await rejected;
    expect([leader.node.isLeader(), leader.errors]).toEqual([false, []]);
  });

  test("the leader's other jobs end before a new leader takes over", async () => {
    const cluster = new NodeCluster();
    const { leader } = await cluster.elect();
    giveJobs(cluster.peers.map(({ node }) => node));
    await cluster.advance(L);
    let working = true;
    void leader.node.whileLeader(async (context) => {
      await untilAborted(context);
      await new Promise<void>((resolve) => void leader.host.setTimer(resolve, L));
      working = false;
    });
    const ended = leader.node.whileLeader(() => Promise.reject(failure), { retry: false });
    void ended.catch(() => {});
    await cluster.until(() => cluster.leaders.some((ip) => ip !== leader.ip));
    expect(working).toBe(false);
  });

  test('a single-node cluster reports JOB_FAILED and keeps its leader', async () => {
    const cluster = new NodeCluster([A]);
    const { node, errors } = cluster.peer(A);
    await node.start();
    await cluster.until(() => node.isLeader());
    const failAtOnce = (): never => {
      throw failure;
    };
    await expect(node.whileLeader(failAtOnce, { retry: false })).rejects.toBe(failure);
    expect(node.isLeader()).toBe(true);
    expect(errors).toMatchObject([{ code: 'JOB_FAILED', cause: failure }]);
  });

  test('the node reports JOB_FAILED if it becomes the leader again without a registered job', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    const ended = leader.node.whileLeader(() => Promise.reject(failure), { retry: false }).catch(() => {});
    await cluster.until(() => followers.some(({ node }) => node.isLeader()));
    await ended;
    void cluster.node(cluster.leaders[0] ?? '').resign(leader.ip);
    await cluster.until(() => leader.node.isLeader());
    expect(leader.errors).toMatchObject([{ code: 'JOB_FAILED', cause: failure }]);
  });

  test('a single-node cluster retries the job with exponential backoff', async () => {
    const cluster = new NodeCluster([A]);
    await cluster.start();
    const { node, errors } = cluster.peer(A);
    const begun: number[] = [];
    const tokens: number[] = [];
    const ended = node.whileLeader(({ fencingToken }) => {
      begun.push(cluster.now);
      tokens.push(fencingToken);
      throw failure;
    });
    await cluster.until(() => begun.length === 6, 100 * L);
    const pauses = begun.slice(1).map((at, index) => Math.round((at - (begun[index] ?? 0)) / L));
    expect(pauses).toEqual([2, 4, 8, 16, 20]);
    expect(tokens).toEqual([1, 1, 1, 1, 1, 1]);
    expect(errors[0]).toMatchObject({ code: 'JOB_FAILED', cause: failure });
    await node.stop();
    expect(await outcome(ended)).toBe('resolved');
  });

  test('the retry backoff is reset if the job had run for a long time', async () => {
    const cluster = new NodeCluster([A]);
    const { node } = (await cluster.elect()).leader;
    const ended: number[] = [];
    const pauses: number[] = [];
    const work = async (): Promise<never> => {
      pauses.push(Math.round((cluster.now - (ended.at(-1) ?? 0)) / L));
      if (pauses.length === 4)
        await new Promise<void>((resolve) => cluster.peer(A).host.setTimer(resolve, 21 * L));
      ended.push(cluster.now);
      throw failure;
    };
    void node.whileLeader(work);
    await cluster.until(() => pauses.length === 6, 100 * L);
    expect(pauses.slice(1)).toEqual([2, 4, 8, 2, 4]);
  });

  test('the `retry` option also works under the Nacos rules', async () => {
    const cluster = new NodeCluster([A], { rules: 'nacos' });
    const { node, errors } = cluster.peer(A);
    await node.start();
    let runs = 0;
    void node.whileLeader(() => {
      runs++;
      throw failure;
    });
    await cluster.until(() => runs === 3, 20 * L);
    expect(errors.map(({ code }) => code)).toEqual(['JOB_FAILED', 'JOB_FAILED', 'JOB_FAILED']);
  });

  test('a quick re-election does not shorten the retry backoff', async () => {
    const cluster = new NodeCluster();
    const { leader, followers } = await cluster.elect();
    giveJobs(followers.map(({ node }) => node));
    await cluster.advance(L / 2);
    const startedAt: number[] = [];
    const job = (): never => {
      startedAt.push(cluster.now);
      throw failure;
    };
    void leader.node.whileLeader(job);
    await cluster.until(() => cluster.leaders.some((ip) => ip !== leader.ip));
    void cluster.node(cluster.leaders[0] ?? '').resign(leader.ip);
    await cluster.advance(L);
    expect([cluster.leaders, startedAt.length]).toEqual([[leader.ip], 1]);
    expect(leader.events).toContain('warning JOB_NOT_RUNNING');
    await cluster.until(() => startedAt.length === 2);
    expect(startedAt[1]! - startedAt[0]!).toBe(2 * L);
  });
});

test('if the lease expires during a process pause, an error thrown afterwards does not count as a job failure', async () => {
  const cluster = new NodeCluster();
  const { leader } = await cluster.elect();
  let wake = (): void => {};
  const ended = leader.node.whileLeader(
    async () => {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
      throw failure;
    },
    { retry: false },
  );
  await settle();
  leader.host.stall();
  await cluster.advance(3 * L);
  wake();
  expect(await outcome(ended)).toBe('pending');
  expect(leader.errors).toMatchObject([{ code: 'LISTENER_FAILED', cause: failure }]);
});

describe('after a fatal error has stopped a node', () => {
  test('whileLeader() rejects after `handoverMs`, even if the job never ends', async () => {
    const cluster = new NodeCluster([A], { registry: true, handoverMs: L });
    const { node, store } = (await cluster.elect()).leader;
    const ended = node.whileLeader(() => new Promise(() => {}));
    const rejected = expect(ended).rejects.toMatchObject({ code: 'STORE_FAILED' });
    store.saveFault = { how: 'reject', cause: new Error('full') };
    void node.publish('key', 1).catch(() => {});
    await cluster.advance(L / 2);
    expect(await outcome(ended)).toBe('pending');
    await cluster.advance(L);
    await rejected;
  });

  test('whileLeader() still resolves if the job was cancelled before the error', async () => {
    const cluster = new NodeCluster([A], { registry: true, handoverMs: L });
    const { node, store } = (await cluster.elect()).leader;
    const aborter = new AbortController();
    const endsAfterFailure = () => new Promise((resolve) => node.once('error', resolve));
    const ended = node.whileLeader(endsAfterFailure, { signal: aborter.signal });
    const result = ended.catch((error) => error);
    await cluster.advance(1);
    aborter.abort();
    store.saveFault = { how: 'reject', cause: new Error('full') };
    void node.publish('key', 1).catch(() => {});
    await cluster.advance(2 * L);
    expect(await result).toBeUndefined();
  });

  test('whileLeader() rejects even if the job has already returned', async () => {
    const cluster = new NodeCluster([A], { registry: true });
    const { node, store } = cluster.peer(A);
    await node.start();
    const ended = node.whileLeader(() => {});
    const rejected = expect(ended).rejects.toMatchObject({ code: 'STORE_FAILED' });
    await cluster.until(() => node.isLeader());
    store.saveFault = { how: 'reject', cause: new Error('full') };
    void node.publish('key', 1).catch(() => {});
    await cluster.advance(1);
    await rejected;
  });

  test('whileLeader(), elect() and waitForLeader() reject until the node is restarted', async () => {
    const cluster = new NodeCluster([A]);
    const { node, store, errors } = cluster.peer(A);
    store.saveFault = { how: 'reject', cause: new Error('full') };
    const waiting = [node.whileLeader(() => {}), node.elect(), node.waitForLeader()];
    const rejected = waiting.map((call) => expect(call).rejects.toMatchObject({ code: 'STORE_FAILED' }));
    await cluster.until(() => errors.length > 0);
    await Promise.all(rejected);
    await expect(node.whileLeader(() => {})).rejects.toBe(errors[0]);
    await expect(node.waitForLeader()).rejects.toBe(errors[0]);
    store.saveFault = null;
    const elected = node.elect();
    await cluster.until(() => node.isLeader());
    expect((await elected).signal.aborted).toBe(false);
  });
});

test('without an `error` listener, a node prints errors to the console', async () => {
  const printed: string[] = [];
  const { error } = console;
  console.error = (text: string) => void printed.push(text);
  try {
    const cluster = new NodeCluster([A], { listens: false });
    const { node } = cluster.peer(A);
    await node.start();
    node.emit('error', new RaftError('STORE_FAILED', 'the store could not save term 7'));
    node.emit('error', new RaftError('STORE_FAILED', 'the store could not save term 8'));
    node.emit('error', new RaftError('LISTENER_FAILED', 'a listener of makeLeader failed'));
    node.on('error', () => {});
    node.emit('error', new RaftError('INTERNAL', 'a bug'));
  } finally {
    console.error = error;
  }
  expect(printed).toHaveLength(3);
  expect(printed[0]).toMatch(/^raftbeat a:1: STORE_FAILED: the store could not save term 7\. What to do: /);
});

describe.each(sweep(PEER_CLUSTERS))('%s: after a job without `retry` has failed', (_, create) => {
  test('the health status shows the failure until the same job function is registered again', async () => {
    const { world, leader, others, untilFailover, warnings } = await startWorkers(create(2));
    const faults = () => leader.service.metrics().health.jobFaults.map(({ state }) => state);
    const errors: string[] = [];
    leader.raft.on('error', ({ code }) => errors.push(code));
    const register = (fails: boolean) =>
      void leader.raft
        .whileLeader(() => fails && Promise.reject(new Error('down')), { retry: false })
        .catch(() => {});
    register(true);
    await untilFailover();
    await world.advance(L);

    void leader.raft.whileLeader(() => {});
    void others[0].raft.resign();
    await world.advance(4 * L);
    expect([faults(), warnings]).toEqual([['failed'], ['JOB_NOT_RUNNING']]);
    // The node stays the leader, because its second job may be a fallback for the failed job.
    expect([leader.raft.isLeader(), errors]).toEqual([true, []]);

    register(false);
    expect(faults()).toEqual([]);
  });
});

describe.each(sweep(PEER_CLUSTERS))('%s', (_, create) => {
  test.each([
    ['is late', L / 2],
    ['times out', 2 * L],
  ])(
    'a leader that resigns and is re-elected stays the leader, even if the reply to its transfer request %s',
    async (_, delayMs) => {
      const cluster = create(2);
      const { world, leader, others } = await startCluster(cluster);
      delayTransferReplies(cluster.network, () => delayMs);
      const signals: AbortSignal[] = [];
      void leader.raft.whileLeader(({ signal }) => signals.push(signal));
      void others[0].raft.whileLeader(fail);
      await settle();
      leader.raft.resign().catch(() => {});
      await world.advance(2 * L);
      expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    },
  );

  test('does not hand a failing job to a peer that is down', async () => {
    const { world, leader, others, until } = await startWorkers(create(3));
    await others[0].service.stop();
    await world.advance(L);
    void leader.raft.whileLeader(fail);
    await until(() => others[1]?.raft.isLeader() === true, L / 2);
  });
});

test('a failing job moves to another node even under the Nacos rules, which have no leadership transfer', async () => {
  let draws = 0;
  const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws * 0.618) % 1 });
  const { leader } = await cluster.elect();
  void leader.node.whileLeader(fail);
  await cluster.advance(4 * L);
  expect(cluster.leaders).toEqual([expect.not.stringMatching(leader.ip)]);
});

test("after a group's job fails on a host, leader balancing skips that host until a new job is registered there", async () => {
  const hosts = new HostCluster([A, B, C], { groups: 3, heartbeatMs: L / 4 });
  const { raft, events } = hosts.site(A);
  for (const group of raft.groups)
    group.whileLeader(() => Promise.reject(new Error('down')), { retry: false }).catch(() => {});
  await hosts.start();
  await hosts.advance(12 * L);
  events.length = 0;
  await hosts.advance(8 * L);
  expect([leads(raft), events]).toEqual([[], []]);
  const { ok, jobFaults } = raft.metrics().health;
  expect([ok, jobFaults[0]]).toMatchObject([
    true,
    { state: 'failed', group: expect.stringMatching(/^g\d$/) },
  ]);
  for (const group of raft.groups) void group.whileLeader(() => {});
  await hosts.until(() => hosts.isEven());
});

test.each(sweep([true, false]))(
  'under the Nacos rules, which lack resign(), no report recommends it (retry: %s)',
  async (retry) => {
    let draws = 0;
    const cluster = new NodeCluster([A, B, C], { rules: 'nacos', random: () => (++draws * 0.37) % 1 });
    await cluster.elect();
    const messages: string[] = [];
    for (const { node } of cluster.peers) {
      node.on('error', ({ message }) => messages.push(message));
      node.on('warning', ({ message }) => messages.push(message));
      node.whileLeader(() => Promise.reject(new Error('broken')), { retry }).catch(() => {});
    }
    await cluster.advance(200 * L);
    expect(messages.join()).toContain('broken');
    expect(messages.join()).not.toContain('resign()');
  },
);
