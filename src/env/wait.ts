// Decides whether `start()` waits for another process to release the store or the port.
import { DEFAULT_HANDOVER_MS } from '../runtime/options/options.ts';
import type { Environment } from './parse.ts';
import type { Settings } from './settings.ts';

/** `pm2 reload` starts the new worker first, and stops the old worker at the latest after pm2's `listen_timeout`. */
const PM2_RELOAD_MS = 60_000;

/** How long a single process may take to close its store after its handover. */
const CLOSE_MS = 2_000;

const STOP_OTHER = 'stop the other process. Several processes need a list in RAFTBEAT_MEMBERS, or replicas';

export interface Wait {
  readonly ms: number;
  /** When the wait is normal, and what to do otherwise. */
  readonly advice: string;
}

/** Returns null if no earlier process is expected, so that `start()` should fail at once. */
export function chooseWait(env: Environment, { options, isLocal }: Settings): Wait | null {
  const instance = env['NODE_APP_INSTANCE'];
  if (instance)
    return {
      ms: PM2_RELOAD_MS + (options.handoverMs ?? 0),
      advice: `This is normal during pm2 reload. Otherwise, ${isLocal ? STOP_OTHER : sameIdAdvice(instance)}`,
    };
  if (!isLocal) return null;
  return {
    ms: (options.handoverMs ?? DEFAULT_HANDOVER_MS) + CLOSE_MS,
    advice: `This is normal if a file watcher has restarted the service while a job was running. Otherwise, ${STOP_OTHER}`,
  };
}

function sameIdAdvice(instance: string): string {
  return (
    `several workers have the same NODE_APP_INSTANCE (${instance}) or RAFTBEAT_ADDRESS: ` +
    'run them as one pm2 app with `instances` and set neither variable, or give each its own RAFTBEAT_ADDRESS'
  );
}
