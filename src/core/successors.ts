import type { Core } from './state.ts';

// The rule by which every handover chooses its successor (section 3, choosing the successor). Priority alone is
// not enough: a transfer to a node that has stopped, or that lacks a batch, leaves the cluster without a leader
// for an election timeout.

/** A successor may be one heartbeat behind. The extra half allows for a timer that fired late. */
const MAX_LAG_HEARTBEATS = 1.5;

/** Returns the other voters that may lead, ordered by their data and then by their latest acknowledgement. */
export function electableVoters({ peers, self, registry, state: { lease } }: Core): readonly string[] {
  // Rank a learner last, because a learner rejects a transfer no matter how much data it has.
  const match = (ip: string): number => (registry?.isLearner(ip) ? -1 : (registry?.match(ip) ?? 0));
  return peers.voters
    .filter(({ ip, priority }) => ip !== self.ip && priority > 0)
    .map(({ ip }) => ip)
    .sort((a, b) => match(b) - match(a) || lease.sentAt(b) - lease.sentAt(a));
}

export function hasWholeLog({ registry }: Core, ip: string): boolean {
  return registry === null || registry.match(ip) >= registry.datums.last.seq;
}

export interface SuccessorOptions {
  /** Whether a voter counts as ready although it lacks a part of the log. */
  readonly mayCatchUp?: boolean;
  /** Limits the voters to which the rule is applied. */
  readonly isCandidate?: ((ip: string) => boolean) | undefined;
}

/** Returns the voters that may take over: the ready ones without a job fault, or else all ready ones. */
export function allowedSuccessors(
  core: Core,
  { mayCatchUp, isCandidate = () => true }: SuccessorOptions = {},
): readonly string[] {
  const { lease } = core.state;
  const ready = electableVoters(core).filter(
    (ip) =>
      isCandidate(ip) &&
      (mayCatchUp || hasWholeLog(core, ip)) &&
      !core.registry?.isLearner(ip) &&
      isResponsive(core, ip, core.timing.requestTimeoutMs) &&
      !lease.state.failing.has(ip),
  );
  return preferring(ready, (ip) => !lease.state.jobFaults.has(ip));
}

/** Returns the allowed successors that have the highest priority. */
export function preferredSuccessors(core: Core, mayCatchUp = false): readonly string[] {
  // A voter that lags may be distant, but it may also have just stopped.
  const allowed = preferring(allowedSuccessors(core, { mayCatchUp }), (ip) => isResponsive(core, ip, 0));
  const priorityOf = (ip: string): number => core.peers.member(ip)?.priority ?? 0;
  const highest = Math.max(...allowed.map(priorityOf));
  return allowed.filter((ip) => priorityOf(ip) === highest);
}

/**
 * Returns the target of a leadership transfer: the node `to` if given, otherwise a preferred successor, and
 * otherwise the most up-to-date voter. Returns undefined if no voter is eligible.
 */
export function bestTarget(core: Core, to?: string): string | undefined {
  const ranked = electableVoters(core);
  if (to !== undefined) return ranked.find((ip) => ip === to);
  return preferredSuccessors(core)[0] ?? ranked[0];
}

/** @param roundTripMs the allowance for distance. With frequent heartbeats, a distant voter is always several behind */
function isResponsive({ peers, timing, state: { lease } }: Core, ip: string, roundTripMs: number): boolean {
  const lagMs = Math.max(...peers.otherVoters.map((other) => lease.sentAt(other))) - lease.sentAt(ip);
  return lagMs < Math.max(MAX_LAG_HEARTBEATS * timing.heartbeatMs, timing.heartbeatMs + roundTripMs);
}

function preferring(voters: readonly string[], isBetter: (ip: string) => boolean): readonly string[] {
  return voters.some(isBetter) ? voters.filter(isBetter) : voters;
}
