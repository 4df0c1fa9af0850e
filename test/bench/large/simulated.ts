import { breathe } from '../../../src/testing/sim/scheduler.js';
import { type Cluster, CountedWorld, L_MS } from './counted-world.js';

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

/** The idle period: five heartbeats. */
const STEADY_MS = L_MS;
const PATIENCE_MS = 20 * L_MS;
const FAILOVERS = 3;

/** Measures the first election, idle traffic and failovers on virtual time. */
export async function simulated(cluster: Cluster, seed: number): Promise<Trial> {
  const world = new CountedWorld(cluster, seed);
  await breathe();
  for (const place of world.scene.places)
    world.scene.scheduler.after(place.random.between(0, 5), () => world.start(place));
  await world.advance(5);
  const electedMs = 5 + (await world.until(() => world.isLedAfter(0), PATIENCE_MS));
  await world.advance(STEADY_MS);
  const before = world.checker.messages;
  await world.advance(STEADY_MS);
  const messagesPerSecond = (1_000 * (world.checker.messages - before)) / STEADY_MS;
  const failovers: { ms: number; messages: number }[] = [];
  while (failovers.length < FAILOVERS) failovers.push(await failover(world));
  return {
    electedL: electedMs / L_MS,
    failoversL: failovers.map(({ ms }) => ms / L_MS),
    messagesPerSecond,
    messagesAFailover: failovers.map(({ messages }) => messages),
  };
}

/** Kills the leader at a random moment, and restarts it after the failover. */
async function failover(world: CountedWorld): Promise<{ ms: number; messages: number }> {
  const leaderPlace = world.leaderOf();
  if (leaderPlace === null) throw new Error('there is no leader');
  await world.advance(leaderPlace.random.between(0, L_MS));
  const term = leaderPlace.process?.node?.term ?? 0;
  const before = world.checker.messages;
  world.crash(leaderPlace, false);
  const ms = await world.until(() => world.isLedAfter(term), PATIENCE_MS);
  const messages = world.checker.messages - before;
  await world.start(leaderPlace);
  await world.advance(1.5 * L_MS);
  return { ms, messages };
}
