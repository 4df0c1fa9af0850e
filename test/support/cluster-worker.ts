import { fileURLToPath } from 'node:url';
import type { Run } from './runs.ts';

/** A program that runs the program in its arguments as a worker of `node:cluster`. */
export const PRIMARY: string = fileURLToPath(new URL('cluster-primary.mjs', import.meta.url));

/** Signals the worker of `PRIMARY`, and resolves with its exit code or the signal that ended it. */
export async function stopWorker(primary: Run, signal: NodeJS.Signals): Promise<string> {
  primary.signal(signal);
  const [, ending = ''] = await primary.says(/the worker ended with (\w+)\n/);
  return ending;
}
