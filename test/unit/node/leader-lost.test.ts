import type { Elector, Logger } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { groupCluster, nodeCluster, sleeper, untilAborted } from '../../support/jobs/clusters.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { NodeCluster, registryCluster } from '../../support/virtual/node-cluster.ts';
import { ReplicaCluster } from '../../support/virtual/replica-cluster.ts';

const STEP_DOWN = ['LEADER > FOLLOWER', 'lost as FOLLOWER'];
const FULL = new Error('ENOSPC');

/** Records the events that end the current term of `raft`. */
function watch(raft: Elector): string[] {
  const seen: string[] = [];
  const { term } = raft;
  raft.on('stateChange', ({ from, to }) => from === 'LEADER' && seen.push(`${from} > ${to}`));
  raft.on('leaderLost', (event) => event.term === term && seen.push(`lost as ${raft.state}`));
  return seen;
}

function recordingLogger(): Logger & { text: string } {
  const write = (_fields: unknown, message: string): void => {
    logger.text += `${message}\n`;
  };
  const logger = { text: '', info: write, warn: write, error: write };
  return logger;
}

/** Returns a leader whose store has just begun a save that hangs. */
async function savingNode(logger: Logger) {
  const { cluster, leader } = await registryCluster({ logger });
  const seen = watch(leader.node);
  leader.store.hangs = true;
  leader.node.publish('key', 1).catch(() => {});
  await cluster.advance(1);
  return { cluster, seen, raft: leader.node, service: leader.node, store: leader.store };
}

/** A group's leader saves only when it steps down, so this one learns of a higher term. */
async function savingGroup(logger: Logger) {
  const cluster = new HostCluster([A, B, C], { groups: 1, logger });
  await cluster.elect();
  const { ip, store, raft: service } = cluster.rolesOf('g0').leader;
  const seen = watch(cluster.group(ip));
  store.hangs = true;
  const refused = [{ group: 'g0', code: 'OUT_OF_DATE', term: 2 }];
  const alter = (reply: unknown): unknown => ({ ...(reply as object), refused });
  const heal = cluster.network.treatType('beats', () => ({ does: 'carry', alter }));
  await cluster.until(() => !cluster.group(ip).isLeader());
  heal();
  return { cluster, seen, raft: cluster.group(ip), service, store };
}

describe.each([
  ['node', savingNode],
  ['group', savingGroup],
])('a leading %s whose save hangs', (_kind, create) => {
  test.each(['completes', 'fails'])(
    'emits leaderLost before an election can begin, and not again when the save %s',
    async (end) => {
      const logger = recordingLogger();
      const { cluster, seen, store } = await create(logger);
      await cluster.advance(0.92 * L);
      expect(seen).toEqual(STEP_DOWN);
      expect(logger.text).toContain('because its lease ended while it was waiting for its store');
      if (end === 'fails') store.fail(FULL);
      else store.release();
      await cluster.advance(2 * L);
      expect(seen).toEqual(STEP_DOWN);
    },
  );
});

test('a slow save that ends within the lease causes no event', async () => {
  const { cluster, seen, store, raft } = await savingNode(recordingLogger());
  await cluster.advance(L / 2);
  store.release();
  await cluster.advance(2 * L);
  expect([seen, raft.isLeader()]).toEqual([[], true]);
});

describe.each([false, true])('after a failed save (during a shutdown: %s)', (isStopping) => {
  test('a node steps down at once', async () => {
    const logger = recordingLogger();
    const { cluster, seen, raft, store } = await savingNode(logger);
    raft.whileLeader(() => sleeper(cluster.world)(L)).catch(() => {});
    await cluster.advance(1);
    if (isStopping) void raft.stop();
    store.fail(FULL);
    await cluster.advance(1);
    expect(seen).toEqual(STEP_DOWN);
    await cluster.settle(raft.stop());
    expect([seen, raft.state, raft.metrics().state]).toEqual([STEP_DOWN, 'FOLLOWER', 'FOLLOWER']);
    expect(logger.text).toContain('because it stopped after an error (STORE_FAILED)');
  });

  test('a host steps down at once in its other groups', async () => {
    const cluster = new HostCluster([A], { groups: 1 });
    await cluster.elect();
    const { raft, store } = cluster.site(A);
    const group = raft.group('g0');
    const seen = watch(group);
    group.whileLeader(() => sleeper(cluster.world)(5 * L)).catch(() => {});
    store.hangs = true;
    raft.group('new');
    await cluster.advance(2 * L);
    if (isStopping) void raft.stop();
    store.fail(FULL);
    await cluster.advance(1);
    expect(seen).toEqual(STEP_DOWN);
    await cluster.stop(cluster.site(A));
    expect(seen).toEqual(STEP_DOWN);
  });
});

