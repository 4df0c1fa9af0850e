import { describe, expect, test } from 'vitest';
import { Readmission } from '../../../../src/core/joining/readmission.js';
import { Rejoin } from '../../../../src/core/joining/rejoin.js';
import { StoreBinding } from '../../../../src/core/joining/store-binding.js';
import { MemberChangePlanner } from '../../../../src/core/registry/member-changes.js';
import { type Plant, planted, wrong } from '../../seeded-bugs/wrong.js';
import { type MembershipBounds, SMALL_MEMBERSHIP } from './bounds.js';
import { exploreMembership, type MembershipOutcome } from './space.js';

type Bounds = Partial<MembershipBounds>;

const GROWING: Bounds = { registry: false, start: 'growing', wipes: [], delays: 1 };
const ALL_RESTARTED: Bounds = { registry: false, wipes: ['a', 'b', 'c'] };
const SURVIVOR: Bounds = { survivor: true, batches: 4 };

const explore = (bounds: Bounds): MembershipOutcome => exploreMembership({ ...SMALL_MEMBERSHIP, ...bounds });

describe('every reachable state is safe and can elect a leader', () => {
  test.each<[string, Bounds, number]>([
    ['when new nodes start before the running one lists them', GROWING, 0],
    ['when every in-memory node restarts', ALL_RESTARTED, 3],
    ['with a second wipe during readmission', { wipes: ['c', 'c'] }, 2],
    ['with a delayed message', { delays: 1, batches: 4 }, 1],
    ['when the old process survives', SURVIVOR, 1],
    ['with a manual removal', { calls: ['remove c'] }, 1],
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

describe('the checker finds a violation', () => {
  test.each<[string, Plant, Bounds, RegExp]>([
    [
      'if an empty node forgets the terms it rejects',
      wrong(Rejoin, 'noteTerm', () => {}),
      ALL_RESTARTED,
      /won twice/,
    ],
    [
      'if a peer that does not list the node counts',
      wrong(Rejoin, 'isListedIn', () => true),
      GROWING,
      /new node leads/,
    ],
    [
      'if the vote is bound without suspending it first (R2)',
      wrong(Readmission, 'suspend', (_right, member, learner) => ({ ...member, learner })),
      {},
      /deposed leader/,
    ],
    [
      'if the vote is bound before the suspension commits (R3)',
      wrong(MemberChangePlanner, 'isIdle', () => true),
      {},
      /deposed leader/,
    ],
    ['if a learner counts (R4)', wrong(StoreBinding, 'counts', () => true), {}, /deposed leader/],
    [
      'if a reply from the old store counts (R4)',
      wrong(StoreBinding, 'counts', (right, ip, { store: _, ...reply }) => right(ip, reply)),
      SURVIVOR,
      /deposed leader|won twice/,
    ],
    [
      'if the old process does not fence itself (R5)',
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
