import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * The directory for bundled programs. It is inside node_modules, so that the programs can resolve their
 * dependencies.
 */
const CACHE_DIR = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/programs/', import.meta.url));

/**
 * Bundles a TypeScript program ahead of time. Compiling it in each child process would take longer than most
 * tests do.
 */
export async function compiled(program: URL): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(program)],
    write: false,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'warning',
  });
  const text = outputFiles[0]?.text ?? '';
  const hash = createHash('sha256').update(text).digest('hex').slice(0, 16);
  const file = join(CACHE_DIR, `${basename(program.pathname, '.ts')}-${hash}.mjs`);
  if (existsSync(file)) return file;
  mkdirSync(CACHE_DIR, { recursive: true });
  // Write the file atomically, because another test may be about to run it.
  writeFileSync(`${file}.${process.pid}`, text);
  renameSync(`${file}.${process.pid}`, file);
  return file;
}
