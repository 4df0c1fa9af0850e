/** A soak test node that exercises the registry and reports its resource usage. */
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { serve } from '../../support/worker.js';
import { transportOf } from '../chaos/transport.js';
import { Load } from './load.js';

/** Small, so that bounded buffers fill early and do not look like leaks. */
const KEPT = 256 * 1_024;
/** Long, because the load saturates the CPU. */
const LEADER_TIMEOUT_MS = 2_000;
/** Time for late replies and cleanup after the load stops. */
const SETTLE_MS = 500;

const [ip = '', members = '', directory = '', transport = 'http'] = process.argv.slice(2);
const raft = new RaftNode({
  ip,
  members: members.split(','),
  transport: transportOf(transport === 'http' ? 'http' : 'websocket', { secret: 'shared by all members' }),
  store: new FileStore(`${directory}/state`, { compactAfterBytes: KEPT }),
  registry: { maxHistorySize: KEPT },
  leaderTimeoutMs: LEADER_TIMEOUT_MS,
});
raft.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
const load = new Load(raft);

/** The memory and handles of a process, after garbage collection. */
export interface Held {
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
  /** Stops the node, which hands over, and starts it again. */
  restart: async () => {
    await raft.stop();
    await raft.start();
  },
  work: async () => load.begin(),
  /** Ends all work; resolves with the number of writes since it began. */
  rest: async () => load.end(),
  held: async (): Promise<Held> => {
    await delay(SETTLE_MS);
    // Two passes: objects that the first one finds may be released only after their finalizers ran.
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
