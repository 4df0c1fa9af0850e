import type { RaftCore } from '../../../../src/core/core.ts';
import { queuedChange } from './fingerprint.ts';
import { applicantsOf, backdateAcknowledgements } from './leader-fields.ts';
import { NOW } from './setting.ts';

// The clock never advances during the search, so these functions simulate the passage of time by moving
// deadlines.

/**
 * Makes every periodic timer due, and ends the node's promise not to elect another leader. A leader keeps a
 * valid lease, which is based on heartbeats sent before `NOW`.
 */
export function expireTimers(core: RaftCore): void {
  const { state, registry, self } = core;
  state.promise.until = state.electionDue = state.heartbeatDue = state.campaignBackoffUntil = NOW;
  if (state.rejoin !== null) state.rejoin.state.startedAt = 0;
  // A voter with priority 0 may always become an interim leader during the search. The liveness check starts
  // later, so there the voter must find out again that it is needed.
  if (registry !== null) registry.interim.neededUntil = NOW + 1;
  if (self.state !== 'LEADER') return;
  state.lease.state.sentAt.fill(NOW - 1);
  Object.assign(state.lease.state, { isGained: true, end: NOW + 1, majoritySentAt: NOW - 1 });
  if (registry === null) return;
  for (const [, applicant] of applicantsOf(registry)) applicant.since = 0;
  // The quorum check for a membership change counts only acknowledgements that arrive after the change was
  // requested. While no change is queued, move all acknowledgement times into the past.
  if (queuedChange(core) === null) backdateAcknowledgements(registry, NOW - 1);
}

/**
 * Expires the `bootstrap` grace period, or the timeout of a queued membership change. The search treats this
 * expiry as a separate move, whereas `expireTimers` makes the other timers due all at once. If `expireTimers`
 * expired these two timers as well, a node would always stop waiting before it had heard from all its peers.
 */
export function stopWaiting(core: RaftCore): void {
  const { state, registry } = core;
  const changes = registry?.memberChanges;
  if (changes?.queued) changes.queued = { ...changes.queued, until: NOW };
  else if (core.isBootstrap && state.rejoin !== null) state.rejoin.state.askDue = NOW;
  else if (core.isBootstrap && state.founding !== null && core.awaitedVoters.length > 0)
    state.founding.state.askDue = state.founding.state.endsAt = NOW;
  else return;
  core.tick(NOW);
}
