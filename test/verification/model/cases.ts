import { type Bounds, SMALL } from './bounds.ts';
import { explore } from './explore.ts';
import { type MembershipBounds, SMALL_MEMBERSHIP } from './membership/bounds.ts';
import { exploreMembership } from './membership/space.ts';
import { type RegistryBounds, SMALL_REGISTRY } from './registry/bounds.ts';
import { exploreRegistry } from './registry/explore.ts';
import type { Outcome } from './search.ts';
import { FOUR_TERMS } from './waypoints.ts';

/** A named run of one of the models. */
export interface Case {
  readonly name: string;
  readonly bounds: Bounds | RegistryBounds | MembershipBounds;
  /** @param most An additional limit on the number of states. */
  readonly run: (most: number, progress?: (text: string) => void) => Outcome;
}

function atMost<T extends { readonly states: number }>(most: number, bounds: T): T {
  return { ...bounds, states: Math.min(most, bounds.states) };
}

export function electionCase(name: string, given: Partial<Bounds>): Case {
  const bounds = { ...SMALL, ...given };
  return { name, bounds, run: (most, progress) => explore(atMost(most, bounds), progress) };
}

/** Creates a case of the registry model, which checks section 4 of the specification. */
function registryCase(name: string, given: Partial<RegistryBounds>): Case {
  const bounds = { ...SMALL_REGISTRY, ...given };
  return {
    name,
    bounds,
    run: (most, progress) => exploreRegistry(atMost(most, bounds), progress),
  };
}

/**
 * Three-node cases are exhaustive within their bounds, unless they follow waypoints. Five-node cases stop at a
 * state limit.
 */
const ELECTION_CASES: readonly Case[] = [
  electionCase('two-terms', {}),
  electionCase('two-terms-kept', { timeout: 1, keepDead: true }),
  electionCase('observer', { voters: 2, observers: 1, terms: 3, crashes: 1, transfers: 1 }),
  electionCase('crash-transfer', { crashes: 1, transfers: 1 }),
  electionCase('late-saves', { crashes: 1, transfers: 1, lateSaves: true }),
  electionCase('two-crashes', { crashes: 2, transfers: 1 }),
  electionCase('three-terms', { terms: 3 }),
  electionCase('three-terms-transfer', { terms: 3, timeout: 1, transfers: 1 }),
  electionCase('slow-clocks', { timeout: 3, slowClocks: 2 }),
  electionCase('slow-clocks-crash', { timeout: 3, slowClocks: 2, crashes: 1 }),
  electionCase('slow-clocks-transfer', { timeout: 3, slowClocks: 2, transfers: 1 }),
  electionCase('three-terms-L2-transfer', { terms: 3, transfers: 1 }),
  electionCase('three-terms-L2-crash', { terms: 3, crashes: 1 }),
  electionCase('unequal-L', { longer: 1 }),
  electionCase('unequal-L-crash-transfer', { timeout: 1, longer: 1, crashes: 1, transfers: 1 }),
  electionCase('wiped', { wipes: 1 }),
  electionCase('wiped-crash-transfer', { timeout: 1, wipes: 1, crashes: 1, transfers: 1 }),
  electionCase('wiped-twice', { timeout: 1, wipes: 2 }),
  electionCase('idle-groups', { idleGroups: true, crashes: 1, transfers: 1 }),
  electionCase('idle-groups-slow-clocks', { idleGroups: true, timeout: 3, slowClocks: 2 }),
  electionCase('four-terms', { terms: 4, timeout: 1 }),
  electionCase('four-terms-transfers', FOUR_TERMS),
  electionCase('three-voters-observer', { observers: 1 }),
  electionCase('five', { voters: 5, states: 50_000_000 }),
  electionCase('five-crash-transfer', { voters: 5, crashes: 1, transfers: 1, states: 10_000_000 }),
];

/** Rolling deploys that add or remove the fourth voter. `lists.test.ts` exhausts those of smaller clusters. */
const LIST_CASES: readonly Case[] = [
  electionCase('lists-add-fourth', { voters: 4, lists: ['abc', 'abcd'], timeout: 1, states: 8_000_000 }),
  electionCase('lists-remove-fourth', { voters: 4, lists: ['abcd', 'abc'], timeout: 1, states: 8_000_000 }),
];

