import type { Heard } from './heard.js';
import type { PeerState, RaftPeer } from './peer.js';

// After a leader change, the previous leader is still recorded as LEADER, so this node fetches its state, as Nacos does (D14).
// Other messages may overtake the reply and make it stale.

export interface FormerLeaders {
  /** How many peers are recorded as LEADER. This saves scanning all members on every heartbeat. */
  markedLeaders: number;
  /** Fetches in flight, by node id. False means that newer state has arrived and the reply must be ignored. */
  fetching: Map<string, boolean> | null;
}

export function record(former: FormerLeaders, peer: RaftPeer, state: PeerState): void {
  if (peer.state === 'LEADER') former.markedLeaders--;
  if (state === 'LEADER') former.markedLeaders++;
  peer.state = state;
}

/** Starts a fetch for each peer other than `leader` that is recorded as LEADER, unless one is in flight. Returns their ids. */
export function startFetches(former: FormerLeaders, heard: Heard, leader: string): readonly string[] {
  former.fetching ??= new Map();
  const ips: string[] = [];
  for (const { ip, state } of heard.others()) {
    if (state !== 'LEADER' || ip === leader || former.fetching.has(ip)) continue;
    former.fetching.set(ip, true);
    ips.push(ip);
  }
  return ips;
}

/** Drops removed peers after a membership change. */
export function recount(former: FormerLeaders, heard: Heard): void {
  former.markedLeaders = heard.others().filter(({ state }) => state === 'LEADER').length;
  for (const ip of former.fetching?.keys() ?? []) if (!heard.contains(ip)) former.fetching?.delete(ip);
}

/** Completes the fetch from `ip`. Returns whether its result is still current. */
export function endFetch({ fetching }: FormerLeaders, ip: string): boolean {
  const isNewest = fetching?.get(ip) === true;
  fetching?.delete(ip);
  return isNewest;
}
