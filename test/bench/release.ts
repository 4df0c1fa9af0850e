import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Unpacks a release beside this program's bundle, where it finds its dependencies, and returns its folder. */
export function unpack(tarball: string): string {
  const folder = mkdtempSync(fileURLToPath(new URL('release-', import.meta.url)));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  execFileSync('tar', ['-xzf', tarball, '-C', folder]);
  return join(folder, 'package');
}
