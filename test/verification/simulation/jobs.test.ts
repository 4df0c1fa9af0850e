import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { describe, expect, test } from 'vitest';
import { FailurePolicy } from '../../../src/runtime/jobs/failure-policy.ts';
import { JobRunner } from '../../../src/runtime/jobs/job-runner.ts';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.ts';
import { seedCount } from '../../support/brief.ts';
import { groupCluster, nodeCluster, PEER_CLUSTERS } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { type Plant, planted, wrong } from '../seeded-bugs/wrong.ts';
import { JobSimulation } from './job-simulation.ts';

forbidUnhandledRejections();

/** Set JOB_SEEDS for a longer run. */
const SEEDS = Array.from({ length: Number(process.env['JOB_SEEDS'] ?? 25) }, (_, index) => index + 1);

const insideJob = new AsyncLocalStorage<true>();
const onJobEnd = new WeakMap<RunningJobs, (isDrained: boolean) => void>();

const BUGS: readonly (readonly [bug: string, violation: RegExp, plants: readonly Plant[]])[] = [
  [
    'a handover waits only for the first of several jobs',
    /^overlap/,
    [
      wrong(RunningJobs, 'run', function (right, work) {
        return right(work).finally(() => onJobEnd.get(this)?.(true));
      }),
      wrong(RunningJobs, 'drain', function (right, timeoutMs) {
        return Promise.race([
          right(timeoutMs),
          new Promise<boolean>((resolve) => onJobEnd.set(this, resolve)),
        ]);
      }),
    ],
  ],
  [
    'an event listener inherits the async context of the job that triggered it',
    /^overlap/,
    [
      wrong(RunningJobs, 'run', (right, work) => right(() => insideJob.run(true, work))),
      // Break this method only inside jobs, because Node's own queueMicrotask depends on it.
      wrong(AsyncResource, 'runInAsyncScope', (right, work, self, ...args) =>
        insideJob.getStore() ? work.apply(self, args) : right(work, self, ...args),
      ),
    ],
  ],
  [
    'no job starts if the node is reelected during a handover',
    /^idle/,
    [
      wrong(JobRunner, 'onLeader', function (right, leader) {
        if (!this.isHandingOver) right(leader);
      }),
    ],
  ],
  [
    'a node does not tell its leader about a hung job',
    /^successor/,
    [wrong(FailurePolicy, 'shouldAvoidLeadership', () => false)],
  ],
];

test('a handover for a failed job may skip a node that has had its turn, for one with a hung job', async () => {
  expect((await new JobSimulation(nodeCluster(3), 17_200_049).run()).violations).toEqual([]);
});

describe.each(PEER_CLUSTERS)('the job simulation on a %s', (_, create) => {
  const violationsOf = async (seed: number) => (await new JobSimulation(create(3), seed).run()).violations;

  test.each(SEEDS.slice(0, seedCount(SEEDS.length)))(
    'finds no overlapping or missing job runs (seed %i)',
    async (seed) => {
      expect(await violationsOf(seed)).toEqual([]);
    },
  );

  test.each(BUGS)('detects this seeded bug: %s', async (_, violation, plants) => {
    const firstViolation = async (): Promise<string> => {
      for (const seed of SEEDS) {
        const [found] = await violationsOf(seed);
        if (found !== undefined) return found;
      }
      return 'none';
    };
    expect(await planted(plants, firstViolation)).toMatch(violation);
    insideJob.disable();
  });
});

test('a restarted host draws a new process id, so its peers follow it', async () => {
  const { violations } = await new JobSimulation(groupCluster(3), 393_193_119).run();
  expect(violations).toEqual([]);
});
