// A worker whose job needs time to finish. It records when it starts and when its job runs.
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromEnv } from 'raftbeat/env';

const record = (event: string, token?: number) =>
  appendFileSync('events', `${JSON.stringify({ event, token, pid: process.pid })}\n`);

record('spawned');
const raft = fromEnv();
await raft.start();
record('started');
await raft.whileLeader(async ({ signal, fencingToken }) => {
  record('begin', fencingToken);
  await once(signal, 'abort');
  await sleep(300);
  record('end', fencingToken);
});
