/**
 * Graceful shutdown under `node:cluster`. A deploy signals only the primary, and if the primary exits, Node.js ends
 * its workers at once. This primary passes the signal on, and waits for its workers.
 *
 *     NODE_ENV=development node examples/recipes/cluster-workers.ts
 *
 * In production, give each worker its own `FileStore`. If your primary replaces workers that exit, it must stop
 * doing so after the signal.
 */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { RaftNode } from 'raftbeat';
import { ClusterHub, ClusterTransport } from 'raftbeat/cluster';

const members = ['a', 'b', 'c'];
if (cluster.isPrimary) {
  const hub = new ClusterHub();
  for (const id of members) hub.add(cluster.fork({ NODE_ID: id }));
  const passOn = (signal: NodeJS.Signals): void => {
    // On Windows, Ctrl+C reaches the workers anyway, and kill() would end them at once.
    if (process.platform === 'win32') return;
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill(signal);
  };
  // With these handlers, the primary exits only after its last worker.
  process.on('SIGTERM', passOn).on('SIGINT', passOn);
} else {
  const ip = String(process.env['NODE_ID']);
  const raft = new RaftNode({ ip, members, transport: new ClusterTransport(), stopOnSignals: true });
  await raft.start();
  await raft.whileLeader(async ({ signal }) => {
    console.log('running the job on', ip);
    await once(signal, 'abort');
    console.log('the job has ended');
  });
}
