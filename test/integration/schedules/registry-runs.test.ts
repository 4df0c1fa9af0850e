import { describe, expect, test } from 'vitest';
import { RaftNode } from '../../../src/node/node.ts';
import { LeaderWait } from '../../../src/node/registry/leader-wait.ts';
import { WaitingNode } from '../../../src/node/waiting-node.ts';
import { LeasedRuns } from '../../../src/runtime/jobs/leased-runs.ts';
import { KeptResults } from '../../../src/runtime/store/kept-results.ts';
import { KeptResult } from '../../../src/schedule/running/kept-result.ts';
import { RunLease } from '../../../src/schedule/running/run-lease.ts';
import { TakeoverWait } from '../../../src/schedule/running/takeover-wait.ts';
import { seedCount } from '../../support/brief.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { RegistryOperations } from '../../support/schedules/operations.ts';
import { AimedOutages } from '../../support/schedules/outages.ts';
import { CLUSTERS, RegistryRuns } from '../../support/schedules/registry-runs.ts';
import { planted, wrong } from '../../verification/seeded-bugs/wrong.ts';

forbidUnhandledRejections();

const SEEDS = Array.from(
  { length: Number(process.env['SCHEDULE_SEEDS'] ?? seedCount(30)) },
  (_, at) => 1 + at,
);

describe.each(CLUSTERS)('in the registry of the cluster "%s",', (cluster) => {
  test.each(SEEDS)('no deploy or restart repeats a run, and stop() always ends (seed %d)', (seed) =>
    new RegistryRuns(cluster, seed).check(),
  );
});

test.each(SEEDS)('with a run lease in the registry, every dropped run is reported (seed %d)', (seed) =>
  new RegistryOperations(seed).check(new AimedOutages(seed, { hasOneWay: true })),
);

test.each([
  ['the core stops before the run ends', /a deploy aborted/, wrong(WaitingNode, 'wait', async () => {})],
  ['a new leader ignores the run lease', /overlaps|repeat|reported/, wrong(TakeoverWait, 'check', () => 0)],
  ['a waiting node passes the gate', /gate ignores/, wrong(WaitingNode, 'wrap', (_, receive) => receive)],
  ['a waiting node emits events', /emits events/, wrong(WaitingNode, 'isWaiting', () => false)],
  [
    'a stopping node acts as the leader',
    /acts as the leader/,
    wrong(RaftNode, 'isLeader', (right) => right() || true),
  ],
  ['a crash waits for the run', /waits after a crash/, wrong(LeasedRuns, 'onCrash', () => {})],
  ['a result is never stored', /is stuck/, wrong(LeasedRuns, 'hold', (right) => right() && (() => {}))],
  ['a result is not kept', /a restart (repeated|lost)/, wrong(KeptResults, 'keep', () => {})],
  ['a kept result is not stored', /a restart (repeated|lost)/, wrong(KeptResult, 'isPending', () => false)],
  [
    "a run's calls do not wait for a leader",
    /a deploy failed.*leader/,
    wrong(LeaderWait, 'call', (_, _run, _kind, send) => send()),
  ],
  ['a holder does not renew', /a deploy aborted/, wrong(RunLease, 'needsRenewal', () => false)],
])('RegistryRuns detects this seeded bug: %s', async (_, violation, plant) => {
  const findFailure = async () => {
    let failure = '';
    for (let seed = 1; seed <= 40 && !violation.test(failure); seed++)
      failure = await new RegistryRuns('three', seed).check().then(
        () => '',
        ({ message }) => message.split('\n')[0],
      );
    return failure;
  };
  expect(await planted([plant], findFailure)).toMatch(violation);
});
