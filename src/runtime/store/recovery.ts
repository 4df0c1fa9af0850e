import { RaftError } from '../../core/errors.js';
import type { StoredState } from '../../core/outputs.js';
import type { Base, StoredData, StoredDatum } from '../../core/registry/datum.js';
import { Datums } from '../../core/registry/datums.js';
import { decodeMembers, encodeMembers, MEMBERS_KEY } from '../../core/registry/members.js';
import { findMember } from '../../core/spelling.js';

/** More changes than this peer can have missed if its clock is behind: ten thousand a second for three years. */
const MISSED = 2 ** 40;

/** The state and data with which a peer begins alone, after its cluster was given up. */
export interface Recovery {
  readonly state: StoredState;
  /** Absent without a registry. */
  readonly base?: Base;
}

/**
 * Makes `ip` the only member of a new cluster, after the old one has lost its majority for good (section 4). All its data
 * counts as committed, because some of it may have been acknowledged.
 *
 * Everything is rewritten with a term, a revision and timestamps that no lost peer, and no earlier recovery, can have used.
 * They are taken from the time of day, since no cluster has an election each ms, or a write each µs.
 */
export function recover(
  ip: string,
  { term, promisedMs }: StoredState,
  now: number,
  data?: StoredData,
): Recovery {
  const state = { term: beyond(term, now), voteFor: ip, promisedMs };
  return data === undefined ? { state } : { state, base: rewritten(ip, state.term, now * 1_000, data) };
}

/** A number that no counter from 0, or from a time before `now`, can have reached. */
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

/** The list of members with `ip` alone. It votes and may lead, even if it did not before. */
function alone(ip: string, list?: StoredDatum): Omit<StoredDatum, 'revision'> {
  const { value = '[]', timestamp = 0 } = list ?? {};
  const priority = findMember(decodeMembers(value), ip)?.priority ?? 1;
  const members = [{ ip, priority: Math.max(1, priority), observer: false }];
  return { key: MEMBERS_KEY, value: encodeMembers(members), timestamp };
}

export function emptyStore(ip: string): RaftError {
  return new RaftError('BAD_TARGET', `the store of ${ip} is empty: there is nothing to recover from`);
}
