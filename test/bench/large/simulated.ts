import { yieldToEventLoop } from '../../../src/testing/sim/scheduler.ts';
import { type Cluster, CountedSimulation, ELECTION_TIMEOUT_MS } from './counted-simulation.ts';

/** The results of one seed. */
export interface Trial {
  /** The time until all nodes knew the first leader, in election timeouts. */
  readonly electedL: number;
  readonly failoversL: readonly number[];
  /** Cluster-wide messages per virtual second while idle. */
  readonly messagesPerSecond: number;
  /** Cluster-wide messages during each failover. */
  readonly messagesAFailover: readonly number[];
}

/** How long idle traffic is measured. This covers five heartbeats. */
const STEADY_MS = ELECTION_TIMEOUT_MS;
const DEADLINE_MS = 20 * ELECTION_TIMEOUT_MS;
const FAILOVERS = 3;

/** Measures the first election, idle traffic and failovers on virtual time. */
export async function simulated(cluster: Cluster, seed: number): Promise<Trial> {
  const sim = new CountedSimulation(cluster, seed);
  await yieldToEventLoop();
  for (const machine of sim.state.machines)
    sim.state.scheduler.after(machine.random.between(0, 5), () => sim.start(machine));
  await sim.advance(5);
  const electedMs = 5 + (await sim.until(() => sim.hasLeaderAboveTerm(0), DEADLINE_MS));
  await sim.advance(STEADY_MS);
  const before = sim.checker.messages;
  await sim.advance(STEADY_MS);
  const messagesPerSecond = (1_000 * (sim.checker.messages - before)) / STEADY_MS;
  const failovers: { ms: number; messages: number }[] = [];
  while (failovers.length < FAILOVERS) failovers.push(await failover(sim));
  return {
    electedL: electedMs / ELECTION_TIMEOUT_MS,
    failoversL: failovers.map(({ ms }) => ms / ELECTION_TIMEOUT_MS),
    messagesPerSecond,
    messagesAFailover: failovers.map(({ messages }) => messages),
  };
}

/** Kills the leader at a random moment, and restarts it after the failover. */
async function failover(sim: CountedSimulation): Promise<{ ms: number; messages: number }> {
  const leaderMachine = sim.leaderOf();
  if (leaderMachine === null) throw new Error('there is no leader');
  await sim.advance(leaderMachine.random.between(0, ELECTION_TIMEOUT_MS));
  const term = leaderMachine.process?.node?.term ?? 0;
  const before = sim.checker.messages;
  sim.crash(leaderMachine, false);
  const ms = await sim.until(() => sim.hasLeaderAboveTerm(term), DEADLINE_MS);
  const messages = sim.checker.messages - before;
  await sim.start(leaderMachine);
  await sim.advance(1.5 * ELECTION_TIMEOUT_MS);
  return { ms, messages };
}
