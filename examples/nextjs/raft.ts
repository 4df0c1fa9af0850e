import { setTimeout as sleep } from 'node:timers/promises';
import type { LeaderContext, RaftNode } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';

declare global {
  /** Next.js bundles each route separately, so routes cannot share the node through an import. */
  var raft: RaftNode | undefined;
}

async function job({ signal, fencingToken }: LeaderContext): Promise<void> {
  while (!signal.aborted) {
    console.log(`job step with fencing token ${fencingToken}`);
    await sleep(1_000);
  }
  console.log('job finished');
}

export async function startRaft(): Promise<void> {
  if (globalThis.raft !== undefined) return;
  try {
    const raft = fromEnv({ logger: console, stopOnSignals: false });
    globalThis.raft = raft;
    stopBeforeNext(raft);
    await raft.start();
    // Do not await `whileLeader`, because it resolves only at shutdown. It rejects if the node fails, for
    // example on a full disk.
    raft.whileLeader(job).catch(exit);
  } catch (error) {
    exit(error);
  }
}

/**
 * Delays the signal handlers of Next.js until the node has handed over leadership. Those handlers only wait
 * for requests in progress, and then exit the process.
 */
function stopBeforeNext(raft: RaftNode): void {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    const handlers = process.listeners(signal);
    process.removeAllListeners(signal).on(signal, async () => {
      await raft.stop().catch(console.error);
      for (const handler of handlers) handler(signal);
      if (handlers.length === 0) process.exit();
    });
  }
}

/**
 * Exits, so that the supervisor restarts the process. Next.js would only log the error and keep serving
 * without the node.
 */
function exit(error: unknown): never {
  console.error(error);
  process.exit(1);
}
