/** The chaos driver: builds the network, injects seeded faults, and records the results. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { SimRandom } from '../../../src/testing/sim/random.js';
import { endWithParent } from '../../support/parent.js';
import { Worker } from '../../support/worker.js';
import { ChaosCluster } from './cluster.js';
import { CommandError, run } from './commands.js';
import { FAULTS, type Storm } from './faults.js';
import type { EnemyCalls } from './forger.js';
import { Host } from './host.js';
import { Ledger, type Written } from './ledger.js';
import { Network } from './network.js';
import { type EnemySettings, LEADER_TIMEOUT_MS, type TransportName } from './settings.js';

const SIZE = 5;
const SECRET = 'the secret of all members';
/** When the faults of a round begin, and how long they last, in ms. */
const BEGIN_MS = 1_500;
const [SHORT_MS, LONG_MS] = [200, 3_500];

/** The maximum delay of a healthy link. A round trip crosses four, for a tenth of the election timeout. */
const WIRE_MS = LEADER_TIMEOUT_MS / 40;

/** The first argument, as JSON. */
export interface StormSettings {
  readonly seed: number;
  readonly ms: number;
  readonly transport: TransportName;
  readonly checksTokens: boolean;
  /** The names of the faults. */
  readonly faults: readonly string[];
  /** Where to write the report and the journals. */
  readonly records: string;
  readonly member: string;
  readonly enemy: string;
  readonly fakeClock: string;
}

/** One round: its faults, and how long it took to recover from them. */
export interface Round {
  readonly faults: readonly string[];
  /** The time to agree on a leader once all faults have ended and all processes are running. */
  readonly recoveryMs: number;
}

/** The driver's records, which complement the nodes' journals. */
export interface StormReport {
  readonly rounds: readonly Round[];
  readonly taken: readonly Written[];
  readonly refused: number;
  /** Faults that could not be injected or undone, for example because two hit the same disk. */
  readonly undone: readonly string[];
  /** Events that should not have happened. */
  readonly accidents: readonly string[];
}

const settings: StormSettings = JSON.parse(process.argv[2] ?? '');
endWithParent();
const directory = join(settings.records, 'site');
mkdirSync(directory);
await run('mount', '-t', 'tmpfs', 'none', directory);
const ledger = new Ledger(settings.checksTokens);
const rounds: Round[] = [];
const accidents: string[] = [];
const undone: string[] = [];
const enemies: Worker<EnemyCalls>[] = [];
const end = performance.now() + settings.ms;
try {
  const storm = await begin();
  await recovered(storm, []);
  while (performance.now() < end) await round(storm);
  for (const enemy of enemies)
    if ((await enemy.ask('refusals')) === 0) accidents.push('an unauthenticated client saw no rejections');
} catch (error) {
  accidents.push(String(error));
}
const report: StormReport = { rounds, taken: ledger.taken, refused: ledger.refused, undone, accidents };
writeFileSync(join(settings.records, 'report.json'), JSON.stringify(report));
process.exit();

async function begin(): Promise<Storm> {
  const network = new Network(directory, SIZE + 1);
  await network.build();
  const socket = join(directory, 'ledger');
  await ledger.serve(socket);
  const members = network.hosts.slice(0, SIZE);
  const { transport, records, member: program, fakeClock } = settings;
  const shared = { transport, secret: SECRET, ledger: socket };
  const site = { network, directory, records, program, fakeClock, settings: shared, members };
  const hosts = members.map((number) => new Host(number, site));
  await Promise.all(hosts.map((host) => host.begin()));
  enemies.push(...letLoose(network, members));
  return { network, cluster: new ChaosCluster(hosts), random: new SimRandom(settings.seed, 'storm') };
}

/** Starts two unauthenticated clients on a non-member host: one with a wrong secret, one with none. */
function letLoose(network: Network, members: readonly number[]): Worker<EnemyCalls>[] {
  const [enter, ...inside] = network.inside(SIZE + 1);
  return ['a secret that is not theirs', null].map((secret) => {
    const own: EnemySettings = { transport: settings.transport, members, secret };
    return new Worker(settings.enemy, [JSON.stringify(own)], [...inside, process.execPath], {
      execPath: enter,
    });
  });
}

async function round(storm: Storm): Promise<void> {
  const { random, network } = storm;
  const delayMs = random.pick([0, Math.round(random.between(1, WIRE_MS))]);
  await Promise.all(network.hosts.map((host) => network.shape(host, { delayMs })));
  const names = settings.faults as [string, ...string[]];
  const faults = Array.from({ length: random.pick([1, 1, 2, 3]) }, () => random.pick(names));
  await Promise.all(
    faults.map(async (name) => {
      const [waitMs, lastsMs] = [random.between(0, BEGIN_MS), random.skewed(SHORT_MS, LONG_MS)];
      await delay(waitMs);
      // Some faults need a leader or a running process, and there may be none.
      await FAULTS[name]?.(storm, lastsMs).catch((error: unknown) => {
        if (error instanceof CommandError) undone.push(`${name}: ${error.message.trim()}`);
      });
    }),
  );
  await recovered(storm, faults);
}

async function recovered(storm: Storm, faults: readonly string[]): Promise<void> {
  try {
    await recover(storm, faults);
  } catch (error) {
    const states = storm.cluster.hosts.map((host) => host.ask('state').catch(String));
    throw new Error(`after ${faults.join(', ')}: ${error} ${JSON.stringify(await Promise.all(states))}`);
  }
}

async function recover({ cluster }: Storm, faults: readonly string[]): Promise<void> {
  await cluster.run();
  const since = performance.now();
  await cluster.agree();
  const recoveryMs = Math.round(performance.now() - since);
  for (const host of cluster.hosts.filter(({ isReplaced }) => isReplaced)) await cluster.restore(host);
  await cluster.publish();
  rounds.push({ faults, recoveryMs });
  for (const host of cluster.hosts) accidents.push(...host.accidents.splice(0));
}
