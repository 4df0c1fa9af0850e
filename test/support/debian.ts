import { execFile } from 'node:child_process';

/**
 * Returns whether a program is available. If the program is missing and `CI` is set, installs its Debian
 * package. Prints a skip notice if the program is still missing.
 *
 * @throws Error if the installed package does not provide the program
 */
export async function isInstalled(program: string, packageName: string = program): Promise<boolean> {
  if (await isOnPath(program)) return true;
  if (process.env['CI'] !== undefined && (await install(packageName))) {
    if (await isOnPath(program)) return true;
    throw new Error(`the Debian package ${packageName} does not provide ${program}`);
  }
  process.stderr.write(
    `skipped: tests that need ${program}, which is not installed (apt-get install ${packageName})\n`,
  );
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

async function install(packageName: string): Promise<boolean> {
  const isDone = await aptGet('install', '-y', packageName);
  return isDone || ((await aptGet('update')) && aptGet('install', '-y', packageName));
}

/**
 * Runs apt-get and returns whether it succeeded. It waits for the dpkg lock, which another test worker may
 * hold.
 */
function aptGet(...args: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    execFile('apt-get', ['-o', 'DPkg::Lock::Timeout=300', ...args], (error) => resolve(error === null));
  });
}
