import type { RaftNode } from 'raftbeat';
import { type Journal, nowUs } from './records.js';

const EVERY_MS = 2;

/** Polls for leadership and logs each positive result with the times before and after the call. */
export function logLeadership(raft: RaftNode, journal: Journal): void {
  setInterval(() => {
    const at = nowUs();
    const token = raft.fencingToken;
    const until = nowUs();
    if (token !== null) journal.write({ at, is: 'leads', token, until });
  }, EVERY_MS);
}
