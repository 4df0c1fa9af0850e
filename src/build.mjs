// Bundles the package's JavaScript into `dist`, next to the declarations from tsc.
//
// Node spends more time resolving and opening a hundred small files than running them, so the main entry is a
// few chunks. The subpaths share those chunks, so no class is defined twice.
//
// `dist/cjs` is for loaders that cannot require an ES module, such as Jest. All other loaders get the ES
// modules, so that a process loads only one copy: bundlers through the `module` export condition, and runtimes
// through the `.cjs` entry points below.
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { build } from 'rolldown';
import { statusPage } from './observe/status-page.ts';

/** Matches the path of each relative import in a declaration file that tsc has written. */
const RELATIVE_IMPORT = /(?<=\b(?:from |import |import\()['"])\.[^'"]+/g;

const { exports, bin, dependencies, peerDependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
const packages = Object.keys({ ...dependencies, ...peerDependencies });
const entryPoints = Object.values(exports).filter((target) => target.default !== undefined);
const libraries = entryPoints.map((target) => nameOf(target.default));
const programs = [bin.raftbeat, './dist/cli/demo/peer.js'].map(nameOf);

await Promise.all([
  bundle([...libraries, ...programs], 'esm', 'dist', '.js'),
  bundle(libraries, 'cjs', 'dist/cjs', '-build.cjs'),
]);

// npx sets this mode only when it first links to a clone, and not after a rebuild.
chmodSync(bin.raftbeat, 0o755);

// These files are named after their subpaths, so that one wildcard in `typesVersions` finds them all.
for (const target of entryPoints) {
  const name = nameOf(target.default);
  // The CommonJS declarations only re-export the ESM declarations. Otherwise a project that both imports and
  // requires the package would see two distinct types for each class. Before 5.8, and under
  // "module": "node16", TypeScript resolves this re-export but reports an error for it.
  writeFileSync(target.require.replace(/cjs$/, 'd.cts'), `// @ts-ignore\nexport * from '../${name}.js';\n`);
  writeFileSync(
    target.require,
    `try {\n  module.exports = require('../${name}.js');\n} catch {\n  module.exports = require('./${name}-build.cjs');\n}\n`,
  );
}

// Pack only the declarations that an entry point reaches. The others stay in `dist`, because the incremental
// `tsc -b` would not write a deleted file again when an entry point starts to need it.
const shipped = reachableFrom(libraries).map((name) => `!/${name}.d.ts\n`);
writeFileSync('dist/.npmignore', `*.d.ts\n${shipped.join('')}`);

/** Returns the given modules, and all that their declarations import, directly or not. */
function reachableFrom(entries) {
  const names = new Set(entries);
  for (const name of names)
    for (const path of readFileSync(`dist/${name}.d.ts`, 'utf8').match(RELATIVE_IMPORT) ?? [])
      names.add(nameOf(posix.join('dist', posix.dirname(name), path)));
  return [...names];
}

function nameOf(file) {
  return posix.relative('dist', file).replace(/\.[jt]s$/, '');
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
function load(file) {
  if (!file.endsWith('status-page.ts')) return null;
  return `export const statusPage = () => ${JSON.stringify(statusPage())};`;
}
