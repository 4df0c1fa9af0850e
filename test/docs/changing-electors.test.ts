// Follows "Moving between nodes and replicas" in deployment.md, on virtual time.
import { describe, expect, test } from 'vitest';
import { A, B, C } from '../support/constants.ts';
import { elected, type Kind, Service } from '../support/schedules/service.ts';

const LEASED = { runLeaseMs: 4_000 };

/** The first deploy, whose release takes part in no election. */
async function retire(service: Service): Promise<void> {
  for (const instance of service.instances) await service.stop(instance);
}

/** The second deploy, which uses the same database. */
function deploy(kind: Kind, { world, record }: Service): Service {
  return new Service(kind, { world, record, usesRecord: true });
}

describe.each([
  ['nodes', 'replicas'],
  ['replicas', 'nodes'],
] as const)('from %s to %s', (from, to) => {
  test('a single rolling deploy has two leaders', async () => {
    const old = await elected(from, { usesRecord: true });
    await old.stop(old.followers[0]);
    const next = deploy(to, old);
    await next.runTo(10);
    expect([old.leader?.raft.isLeader(), next.leader?.raft.isLeader()]).toEqual([true, true]);
  });

  test('two deploys finish the run in progress, make up the missed one, and repeat none', async () => {
    const old = (await elected(from, { usesRecord: true })).add(LEASED, ({ signal }, on) =>
      on.work(3_000, signal),
    );
    await old.runTo(11);
    await retire(old);
    await old.runTo(24);
    const next = deploy(to, old).add(LEASED);
    await next.runTo(31);
    expect([old.ticks, next.ticks, next.codes]).toEqual([[10], [20, 30], []]);

    const [before = NaN, after = NaN] = [old, next].map(({ starts }) => starts[0]?.fencingToken);
    if (to === 'replicas') expect([before, String(after).length]).toEqual([1, 13]);
    else expect([String(before).length, after]).toEqual([13, 1]);
  });

  test('a run that was killed is retried, whichever term is higher', async () => {
    const old = (await elected(from, { usesRecord: true })).add(LEASED, (_, on) => on.work(3_000));
    await old.runTo(11);
    for (const instance of old.instances) old.kill(instance);
    const next = deploy(to, old).add(LEASED);
    await next.runTo(21);
    expect(next.ticks).toEqual([10, 20]);
  });

  test('a paused schedule stays paused', async () => {
    const old = (await elected(from, { usesRecord: true })).add(LEASED);
    await old.finish(old.leader.control.pause());
    await retire(old);
    const next = deploy(to, old).add(LEASED);
    await next.runTo(21);
    expect([next.ticks, next.leader.raft.isLeader()]).toEqual([[], true]);
  });
});

test('state in the registry is left behind, and is out of date after a rollback', async () => {
  const nodes = (await elected('nodes')).add();
  await nodes.runTo(11);
  await retire(nodes);
  await nodes.runTo(26);
  const replicas = deploy('replicas', nodes).add();
  await replicas.runTo(31);
  expect([replicas.ticks, replicas.codes]).toEqual([[30], []]);

  await retire(replicas);
  for (const ip of [A, B, C]) nodes.launch(ip);
  await nodes.add().runTo(39);
  expect(nodes.ticks).toEqual([10, 30]);
});
