// Runs a node in its own process, and reports the CPU time and memory that it spends on each input.
//   node target.ts TRANSPORT
import { openSync, readSync } from 'node:fs';
import { RaftHost } from '../../../src/host/host.ts';
import { MemoryGroupStore, type NacosDatumStore, RaftNode, type RaftStore } from '../../../src/index.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { NacosTransport } from '../../../src/transports/nacos/nacos.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { endWithParent } from '../../support/parent.ts';
import { freeAddress } from '../../support/ports.ts';

export interface Cost {
  /**
   * The longest time that the event loop was blocked. It is measured in thread CPU time, to exclude other
   * load on the machine.
   */
  readonly longestMs: number;
  /** How much the process has grown, in bytes. */
  readonly bytes: number;
}

/** The kinds of targets: a host of groups, or a node with one of these transports. */
const TRANSPORTS = {
  host: HttpTransport,
  http: HttpTransport,
  websocket: WebSocketTransport,
  nacos: NacosTransport,
};
const name = process.argv[2] as keyof typeof TRANSPORTS;
/**
 * The interval between memory samples. Sampling on every event loop turn would cost more than the turn
 * itself.
 */
const SAMPLE_INTERVAL_MS = 5;

const store: RaftStore = {
  durable: true,
  open: async () => ({ term: 3, voteFor: null, promisedMs: 0 }),
  save: async () => {},
  fold: () => {},
  close: async () => {},
};
const nacosDatums: NacosDatumStore = {
  open: async () => [],
  write: async () => {},
  remove: async () => {},
  close: async () => {},
};

const ip = await freeAddress();
const shared = {
  ip,
  members: [ip, 'm:1', 'n:1'],
  // With a secret, the node would reject the inputs before the work that is measured.
  transport: new TRANSPORTS[name]({ unauthenticated: true }),
  leaderTimeoutMs: 3_600_000,
};
const data = name === 'nacos' ? ({ rules: 'nacos', nacosDatums } as const) : { registry: true };
await (name === 'host'
  ? new RaftHost({ ...shared, store: new MemoryGroupStore() })
  : new RaftNode({ ...shared, ...data, store })
).start();

const schedstat = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
const buffer = Buffer.alloc(64);
let cost: Cost | null = null;
let before = 0;
let sampledAt = 0;
let initialRss = 0;

/** Measures each turn of the event loop during an attack. */
function measureTurn(): void {
  if (cost === null) return;
  cost = sample(cost);
  before = cpuTimeMs();
  setImmediate(measureTurn);
}

/** Returns the cost so far. */
function sample(cost: Cost): Cost {
  const now = cpuTimeMs();
  const longestMs = Math.max(cost.longestMs, now - before);
  let { bytes } = cost;
  if (performance.now() > sampledAt + SAMPLE_INTERVAL_MS) {
    sampledAt = performance.now();
    bytes = Math.max(bytes, process.memoryUsage.rss() - initialRss);
  }
  return { longestMs, bytes };
}

/**
 * Returns this thread's CPU time. It avoids allocations, because garbage collection would count as blocked
 * time.
 */
function cpuTimeMs(): number {
  // This call makes the kernel update the CPU time. Otherwise, the kernel updates it only every few ms.
  process.cpuUsage();
  const length = readSync(schedstat, buffer, 0, buffer.length, 0);
  return Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1e6;
}

process.on('message', (command) => {
  if (command === 'begin') {
    initialRss = process.memoryUsage.rss();
    cost = { longestMs: 0, bytes: 0 };
    before = cpuTimeMs();
    measureTurn();
    process.send?.('begun');
  } else {
    // The last part of the attack may not have been measured yet.
    process.send?.(cost === null ? {} : sample(cost));
    cost = null;
  }
});
endWithParent();
process.send?.(ip);
