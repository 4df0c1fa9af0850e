import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { formatReport, type SimOptions, simulate } from 'raftbeat/testing';
import { afterAll, describe, expect, test } from 'vitest';
import { IS_BRIEF, seedCount } from '../../support/brief.js';
import { Previous, releasesSince } from '../../support/previous-release.js';
import { SMALL_MEMBERSHIP } from '../../verification/model/membership/bounds.js';
import { exploreMembership } from '../../verification/model/membership/space.js';
import { inTurn } from './in-turn.js';
import { nextVersion, type Rejections } from './next.js';

const previous = new Previous();
const old = await previous.import<typeof import('raftbeat')>('.');
const oldHosts = await previous.import<typeof import('raftbeat/host')>('./host');
afterAll(() => previous[Symbol.dispose]());

/**
 * The checks that may fail in a mixed cluster. Released versions can leave a cluster without a
 * leader, for example by promoting a learner, and do not always emit `leaderLost`.
 */
const RELEASED_FAULTS = ['L1', 'L3', 'HEALTH', 'EVENTS'] as const;
/**
 * The checks that may fail with the previous version. `JOB` is included because that version can start job
 * steps without holding the lease. Upgraded nodes do not have this bug.
 */
const allowed = ['JOB', ...RELEASED_FAULTS] as const;

/** Simulates every kind of fault and expects no violations. */
async function expectNoViolations(seeds: number, options: Omit<SimOptions, 'seed'>): Promise<void> {
  let elections = 0;
  for (let seed = 1; seed <= seedCount(seeds); seed++) {
    const report = await simulate({ seed, ...options });
    const violations = report.violations.filter(({ check }) => !options.allowed?.includes(check));
    expect(violations, formatReport(report)).toEqual([]);
    elections += report.elections;
  }
  expect(elections).toBeGreaterThan(0);
}

describe('under simulated faults, every invariant holds', () => {
  test('when a cluster mixes nodes of the previous and current versions', async () => {
    expect(old.RaftNode).not.toBe(RaftNode);
    const nodes = inTurn(old.RaftNode, RaftNode);
    await expectNoViolations(3, { nodes, allowed });
    await expectNoViolations(2, { nodes, allowed, registry: true });
  });

  test('when a cluster mixes `RaftHost` instances of the previous and current versions', async () => {
    await expectNoViolations(2, { hosts: inTurn(oldHosts.RaftHost, RaftHost), allowed, groups: 3 });
  });

  test.each(releasesSince('0.3.0'))(
    'when a cluster mixes release %s and the current version',
    async (version) => {
      using release = new Previous(version);
      const nodes = inTurn((await release.import<typeof import('raftbeat')>('.')).RaftNode, RaftNode);
      const hosts = inTurn(
        (await release.import<typeof import('raftbeat/host')>('./host')).RaftHost,
        RaftHost,
      );
      await expectNoViolations(10, { nodes, allowed: RELEASED_FAULTS });
      await expectNoViolations(6, { nodes, allowed: RELEASED_FAULTS, registry: true });
      await expectNoViolations(4, { hosts, allowed: RELEASED_FAULTS, groups: 2 });
    },
  );

  test('when some nodes run a future version that sends unknown fields and request types', async () => {
    const rejections: Rejections = new Map();
    const nodes = inTurn(RaftNode, nextVersion(rejections));
    await expectNoViolations(2, { nodes });
    await expectNoViolations(2, { nodes, registry: true, broadcasts: true });
    expect([...rejections.keys()]).toEqual(['UNSUPPORTED']);
  });
});

// The previous version here is 0.2.0, and a brief run tests upgrades from the last release.
test.skipIf(IS_BRIEF).each([
  ['the first leader runs the previous version', { a: old }],
  ['the wiped node and the next leader run the previous version', { b: old, c: old }],
])('when %s, the model checker finds that a wiped node rejoins safely', (_name, versions) => {
  const outcome = exploreMembership({ ...SMALL_MEMBERSHIP, delays: 1, batches: 4, versions });
  expect(outcome).toMatchObject({ violation: null, trace: [], isExhausted: true, readmitted: 1 });
});
