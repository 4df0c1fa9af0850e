// The runbook's service under load. Every node is busy for a tenth of the time, and the leader's job writes a
// journal that all machines share.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { byFile, Discovery } from 'raftbeat/discovery';
import { fromEnv } from 'raftbeat/env';
import { FileStore } from 'raftbeat/file';

const { PEERS = '', STORE = '', HOST = '', MACHINE = '' } = process.env;
const { address } = new Discovery({ find: byFile(PEERS), refreshMs: 1_000 });
const raft = fromEnv({ http: { address, bind: { host: HOST, port: 7001 } }, store: new FileStore(STORE) });
await raft.start();

setInterval(() => {
  const end = performance.now() + 5;
  while (performance.now() < end);
}, 50).unref();

/** The monotonic clock that all processes of a machine share, in ms. */
const now = (): number => Number(process.hrtime.bigint()) / 1e6;

await raft.whileLeader(async ({ signal, fencingToken: token }) => {
  for (let from = now(); !signal.aborted; from = now()) {
    // This node was the leader at some moment between `from` and `to`.
    const entry = JSON.stringify({ ip: raft.ip, token, from, to: now() });
    appendFileSync(join(MACHINE, '../journal'), `${entry}\n`);
    await sleep(5);
  }
});
