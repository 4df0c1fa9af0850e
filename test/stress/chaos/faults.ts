import { setTimeout as delay } from 'node:timers/promises';
import type { SimRandom } from '../../../src/testing/sim/random.ts';
import type { ChaosCluster } from './cluster.ts';
import type { Host } from './host.ts';
import type { Network } from './network.ts';
import { LEADER_TIMEOUT_MS } from './settings.ts';

/** The cluster, network and random number generator that are used to inject faults. */
export interface FaultContext {
  readonly cluster: ChaosCluster;
  readonly network: Network;
  readonly random: SimRandom;
}

/** Injects a fault for about `ms`, then undoes it. */
type Fault = (context: FaultContext, ms: number) => Promise<unknown>;

export const FAULTS: Readonly<Record<string, Fault>> = {
  SIGKILL: async (context, ms) => killFor(await pickHosts(context, 1), ms),
  'SIGKILL of a quorum': async (context, ms) => killFor(await pickHosts(context, 3), ms / 4),
  'SIGKILL of all': async ({ cluster }, ms) => killFor(cluster.hosts, ms / 8),
  SIGSTOP: async (context, ms) => pauseFor(await pickHosts(context, 1), ms),
  'SIGSTOP of two': async (context, ms) => pauseFor(await pickHosts(context, 2), ms / 2),
  'SIGSTOP, then partition': async (context, ms) => {
    const leader = await context.cluster.leader();
    if (leader === null) return;
    // With this delay, some replies are always in flight. Those replies arrive while the leader is paused, so
    // the leader processes them late.
    await context.network.shape(leader.number, { delayMs: LEADER_TIMEOUT_MS / 16 });
    await delay(LEADER_TIMEOUT_MS / 4);
    const begun = performance.now();
    leader.signal('SIGSTOP');
    await dropOutgoing(context, leader);
    await delay(context.random.between(0.3, 0.45) * LEADER_TIMEOUT_MS - (performance.now() - begun));
    leader.signal('SIGCONT');
    await delay(ms);
    for (const host of others(context, [leader])) await context.network.heal(host.number);
    await context.network.shape(leader.number, {});
  },
  restarts: async ({ cluster }) => {
    for (const host of cluster.hosts) {
      host.signal('SIGTERM');
      await delay(700);
    }
  },
  resign: async ({ cluster }) => (await cluster.leader())?.ask('resign'),
  'full partition': async (context, ms) => {
    const side = await pickHosts(context, context.random.pick([1, 2]));
    await cut(context, side, others(context, side), 'both', ms);
  },
  'one-way partition': async (context, ms) => {
    const side = await pickHosts(context, 1);
    await cut(context, side, others(context, side), context.random.pick(['to', 'from']), ms);
  },
  'partial partition': async (context, ms) => {
    const side = await pickHosts(context, 1);
    const [first, second] = others(context, side);
    await cut(
      context,
      side,
      [first, second].filter((host) => host !== undefined),
      'both',
      ms,
    );
  },
  'slow links': async (context, ms) => {
    const delayMs = Math.round(context.random.between(5, 60));
    const jitterMs = Math.round(delayMs * context.random.next());
    await degradeLinks(
      context,
      await pickHosts(context, context.random.pick([1, 3, 5])),
      { delayMs, jitterMs },
      ms,
    );
  },
  'lossy links': async (context, ms) => {
    const lossPercent = Math.round(context.random.between(1, 25));
    const duplicatePercent = Math.round(context.random.between(0, 20));
    await degradeLinks(
      context,
      await pickHosts(context, context.random.pick([1, 3, 5])),
      { lossPercent, duplicatePercent },
      ms,
    );
  },
  'full disk': (context, ms) =>
    withDiskFault(context, async (host) => {
      await host.disk.fill();
      await delay(ms);
      await host.disk.empty();
    }),
  'read-only disk': (context, ms) =>
    withDiskFault(context, async (host) => {
      await host.disk.turnReadOnly();
      await delay(ms);
    }),
  'dead disk': (context, ms) =>
    withDiskFault(context, async (host) => {
      await host.disk.losePower();
      await delay(ms);
    }),
  'failing syncs': (context, ms) =>
    withDiskFault(context, async (host) => {
      await host.ask('failSyncs', true);
      await delay(ms);
      await host.ask('failSyncs', false).catch(() => {});
    }),
  'power cut': async (context) => powerCut(await pickHosts(context, context.random.pick([1, 2]))),
  'power cut of all': ({ cluster }) => powerCut(cluster.hosts),
  'lost disk': async (context) => (await pickReplaceable(context))?.wipeDisk(context.random.chance(0.5)),
  'lost disk, with the runbook': async (context) => {
    const host = await pickReplaceable(context);
    if (host === null) return;
    host.hasOperator = true;
    await host.wipeDisk(context.random.chance(0.5));
  },
  'removed member': async (context) => {
    const leader = await context.cluster.leader();
    const host = await pickReplaceable(context);
    if (host === null || leader === null) return;
    host.isReplaced = true;
    host.hasOperator = true;
    await leader.ask('remove', host.ip);
  },
  'clock step': async (context, ms) => {
    const hosts = await pickHosts(context, context.random.pick([1, 2]));
    const sign = context.random.pick([-1, 1]);
    await Promise.all(hosts.map((host) => host.setClock(sign * Math.round(context.random.skewed(1, 3_600)))));
    await delay(ms);
    await Promise.all(hosts.map((host) => host.setClock(0)));
  },
  'blocked event loop': async (context, ms) => {
    const [host] = await pickHosts(context, 1);
    await host?.ask('block', ms, 2 * ms);
  },
  'memory pressure': async (context, ms) => {
    const [host] = await pickHosts(context, 1);
    await host?.ask('allocate', ms, 2 * ms);
  },
};

