import { describe, expect, test } from 'vitest';
import { Founding } from '../../../../src/core/joining/founding.ts';
import { Rejoin } from '../../../../src/core/joining/rejoin.ts';
import { InterimLeadership } from '../../../../src/core/registry/interim-leadership.ts';
import { MemberChanges } from '../../../../src/core/registry/member-changes.ts';
import type { MemberChange } from '../../../../src/core/registry/members.ts';
import { Registry } from '../../../../src/core/registry/registry.ts';
import { Replication } from '../../../../src/core/registry/replication.ts';
import { type Plant, planted, wrong } from '../../seeded-bugs/wrong.ts';
import { type MembershipBounds, SMALL_MEMBERSHIP } from './bounds.ts';
import { exploreMembership, type MembershipOutcome } from './space.ts';

type Bounds = Partial<MembershipBounds>;

const FIRST_START: Bounds = { start: 'empty', wipes: [], terms: 1, candidates: ['a'] };
/** With these bounds the search starts no election, so leaders are elected only during the liveness check. */
const EARLY_RESTARTS: Bounds = { ...FIRST_START, terms: 0, restarts: ['a', 'b'] };
const SINGLE: Bounds = { start: 'single', wipes: [], terms: 1, singleBatches: true };
const PROMOTION: Bounds = { ...SINGLE, calls: ['add b', 'promote b'] };
const REMOVAL: Bounds = { wipes: ['c'], calls: ['remove b'], terms: 1 };

const ONE_WITNESS: Bounds = { zeroPriority: ['c'], wipes: [], writes: 1 };
const ONLY_CANDIDATE_WIPED: Bounds = { zeroPriority: ['b', 'c'], wipes: ['a'], batches: 4 };

const LIVE = { violation: null, trace: [], isExhausted: true };

const explore = (bounds: Bounds): MembershipOutcome => exploreMembership({ ...SMALL_MEMBERSHIP, ...bounds });

describe('the model checker finds that a leader can always be elected', () => {
  test.each<[string, Bounds]>([
    ['when two nodes restart before the first election', EARLY_RESTARTS],
    [
      'when `bootstrap` is on and a node restarts before the first election',
      { ...EARLY_RESTARTS, restarts: ['a'], bootstrap: true },
    ],
    ['when a node restarts while a new cluster forms', { ...FIRST_START, restarts: ['b'] }],
    ['while a new cluster forms with `bootstrap` on', { ...FIRST_START, bootstrap: true }],
    [
      'when a node restarts while a new cluster forms (no registry)',
      { ...FIRST_START, registry: false, restarts: ['b'], candidates: ['a', 'b', 'c'] },
    ],
    [
      'when a node restarts while a new cluster forms (`bootstrap` on, no registry)',
      { ...FIRST_START, registry: false, restarts: ['b'], bootstrap: true },
    ],
  ])('%s', (_name, bounds) => {
    expect(explore(bounds)).toMatchObject({ ...LIVE, excused: 0 });
  });

  test('while the cluster grows from one voter to three', () => {
    const outcome = explore({ ...SINGLE, calls: ['add b', 'promote b', 'add c', 'promote c'] });
    expect(outcome).toMatchObject({ ...LIVE, excused: 0, mostVoters: 3 });
  });

  test('when a cluster grows to two voters and shrinks back to one', () => {
    const calls = ['add b', 'promote b', 'remove a', 'remove b'] as const;
    const outcome = explore({ ...SINGLE, calls, restarts: ['b'], batches: 4 });
    expect(outcome).toMatchObject({ ...LIVE, excused: 0, mostVoters: 2 });
  });

  test('when one voter is removed while another is rejoining after a disk wipe', () => {
    expect(explore(REMOVAL)).toMatchObject({ ...LIVE, readmitted: 1 });
  });

  test('when one voter is removed, another is wiped, and a reply is delayed', () => {
    expect(explore({ ...REMOVAL, delays: 1, batches: 4 })).toMatchObject({ ...LIVE, readmitted: 1 });
  });

  test.each<[string, Bounds, number]>([
    ['when only a voter with priority 0 has the latest write', ONE_WITNESS, 0],
    ['when the only voter that can lead loses its disk', ONLY_CANDIDATE_WIPED, 1],
    [
      'when the leader is removed and a remaining voter has priority 0',
      { ...ONE_WITNESS, writes: 0, calls: ['remove a'] },
      0,
    ],
  ])('%s', (_name, bounds, readmitted) => {
    expect(explore(bounds)).toMatchObject({ ...LIVE, readmitted, excused: 0 });
  });

  test('as long as a quorum of nodes still has its data', () => {
    const { excused, states, ...outcome } = explore({ wipes: ['c', 'b'], terms: 1 });
    expect(outcome).toMatchObject({ ...LIVE, readmitted: 2 });
    expect(excused).toBeGreaterThan(0);
    expect(excused).toBeLessThan(states);
  });
});

