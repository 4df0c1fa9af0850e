// ts-node-dev and node-dev add a SIGTERM listener that exits only if it is the only one. raftbeat leaves the exit
// to that listener in turn, so the process stays alive without its jobs, and the tool never restarts it.

import type { Process } from './own-process.ts';
import { print } from './print.ts';

const DELAY_MS = 5_000;

const HINT =
  'raftbeat: stopped on SIGTERM 5 s ago, and left the exit to another SIGTERM listener. Ignore this if your service is still shutting down. If a file watcher is waiting to restart it, see "ts-node-dev and node-dev" in development.md';

/**
 * Prints a hint if the process is still alive a few seconds from now. It does so only where a developer is likely
 * to be watching, because every slow deploy would log it otherwise.
 */
export function hintIfStillAlive(process: Process): void {
  if (process.stderr?.isTTY !== true && !process.env?.['TS_NODE_DEV']) return;
  // In browsers and jsdom, a timer is a number.
  Object(setTimeout(() => print(HINT), DELAY_MS)).unref?.();
}
