/**
 * Prints a CycloneDX bill of materials of the runtime dependencies in the lock file.
 *
 *     node test/compat/package/sbom.ts
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const place = mkdtempSync(join(tmpdir(), 'raftbeat-sbom-'));
// npm names the root component after its folder.
const folder = join(place, 'raftbeat');

function npm(...args: readonly string[]): string {
  return execFileSync('npm', args, { cwd: folder, encoding: 'utf8' });
}

try {
  mkdirSync(folder);
  for (const file of ['package.json', 'package-lock.json'])
    copyFileSync(join(ROOT, file), join(folder, file));
  // Delete the dev dependencies instead of using `npm sbom --omit=dev`. That flag would also drop any runtime
  // package that a dev dependency uses too. Delete the optional peers too, which npm 10 would keep.
  npm('pkg', 'delete', 'devDependencies', 'peerDependencies');
  npm('install', '--package-lock-only', '--offline', '--ignore-scripts');
  process.stdout.write(npm('sbom', '--package-lock-only', '--sbom-format=cyclonedx', '--sbom-type=library'));
} finally {
  rmSync(place, { recursive: true });
}
