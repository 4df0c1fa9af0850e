// The simulations of `npm run explore`. This file is the entry point of its workers.
import { formatReport, simulate } from 'raftbeat/testing';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { groupCluster, nodeCluster, type PeerCluster } from '../../support/jobs/clusters.ts';
import { runChaos } from '../../support/replicas/chaos.ts';
import { Cancels } from '../../support/schedules/cancels.ts';
import { FaultyRun } from '../../support/schedules/faulty-run.ts';
import { LongRuns } from '../../support/schedules/long-runs.ts';
import { DefaultOperations, Operations, RegistryOperations } from '../../support/schedules/operations.ts';
import { AimedOutages } from '../../support/schedules/outages.ts';
import { CLUSTERS, RegistryRuns } from '../../support/schedules/registry-runs.ts';
import { KINDS, type Kind } from '../../support/schedules/service.ts';
import { RecurringFaults } from '../../support/virtual/recurring-faults.ts';
import { optionsOf, sharesOf } from '../simulation/arguments.ts';
import { IdleMix } from '../simulation/idle-mix.ts';
import { JobSimulation } from '../simulation/job-simulation.ts';
import { ListChanges } from '../simulation/list-changes.ts';
import { type Simulations, serve } from './serve.ts';

serve({
  nodes: (seed) => checkSimulator(seed, '--elections', ...nodeFlags(seed)),
  groups: (seed) => checkSimulator(seed, `--groups=${1 + (seed % 6)}`),
  registry: (seed) => checkSimulator(seed, '--registry', ...nodeFlags(seed)),
  replicas: runChaos,
  'jobs/nodes': (seed) => checkJobs(nodeCluster(3), seed),
  'jobs/groups': (seed) => checkJobs(groupCluster(3), seed),
  'idle/nodes': (seed) => new IdleMix('nodes', seed).check(),
  'idle/replicas': (seed) => new IdleMix('replicas', seed).check(),
  'faulty-run': (seed) => new FaultyRun(seed).check(),
  ...onEachKind('operations', Operations),
  ...onEachKind('defaults', DefaultOperations),
  ...onEachKind('long-runs', LongRuns),
  ...onEachKind('cancels', Cancels),
  'operations/registry': (seed) =>
    new RegistryOperations(seed).check(new AimedOutages(seed, { hasOneWay: true })),
  ...Object.fromEntries(
    CLUSTERS.map((cluster) => [
      `registry-runs/${cluster}`,
      (seed: number) => new RegistryRuns(cluster, seed).check(),
    ]),
  ),
  lists: (seed) => new ListChanges(seed, { groups: seed % 3 }).check(),
  'recurring-faults': (seed) => new RecurringFaults(seed).check(),
});

function onEachKind(
  name: string,
  Story: new (kind: Kind, seed: number) => Operations | LongRuns | Cancels,
): Simulations {
  return Object.fromEntries(
    KINDS.flatMap((kind) => [
      [`${name}/${kind}`, (seed: number) => new Story(kind, seed).check()],
      [`${name}/${kind}/aimed`, (seed: number) => new Story(kind, seed).check(new AimedOutages(seed))],
      [
        `${name}/${kind}/one-way`,
        (seed: number) => new Story(kind, seed).check(new AimedOutages(seed, { hasOneWay: true })),
      ],
    ]),
  );
}

function nodeFlags(seed: number): readonly string[] {
  const random = new SimRandom(seed, 'flags');
  return ['--release', '--broadcasts'].filter(() => random.chance(0.2));
}

/** Runs one seed as `npm run sim` does with these flags. */
async function checkSimulator(seed: number, ...flags: readonly string[]): Promise<void> {
  const peers = new SimRandom(seed, 'peers').pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 7]);
  const args = [`--seed=${seed}`, `--peers=${peers}`, ...flags];
  const report = await simulate(optionsOf(seed, sharesOf(args)[0]!));
  if (report.violations.length > 0)
    throw new Error(`${formatReport(report)}\nTo minimize the faults: npm run sim -- ${args.join(' ')}`);
}

async function checkJobs(cluster: PeerCluster, seed: number): Promise<void> {
  const { violations } = await new JobSimulation(cluster, seed).run();
  if (violations.length > 0) throw new Error(violations.join('\n'));
}
