import type { PeerState, RaftPeer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';

// After a leader change, the previous leader is still recorded as LEADER. This node therefore fetches the
// previous leader's state, as Nacos does (D14). Other messages may overtake the reply and make it stale.

export interface FormerLeaders {
  /**
   * How many peers are recorded as LEADER. Keeping this count avoids a scan of all members on every
   * heartbeat.
   */
  leaderCount: number;
  /**
   * The fetches that are in flight, by node id. A fetch becomes stale when newer state arrives. The reply to
   * a stale fetch is ignored.
   */
  fetching: Map<string, 'current' | 'stale'> | null;
}

export function setPeerState(former: FormerLeaders, peer: RaftPeer, state: PeerState): void {
  if (peer.state === 'LEADER') former.leaderCount--;
  if (state === 'LEADER') former.leaderCount++;
  peer.state = state;
}

/** Records `peer` as a follower if it is still recorded as LEADER. Its term is kept. */
export function demote(former: FormerLeaders, peer: RaftPeer): void {
  if (peer.state !== 'LEADER') return;
  outdateFetch(former, peer.ip);
  setPeerState(former, peer, 'FOLLOWER');
}

/** Marks a fetch from `ip` as stale, because the state that is being recorded is newer than its reply. */
export function outdateFetch({ fetching }: FormerLeaders, ip: string): void {
  if (fetching?.has(ip) === true) fetching.set(ip, 'stale');
}

/**
 * Starts a fetch for each former leader, unless a fetch is already in flight. A former leader is a peer other
 * than `leader` that is still recorded as LEADER. Returns the ids of the peers to fetch from.
 */
export function startFetches(former: FormerLeaders, table: PeerTable, leader: string): readonly string[] {
  former.fetching ??= new Map();
  const ips: string[] = [];
  for (const { ip, state } of table.others()) {
    if (state !== 'LEADER' || ip === leader || former.fetching.has(ip)) continue;
    former.fetching.set(ip, 'current');
    ips.push(ip);
  }
  return ips;
}

/**
 * Counts the LEADERs again, and drops the fetches of removed peers. Each membership change and leader change
 * needs this, because callers may assign a peer's `state` directly.
 */
export function recount(former: FormerLeaders, table: PeerTable): void {
  former.leaderCount = table.others().filter(({ state }) => state === 'LEADER').length;
  for (const ip of former.fetching?.keys() ?? []) if (!table.contains(ip)) former.fetching?.delete(ip);
}

/** Completes the fetch from `ip`. Returns whether its result is still current. */
export function endFetch({ fetching }: FormerLeaders, ip: string): boolean {
  const isCurrent = fetching?.get(ip) === 'current';
  fetching?.delete(ip);
  return isCurrent;
}
