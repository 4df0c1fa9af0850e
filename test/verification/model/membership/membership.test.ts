import { describe, expect, test } from 'vitest';
import { Readmission } from '../../../../src/core/joining/readmission.ts';
import { Rejoin } from '../../../../src/core/joining/rejoin.ts';
import { StoreBinding } from '../../../../src/core/joining/store-binding.ts';
import { MemberChanges } from '../../../../src/core/registry/member-changes.ts';
import { type Plant, planted, wrong } from '../../seeded-bugs/wrong.ts';
import { type MembershipBounds, SMALL_MEMBERSHIP } from './bounds.ts';
import { exploreMembership, type MembershipOutcome } from './space.ts';

type Bounds = Partial<MembershipBounds>;

const GROWING: Bounds = { registry: false, start: 'growing', wipes: [], delays: 1 };
const ALL_RESTARTED: Bounds = { registry: false, wipes: ['a', 'b', 'c'] };
const SURVIVOR: Bounds = { survivor: true, batches: 4 };

const explore = (bounds: Bounds): MembershipOutcome => exploreMembership({ ...SMALL_MEMBERSHIP, ...bounds });

describe('in every reachable state, the cluster is safe and can elect a leader', () => {
  test.each<[string, Bounds, number]>([
    ['when two new nodes start first and are added as members later', GROWING, 0],
    ['when all nodes use in-memory stores and every node restarts', ALL_RESTARTED, 3],
    ['when a node loses its disk a second time while it is being readmitted', { wipes: ['c', 'c'] }, 2],
    ['when a node loses its disk and a message is delayed', { delays: 1, batches: 4 }, 1],
    ['when a node is replaced but its old process keeps running with the old store', SURVIVOR, 1],
    ['when a node loses its disk and an operator removes the node', { calls: ['remove c'] }, 1],
  ])('%s', (_name, bounds, readmitted) => {
    expect(explore(bounds)).toMatchObject({
      violation: null,
      trace: [],
      isExhausted: true,
      readmitted,
      excused: 0,
    });
  });
});

describe('the model checker reports a safety violation', () => {
  test.each<[string, Plant, Bounds, RegExp]>([
    [
      'if a wiped node forgets the terms of rejected requests',
      wrong(Rejoin, 'noteTerm', () => {}),
      ALL_RESTARTED,
      /won twice/,
    ],
    [
      'if a new node does not check that its peers list it as a member',
      wrong(Rejoin, 'isListedIn', () => true),
      GROWING,
      /new node leads/,
    ],
    [
      'if the leader readmits a wiped voter without suspending it first',
      wrong(Readmission, 'suspend', (_right, member, learner) => ({ ...member, learner })),
      {},
      /deposed leader/,
    ],
    [
      "if the leader readmits a wiped voter before the voter's suspension is committed",
      wrong(MemberChanges, 'isIdle', () => true),
      {},
      /deposed leader/,
    ],
    ['if a learner counts toward a quorum', wrong(StoreBinding, 'counts', () => true), {}, /deposed leader/],
    [
      'if a reply from the old process of a replaced node counts toward a quorum',
      wrong(StoreBinding, 'counts', (right, ip, { store: _, ...reply }) => right(ip, reply)),
      SURVIVOR,
      /deposed leader|won twice/,
    ],
    [
      'if the old process of a replaced node does not become a learner',
      wrong(StoreBinding, 'onMembersChanged', (right, learner) => {
        const next = right(learner);
        return learner === undefined ? undefined : next;
      }),
      SURVIVOR,
      /deposed leader|won twice/,
    ],
  ])('%s', async (_name, bug, bounds, expected) => {
    const { violation } = await planted([bug], () => explore(bounds));
    expect(violation).toMatch(expected);
  });
});