/** Picks `count` hosts at random. Half of the time, the leader is picked first. */
async function pickHosts({ cluster, random }: FaultContext, count: number): Promise<Host[]> {
  const leader = await cluster.leader();
  const hosts = cluster.hosts
    .map((host) => ({ host, rank: host === leader && random.chance(0.5) ? -1 : random.next() }))
    .sort((one, other) => one.rank - other.rank);
  return hosts.slice(0, count).map(({ host }) => host);
}

/**
 * Picks a host that can stop being a voter without endangering the quorum. Returns null if a host that was
 * wiped or removed earlier is not yet a voter again.
 */
async function pickReplaceable(context: FaultContext): Promise<Host | null> {
  const [host = null] = await pickHosts(context, 1);
  return context.cluster.hosts.some(({ isReplaced }) => isReplaced) ? null : host;
}

function others({ cluster }: FaultContext, hosts: readonly Host[]): Host[] {
  return cluster.hosts.filter((host) => !hosts.includes(host));
}

async function killFor(hosts: readonly Host[], ms: number): Promise<void> {
  await Promise.all(hosts.map((host) => host.keepDown(() => delay(ms))));
}

async function pauseFor(hosts: readonly Host[], ms: number): Promise<void> {
  for (const host of hosts) host.signal('SIGSTOP');
  await delay(ms);
  for (const host of hosts) host.signal('SIGCONT');
}

/**
 * Partitions `side` from `others` for `ms`.
 *
 * @param direction whether to drop the packets that `side` sends, the packets that it receives, or both
 */
async function cut(
  { network }: FaultContext,
  side: readonly Host[],
  others: readonly Host[],
  direction: 'to' | 'from' | 'both',
  ms: number,
): Promise<void> {
  for (const one of side) {
    for (const other of others) {
      if (direction !== 'from') await network.cut(one.number, other.number);
      if (direction !== 'to') await network.cut(other.number, one.number);
    }
  }
  await delay(ms);
  for (const host of [...side, ...others]) await network.heal(host.number);
}

/** Drops everything that `host` sends. */
async function dropOutgoing(context: FaultContext, host: Host): Promise<void> {
  await Promise.all(others(context, [host]).map((other) => context.network.cut(host.number, other.number)));
}

async function degradeLinks(
  { network }: FaultContext,
  hosts: readonly Host[],
  conditions: Parameters<Network['shape']>[1],
  ms: number,
): Promise<void> {
  await Promise.all(hosts.map((host) => network.shape(host.number, conditions)));
  await delay(ms);
  await Promise.all(hosts.map((host) => network.shape(host.number, {})));
}

/**
 * Injects a disk fault, which may crash the process, then repairs the disk if necessary and restarts the
 * process.
 */
async function withDiskFault(context: FaultContext, inject: (host: Host) => Promise<void>): Promise<void> {
  const [host] = await pickHosts(context, 1);
  await host?.expectingExit(() => inject(host));
  if (host?.disk.isHealthy === false) await host.keepDown(() => host.disk.repair());
}

/** Cuts the power to the given hosts at the same moment. Data that was not synced is lost. */
async function powerCut(hosts: readonly Host[]): Promise<void> {
  await Promise.all(
    hosts.map((host) =>
      host.keepDown(async () => {
        await host.disk.losePower();
        await host.disk.repair();
      }),
    ),
  );
}
