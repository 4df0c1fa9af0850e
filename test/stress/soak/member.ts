/** A soak test node that exercises the registry and reports its resource usage. */
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { serve } from '../../support/worker.ts';
import { transportOf } from '../chaos/transport.ts';
import { Load } from './load.ts';

/**
 * The size limit of the history and the log file. It is small, so that these bounded buffers fill early and
 * do not look like leaks.
 */
const HISTORY_BYTES = 256 * 1_024;
/** The election timeout is long, because the load saturates the CPU. */
const LEADER_TIMEOUT_MS = 2_000;
/** Time for late replies and cleanup after the load stops. */
const SETTLE_MS = 500;

const [ip = '', members = '', directory = '', transport = 'http'] = process.argv.slice(2);
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: transportOf(transport === 'http' ? 'http' : 'websocket', { secret: 'shared by all members' }),
  store: new FileStore(`${directory}/state`, { compactAfterBytes: HISTORY_BYTES }),
  registry: { maxHistorySize: HISTORY_BYTES },
  leaderTimeoutMs: LEADER_TIMEOUT_MS,
});
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
const load = new Load(raft);

/** The memory and handles of a process, after garbage collection. */
export interface ResourceUsage {
  readonly heap: number;
  /** Off-heap memory owned by heap objects. */
  readonly buffers: number;
  readonly sockets: number;
  /** Timers, servers, requests, and everything else that keeps the event loop running. */
  readonly handles: number;
  readonly descriptors: number;
}

const calls = {
  start: async () => raft.start(),
  leads: async () => raft.isLeader(),
  state: async () => ({ leader: raft.leader?.ip ?? null, term: raft.term }),
  resign: async (to?: string) => raft.resign(to),
  /** Stops the node gracefully, which transfers leadership, and starts it again. */
  restart: async () => {
    await raft.stop();
    await raft.start();
  },
  startLoad: async () => load.begin(),
  /** Stops the load, and resolves with the number of writes since the load started. */
  stopLoad: async () => load.end(),
  usage: async (): Promise<ResourceUsage> => {
    await delay(SETTLE_MS);
    // Collect garbage twice, because some objects are released only after the first pass has run their
    // finalizers.
    for (let pass = 0; pass < 2; pass++) {
      globalThis.gc?.();
      await delay(0);
    }
    const { heapUsed, external } = process.memoryUsage();
    const resources = process.getActiveResourcesInfo();
    const sockets = resources.filter((name) => name === 'TCPSocketWrap').length;
    return {
      heap: heapUsed,
      buffers: external,
      sockets,
      handles: resources.length - sockets,
      descriptors: process.platform === 'linux' ? readdirSync('/proc/self/fd').length : 0,
    };
  },
};

export type MemberCalls = typeof calls;
serve(calls);
