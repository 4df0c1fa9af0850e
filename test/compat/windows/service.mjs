// A single node that runs a job until a signal stops it. Wine can deliver only Ctrl+C, so the program emits
// any other signal itself, if its argument names one.
import { once } from 'node:events';
import { fromEnv } from 'raftbeat/env';

const [, , emitted] = process.argv;
const raft = fromEnv({ stopOnSignals: ['SIGTERM', 'SIGINT', 'SIGBREAK', 'SIGHUP'] });
raft.on('warning', ({ message }) => console.log(message));
await raft.start();
// This timer stands in for the application's server, which would keep the process alive.
setInterval(() => {}, 60_000);
await new Promise((started) =>
  raft.whileLeader(async ({ signal }) => {
    console.log('job started');
    started();
    await once(signal, 'abort');
    console.log('job stopped');
  }),
);
if (emitted) process.emit(emitted, emitted);
