import { setTimeout as delay } from 'node:timers/promises';
import type { SimRandom } from '../../../src/testing/sim/random.js';
import type { ChaosCluster } from './cluster.js';
import type { Host } from './host.js';
import type { Network } from './network.js';
import { LEADER_TIMEOUT_MS } from './settings.js';

/** The cluster and the random numbers that faults use. */
export interface Storm {
  readonly cluster: ChaosCluster;
  readonly network: Network;
  readonly random: SimRandom;
}

/** Injects a fault for about `ms`, then undoes it. */
type Fault = (storm: Storm, ms: number) => Promise<unknown>;

export const FAULTS: Readonly<Record<string, Fault>> = {
  SIGKILL: async (storm, ms) => killed(await victims(storm, 1), ms),
  'SIGKILL of most': async (storm, ms) => killed(await victims(storm, 3), ms / 4),
  'SIGKILL of all': async ({ cluster }, ms) => killed(cluster.hosts, ms / 8),
  SIGSTOP: async (storm, ms) => stopped(await victims(storm, 1), ms),
  'SIGSTOP of two': async (storm, ms) => stopped(await victims(storm, 2), ms / 2),
  'SIGSTOP, then cut off': async (storm, ms) => {
    const leader = await storm.cluster.leader();
    if (leader === null) return;
    // With this delay some replies are always in flight. They arrive during the pause and are processed late.
    await storm.network.shape(leader.number, { delayMs: LEADER_TIMEOUT_MS / 16 });
    await delay(LEADER_TIMEOUT_MS / 4);
    const begun = performance.now();
    leader.signal('SIGSTOP');
    await silenced(storm, leader);
    await delay(storm.random.between(0.3, 0.45) * LEADER_TIMEOUT_MS - (performance.now() - begun));
    leader.signal('SIGCONT');
    await delay(ms);
    for (const host of others(storm, [leader])) await storm.network.uncut(host.number);
    await storm.network.shape(leader.number, {});
  },
  restarts: async ({ cluster }) => {
    for (const host of cluster.hosts) {
      host.signal('SIGTERM');
      await delay(700);
    }
  },
  resign: async ({ cluster }) => (await cluster.leader())?.ask('resign'),
  'cut in two': async (storm, ms) => {
    const side = await victims(storm, storm.random.pick([1, 2]));
    await cut(storm, side, others(storm, side), 'both', ms);
  },
  'cut one way': async (storm, ms) => {
    const side = await victims(storm, 1);
    await cut(storm, side, others(storm, side), storm.random.pick(['to', 'from']), ms);
  },
  'cut in part': async (storm, ms) => {
    const side = await victims(storm, 1);
    const [first, second] = others(storm, side);
    await cut(
      storm,
      side,
      [first, second].filter((host) => host !== undefined),
      'both',
      ms,
    );
  },
  'slow wires': async (storm, ms) => {
    const delayMs = Math.round(storm.random.between(5, 60));
    const jitterMs = Math.round(delayMs * storm.random.next());
    await shaped(storm, await victims(storm, storm.random.pick([1, 3, 5])), { delayMs, jitterMs }, ms);
  },
  'bad wires': async (storm, ms) => {
    const lossPercent = Math.round(storm.random.between(1, 25));
    const duplicatePercent = Math.round(storm.random.between(0, 20));
    await shaped(
      storm,
      await victims(storm, storm.random.pick([1, 3, 5])),
      { lossPercent, duplicatePercent },
      ms,
    );
  },
  'full disk': (storm, ms) =>
    onDisk(storm, async (host) => {
      await host.disk.fill();
      await delay(ms);
      await host.disk.empty();
    }),
  'read-only disk': (storm, ms) =>
    onDisk(storm, async (host) => {
      await host.disk.turnReadOnly();
      await delay(ms);
    }),
  'dead disk': (storm, ms) =>
    onDisk(storm, async (host) => {
      await host.disk.losePower();
      await delay(ms);
    }),
  'failing syncs': (storm, ms) =>
    onDisk(storm, async (host) => {
      await host.ask('failSyncs', true);
      await delay(ms);
      await host.ask('failSyncs', false).catch(() => {});
    }),
  'power cut': async (storm) => powerCut(await victims(storm, storm.random.pick([1, 2]))),
  'power cut of all': ({ cluster }) => powerCut(cluster.hosts),
  'lost disk': async (storm) => (await replaceable(storm))?.lose(storm.random.chance(0.5)),
  'lost disk, with the runbook': async (storm) => {
    const host = await replaceable(storm);
    if (host === null) return;
    host.hasOperator = true;
    await host.lose(storm.random.chance(0.5));
  },
  'removed member': async (storm) => {
    const leader = await storm.cluster.leader();
    const host = await replaceable(storm);
    if (host === null || leader === null) return;
    host.isReplaced = true;
    host.hasOperator = true;
    await leader.ask('remove', host.ip);
  },
  'clock step': async (storm, ms) => {
    const hosts = await victims(storm, storm.random.pick([1, 2]));
    const sign = storm.random.pick([-1, 1]);
    await Promise.all(hosts.map((host) => host.setClock(sign * Math.round(storm.random.skewed(1, 3_600)))));
    await delay(ms);
    await Promise.all(hosts.map((host) => host.setClock(0)));
  },
  'blocked event loop': async (storm, ms) => {
    const [host] = await victims(storm, 1);
    await host?.ask('block', ms, 2 * ms);
  },
  'memory pressure': async (storm, ms) => {
    const [host] = await victims(storm, 1);
    await host?.ask('press', ms, 2 * ms);
  },
};

