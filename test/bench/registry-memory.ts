// Measures the heap that one node's registry takes: for its data, and for its log of recent writes.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { RaftNode } from 'raftbeat';
import { heapBytes } from '../support/heap.ts';

const { values } = parseArgs({
  options: {
    part: { type: 'string' },
    bytes: { type: 'string', default: '100,1000,10000' },
  },
});
const DATA_CHARACTERS = 10_000_000;
/** Twice the default `maxHistorySize`, so that the log is full. */
const LOG_CHARACTERS = 32 * 2 ** 20;
const WRITERS = 250;

if (values.part === undefined)
  console.table(
    values.bytes.split(',').map((bytes) => ({
      'value, bytes': Number(bytes),
      'data, bytes per character': inChild('data', bytes),
      'log of one key, MB': inChild('log', bytes),
    })),
  );
else console.log((await measure(values.part === 'data', Number(values.bytes))).toFixed(1));

/** Each measurement gets a process of its own, so that none inherits another's heap. */
function inChild(part: 'data' | 'log', bytes: string): number {
  const args = [fileURLToPath(import.meta.url), '--part', part, '--bytes', bytes];
  return Number(execFileSync(process.execPath, args, { encoding: 'utf8' }));
}

/** Returns the bytes per character of keys and values, or else the MB that writes to one key retain. */
async function measure(isData: boolean, bytes: number): Promise<number> {
  // A short log stays out of the figure for the data.
  const raft = new RaftNode({ ip: 'alone', registry: isData ? { maxHistorySize: 65_536 } : true });
  await raft.on('warning', () => {}).elect();
  const before = heapBytes();
  let [writes, characters] = [0, 0];
  const write = async (): Promise<void> => {
    while (characters < (isData ? DATA_CHARACTERS : LOG_CHARACTERS)) {
      const key = isData ? `key/${writes}` : 'key';
      characters += key.length + bytes;
      // JSON adds two quotes.
      await raft.publish(key, String(writes++).padEnd(bytes - 2, 'x'));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  const grown = heapBytes() - before;
  await raft.stop();
  return grown / (isData ? characters : 1e6);
}
