import { spawnSync } from 'node:child_process';
import { reportSkip } from './skips.ts';

/** Returns whether this process may create the namespaces. If not, reports that `tests` are skipped. */
export function canUnshare(tests: string, ...namespaces: readonly ('--mount' | '--net')[]): boolean {
  if (spawnSync('unshare', [...namespaces, 'true']).status === 0) return true;
  reportSkip(`${tests}, which need Linux and permission to run unshare ${namespaces.join(' ')}`);
  return false;
}
