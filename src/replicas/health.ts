import type { Health, RaftMetrics } from '../wire/metrics-reply.js';

/** Restates the node's health in terms of the record. `problem` is why the record cannot be used, if there is a reason. */
export function replicaHealth(
  { ip, isRunning, leader, health }: RaftMetrics,
  problem: string | null,
): Health {
  if (!isRunning) return { ...health, ok: false, text: `${ip} is stopped` };
  const status = leader === null ? 'There is no leader' : `${leader} is the leader`;
  const detail = problem ?? (leader === null ? 'waiting for a replica to acquire the lease' : null);
  return { ...health, ok: detail === null, text: detail === null ? status : `${status}; ${detail}` };
}
