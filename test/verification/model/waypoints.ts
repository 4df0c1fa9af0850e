import type { Bounds, Waypoint } from './bounds.ts';
import { LEADER, type Local } from './local.ts';

type Rest = (other: Local, leader: Local, third: Local) => boolean;

/**
 * Returns a condition that holds when a node has won `term` and the other two nodes satisfy `rest`. With
 * `byLease`, the winner must also hold the lease.
 */
function led(term: number, byLease: boolean, rest: Rest): Waypoint {
  return (peers) =>
    peers.some((leader) => {
      if (leader.state !== LEADER || leader.term !== term || (byLease && leader.leads !== 1)) return false;
      const others = peers.filter((peer) => peer !== leader);
      return others.some((other) => others.some((third) => third !== other && rest(other, leader, third)));
    });
}

/**
 * Directs the search through four terms within one time unit, with two transfers. Node X is the leader of
 * term 1. Node Y misses X's heartbeats and wins term 2. Node X then wins term 3. Node Y must not win term 4
 * while X has a lease, although node Z last acknowledged a heartbeat from Y, and one from X only in term 1.
 */
export const FOUR_TERMS: Partial<Bounds> = {
  timeout: 1,
  terms: 4,
  transfers: 2,
  keepDead: true,
  waypoints: [
    led(1, true, (other) => other.promise === 0),
    led(2, false, (other, leader) => leader.promise === 0 && other.sent.includes(0)),
    led(
      3,
      false,
      (other, leader, third) => other.promise === 0 && leader.promise === 0 && third.holder === other.owner,
    ),
  ],
  states: 20_000_000,
};
