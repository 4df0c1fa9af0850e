// Bundles the package's JavaScript into `dist`, next to the declarations from tsc.
//
// Node spends more time resolving and opening a hundred small files than running them, so the main entry is a
// few chunks. The subpaths share those chunks, so no class is defined twice.
//
// `dist/cjs` is for loaders that cannot require an ES module, such as Jest. All other loaders get the ES
// modules, so that a process loads only one copy. package.json arranges this with export conditions that
// precede `require`: `module` for bundlers, and `module-sync` for Node.
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, posix } from 'node:path';
import { build } from 'rolldown';
import { tsImport } from 'tsx/esm/api';

const { exports, bin, dependencies, peerDependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
const packages = Object.keys({ ...dependencies, ...peerDependencies });
const files = Object.values(exports).flatMap((target) => target.default ?? []);
const libraries = files.map(nameOf);
const programs = [bin.raftbeat, './dist/cli/demo/peer.js'].map(nameOf);

await Promise.all([
  bundle([...libraries, ...programs], 'esm', 'dist', '.js'),
  bundle(libraries, 'cjs', 'dist/cjs', '-build.cjs'),
]);

// npx sets this mode only when it first links to a clone, and not after a rebuild.
chmodSync(bin.raftbeat, 0o755);

for (const name of libraries) {
  const esm = `${'../'.repeat(name.split('/').length)}${name}.js`;
  // The CommonJS declarations only re-export the ESM declarations. Otherwise a project that both imports and
  // requires the package would see two distinct types for each class. Before 5.8, and under
  // "module": "node16", TypeScript resolves this re-export but reports an error for it.
  writeFileSync(`dist/cjs/${name}.d.cts`, `// @ts-ignore\nexport * from '${esm}';\n`);
  // This `.cjs` file is meant for loaders that cannot require an ES module, but a bundler with custom export
  // conditions can also resolve to it. The file therefore tries the ES module first, and falls back to the
  // CommonJS build.
  writeFileSync(
    `dist/cjs/${name}.cjs`,
    `try {\n  module.exports = require('${esm}');\n} catch {\n  module.exports = require('./${basename(name)}-build.cjs');\n}\n`,
  );
}

// Pack only the declarations that an entry point reaches. The others stay in `dist`, because the incremental
// `tsc -b` would not write a deleted file again when an entry point starts to need it.
const shipped = reachableFrom(libraries).map((name) => `!/${name}.d.ts\n`);
writeFileSync('dist/.npmignore', `*.d.ts\n${shipped.join('')}`);

/** Returns the given modules, and all that their declarations import, directly or not. */
function reachableFrom(entries) {
  // `import` would first scan the whole compiler for its exports.
  const { preProcessFile } = createRequire(import.meta.url)('typescript');
  const names = new Set(entries);
  for (const name of names)
    for (const { fileName } of preProcessFile(readFileSync(`dist/${name}.d.ts`, 'utf8')).importedFiles)
      if (fileName.startsWith('.')) names.add(nameOf(posix.join('dist', posix.dirname(name), fileName)));
  return [...names];
}

function nameOf(file) {
  return posix.relative('dist', file).slice(0, -'.js'.length);
}

function bundle(names, format, dir, suffix) {
  return build({
    input: Object.fromEntries(names.map((name) => [name, `src/${name}.ts`])),
    external: (id) => id.startsWith('node:') || packages.includes(id),
    platform: 'neutral',
    preserveEntrySignatures: 'strict',
    // package.json declares no side effects, but `before-debug.ts` and `before-ws.ts` have side effects that
    // the bundle must keep.
    treeshake: { moduleSideEffects: (file) => file.endsWith('.ts') },
    plugins: [{ name: 'status-page', load }],
    output: {
      format,
      strict: true,
      dir,
      // Strip the docstrings, which would make up a third of the bundle. The declaration files still have
      // them.
      comments: { jsdoc: false },
      entryFileNames: `[name]${suffix}`,
      chunkFileNames: `shared/[name]${suffix}`,
      minifyInternalExports: false,
      codeSplitting: {
        groups: [
          // These modules get their own chunks, because they must run before `ws` or `debug` is imported.
          { name: 'before-ws', test: /before-ws/, priority: 3 },
          { name: 'before-debug', test: /before-debug|lend-require/, priority: 4 },
          // The core gets a chunk without RaftNode, so that an application that uses only the core has a
          // small bundle.
          { name: 'core', test: /core[\\/](?:core|peer-set)\.ts/, priority: 2 },
          { name: 'node', test: /src[\\/]index\.ts/, priority: 1 },
        ],
      },
    },
  });
}

/** Inlines the status page, so that it is not read from disk at run time. */
async function load(file) {
  if (!file.endsWith('status-page.ts')) return null;
  const { statusPage } = await tsImport('./observe/status-page.ts', import.meta.url);
  return `export const statusPage = () => ${JSON.stringify(statusPage())};`;
}
