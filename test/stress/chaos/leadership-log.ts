import type { RaftNode } from 'raftbeat';
import { type Journal, nowUs } from './records.ts';

const INTERVAL_MS = 2;

/**
 * Polls the node's fencing token. Whenever the node is the leader, logs the token with the times before and
 * after the poll.
 */
export function logLeadership(raft: RaftNode, journal: Journal): void {
  setInterval(() => {
    const at = nowUs();
    const token = raft.fencingToken;
    const until = nowUs();
    if (token !== null) journal.write({ at, is: 'leads', token, until });
  }, INTERVAL_MS);
}
