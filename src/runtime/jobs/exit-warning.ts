import { ownProcess } from '../exit-signals.js';

/** The handovers in this process that are waiting for a job. They share one `exit` listener. */
const waiting = new Set<{ readonly name: string }>();

/** Prints a warning if the process exits before the returned function is called. */
export function warnOnExit(name: string): () => void {
  const handover = { name };
  if (waiting.size === 0) ownProcess()?.on('exit', printWarnings);
  waiting.add(handover);
  return () => {
    waiting.delete(handover);
    if (waiting.size === 0) ownProcess()?.off('exit', printWarnings);
  };
}

function printWarnings(): void {
  for (const name of new Set([...waiting].map((handover) => handover.name))) {
    // biome-ignore lint/suspicious/noConsole: a logger may not flush once the process is exiting
    console.error(
      `raftbeat ${name}: EXIT_DURING_HANDOVER: the process exited while a handover was waiting for a whileLeader job. The job was cut short, and failover will take an election timeout. Await stop() before calling process.exit()`,
    );
  }
}