/**
 * Returns a seeded bug: the leader appends membership changes of the given kind without checking whether they
 * can commit.
 */
function unchecked(action: MemberChange['action']): Plant {
  return wrong(MemberChanges, 'obstacleTo', function (right, change, ...rest) {
    if (change.action !== action) return right(change, ...rest);
    this.listAfter(change);
    return null;
  });
}

describe('the model checker reports a liveness violation', () => {
  test('when a node restarts before the first election and an injected bug turns its peers into learners', async () => {
    const bug = wrong(Rejoin, 'answered', function (right, from, reply) {
      right(from, reply);
      if (reply.empty === false && reply.term === 0) this.state.existingClusterReply = reply;
    });
    const { violation, trace } = await planted([bug], () => explore(EARLY_RESTARTS));
    expect(violation).toMatch(/all nodes running: .*b is a learner in term 0.*c is a learner in term 0/);
    expect(trace).toEqual(['1. a: send to b, answered', '2. a: send to c, answered', '3. a: restart']);
  });

  const isHasty = wrong(Founding, 'isComplete', () => true);
  const staysPassive = wrong(InterimLeadership, 'isPossible', () => false);
  const ignoresAge = wrong(Replication, 'isResponsive', (right, ip) => right(ip, -Infinity));

  test.each<[string, Plant, Bounds, RegExp]>([
    [
      'if the first election does not wait for every initial voter',
      isHasty,
      FIRST_START,
      /with a down: .*c is empty/,
    ],
    [
      'if the first election does not wait for every initial voter (no registry)',
      isHasty,
      { ...FIRST_START, registry: false },
      /with a down: .*c is empty/,
    ],
    [
      'if the leader promotes a member that still considers itself a learner',
      unchecked('promote'),
      PROMOTION,
      /voters \[a,b\]; b is a learner/,
    ],
    [
      'if the leader removes a member without checking that a quorum remains',
      unchecked('remove'),
      REMOVAL,
      /voters \[a,c\].*c is a learner/,
    ],
    [
      'if the leader relies on outdated acknowledgements when removing a member',
      ignoresAge,
      REMOVAL,
      /voters \[a,c\].*c is a learner/,
    ],
    ['if a voter with priority 0 does not pass its data on', staysPassive, ONE_WITNESS, /with a down: /],
    [
      'if no voter with priority 0 readmits the only candidate',
      staysPassive,
      ONLY_CANDIDATE_WIPED,
      /a is a learner/,
    ],
    [
      'if an interim leader never transfers leadership',
      wrong(InterimLeadership, 'onHeartbeatReply', (right, ...reply) => right(...reply) && false),
      ONE_WITNESS,
      /c is a leader/,
    ],
    ['if a leader never commits', wrong(Registry, 'commit', () => false), EARLY_RESTARTS, /a is a leader/],
  ])('%s', async (_name, bug, bounds, expected) => {
    const { violation } = await planted([bug], () => explore(bounds));
    expect(violation).toMatch(/^L1: /);
    expect(violation).toMatch(expected);
  });
});
