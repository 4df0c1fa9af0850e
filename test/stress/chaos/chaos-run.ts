/** The chaos driver: builds the network, injects seeded faults, and records the results. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { endWithParent } from '../../support/parent.ts';
import { Worker } from '../../support/worker.ts';
import { ChaosCluster } from './cluster.ts';
import { CommandError, run } from './commands.ts';
import { FAULTS, type FaultContext } from './faults.ts';
import type { ForgerCalls } from './forger.ts';
import { Host } from './host.ts';
import { Ledger, type LedgerWrite } from './ledger.ts';
import { Network } from './network.ts';
import { type ForgerSettings, LEADER_TIMEOUT_MS, type TransportName } from './settings.ts';

const SIZE = 5;
const SECRET = 'the secret of all members';
/** The longest random delay before a fault starts, in ms. It staggers faults that are injected together. */
const MAX_START_DELAY_MS = 1_500;
/** The shortest and the longest duration of a fault, in ms. */
const [MIN_FAULT_MS, MAX_FAULT_MS] = [200, 3_500];

/**
 * The maximum delay of a healthy link between a host and the switch. A request and its reply each cross two
 * links, so a round trip takes at most a tenth of the election timeout.
 */
const MAX_LINK_DELAY_MS = LEADER_TIMEOUT_MS / 40;

/** The settings of this program, which are passed as JSON in its first argument. */
export interface DriverSettings {
  readonly seed: number;
  readonly ms: number;
  readonly transport: TransportName;
  readonly checksTokens: boolean;
  /** The names of the faults that may be injected. */
  readonly faults: readonly string[];
  /** Where to write the report and the journals. */
  readonly records: string;
  readonly member: string;
  readonly forger: string;
  readonly fakeClock: string;
}

/** One to three faults that were injected together, and how long the cluster took to recover from them. */
export interface Round {
  readonly faults: readonly string[];
  /** The time to agree on a leader once all faults have ended and all processes are running. */
  readonly recoveryMs: number;
}

/** What the process that injects the faults observed. The nodes log their own events in separate journals. */
export interface ChaosReport {
  readonly rounds: readonly Round[];
  readonly accepted: readonly LedgerWrite[];
  readonly rejected: number;
  /** Faults that could not be injected or undone, for example because two faults hit the same disk. */
  readonly failedFaults: readonly string[];
  /** Events that should not have happened. */
  readonly unexpectedEvents: readonly string[];
}

const settings: DriverSettings = JSON.parse(process.argv[2] ?? '');
endWithParent();
const directory = join(settings.records, 'site');
mkdirSync(directory);
// A disk fault can arrive while that disk is unmounted. It must then hit this tmpfs, not the machine's own file system.
await run('mount', '-t', 'tmpfs', 'none', directory);
const ledger = new Ledger(settings.checksTokens);
const rounds: Round[] = [];
const unexpectedEvents: string[] = [];
const failedFaults: string[] = [];
const forgers: Worker<ForgerCalls>[] = [];
const end = performance.now() + settings.ms;
try {
  const context = await start();
  await recoverOrThrow(context, []);
  while (performance.now() < end) await runRound(context);
  for (const forger of forgers)
    if ((await forger.ask('rejections')) === 0)
      unexpectedEvents.push('an unauthenticated client saw no rejections');
} catch (error) {
  unexpectedEvents.push(String(error));
}
const report: ChaosReport = {
  rounds,
  accepted: ledger.accepted,
  rejected: ledger.rejected,
  failedFaults,
  unexpectedEvents,
};
writeFileSync(join(settings.records, 'report.json'), JSON.stringify(report));
process.exit();

async function start(): Promise<FaultContext> {
  const network = new Network(directory, SIZE + 1);
  await network.build();
  const socket = join(directory, 'ledger');
  await ledger.serve(socket);
  const members = network.hosts.slice(0, SIZE);
  const { transport, records, member: program, fakeClock } = settings;
  const shared = { transport, secret: SECRET, ledger: socket };
  const hostSettings = { network, directory, records, program, fakeClock, settings: shared, members };
  const hosts = members.map((number) => new Host(number, hostSettings));
  await Promise.all(hosts.map((host) => host.start()));
  forgers.push(...startForgers(network, members));
  // The name of the random number stream is part of the seed. Changing the name would change the faults of
  // every run in `REGRESSIONS`.
  return { network, cluster: new ChaosCluster(hosts), random: new SimRandom(settings.seed, 'storm') };
}

/**
 * Starts two unauthenticated clients on a non-member host. One client has a wrong secret, and the other has
 * no secret.
 */
function startForgers(network: Network, members: readonly number[]): Worker<ForgerCalls>[] {
  const [enter, ...inside] = network.inside(SIZE + 1);
  return ['a secret that is not theirs', null].map((secret) => {
    const forgerSettings: ForgerSettings = { transport: settings.transport, members, secret };
    return new Worker(settings.forger, [JSON.stringify(forgerSettings)], [...inside, process.execPath], {
      execPath: enter,
    });
  });
}

async function runRound(context: FaultContext): Promise<void> {
  const { random, network } = context;
  const delayMs = random.pick([0, Math.round(random.between(1, MAX_LINK_DELAY_MS))]);
  await Promise.all(network.hosts.map((host) => network.shape(host, { delayMs })));
  const names = settings.faults as [string, ...string[]];
  const faults = Array.from({ length: random.pick([1, 1, 2, 3]) }, () => random.pick(names));
  await Promise.all(
    faults.map(async (name) => {
      const [waitMs, durationMs] = [
        random.between(0, MAX_START_DELAY_MS),
        random.skewed(MIN_FAULT_MS, MAX_FAULT_MS),
      ];
      await delay(waitMs);
      // Only failed commands are recorded. Other errors are expected. For example, a fault may target the
      // leader when there is no leader, or target a process that is down.
      await FAULTS[name]?.(context, durationMs).catch((error: unknown) => {
        if (error instanceof CommandError) failedFaults.push(`${name}: ${error.message.trim()}`);
      });
    }),
  );
  await recoverOrThrow(context, faults);
}

async function recoverOrThrow(context: FaultContext, faults: readonly string[]): Promise<void> {
  try {
    await recover(context, faults);
  } catch (error) {
    const states = context.cluster.hosts.map((host) => host.ask('state').catch(String));
    throw new Error(`after ${faults.join(', ')}: ${error} ${JSON.stringify(await Promise.all(states))}`);
  }
}

async function recover({ cluster }: FaultContext, faults: readonly string[]): Promise<void> {
  await cluster.waitUntilRunning();
  const since = performance.now();
  await cluster.waitForAgreement();
  const recoveryMs = Math.round(performance.now() - since);
  for (const host of cluster.hosts.filter(({ isReplaced }) => isReplaced)) await cluster.restore(host);
  await cluster.publish();
  rounds.push({ faults, recoveryMs });
  for (const host of cluster.hosts) unexpectedEvents.push(...host.unexpectedExits.splice(0));
}
