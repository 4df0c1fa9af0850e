import type { PeerState, RaftPeer } from './peer.js';
import type { PeerTable } from './peer-table.js';

// After a leader change, the previous leader is still recorded as LEADER. This node therefore fetches the
// previous leader's state, as Nacos does (D14). Other messages may overtake the reply and make it stale.

export interface FormerLeaders {
  /** How many peers are recorded as LEADER. This saves scanning all members on every heartbeat. */
  leaderCount: number;
  /**
   * Fetches in flight, by node id. A fetch is stale once newer state has arrived, and its reply is then
   * ignored.
   */
  fetching: Map<string, 'current' | 'stale'> | null;
}

export function setPeerState(former: FormerLeaders, peer: RaftPeer, state: PeerState): void {
  if (peer.state === 'LEADER') former.leaderCount--;
  if (state === 'LEADER') former.leaderCount++;
  peer.state = state;
}

/**
 * Starts a fetch for each peer other than `leader` that is recorded as LEADER and has no fetch in flight.
 * Returns the ids of those peers.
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

/** Drops removed peers after a membership change. */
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
