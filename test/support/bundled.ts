import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';

/** A change of one place of the source. */
export interface Patch {
  /** The file, as seen from `src`. */
  readonly file: string;
  /** What stands there exactly once. */
  readonly find: string;
  readonly replace: string;
}

const SOURCE = fileURLToPath(new URL('../../src/', import.meta.url));

/**
 * Builds a program from its source, and from that of raftbeat, with `patches`; what it needs besides is found by its place.
 *
 * @throws Error when a patch does not fit exactly one place of a file that is part of it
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
    target: 'node20',
    logLevel: 'warning',
    plugins: patches.length === 0 ? [] : [patching(patches, applied)],
  });
  const missed = patches.find((patch) => !applied.has(patch));
  if (missed !== undefined) throw new Error(`the program has no file ${missed.file}`);
}

function patching(patches: readonly Patch[], applied: Set<Patch>): Plugin {
  return {
    name: 'patches',
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        let contents = await readFile(path, 'utf8');
        for (const patch of patches) {
          if (path !== `${SOURCE}${patch.file}`) continue;
          const parts = contents.split(patch.find);
          if (parts.length !== 2)
            throw new Error(`${patch.file} has ${parts.length - 1} places, not one, for: ${patch.find}`);
          contents = parts.join(patch.replace);
          applied.add(patch);
        }
        return { contents, loader: 'ts', resolveDir: dirname(path) };
      });
    },
  };
}
