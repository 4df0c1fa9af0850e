import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** Below the packages, so that the programs find them. */
const PLACE = fileURLToPath(new URL('../../node_modules/.cache/raftbeat/programs/', import.meta.url));

/** A program in TypeScript as one file that Node runs as it is: a compiler in each process takes longer than most tests. */
export async function compiled(program: URL): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(program)],
    write: false,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'warning',
  });
  const text = outputFiles[0]?.text ?? '';
  const hash = createHash('sha256').update(text).digest('hex').slice(0, 16);
  const file = join(PLACE, `${basename(program.pathname, '.ts')}-${hash}.mjs`);
  if (existsSync(file)) return file;
  mkdirSync(PLACE, { recursive: true });
  // Another test may be about to run it.
  writeFileSync(`${file}.${process.pid}`, text);
  renameSync(`${file}.${process.pid}`, file);
  return file;
}
