import { execFile } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { reportSkip } from './skips.ts';

/** Root starts PostgreSQL as another user, who cannot read root's home directory. */
const CACHE = join(process.getuid?.() === 0 ? '/var/cache' : join(homedir(), '.cache'), 'raftbeat/conda');

/**
 * Installs conda-forge packages if necessary, and returns the directory that contains their programs. If
 * `micromamba` is missing, reports a skip and returns null.
 */
export async function condaPrograms(name: string, ...packages: readonly string[]): Promise<string | null> {
  const prefix = join(CACHE, name);
  const marker = join(prefix, 'installed');
  if (existsSync(marker)) return join(prefix, 'bin');
  const run = promisify(execFile);
  if (process.platform !== 'linux' || !(await run('micromamba', ['--version']).catch(() => false))) {
    reportSkip(`tests that need ${name}, because they need Linux and micromamba to install it`);
    return null;
  }
  mkdirSync(CACHE, { recursive: true });
  const install = `[ -e "$0/installed" ] || { micromamba create -yq -p "$0" -c conda-forge --override-channels "$@" && touch "$0/installed"; }`;
  // Hold a lock, because other test workers may be installing the same packages.
  await run('flock', [join(CACHE, 'lock'), 'sh', '-c', install, prefix, ...packages]);
  return join(prefix, 'bin');
}
