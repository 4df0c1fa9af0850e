import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { NPM_ENV } from './extra-certificates.ts';
import { reportSkip } from './skips.ts';

const PREFIX = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/pm2', import.meta.url));
export const PM2: string = join(PREFIX, 'node_modules/pm2/bin/pm2');

/** Whether pm2 is available. Under `CI` it is installed if necessary. */
export async function hasPm2(): Promise<boolean> {
  const install = ['install', '--prefix', PREFIX, '--no-audit', '--no-fund', 'pm2'];
  if (process.env['CI'] !== undefined && process.platform === 'linux') {
    mkdirSync(PREFIX, { recursive: true });
    // Hold a lock, because another test worker may be in the middle of the same installation.
    const args = [PREFIX, 'sh', '-c', '[ -e "$0" ] || npm "$@"', PM2, ...install];
    await promisify(execFile)('flock', args, { env: { ...process.env, ...NPM_ENV } });
  }
  if (existsSync(PM2)) return true;
  reportSkip(`tests that need pm2, which is not installed (npm ${install.join(' ')})`);
  return false;
}

/** Returns the environment for a private pm2 daemon in `home`. As on a server, `NODE_ENV` is unset. */
export function pm2Env(home: string): NodeJS.ProcessEnv {
  // Unless a file named `touch` exists, pm2 reports a new installation to its vendor's server.
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, 'touch'), '');
  return { ...process.env, NODE_ENV: undefined, PM2_HOME: home, PM2_DISABLE_VERSION_CHECK: 'true' };
}
