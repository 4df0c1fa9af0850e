import assert from 'node:assert/strict';
import { type Fate, ReplicaCluster, type SimProcess, TIMEOUT } from '../virtual/replica-cluster.ts';
import { Stacks } from './stacks.ts';

/**
 * Injects 10 random failures among replicas with drifting clocks, then asserts that all running replicas
 * agree on a leader.
 *
 * @returns how many times a replica became the leader
 */
export async function runChaos(seed: number): Promise<number> {
  const world = new ReplicaCluster(seed);
  const { random } = world;
  // The shared record is deleted only in runs in which all replicas have the same settings. A deletion is
  // safe only if the replicas have equal timeouts. After a deletion, fencing tokens keep increasing only if
  // the replicas' wall clocks are similar.
  const isUniform = seed % 4 === 0;
  // In half of the runs, each replica belongs to one of two stacks, and an operator switches between them.
  const stacks = seed % 8 < 4 ? new Stacks(world) : null;
  const start = (): SimProcess =>
    (stacks ?? world).start(
      isUniform
        ? {}
        : {
            clockRate: random.pick([0.951, 1, 1.049]),
            wallOffsetMs: random.between(-25_000, 25_000),
            leaderTimeoutMs: random.pick([TIMEOUT, TIMEOUT, TIMEOUT / 2]),
          },
    );
  const live = Array.from({ length: 1 + random.below(5) }, start);
  const replace = (process: SimProcess): unknown => live.splice(live.indexOf(process), 1, start());
  const flaky = (): Fate => ({
    requestMs: random.skewed(1, 2 * TIMEOUT),
    replyMs: random.skewed(1, TIMEOUT),
    ...random.pick<Fate>([{}, {}, {}, { fails: 'before' }, { fails: 'after' }, { replyMs: Infinity }]),
  });

  function inject(target: SimProcess): void {
    const fault = random.pick([
      'pause',
      'crash',
      'deploy',
      'restart',
      'resign',
      'partition',
      'flaky',
      'heal',
      'delete',
    ]);
    if (fault === 'pause') target.pausedUntil = world.now + random.between(0, 2 * TIMEOUT);
    if (fault === 'crash') target.pausedUntil = Infinity;
    if (fault === 'deploy' || fault === 'restart') void target.replica.stop();
    if (fault === 'crash' || fault === 'deploy') replace(target);
    if (fault === 'restart') void target.replica.start();
    if (fault === 'resign') target.replica.resign().catch(() => {});
    if (fault === 'partition') target.link = () => ({ requestMs: Infinity });
    if (fault === 'flaky') target.link = flaky;
    if (fault === 'heal') target.link = () => ({});
    if (fault === 'delete' && isUniform) world.record.value = null;
  }

  await world.run(TIMEOUT);
  for (let step = 0; step < 10; step++) {
    await world.run(random.between(0, 1.5 * TIMEOUT));
    stacks?.check();
    if (stacks !== null && random.chance(0.4)) stacks.switchAtRandom();
    const leader = random.chance(0.6) ? live.find((process) => process === world.leader) : undefined;
    inject(leader ?? (live[random.below(live.length)] as SimProcess));
  }
  for (const process of live) process.link = () => ({});
  stacks?.allowStackOf(live[0] as SimProcess);
  // Pauses and delayed requests that were already injected can last for up to two more election timeouts.
  await world.run(4 * TIMEOUT);
  stacks?.check();
  assert.ok(world.leader !== undefined, 'no leader after the faults ended');
  for (const { replica } of live) assert.equal(replica.leader?.ip, world.leader.replica.label);
  for (const { replica } of world.processes) assert.deepEqual(replica.metrics().errors, {});
  return world.tokens.length;
}
