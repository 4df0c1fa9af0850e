import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { build } from 'esbuild';

/**
 * The path of the module that holds the tests' cleanup functions. Every bundle includes that module and
 * exports a loader for it, so that the runner can clean up after a test. The path is relative, because
 * Stryker loads this file before it changes to its sandbox directory.
 */
export const CLEANUPS = './test/support/cleanups.ts';

/**
 * Bundles the test files at `paths` into one function, `(exports, require, mutation) => void`. Calling it
 * adds a loader for each test file to `exports`.
 *
 * Only the Stryker mutants in the file `mutated` are kept. `mutation.active` holds the id of the active
 * mutant, and `mutation.hit()` is called whenever that mutant runs. Without `mutated`, no mutants are kept
 * and `mutation.hits` records coverage by mutant id.
 */
export async function bundle(paths, mutated) {
  const load = ({ path }) => ({
    loader: 'ts',
    contents: withMutants(readFileSync(path, 'utf8'), path, mutated),
  });
  const { outputFiles } = await build({
    stdin: { contents: [...paths, CLEANUPS].map(exported).join('\n'), resolveDir: process.cwd() },
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    packages: 'external',
    define: { 'import.meta': 'mutation.meta' },
    // Removes the branches of the mutants that are not kept.
    minifySyntax: true,
    // The NestJS module names schedules after their classes, and the tests of stderr look for stack frames.
    keepNames: ['nestjs', 'node'].includes(process.env.MUTATION_PART),
    plugins: [
      { name: 'mutants', setup: ({ onLoad }) => onLoad({ filter: /\/src\/.*\.ts$/ }, load) },
      { name: 'urls', setup: ({ onLoad }) => onLoad({ filter: /\/test\/.*\.ts$/ }, loadWithOwnUrl) },
    ],
  });
  return new Script(`(exports, require, mutation) => {${outputFiles[0].text}\n}`).runInThisContext();
}

/** The files of a bundle share one `import.meta`, but a test finds its fixtures through its own URL. */
function loadWithOwnUrl({ path }) {
  const url = JSON.stringify(pathToFileURL(path));
  return { loader: 'ts', contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', () => url) };
}

const exported = (path) => `exports[${JSON.stringify(path)}] = () => require(${JSON.stringify(path)});`;

/**
 * Replaces the function calls in Stryker's `isActive("7") ? mutant : (cover("7"), original)` with inline
 * code, because they run millions of times.
 */
function withMutants(text, path, mutated) {
  const counted = (_, ids) => `(${ids.replace(/"(\d+)"/g, 'mutation.hits[$1]++')})`;
  return text
    .replace(IS_ACTIVE, path === mutated ? '(mutation.active === $1 && mutation.hit())' : 'false')
    .replace(COVER, mutated === undefined ? counted : '0');
}

const IS_ACTIVE = /stryMutAct_9fa48\("(\d+)"\)/g;
const COVER = /stryCov_9fa48\(("[^)]*")\)/g;
