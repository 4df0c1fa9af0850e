// Copies a packed release into this folder, with only its manifest, ES modules and type declarations.
//
//   node test/compat/upgrades/add-release.ts raftbeat-VERSION.tgz
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

const USED = /^package\/(package\.json|dist\/.+\.(js|d\.ts))$/;

const [packed] = process.argv.slice(2);
if (packed === undefined) throw new Error('name the tarball that npm pack wrote');

const directory = mkdtempSync(join(tmpdir(), 'raftbeat-release-'));
try {
  execFileSync('tar', ['-xzf', packed, '-C', directory]);
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll(sep, '/'))
    .filter((path) => USED.test(path))
    .sort();
  execFileSync('tar', ['-cf', 'trimmed.tar', '-T', '-'], { cwd: directory, input: files.join('\n') });
  const { version } = JSON.parse(readFileSync(join(directory, 'package/package.json'), 'utf8'));
  const target = fileURLToPath(new URL(`raftbeat-${version}.tgz`, import.meta.url));
  writeFileSync(target, gzipSync(readFileSync(join(directory, 'trimmed.tar')), { level: 9 }));
  console.log(`wrote ${files.length} files to ${target}`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