/** Draws `count` hosts. In half of the cases the leader is one of them. */
async function victims({ cluster, random }: Storm, count: number): Promise<Host[]> {
  const leader = await cluster.leader();
  const hosts = cluster.hosts
    .map((host) => ({ host, lot: host === leader && random.chance(0.5) ? -1 : random.next() }))
    .sort((one, other) => one.lot - other.lot);
  return hosts.slice(0, count).map(({ host }) => host);
}

/** Picks a host that can lose its vote without costing the quorum (see "Empty store" in the specification). */
async function replaceable(storm: Storm): Promise<Host | null> {
  const [host = null] = await victims(storm, 1);
  return storm.cluster.hosts.some(({ isReplaced }) => isReplaced) ? null : host;
}

function others({ cluster }: Storm, hosts: readonly Host[]): Host[] {
  return cluster.hosts.filter((host) => !hosts.includes(host));
}

async function killed(hosts: readonly Host[], ms: number): Promise<void> {
  await Promise.all(hosts.map((host) => host.down(() => delay(ms))));
}

async function stopped(hosts: readonly Host[], ms: number): Promise<void> {
  for (const host of hosts) host.signal('SIGSTOP');
  await delay(ms);
  for (const host of hosts) host.signal('SIGCONT');
}

/** @param ways whether to drop what `side` sends to the others, what it receives from them, or both */
async function cut(
  { network }: Storm,
  side: readonly Host[],
  others: readonly Host[],
  ways: 'to' | 'from' | 'both',
  ms: number,
): Promise<void> {
  for (const one of side) {
    for (const other of others) {
      if (ways !== 'from') await network.cut(one.number, other.number);
      if (ways !== 'to') await network.cut(other.number, one.number);
    }
  }
  await delay(ms);
  for (const host of [...side, ...others]) await network.uncut(host.number);
}

/** Drops everything that `host` sends. */
async function silenced(storm: Storm, host: Host): Promise<void> {
  await Promise.all(others(storm, [host]).map((other) => storm.network.cut(host.number, other.number)));
}

async function shaped(
  { network }: Storm,
  hosts: readonly Host[],
  wire: Parameters<Network['shape']>[1],
  ms: number,
): Promise<void> {
  await Promise.all(hosts.map((host) => network.shape(host.number, wire)));
  await delay(ms);
  await Promise.all(hosts.map((host) => network.shape(host.number, {})));
}

/** Injects a disk fault, which may crash the process, then repairs the disk and restarts it. */
async function onDisk(storm: Storm, harm: (host: Host) => Promise<void>): Promise<void> {
  const [host] = await victims(storm, 1);
  await host?.troubled(() => harm(host));
  if (host?.disk.isSound === false) await host.down(() => host.disk.repair());
}

/** Cuts the power of all hosts at the same moment. Data that was not synced is lost. */
async function powerCut(hosts: readonly Host[]): Promise<void> {
  await Promise.all(
    hosts.map((host) =>
      host.down(async () => {
        await host.disk.losePower();
        await host.disk.repair();
      }),
    ),
  );
}