/** These three-node cases are exhaustive unless they set a state limit. */
const REGISTRY_CASES: readonly Case[] = [
  registryCase('registry-two-terms', {}),
  registryCase('registry-three-terms', { terms: 3, writes: [] }),
  registryCase('registry-crash', { writes: [], crashes: 1, lag: true }),
  registryCase('registry-kept', { writes: [], keepDead: true, states: 2_000_000 }),
  registryCase('registry-crash-write', { crashes: 1, lag: true, states: 2_000_000 }),
  registryCase('registry-four-terms', { terms: 4, writes: [], messageSize: 1, states: 2_000_000 }),
  registryCase('registry-conditions', {
    terms: 1,
    writes: [{ key: 'x' }, { key: 'x', removes: true }, { key: 'x', ifTimestamp: 0 }],
    states: 2_000_000,
  }),
  registryCase('registry-catch-up', { writes: [], history: 0, states: 2_000_000 }),
  registryCase('registry-catch-up-write', { terms: 1, history: 0, states: 2_000_000 }),
];

function membershipCase(name: string, given: Partial<MembershipBounds>): Case {
  const bounds = { ...SMALL_MEMBERSHIP, ...given };
  return { name, bounds, run: (most, progress) => exploreMembership(atMost(most, bounds), progress) };
}

/**
 * These cases cover lost stores and differing member lists. Every case includes leader changes and message
 * loss.
 */
const MEMBERSHIP_CASES: readonly Case[] = [
  membershipCase('membership-growing', {
    registry: false,
    start: 'growing',
    wipes: ['b'],
    delays: 2,
    terms: 3,
  }),
  membershipCase('membership-all-restarted', { registry: false, wipes: ['a', 'b', 'c'], terms: 3 }),
  membershipCase('membership-write', { writes: 1 }),
  membershipCase('membership-three-terms', { terms: 3 }),
  membershipCase('membership-leader-wiped', { wipes: ['a'], writes: 1, delays: 1 }),
  membershipCase('membership-second-wipe', { wipes: ['c', 'c'] }),
  membershipCase('membership-two-nodes', { wipes: ['c', 'b'] }),
  membershipCase('membership-delayed', { delays: 1 }),
  membershipCase('membership-survivor', { survivor: true, batches: 5 }),
  membershipCase('membership-torn-save', { tornSaves: 1 }),
  membershipCase('membership-removal', { calls: ['remove c'] }),
  membershipCase('membership-interim', {
    zeroPriority: ['c'],
    wipes: ['b'],
    writes: 1,
    terms: 3,
    batches: 5,
  }),
  membershipCase('membership-interim-readmits', {
    zeroPriority: ['b', 'c'],
    wipes: ['a'],
    delays: 1,
    terms: 3,
    batches: 5,
  }),
];

const FIRST_START: Partial<MembershipBounds> = { start: 'empty', wipes: [], terms: 1, restarts: ['a'] };
const SINGLE: Partial<MembershipBounds> = { start: 'single', wipes: [], singleBatches: true };

/**
 * These cases cover first starts and membership calls. Like all membership cases, they check liveness as well
 * as safety.
 */
const JOINING_CASES: readonly Case[] = [
  membershipCase('joining-first-start', FIRST_START),
  membershipCase('joining-first-start-wipe', { ...FIRST_START, restarts: [], wipes: ['a'], batches: 1 }),
  membershipCase('joining-first-start-no-registry', {
    ...FIRST_START,
    registry: false,
    restarts: ['a', 'b'],
  }),
  membershipCase('joining-bootstrap', {
    ...FIRST_START,
    bootstrap: true,
    restarts: ['b'],
    candidates: ['a'],
  }),
  membershipCase('joining-bootstrap-no-registry', { ...FIRST_START, bootstrap: true, registry: false }),
  membershipCase('joining-grow', { ...SINGLE, calls: ['add b', 'promote b', 'add c', 'promote c'] }),
  membershipCase('joining-two-restarts', {
    ...SINGLE,
    calls: ['add b', 'promote b', 'remove a', 'remove b'],
    restarts: ['a', 'b'],
    batches: 5,
  }),
  membershipCase('joining-two-wipe', {
    ...SINGLE,
    calls: ['add b', 'promote b', 'remove a', 'remove b'],
    wipes: ['b'],
    batches: 5,
  }),
  membershipCase('joining-shrink', { wipes: [], calls: ['remove a', 'remove b', 'remove c'], batches: 4 }),
  membershipCase('joining-remove-follower', { calls: ['remove b'] }),
  membershipCase('joining-remove-leader', { calls: ['remove a'] }),
];

export const CASES: readonly Case[] = [
  ...ELECTION_CASES,
  ...LIST_CASES,
  ...REGISTRY_CASES,
  ...MEMBERSHIP_CASES,
  ...JOINING_CASES,
];