test.each([
  ['node', nodeCluster],
  ['group', groupCluster],
])('a single %s emits leaderLost after its job has ended, at each stop', async (_kind, create) => {
  const { world, members } = create(1);
  for (const { raft, service } of [...members, ...members]) {
    await service.start();
    await world.settle(raft.elect(), 5 * L);
    const seen = watch(raft);
    void raft.whileLeader(async (context) => {
      await untilAborted(context);
      await sleeper(world)(H);
      seen.push('job ended');
    });
    await world.advance(1);
    await world.settle(service.stop(), L);
    expect(seen).toEqual(['job ended', ...STEP_DOWN]);
  }
});

test('a single host emits leaderLost when it leaves a group', async () => {
  const cluster = new HostCluster([A], { groups: 1 });
  await cluster.elect();
  const seen = watch(cluster.group(A));
  await cluster.world.settle(cluster.group(A).leave(), L);
  expect(seen).toEqual(STEP_DOWN);
});

test('a follower that stops emits nothing', async () => {
  const { cluster, followers } = await registryCluster();
  const seen = watch(followers[0].node);
  await cluster.settle(followers[0].node.stop());
  expect(seen).toEqual([]);
});

test('a replica emits leaderLost when it stops without a handover', async () => {
  const logger = recordingLogger();
  const cluster = new ReplicaCluster();
  const { replica } = cluster.start({ logger });
  await cluster.run(1.5 * L);
  const seen = watch(replica);
  void replica.stop({ crashed: true });
  await cluster.run(L);
  expect(seen).toEqual(STEP_DOWN);
  expect(logger.text).toMatch(/deliberately waits 1 s.*no longer the leader, because it is shutting down/s);
});

test.each([
  ['resign', 'it resigned', 'a new election has begun'],
  ['stop', 'it is shutting down', 'a new election has begun'],
  ['partition', 'it could not renew its lease in time', 'this node no longer hears from it'],
] as const)('after a %s, the leader and its followers log the reason', async (cause, own, others) => {
  const logger = recordingLogger();
  const { cluster, leader } = await registryCluster({ logger });
  if (cause === 'partition') cluster.network.isolate(leader.ip);
  else void leader.node[cause]();
  await cluster.advance(2 * L);
  expect(logger.text.match(/(?<=no longer the leader, because ).*/g)).toEqual([own, others, others]);
});

test.each([
  [2, (logger: Logger) => new NodeCluster([A, B], { logger, stored: null })],
  [2, (logger: Logger) => new HostCluster([A, B], { logger, empty: true })],
  [0, (logger: Logger) => new NodeCluster([A], { logger, stored: null })],
  [0, (logger: Logger) => new NodeCluster([A, B], { logger })],
])('only a first start that waits logs that the wait is deliberate (%#)', async (lines, create) => {
  const logger = recordingLogger();
  await create(logger).start();
  expect(logger.text.match(/deliberately waits 1 s/g) ?? []).toHaveLength(lines);
});

test('a leader that is removed from the cluster logs that reason', async () => {
  const logger = recordingLogger();
  const { cluster, leader } = await registryCluster({ logger });
  await cluster.settle(leader.node.removePeer(leader.ip));
  await cluster.advance(L);
  expect(logger.text).toContain('no longer the leader, because it was removed from the cluster');
});

test('a leader whose job fails logs that reason', async () => {
  const logger = recordingLogger();
  const { cluster, leader } = await registryCluster({ logger });
  leader.node
    .whileLeader(() => Promise.reject(new Error('mail server is down')), { retry: false })
    .catch(() => {});
  await cluster.advance(L);
  expect(logger.text).toContain('no longer the leader, because it resigned with a failed or hung job');
});

test('a single node reports the state LEADER again after a restart', async () => {
  const { world, members } = nodeCluster(1);
  for (const { raft, service } of [...members, ...members]) {
    await service.start();
    await world.settle(raft.elect(), 5 * L);
    expect(raft.state).toBe('LEADER');
    await world.settle(service.stop(), L);
  }
});
