import { describeDelay, describeJobFaults, stoppedHealth } from '../runtime/health/health.js';
import type { Health, RaftMetrics } from '../wire/metrics-reply.js';

/** Restates the node's health in terms of the record. `problem` is why the record cannot be used, if there is a reason. */
export function replicaHealth(
  { ip, isRunning, leader, health }: RaftMetrics,
  problem: string | null,
): Health {
  if (!isRunning) return stoppedHealth(ip);
  const status = leader === null ? 'There is no leader' : `${leader} is the leader`;
  const detail = problem ?? (leader === null ? 'waiting for a replica to acquire the lease' : null);
  const text = [
    detail === null ? status : `${status}; ${detail}`,
    ...describeDelay([{ ip, ...health }]),
    ...describeJobFaults(health.jobFaults),
  ].join('. ');
  // Replicas do not know each other, so there are no votes to count.
  return { ...health, ok: detail === null, text, failuresTolerated: null, missing: [], nonVoting: [] };
}
