import { type Core, NO_LEASE } from './state.ts';
// These functions read the leader's own lease, and shorten it when the wall clock jumps ahead.

/** Moves lease time `ms` further ahead of the monotonic clock, which shortens the lease. */
export function ageLease(core: Core, ms: number): void {
  core.state.aheadMs += ms;
  if (core.state.lease !== NO_LEASE) core.state.lease.age(ms);
}

/** Unlike `RaftCore.isLeader`, this is also true for an interim leader. */
export function holdsLease(core: Core, now: number): boolean {
  return core.peers.isProtocolLeader && core.state.lease.checkValid(Math.max(now, core.state.now));
}

export function leaseLeftMs(core: Core, now: number): number {
  return holdsLease(core, now) ? core.state.lease.leftMs(Math.max(now, core.state.now)) : 0;
}
