import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { RaftNode } from 'raftbeat';

const INTERVAL_MS = 10;
/** The longest time between reading the token and writing, in ms. */
const WORK_MS = 40;

/** Runs the leader's job, which writes to the ledger with the leader's fencing token. */
export function writeToLedger(raft: RaftNode, path: string): void {
  const ledger = connect(path);
  setInterval(async () => {
    const token = raft.fencingToken;
    if (token === null) return;
    await delay(Math.random() * WORK_MS);
    ledger.write(`${JSON.stringify({ ip: raft.ip, token })}\n`);
  }, INTERVAL_MS);
}
