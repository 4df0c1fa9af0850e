import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';

/** A text replacement in a source file. */
export interface Patch {
  /** Relative to `src`. */
  readonly file: string;
  /** Must occur exactly once. */
  readonly find: string;
  readonly replace: string;
}

const SOURCE = fileURLToPath(new URL('../../src/', import.meta.url));

/**
 * Bundles a program with raftbeat's source and applies `patches`. Other packages are resolved from `outfile`
 * at run time.
 *
 * @throws Error if a patch does not match exactly once in a bundled file
 */
export async function buildProgram(
  source: string,
  outfile: string,
  patches: readonly Patch[] = [],
): Promise<void> {
  const applied = new Set<Patch>();
  await build({
    entryPoints: [source],
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'warning',
    plugins: patches.length === 0 ? [] : [patching(patches, applied)],
  });
  const missed = patches.find((patch) => !applied.has(patch));
  if (missed !== undefined) throw new Error(`cannot patch ${missed.file}: it is not part of the bundle`);
}

function patching(patches: readonly Patch[], applied: Set<Patch>): Plugin {
  return {
    name: 'patches',
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        let contents = await readFile(path, 'utf8');
        for (const patch of patches) {
          if (path !== join(SOURCE, patch.file)) continue;
          const parts = contents.split(patch.find);
          if (parts.length !== 2)
            throw new Error(`expected one match in ${patch.file}, found ${parts.length - 1}: ${patch.find}`);
          contents = parts.join(patch.replace);
          applied.add(patch);
        }
        return { contents, loader: 'ts', resolveDir: dirname(path) };
      });
    },
  };
}
