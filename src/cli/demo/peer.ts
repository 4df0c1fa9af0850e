/**
 * A demo node. It runs a job while it is the leader, and notifies the parent process whenever a step starts
 * or writes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { RaftNode } from '../../node/node.ts';
import { FileStore } from '../../stores/file/file.ts';
import { HttpTransport } from '../../transports/http/http.ts';
import type { Message } from './cluster.ts';
import type { Injection } from './ledger.ts';
import { raise } from './signals.ts';

const STEP_MS = 100;
/**
 * The extra time that a job step takes if a signal arrives during the step. The delay lets the demo show that
 * a graceful shutdown waits for the job: without that wait, the step would overlap with the next leader's
 * first step.
 */
const LONG_STEP_MS = 400;

const [ip = '', members = '', file = ''] = process.argv.slice(2);
const secret = process.env['RAFTBEAT_SECRET'];
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: new HttpTransport({ secret }),
  store: new FileStore(file),
  stopOnSignals: ['SIGTERM'],
});
/** The signal that the parent asked this process to raise mid-step. */
let pendingSignal: Injection['signal'] | null = null;

/** Reads CLOCK_MONOTONIC, in ms. It is system-wide, so times are comparable across processes. */
function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/**
 * Sends a message to the parent process. Resolves after the message is flushed, so that a later SIGKILL
 * cannot lose the message.
 */
function report(message: Message): Promise<void> {
  return new Promise((resolve) => process.send?.(message, undefined, undefined, () => resolve()));
}

process.on('disconnect', () => process.exit());
// The parent may have exited while this process was starting.
if (!process.connected) process.exit();
process.on('SIGINT', () => {}); // Ctrl+C reaches the whole process group; the parent handles it.
process.on('message', (signal: Injection['signal']) => {
  pendingSignal = signal;
});

for (const event of ['stateChange', 'leaderLost', 'makeLeader'] as const)
  raft.on(event, () => void report({ type: 'report', state: raft.state, leader: raft.leader?.ip ?? null }));
// Ignore warnings: NO_LEADER is expected on a busy machine, and the parent has its own timeout.
raft.on('warning', () => {});
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
await raft.start();

await raft.whileLeader(async ({ signal: leadership, fencingToken }) => {
  pendingSignal = null;
  // Read the clock before checking the lease, so that the recorded start time always falls within the lease.
  for (let at = now(); !leadership.aborted; at = now()) {
    await report({ type: 'begins', at, fencingToken });
    await delay(STEP_MS / 2);
    if (pendingSignal !== null && !leadership.aborted) {
      const signal: Injection['signal'] = pendingSignal;
      await report({ type: 'injects', at: now(), fencingToken, signal });
      raise(signal, file);
      // SIGSTOP pauses the process inside `raise`. When the process resumes here, it has not handled any
      // timer or message yet. Only a clock check can therefore detect that the lease has expired.
      const isLeader = !leadership.aborted || raft.isLeader();
      if (signal === 'SIGSTOP') await report({ type: 'wakes', isLeader });
      await delay(LONG_STEP_MS);
      pendingSignal = null;
    }
    await delay(STEP_MS / 2);
    await report({ type: 'writes', at: now() });
  }
});
