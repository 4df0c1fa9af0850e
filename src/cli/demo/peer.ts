/** One process of the demo. It works while it leads, and reports to its parent when each step begins and what it writes. */
import { setTimeout as delay } from 'node:timers/promises';
import { RaftNode } from '../../node/node.js';
import { FileStore } from '../../stores/file/file.js';
import { HttpTransport } from '../../transports/http/http.js';
import type { Message } from './cluster.js';
import type { Strike } from './ledger.js';
import { raise } from './signals.js';

const STEP_MS = 100;
/** How much longer the step with a signal takes: long enough for another process to lead, if that one did not wait. */
const LONG_STEP_MS = 400;

const [ip = '', members = '', file = ''] = process.argv.slice(2);
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: new HttpTransport(),
  store: new FileStore(file),
  stopOnSignals: ['SIGTERM'],
});
/** The signal that this process has to give itself in the middle of a step. */
let order: Strike['signal'] | null = null;

/** Returns ms of CLOCK_MONOTONIC. All processes of a machine share that clock, so their times can be compared. */
function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Sends a message; resolves when it has left this process, so that it arrives even if the process is killed. */
function tell(message: Message): Promise<void> {
  return new Promise((resolve) => process.send?.(message, undefined, undefined, () => resolve()));
}

process.on('disconnect', () => process.exit());
// The parent may have ended while this process was starting.
if (!process.connected) process.exit();
process.on('SIGINT', () => {}); // Ctrl+C reaches all processes of a terminal, but the parent decides what to do.
process.on('message', (signal: Strike['signal']) => {
  order = signal;
});

for (const event of ['stateChange', 'leaderLost', 'makeLeader'] as const)
  raft.on(event, () => void tell({ type: 'report', state: raft.state, leader: raft.leader?.ip ?? null }));
raft.on('warning', () => {}); // on a busy machine: that nobody leads yet, which the parent waits for anyway
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
await raft.start();

await raft.whileLeader(async ({ signal: leadership, fencingToken }) => {
  order = null;
  // Read the clock before the signal, so that a step never seems to begin later than it was allowed.
  for (let at = now(); !leadership.aborted; at = now()) {
    await tell({ type: 'begins', at, fencingToken });
    await delay(STEP_MS / 2);
    if (order !== null && !leadership.aborted) {
      const signal: Strike['signal'] = order;
      await tell({ type: 'strikes', at: now(), fencingToken, signal });
      raise(signal, file);
      // SIGSTOP pauses the process inside that call. When it continues here, no timer and no message has had its turn, so only the clock can
      // show that its leadership is over.
      const isLeader = !leadership.aborted || raft.isLeader();
      if (signal === 'SIGSTOP') await tell({ type: 'wakes', isLeader });
      await delay(LONG_STEP_MS);
      order = null;
    }
    await delay(STEP_MS / 2);
    await tell({ type: 'writes', at: now() });
  }
});
