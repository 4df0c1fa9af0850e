import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';

/** Creates a temporary directory that is deleted when this process exits. */
export function directoryOfRun(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-bench-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(128 + constants.signals[signal]));
  return directory;
}

/** Fails the run if it takes longer than `ms`. */
export function limitRun(ms: number): void {
  setTimeout(() => {
    console.error(`timed out after ${ms / 1_000} s`);
    process.exit(1);
  }, ms).unref();
}
