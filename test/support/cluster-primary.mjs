// Runs a program as a worker of node:cluster, as pm2's cluster mode does: node cluster-primary.mjs PROGRAM [ARG...]
// It passes signals on, but never disconnects the worker, whose channel therefore stays open.
import cluster from 'node:cluster';

const [exec, ...args] = process.argv.slice(2);
cluster.setupPrimary({ exec, args });
const worker = cluster.fork();
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => worker.process.kill(signal));
worker.on('exit', (code, signal) => console.log(`the worker ended with ${signal ?? code}`));
