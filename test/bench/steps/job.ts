// Runs one leased attempt in synchronous steps, on an instance that has lost leadership. It sends its parent the
// outcome. With `reconnecting`, its connections are closed once, 20 s into the run.
// With `contended`, the next leader writes to the same record, for a schedule that is due every 2 s.
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { Replica } from 'raftbeat/replicas';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { endWithParent } from '../../support/parent.ts';
import { openRecord, sockets } from './record.ts';

const [url = '', stepMs, seconds, mode] = process.argv.slice(2);
const name = crypto.randomUUID();
const record = openRecord(url, name);
const lease = mode === 'contended' ? openRecord(url, `${name}-lease`) : new MemoryRecord();

endWithParent();
let mayLead = true;
const raft = new Replica({ record: lease, mayLead: () => mayLead });
raft.on('warning', () => {}).on('error', () => {});
await raft.elect();
void schedule(raft, { name: 'export', cron: '@yearly', record }, async ({ signal }) => {
  mayLead = mode !== 'contended';
  await raft.resign();
  if (mode === 'contended')
    await once(
      new Worker(new URL('successor.mjs', import.meta.url), { workerData: { url, name } }),
      'message',
    );
  const startedAt = performance.now();
  const elapsed = (): number => Math.round((performance.now() - startedAt) / 1_000);
  let mustClose = mode === 'reconnecting';
  while (elapsed() < Number(seconds) && !signal.aborted) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(stepMs));
    if (mustClose && elapsed() >= 20) {
      mustClose = false;
      for (const socket of sockets) socket.destroy();
    }
    await setImmediate();
  }
  const blame = /event loop/.test(signal.reason?.message) ? 'blocked' : 'unexplained';
  process.send?.(signal.aborted ? `lost after ${elapsed()} s, ${blame}` : 'kept');
});
await controlSchedule(raft, 'export').runNow();
