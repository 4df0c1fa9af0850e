import type { Heard } from './heard.js';
import type { PeerState, RaftPeer } from './peer.js';

// After a change of the leader, the last that this peer heard of the former one is that it leads. So it asks that peer for its
// state, as Nacos does (D14). The answer takes a while, and may be older than what is heard meanwhile.

export interface FormerLeaders {
  /** How many other peers are recorded as LEADER. If there is only the leader, a beat need not search all members. */
  markedLeaders: number;
  /** The former leaders that were asked for their state. False: newer news came, so ignore the answer. */
  fetching: Map<string, boolean> | null;
}

export function record(former: FormerLeaders, peer: RaftPeer, state: PeerState): void {
  if (peer.state === 'LEADER') former.markedLeaders--;
  if (state === 'LEADER') former.markedLeaders++;
  peer.state = state;
}

/** Returns whom to ask now: those that are still recorded as LEADER beside `leader`. */
export function toAsk(former: FormerLeaders, heard: Heard, leader: string): readonly string[] {
  former.fetching ??= new Map();
  const ips: string[] = [];
  for (const { ip, state } of heard.others()) {
    if (state !== 'LEADER' || ip === leader || former.fetching.has(ip)) continue;
    former.fetching.set(ip, true);
    ips.push(ip);
  }
  return ips;
}

/** Forgets those that are no longer heard, after a change of the members. */
export function recount(former: FormerLeaders, heard: Heard): void {
  former.markedLeaders = heard.others().filter(({ state }) => state === 'LEADER').length;
  for (const ip of former.fetching?.keys() ?? []) if (!heard.contains(ip)) former.fetching?.delete(ip);
}

/** Ends the question to `ip`. Returns whether nothing newer was heard of it since it was asked. */
export function endQuestion({ fetching }: FormerLeaders, ip: string): boolean {
  const isNewest = fetching?.get(ip) === true;
  fetching?.delete(ip);
  return isNewest;
}
