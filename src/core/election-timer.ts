import type { Core } from './state.ts';
// Every change to the election timer goes through this file. `ElectionTimeouts` adds this node's rank and the
// jitter.

/**
 * Schedules a campaign for the time `base`, plus a delay that depends on this node's rank. The node whose id
 * is `leader` ranks last. That id defaults to the id of the last known leader.
 */
export function campaignAfter(core: Core, base: number, leader?: string): void {
  core.state.electionDue = core.timeouts.after(base, leader);
}

/**
 * Schedules the next campaign for the end of the period in which this node promised not to replace its
 * leader.
 */
export function scheduleCampaign(core: Core): void {
  campaignAfter(core, Math.max(core.state.now, core.state.promise.until));
}

/** Schedules the next campaign one election timeout from now. */
export function postponeElection(core: Core): void {
  campaignAfter(core, core.state.now + core.timing.leaderTimeoutMs);
}

/** Schedules a campaign without jitter, because the leader has disconnected (D17). */
export function campaignAfterRelease(core: Core): void {
  core.state.electionDue = core.timeouts.afterRelease(core.state.now);
}

/** Schedules a retry, in case the pre-vote or election that starts now does not succeed. */
export function scheduleRetry(core: Core): void {
  core.state.electionDue = core.timeouts.retryAfter(core.state.now);
}

/** Ensures that the election is retried within `ms` milliseconds. */
export function retryWithin(core: Core, ms: number): void {
  core.state.electionDue = Math.min(core.state.electionDue, core.state.now + ms);
}

/** Prevents campaigns for two election timeouts, so that another node can win. */
export function backOff(core: Core): void {
  core.state.campaignBackoffUntil = core.state.now + 2 * core.timing.leaderTimeoutMs;
}

/** Prevents this node from campaigning or accepting a leadership transfer for `ms` milliseconds. */
export function becomeIneligible(core: Core, ms: number): void {
  core.state.ineligibleUntil = core.state.now + ms;
  core.state.electionDue = Math.max(core.state.electionDue, core.state.ineligibleUntil);
}
