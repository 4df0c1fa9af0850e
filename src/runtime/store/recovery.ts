import { RaftError } from '../../core/errors.ts';
import { findMember } from '../../core/node-id.ts';
import type { StoredState } from '../../core/outputs.ts';
import { type Base, NO_DATA, type StoredData, type StoredDatum } from '../../core/registry/datum.ts';
import { Datums } from '../../core/registry/datums.ts';
import { decodeMembers, encodeMembers, MEMBERS_KEY } from '../../core/registry/members.ts';

/**
 * An upper bound on the number of changes that this store may have missed: ten thousand per second for three
 * years.
 *
 * Recovery must raise each counter (term, sequence number or timestamp) above any value on a lost node. It
 * normally sets the counter to the wall clock time. If the counter is already at least that high, recovery
 * adds this constant to the counter instead.
 */
const MISSED = 2 ** 40;

/** The contents of a store after recovery. */
export interface Recovery {
  readonly state: StoredState;
  /** Absent without a registry. */
  readonly base?: Base;
}

/**
 * Makes `ip` the only member after a permanent loss of quorum (see "Recovery from quorum loss" in
 * protocol.md). All its data is treated as committed, because any of it may have been acknowledged.
 *
 * The term, revision and timestamps are raised above any value that a lost node or an earlier recovery could
 * have used. The new values come from the wall clock. That is high enough, because no cluster sustains an
 * election per millisecond or a write per microsecond.
 */
export function recover(
  ip: string,
  { term, promisedMs, learner }: StoredState,
  now: number,
  data?: StoredData,
): Recovery {
  const state = { term: beyond(term, now), voteFor: ip, promisedMs };
  // A stored `learner` field proves that this node has a registry, even if it has received no data yet. Only
  // a node with a registry becomes a learner (a node that lost its store and cannot vote).
  const held = data ?? (learner === undefined ? undefined : NO_DATA);
  return held === undefined ? { state } : { state, base: rewritten(ip, state.term, now * 1_000, held) };
}

/**
 * Returns a number above any value that a counter (a term, sequence number or timestamp) can have on a lost
 * node. This is true whether the counter started at 0 or was raised by an earlier recovery.
 */
function beyond(known: number, now: number): number {
  return known < now ? now : known + MISSED;
}

function rewritten(ip: string, term: number, now: number, data: StoredData): Base {
  const held = new Datums(data, 0);
  held.fold(held.last.seq);
  const { stampFloor, datums } = held.view();
  const revision = { term, seq: beyond(held.last.seq, now) };
  const all = new Map<string, StoredDatum>();
  for (const { key, value, timestamp } of [...datums.values(), alone(ip, datums.get(MEMBERS_KEY))])
    all.set(key, { key, value, timestamp: beyond(timestamp, now), revision });
  return { revision, stampFloor: beyond(stampFloor, now), datums: all };
}

/** Returns a member list whose only member is `ip`, as a voter that is eligible to lead. */
function alone(ip: string, list?: StoredDatum): Omit<StoredDatum, 'revision'> {
  const { value = '[]', timestamp = 0 } = list ?? {};
  const priority = findMember(decodeMembers(value), ip)?.priority ?? 1;
  const members = [{ ip, priority: Math.max(1, priority), observer: false }];
  return { key: MEMBERS_KEY, value: encodeMembers(members), timestamp };
}

export function emptyStore(ip: string): RaftError {
  return new RaftError('BAD_TARGET', `the store of "${ip}" is empty: there is nothing to recover from`);
}
