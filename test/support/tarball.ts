import { execSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** Packs the current build once for this process and its children, and returns the tarball's path. */
export function tarball(): string {
  process.env['PACKED_TARBALL'] ??= pack();
  return process.env['PACKED_TARBALL'];
}

/**
 * Packs a copy that has no `prepare` script. npm 10 runs that script despite `--ignore-scripts`, which would
 * delete the build while other tests use it.
 */
export function pack(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-tarball-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  delete manifest.scripts.prepare;
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest, null, 2));
  for (const path of ['README.md', 'LICENSE', ...manifest.files])
    if (!path.startsWith('!')) cpSync(join(ROOT, path), join(directory, path), { recursive: true });
  const name = execSync('npm pack --silent --pack-destination .', { cwd: directory, encoding: 'utf8' });
  return join(directory, name.trim());
}
