import type { RaftNode } from 'raftbeat';
import { type Journal, nowUs } from './records.js';

const EVERY_MS = 2;

/** Asks again and again whether this process leads, and notes each yes, with the moments before and after the question. */
export function believe(raft: RaftNode, journal: Journal): void {
  setInterval(() => {
    const at = nowUs();
    const token = raft.fencingToken;
    const until = nowUs();
    if (token !== null) journal.write({ at, is: 'leads', token, until });
  }, EVERY_MS);
}
