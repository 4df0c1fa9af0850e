// Bundles the package's JavaScript into `dist`, next to the declarations from tsc.
//
// Node spends more time resolving and opening a hundred small files than running them, so the main entry is a
// few chunks. The subpaths share those chunks, so no class is defined twice.
//
// `dist/cjs` is for loaders that cannot require an ES module, such as Jest. The conditions that precede
// `require` in package.json give the ES modules to all others (`module` for bundlers, `module-sync` for
// Node), so that a process loads only one copy.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { build } from 'rolldown';

const { exports, bin, dependencies, peerDependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
const packages = Object.keys({ ...dependencies, ...peerDependencies });
const files = Object.values(exports).flatMap((target) => target.default ?? []);
const libraries = files.map(nameOf);
const programs = [bin.raftbeat, './dist/cli/demo/peer.js'].map(nameOf);

await Promise.all([
  bundle([...libraries, ...programs], 'esm', 'dist', '.js'),
  bundle(libraries, 'cjs', 'dist/cjs', '-build.cjs'),
]);

for (const name of libraries) {
  const esm = `${'../'.repeat(name.split('/').length)}${name}.js`;
  // Re-exports keep each class a single type in a project that both imports and requires it.
  writeFileSync(`dist/cjs/${name}.d.cts`, `export * from '${esm}';\n`);
  // A bundler with custom conditions arrives here too, and must still get the ES module.
  writeFileSync(
    `dist/cjs/${name}.cjs`,
    `try {\n  module.exports = require('${esm}');\n} catch {\n  module.exports = require('./${basename(name)}-build.cjs');\n}\n`,
  );
}

function nameOf(file) {
  return file.slice('./dist/'.length, -'.js'.length);
}

function bundle(names, format, dir, suffix) {
  return build({
    input: Object.fromEntries(names.map((name) => [name, `src/${name}.ts`])),
    external: (id) => id.startsWith('node:') || packages.includes(id),
    platform: 'neutral',
    preserveEntrySignatures: 'strict',
    // package.json declares no side effects, but `before-debug.ts` and `before-ws.ts` have internal ones that
    // must be kept.
    treeshake: { moduleSideEffects: (file) => file.endsWith('.ts') },
    plugins: [{ name: 'status-page', load }],
    output: {
      format,
      strict: true,
      dir,
      // The declarations carry the docstrings. Here they would make up a third of the code to load.
      comments: { jsdoc: false },
      entryFileNames: `[name]${suffix}`,
      chunkFileNames: `shared/[name]${suffix}`,
      minifyInternalExports: false,
      codeSplitting: {
        groups: [
          // Separate chunks, because they must run before the dependency is imported.
          { name: 'before-ws', test: /before-ws/, priority: 3 },
          { name: 'before-debug', test: /before-debug|lend-require/, priority: 4 },
          // Separate from RaftNode, so that a bundle that uses only the core stays small.
          { name: 'core', test: /core[\\/](?:core|peer-set)\.ts/, priority: 2 },
          { name: 'node', test: /src[\\/]index\.ts/, priority: 1 },
        ],
      },
    },
  });
}

/** Inlines the status page, so that it is not read from disk at run time. */
function load(file) {
  if (!file.endsWith('status-page.ts')) return null;
  const page = readFileSync(file.replace(/\.ts$/, '.html'), 'utf8');
  return `export const statusPage = () => ${JSON.stringify(page)};`;
}
