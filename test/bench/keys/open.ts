// Starts a node with a file store and prints the timings.
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { MemoryNetwork, RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';

export interface Opening {
  readonly ms: number;
  /** The longest event loop block, including garbage collection. */
  readonly blockMs: number;
  readonly collectionMs: number;
}

const [path = '', lastKey = ''] = process.argv.slice(2);
const transport = new MemoryNetwork().transport();
const node = new RaftNode({ ip: 'a', members: ['a'], transport, store: new FileStore(path), registry: true });
let collectionMs = 0;
new PerformanceObserver((list) => {
  for (const { duration } of list.getEntries()) collectionMs = Math.max(collectionMs, duration);
}).observe({ type: 'gc' });
const loop = monitorEventLoopDelay({ resolution: 1 });
loop.enable();
const from = performance.now();
await node.start();
const ms = performance.now() - from;
// Wait briefly, because the monitor records the last event loop block only when its timer runs again.
await delay(10);
if (node.getDatum(lastKey) === null) throw new Error('the store has lost a key');
console.log(JSON.stringify({ ms, blockMs: loop.max / 1e6, collectionMs } satisfies Opening));
await node.stop();
