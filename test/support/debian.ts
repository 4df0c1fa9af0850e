import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reportSkip } from './skips.ts';

/**
 * Returns whether a program is available. If the program is missing and `CI` is set, installs its Debian
 * package. Reports a skip if the program is still missing.
 *
 * @throws Error if the installed package does not provide the program
 */
export async function isInstalled(program: string, packageName: string = program): Promise<boolean> {
  const isProvided = process.env['CI'] !== undefined && (await installIfMissing(program, packageName));
  if (await isOnPath(program)) return true;
  if (isProvided) throw new Error(`the Debian package ${packageName} does not provide ${program}`);
  reportSkip(`tests that need ${program}, which is not installed (apt-get install ${packageName})`);
  return false;
}

/** Does the same as {@link isInstalled} for several programs, each of which has its own Debian package. */
export async function areInstalled(programs: readonly (readonly [string, string?])[]): Promise<boolean> {
  let areAll = true;
  for (const [program, packageName] of programs)
    if (!(await isInstalled(program, packageName))) areAll = false;
  return areAll;
}

function isOnPath(program: string): Promise<boolean> {
  return new Promise((resolve) => {
    execFile(program, ['--version'], (error) => resolve(error?.code !== 'ENOENT'));
  });
}

/** Returns whether it succeeded. It holds a lock, so that no other test worker finds a half-installed program. */
function installIfMissing(program: string, packageName: string): Promise<boolean> {
  const install = 'apt-get -o DPkg::Lock::Timeout=300 install -y "$1"';
  const script = `command -v "$0" || ${install} || { apt-get update && ${install}; }`;
  const lock = join(tmpdir(), 'raftbeat-apt.lock');
  // A package that asks a question would wait forever for the answer.
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return new Promise((resolve) => {
    // Without `--close`, a service that the package starts would inherit the lock.
    execFile('flock', ['--close', lock, 'sh', '-c', script, program, packageName], { env }, (error) =>
      resolve(error === null),
    );
  });
}
