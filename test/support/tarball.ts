import { execSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/**
 * Packs the current build once for this process and its children, and returns the tarball's path.
 *
 * `npm run verify` calls this before it starts any test. npm 10 runs `prepare` despite `--ignore-scripts`, which
 * would delete the build while other tests use it.
 */
export function tarball(): string {
  process.env['PACKED_TARBALL'] ??= pack();
  return process.env['PACKED_TARBALL'];
}

function pack(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-tarball-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  execSync('npm pack --ignore-scripts --silent', {
    cwd: ROOT,
    env: { ...process.env, npm_config_pack_destination: directory },
  });
  return join(directory, ...readdirSync(directory));
}
