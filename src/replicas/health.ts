import { describeDelay, describeJobFaults, stoppedHealth } from '../runtime/health/health.ts';
import { describeHandover, type PendingHandover } from '../runtime/health/waits.ts';
import type { Health, RaftMetrics } from '../wire/metrics-reply.ts';
import { handoverHeadline } from '../wire/phrases.ts';

/**
 * Converts the inner node's health to the replica's health, which describes the shared record instead of a
 * quorum. `problem` says why the record cannot be used, and is null while the record works. `standbyReason` is
 * null unless the replica stands by.
 */
export function replicaHealth(
  { ip, isRunning, leader, health }: RaftMetrics,
  problem: string | null,
  hasPriority: boolean,
  handover?: PendingHandover,
  standbyReason: string | null = null,
): Health {
  if (!isRunning) return stoppedHealth(ip);
  const status = leader === null ? 'There is no leader' : `${leader} is the leader`;
  const detail = problem ?? (leader === null ? describeWait(hasPriority, standbyReason !== null) : null);
  const text = [
    ...(handover === undefined
      ? [detail === null ? status : `${status}; ${detail}`]
      : [handoverHeadline(ip) + (problem === null ? '' : `; ${problem}`), describeHandover(handover)]),
    ...(standbyReason === null ? [] : [`This replica is standing by, because ${standbyReason}`]),
    ...describeDelay([{ ip, ...health }]),
    ...describeJobFaults(health.jobFaults),
  ].join('. ');
  // The quorum fields are empty, because replicas do not know about each other.
  return { ...health, ok: detail === null, text, failuresTolerated: null, missing: [], nonVoting: [] };
}

function describeWait(hasPriority: boolean, isStandby: boolean): string {
  if (!hasPriority)
    return 'this replica has priority 0 and may not lead, so check that a replica with priority 1 is running';
  return isStandby
    ? 'check that mayLead() returns true on at least one running replica'
    : 'waiting for a replica to acquire the lease';
}
