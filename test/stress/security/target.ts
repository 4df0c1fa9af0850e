// A peer in its own process that reports what an attack cost it: node --import tsx target.ts TRANSPORT
import { openSync, readSync } from 'node:fs';
import { RaftNode, type RaftStore } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import { endWithParent } from '../../support/parent.js';
import { freeAddress } from '../../support/ports.js';

export interface Cost {
  /** The longest event loop block, in thread CPU time to exclude other load on the machine. */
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
// The source maps that tsx enables make Node's own errors ten times slower.
process.setSourceMapsEnabled(false);
const name = process.argv[2] as keyof typeof TRANSPORTS;
/** The memory sampling interval. A sample costs more than an event loop turn. */
const LOOK_MS = 5;

const store: RaftStore = {
  durable: true,
  open: async () => ({ term: 3, voteFor: null, promisedMs: 0 }),
  save: async () => {},
  fold: () => {},
  close: async () => {},
};
const ip = await freeAddress();
const shared = {
  ip,
  members: [ip, 'm:1', 'n:1'],
  transport: new TRANSPORTS[name](),
  leaderTimeoutMs: 3_600_000,
};
const data = name === 'nacos' ? ({ rules: 'nacos' } as const) : { registry: true };
await (name === 'host' ? new RaftHost(shared) : new RaftNode({ ...shared, ...data, store })).start();

const schedstat = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
const figures = Buffer.alloc(64);
let cost: Cost | null = null;
let before = 0;
let lookedAt = 0;
let startedWith = 0;

/** Measures each turn of the event loop during an attack. */
function turn(): void {
  if (cost === null) return;
  cost = look(cost);
  before = busyMs();
  setImmediate(turn);
}

/** Returns the cost so far. */
function look(cost: Cost): Cost {
  const now = busyMs();
  const longestMs = Math.max(cost.longestMs, now - before);
  let { bytes } = cost;
  if (performance.now() > lookedAt + LOOK_MS) {
    lookedAt = performance.now();
    bytes = Math.max(bytes, process.memoryUsage.rss() - startedWith);
  }
  return { longestMs, bytes };
}

/** Returns this thread's CPU time. It avoids allocations, whose collection would count as blocked time. */
function busyMs(): number {
  // Makes the kernel update the figure, which it otherwise does only every few ms.
  process.cpuUsage();
  const length = readSync(schedstat, figures, 0, figures.length, 0);
  return Number.parseInt(figures.toString('latin1', 0, length), 10) / 1e6;
}

process.on('message', (what) => {
  if (what === 'begin') {
    startedWith = process.memoryUsage.rss();
    cost = { longestMs: 0, bytes: 0 };
    before = busyMs();
    turn();
    process.send?.('begun');
  } else {
    // The last part of the attack may not have been measured yet.
    process.send?.(cost === null ? {} : look(cost));
    cost = null;
  }
});
endWithParent();
process.send?.(ip);
