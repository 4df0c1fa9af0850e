import { describe, expect, test } from 'vitest';
import { TurnTaking } from '../../../src/replicas/turn-taking.ts';
import { CoreElection } from '../../../src/runtime/core-election.ts';
import { IdlePolicy } from '../../../src/runtime/jobs/idle-policy.ts';
import { seedCount } from '../../support/brief.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { type Plant, planted, wrong } from '../seeded-bugs/wrong.ts';
import { IdleMix } from './idle-mix.ts';

forbidUnhandledRejections();

type Kind = 'nodes' | 'replicas';

/** Returns the failure of the first seed that has one, or null. */
async function firstFailure(kind: Kind, seeds: number): Promise<string | null> {
  for (let seed = 1; seed <= seeds; seed++) {
    try {
      await new IdleMix(kind, seed).check();
    } catch (error) {
      return `${(error as Error).message} (seed ${seed})`;
    }
  }
  return null;
}

const neverYields = wrong(IdlePolicy, 'tryYield', () => undefined);

const BUGS: readonly (readonly [kind: Kind, bug: string, failure: RegExp, plant: Plant])[] = [
  ['nodes', 'an idle leader stays', /^starved/, neverYields],
  ['replicas', 'an idle leader stays', /^starved/, neverYields],
  [
    'nodes',
    'an idle leader yields to any peer, even one without jobs',
    /^restless/,
    wrong(CoreElection, 'successorWithJobs', function (_, isCandidate) {
      return this.liveSuccessors(isCandidate).find((ip) => this.peerLacksJobs(ip));
    }),
  ],
  [
    'replicas',
    'a replica without jobs asks an idle leader for its turn',
    /^restless/,
    wrong(TurnTaking, 'shouldRequest', (right, entry) => right(entry) || entry.hasJobs === false),
  ],
  [
    'replicas',
    'a replica whose job has failed does not ask an idle leader for its turn',
    /^starved/,
    wrong(TurnTaking, 'shouldRequest', function (right, entry) {
      return right(entry) && this.deferralMs === 0;
    }),
  ],
  [
    'replicas',
    'a replica without jobs never replaces a lease',
    /^leaderless/,
    wrong(TurnTaking, 'idleWaitMs', (right, entry) => (right(entry) > 0 ? Infinity : 0)),
  ],
];

describe('a mix of instances with and without jobs', () => {
  test.each<Kind>(['nodes', 'replicas'])('of %s comes to rest where jobs can run', async (kind) => {
    expect(await firstFailure(kind, seedCount(100))).toBeNull();
  });

  test('of replicas needs no leader if each one stands by or has priority 0', async () => {
    await expect(new IdleMix('replicas', 1_443_026_507).check()).resolves.toBeUndefined();
  });

  test.each(BUGS)('of %s shows the bug that %s', async (kind, _, failure, plant) => {
    expect(await planted([plant], () => firstFailure(kind, 100))).toMatch(failure);
  });
});
