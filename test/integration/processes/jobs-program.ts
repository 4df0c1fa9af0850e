/**
 * Runs jobs in a real process, and prints what the finished jobs leave behind: memory, async promise tracking
 * and exit listeners. With the argument `during-handover`, the program instead exits while a handover is
 * waiting for a job.
 */
import { executionAsyncResource } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { RaftHost } from '../../../src/host/host.ts';
import { RaftNode } from '../../../src/index.ts';
import { heapBytes } from '../../support/heap.ts';

const CALLS = 2_000;
const exitListeners = process.listenerCount('exit');
const node = new RaftNode({ ip: 'node', leaderTimeoutMs: 50 });
const host = new RaftHost({ ip: 'host', leaderTimeoutMs: 50 });
const owners = [node, host.group('a'), host.group('b')];
await host.start();
await Promise.all(owners.map((owner) => owner.elect()));

async function heapAfterCalls(): Promise<number> {
  for (let call = 0; call < CALLS; call++) {
    const task = new AbortController();
    await node.whileLeader(() => task.abort(), { signal: task.signal });
  }
  // The weak references to abort signals are not released during the current event loop turn. Therefore,
  // collect garbage in each of the next two turns.
  await nextTurn().then(heapBytes);
  return nextTurn().then(heapBytes);
}

let finishStep = (): void => {};
const step = new Promise<void>((resolve) => (finishStep = resolve));
for (const owner of owners) void owner.whileLeader(() => step);
await nextTurn();
const stop = (): Promise<unknown> => Promise.all([node.stop(), host.stop()]);

if (process.argv[2] === 'during-handover') {
  void stop();
  process.exit(0);
}

const heapBefore = await heapAfterCalls();
const bytesPerCall = ((await heapAfterCalls()) - heapBefore) / CALLS;
const stopped = stop();
finishStep();
await stopped;
const tracksPromises = await nextTurn().then(() => executionAsyncResource() instanceof Promise);
console.log(
  JSON.stringify({ bytesPerCall, tracksPromises, listeners: process.listenerCount('exit') - exitListeners }),
);
