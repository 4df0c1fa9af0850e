import { RaftNode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { Simulation } from '../../../src/testing/sim/simulation.ts';
import { type Machine, SimState } from '../../../src/testing/sim/state.ts';

const L = 500;

/** Runs three nodes with a registry until one leads. Then a follower crashes, and a clone takes its place. */
async function clusterWithClone() {
  const state = new SimState({
    seed: 1,
    nodes: RaftNode,
    groups: null,
    machines: ['a:1', 'b:1', 'c:1'].map((ip) => ({
      member: { ip, observer: false, priority: 1 },
      leaderTimeoutMs: L,
      rates: { monotonic: 1, wall: 1 },
      stored: { term: 0, voteFor: null, promisedMs: 0 },
      isJoiner: false,
    })),
    clockDrift: 0.05,
    registry: {},
    releaseOnDisconnect: false,
    broadcasts: false,
    snapshotProbability: 1,
    bootstrap: false,
    latencyMs: 1,
    maxAgeMs: L / 2,
    alwaysCallsIsLeader: true,
    runsJobs: false,
    allowed: new Set(),
    timelineLimit: 100,
    traces: false,
  });
  const sim = new Simulation(state);
  const run = (ms: number) => sim.runUntil(state.scheduler.now + ms);
  for (const machine of state.machines) await sim.start(machine);
  await run(4 * L);
  const leader = sim.leaderOf() as Machine;
  const [original, third] = state.machines.filter((machine) => machine !== leader) as [Machine, Machine];
  sim.crash(original, false);
  const endClone = await sim.startClone(original);
  const { faultGuard } = sim.checker;
  const mayLoseThird = () => ({ wipe: faultGuard.mayWipe(third), abandon: faultGuard.mayAbandon(third) });
  return { sim, run, leader, original, third, endClone, mayLoseThird };
}

describe('a clone that the leader has readmitted', () => {
  test('counts toward the quorum of a commit', async () => {
    const { sim, run, leader, third } = await clusterWithClone();
    await run(3 * L);
    sim.crash(third, false);
    const written = leader.process?.node?.publish('key', 'value');
    await run(L);
    expect(sim.state.violations).toEqual([]);
    await expect(written).resolves.toMatchObject({ timestamp: 1 });
  });

  test('leaves the original store without a vote until that store is readmitted', async () => {
    const { sim, run, original, endClone, mayLoseThird } = await clusterWithClone();
    await run(3 * L);
    endClone();
    expect(mayLoseThird()).toEqual({ wipe: false, abandon: false });
    await sim.start(original);
    await run(L / 2);
    expect(mayLoseThird()).toEqual({ wipe: false, abandon: false });
    await run(3 * L);
    expect(mayLoseThird()).toEqual({ wipe: true, abandon: true });
    expect(sim.state.violations).toEqual([]);
  });
});

describe('a clone that is still a learner', () => {
  test('does not count toward the quorum of a commit', async () => {
    const { sim, run, leader, third } = await clusterWithClone();
    await run(L / 2);
    sim.crash(third, false);
    leader.process?.node?.publish('key', 'value').catch(() => {});
    await run(L / 4);
    const revision = sim.state.clones[0]?.disk.data?.last ?? { term: 0, seq: 0 };
    expect(sim.state.violations).toEqual([]);
    sim.checker.commits?.onCommitted(leader.ip, revision, revision.term);
    expect(sim.state.violations).toMatchObject([{ what: expect.stringContaining('before a quorum') }]);
  });

  test('leaves the original store intact when it exits', async () => {
    const { run, endClone, mayLoseThird } = await clusterWithClone();
    await run(L / 2);
    expect(mayLoseThird()).toEqual({ wipe: false, abandon: false });
    endClone();
    await run(3 * L);
    expect(mayLoseThird()).toEqual({ wipe: true, abandon: true });
  });
});
