// Runs one leased attempt in synchronous steps, on an instance that has lost leadership. It sends its parent the
// outcome. With `reconnecting`, its connections are closed once, 20 s into the run.
import { readFileSync } from 'node:fs';
import { connect, Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import pg from 'pg';
import { inMysql } from 'raftbeat/mysql';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { endWithParent } from '../../support/parent.ts';

const [url = '', stepMs, seconds, mode] = process.argv.slice(2);
const ssl = { ca: readFileSync('test/support/fixtures/tls/ca.crt', 'utf8') };
const sockets: Socket[] = [];
const track = (socket: Socket): Socket => sockets[sockets.push(socket) - 1] as Socket;
const name = crypto.randomUUID();
const record = url.startsWith('mysql:')
  ? inMysql({ uri: url, ssl, stream: () => track(connect(Number(new URL(url).port), '127.0.0.1')) }, name)
  : inPostgres(new pg.Pool({ connectionString: url, ssl, stream: () => track(new Socket()) }), name, {
      schema: 'public',
    });

endWithParent();
const raft = new Replica({ record: new MemoryRecord() }).on('warning', () => {}).on('error', () => {});
await raft.elect();
void schedule(raft, { name: 'export', cron: '@yearly', record }, async ({ signal }) => {
  await raft.resign();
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
