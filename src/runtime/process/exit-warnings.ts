// Warns about a process that exits while a node or host still has work to finish.
import { builtInModule } from '../../workarounds/built-in-modules.ts';
import { ownProcess } from './own-process.ts';
import { print } from './print.ts';

interface Unfinished {
  readonly name: string;
  /** Returns the warning for an exit at this moment, unless the primary caused it, or null if there is none. */
  readonly warning: () => string | null;
}

/** The unfinished work in this process, which shares one `exit` listener. */
const unfinished = new Set<Unfinished>();

const EXIT_REMEDY =
  'Await stop() before any process.exit(). If your framework handles SIGTERM, await it in the shutdown hook, and raise any shutdown timeout (see frameworks.md)';

const EXIT_DURING_HANDOVER = `EXIT_DURING_HANDOVER: the process exited while a handover was waiting for a whileLeader job. The job was cut short, and failover will take an election timeout. ${EXIT_REMEDY}`;

const EXIT_DURING_RUN = `EXIT_DURING_HANDOVER: the process exited while stop() was waiting for a scheduled run that has a run lease. The run was cut short, and can be retried only after runLeaseMs. ${EXIT_REMEDY}`;

const PRIMARY_EXITED =
  'PRIMARY_EXITED: the node:cluster primary has exited, or process.disconnect() has closed the channel to it, so Node.js ended this worker without a graceful shutdown. Any running job was cut short, and if this worker was the leader, failover will take an election timeout. Make the primary pass SIGTERM and SIGINT on to its workers, and wait for them to exit (see shutdown.md)';

/** Prints a warning if the process exits during a handover, which ends with a call of the returned function. */
export function warnOnExit(name: string): () => void {
  return watch({ name, warning: () => EXIT_DURING_HANDOVER });
}

/** Does the same for a stop that waits for a run with a run lease, for as long as `isWaiting` returns true. */
export function warnOfLeasedRun(name: string, isWaiting: () => boolean): () => void {
  return watch({ name, warning: () => (isWaiting() ? EXIT_DURING_RUN : null) });
}

/** Prints a warning if this is a `node:cluster` worker that loses its primary before the returned function is called. */
export function warnIfOrphaned(name: string): () => void {
  return clusterWorker() === undefined ? () => {} : watch({ name, warning: () => null });
}

function watch(work: Unfinished): () => void {
  if (unfinished.size === 0) ownProcess()?.on('exit', printWarnings);
  unfinished.add(work);
  return () => {
    unfinished.delete(work);
    if (unfinished.size === 0) ownProcess()?.off('exit', printWarnings);
  };
}

interface Cluster {
  readonly worker?: { readonly exitedAfterDisconnect?: boolean };
}

function clusterWorker(): Cluster['worker'] {
  // Most processes have no IPC channel, and need not load the module.
  return ownProcess()?.send === undefined ? undefined : builtInModule<Cluster>('node:cluster')?.worker;
}

function printWarnings(): void {
  const worker = clusterWorker();
  // This is the condition under which Node.js calls `process.exit()` in a worker.
  const isOrphan = worker !== undefined && ownProcess()?.connected === false && !worker.exitedAfterDisconnect;
  const lines = [...unfinished].flatMap(({ name, warning }) => {
    const text = isOrphan ? PRIMARY_EXITED : warning();
    return text === null ? [] : `raftbeat ${name}: ${text}`;
  });
  // A logger may not flush once the process is exiting.
  for (const line of new Set(lines)) print(line);
}
