// Measures the cost of many keys: opening a large store, and per-key listeners.

import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { MemoryNetwork, MemoryStore, RaftNode, type RaftStore, type StoredDatum } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { directoryOfRun } from './bounds.ts';
import type { Opening } from './keys/open.ts';
import { VALUE_BYTES } from './registry/load.ts';
import { Machine } from './report.ts';
import { median } from './statistics.ts';

const { values } = parseArgs({
  options: {
    stored: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '7' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-keys.json') },
  },
});
const KEYS = 100_000;
const LISTENERS = 10_000;
const WRITERS = 256;
const VALUE = 'x'.repeat(VALUE_BYTES - 2);

const machine = new Machine();
const rounds = Number(values.rounds);
const result = { ...(await listening(rounds)), ...(await opening(Number(values.stored), rounds)) };
console.table(result);
machine.report(values.json, result);

function newNode(store: RaftStore): RaftNode {
  const transport = new MemoryNetwork().transport();
  return new RaftNode({ ip: 'a', members: ['a'], transport, store, registry: true }).on('warning', () => {});
}

/**
 * Measures the cost of listeners by alternating between two single-node clusters. Both clusters use in-memory
 * stores, so that I/O does not hide the cost of the listeners.
 */
async function listening(rounds: number): Promise<object> {
  const [plain, heard] = [newNode(new MemoryStore()), newNode(new MemoryStore())];
  for (const node of [plain, heard]) {
    await node.start();
    await node.waitForLeader();
    await msToWriteAll(node);
  }
  // Collect the garbage from these writes now, so that it is not collected while listeners are being added.
  globalThis.gc?.();
  const from = performance.now();
  for (let at = 0; at < LISTENERS; at++) heard.listen(`key/${at}`, () => {});
  await turn();
  const addedMs = performance.now() - from;
  const ratios: number[] = [];
  while (ratios.length < rounds) ratios.push((await msToWriteAll(plain)) / (await msToWriteAll(heard)));
  await Promise.all([plain.stop(), heard.stop()]);
  return {
    [`adding ${LISTENERS} listeners with ${KEYS} keys, ms`]: Math.round(addedMs),
    'write throughput with listeners / without': Number(median(ratios).toFixed(2)),
  };
}

async function msToWriteAll(node: RaftNode): Promise<number> {
  const from = performance.now();
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < KEYS) await node.publish(`key/${next++}`, VALUE);
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  await turn();
  return performance.now() - from;
}

/**
 * Measures opening a store with `count` keys. Each measurement uses a fresh process, because a heap that has
 * already grown needs fewer garbage collections.
 */
async function opening(count: number, rounds: number): Promise<object> {
  const path = join(directoryOfRun(), 'store');
  await fill(new FileStore(path), count);
  const program = fileURLToPath(new URL('keys/open.mjs', import.meta.url));
  const open = (): Opening =>
    JSON.parse(`${execFileSync(process.execPath, [program, path, `key/${count}`])}`);
  const runs = Array.from({ length: rounds }, open);
  const all = (name: keyof Opening): string => runs.map((run) => Math.round(run[name])).join(', ');
  return {
    [`opening a store of ${count} keys, ms`]: all('ms'),
    'longest event loop block, ms': all('blockMs'),
    'longest garbage collection, ms': all('collectionMs'),
  };
}

async function fill(store: RaftStore, count: number): Promise<void> {
  const datums = new Map<string, StoredDatum>();
  const value = JSON.stringify(VALUE);
  for (let seq = 1; seq <= count; seq++)
    datums.set(`key/${seq}`, { key: `key/${seq}`, value, timestamp: 1, revision: { term: 1, seq } });
  await store.open('a');
  const base = { revision: { term: 1, seq: count }, stampFloor: 1, datums };
  await store.save({ term: 1, voteFor: 'a', promisedMs: 0 }, { base });
  await store.close();
}
