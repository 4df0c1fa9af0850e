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
    ['when new nodes start before the running node lists them', GROWING, 0],
    ['when every in-memory node restarts', ALL_RESTARTED, 3],
    ['with a second wipe during readmission', { wipes: ['c', 'c'] }, 2],
    ['with a delayed message', { delays: 1, batches: 4 }, 1],
    ['when the replaced process keeps running with its store', SURVIVOR, 1],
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
      'if an empty node forgets the terms of the requests that it rejects',
      wrong(Rejoin, 'noteTerm', () => {}),
      ALL_RESTARTED,
      /won twice/,
    ],
    [
      'if a recovering node counts a reply from a peer that does not list it',
      wrong(Rejoin, 'isListedIn', () => true),
      GROWING,
      /new node leads/,
    ],
    [
      'if readmission gives the vote to a new store without suspending the vote first',
      wrong(Readmission, 'suspend', (_right, member, learner) => ({ ...member, learner })),
      {},
      /deposed leader/,
    ],
    [
      'if readmission gives the vote to a new store before the suspension commits',
      wrong(MemberChangePlanner, 'isIdle', () => true),
      {},
      /deposed leader/,
    ],
    ['if a learner counts toward a quorum', wrong(StoreBinding, 'counts', () => true), {}, /deposed leader/],
    [
      'if a reply from the replaced store counts toward a quorum',
      wrong(StoreBinding, 'counts', (right, ip, { store: _, ...reply }) => right(ip, reply)),
      SURVIVOR,
      /deposed leader|won twice/,
    ],
    [
      'if the replaced process does not become a learner',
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
