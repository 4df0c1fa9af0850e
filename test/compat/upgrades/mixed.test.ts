import { RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { formatReport, type SimOptions, simulate } from 'raftbeat/testing';
import { afterAll, describe, expect, test } from 'vitest';
import { seedCount } from '../../support/brief.ts';
import { Previous } from '../../support/previous-release.ts';
import { SMALL_MEMBERSHIP } from '../../verification/model/membership/bounds.ts';
import { exploreMembership } from '../../verification/model/membership/space.ts';
import { inTurn } from './in-turn.ts';
import { nextVersion, type Rejections } from './next.ts';

const previous = new Previous();
const old = await previous.import<typeof import('raftbeat')>('.');
const oldHosts = await previous.import<typeof import('raftbeat/host')>('./host');
afterAll(() => previous[Symbol.dispose]());

/** Simulates every kind of fault and expects no violations. */
async function expectNoViolations(seeds: number, options: Omit<SimOptions, 'seed'>): Promise<void> {
  let elections = 0;
  for (let seed = 1; seed <= seedCount(seeds); seed++) {
    const report = await simulate({ seed, ...options });
    expect(report.violations, formatReport(report)).toEqual([]);
    elections += report.elections;
  }
  expect(elections).toBeGreaterThan(0);
}

describe('under simulated faults, every invariant holds', () => {
  test('when a cluster mixes nodes of the previous and current versions', async () => {
    expect(old.RaftNode).not.toBe(RaftNode);
    const nodes = inTurn(old.RaftNode, RaftNode);
    await expectNoViolations(10, { nodes });
    await expectNoViolations(6, { nodes, registry: true });
  });

  test('when a cluster mixes `RaftHost` instances of the previous and current versions', async () => {
    await expectNoViolations(4, { hosts: inTurn(oldHosts.RaftHost, RaftHost), groups: 3 });
  });

  test('when some nodes run a future version that sends unknown fields and request types', async () => {
    const rejections: Rejections = new Map();
    const nodes = inTurn(RaftNode, nextVersion(rejections));
    await expectNoViolations(2, { nodes });
    await expectNoViolations(2, { nodes, registry: true, broadcasts: true });
    expect([...rejections.keys()]).toEqual(['UNSUPPORTED']);
  });
});

test.each([
  ['the first leader runs the previous version', { a: old }],
  ['the wiped node and the next leader run the previous version', { b: old, c: old }],
])('when %s, the model checker finds that a wiped node rejoins safely', (_name, versions) => {
  const outcome = exploreMembership({ ...SMALL_MEMBERSHIP, delays: 1, batches: 4, versions });
  expect(outcome).toMatchObject({ violation: null, trace: [], isExhausted: true, readmitted: 1 });
});
