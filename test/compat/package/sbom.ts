/**
 * Prints the bill of materials of the package, in the format of CycloneDX: what is installed with it, by the lock file.
 *
 *     npx tsx test/compat/package/sbom.ts
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const place = mkdtempSync(join(tmpdir(), 'raftbeat-sbom-'));
// npm calls it by the name of its folder.
const folder = join(place, 'raftbeat');

function npm(...args: readonly string[]): string {
  return execFileSync('npm', args, { cwd: folder, encoding: 'utf8' });
}

try {
  mkdirSync(folder);
  for (const file of ['package.json', 'package-lock.json'])
    copyFileSync(join(ROOT, file), join(folder, file));
  // `npm sbom --omit=dev` leaves out what development needs as well, so nothing else may be there.
  npm('pkg', 'delete', 'devDependencies');
  npm('install', '--package-lock-only', '--offline', '--ignore-scripts');
  process.stdout.write(npm('sbom', '--package-lock-only', '--sbom-format=cyclonedx', '--sbom-type=library'));
} finally {
  rmSync(place, { recursive: true });
}
