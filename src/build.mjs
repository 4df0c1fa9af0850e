// Bundles the package's JavaScript into `dist`, next to the declarations from tsc.
//
// Node spends more time resolving and opening a hundred small files than running them, so the main entry is a few chunks.
// The subpaths share those chunks, so no class is defined twice.
import { readFileSync } from 'node:fs';
import { build } from 'rolldown';

const { exports, bin, dependencies, peerDependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
const packages = Object.keys({ ...dependencies, ...peerDependencies });
const files = Object.values(exports).flatMap((target) => target.default ?? []);
const names = [...files, bin.raftbeat, './dist/cli/demo/peer.js'].map((file) =>
  file.slice('./dist/'.length, -'.js'.length),
);

await build({
  input: Object.fromEntries(names.map((name) => [name, `src/${name}.ts`])),
  external: (id) => id.startsWith('node:') || packages.includes(id),
  platform: 'neutral',
  preserveEntrySignatures: 'allow-extension',
  // package.json declares no side effects, but `before-debug.ts` and `before-ws.ts` have internal ones that must be kept.
  treeshake: { moduleSideEffects: (file) => file.endsWith('.ts') },
  plugins: [{ name: 'status-page', load }],
  output: {
    dir: 'dist',
    // The declarations carry the docstrings. Here they would make up a third of the code to load.
    comments: { jsdoc: false },
    chunkFileNames: 'shared/[name].js',
    minifyInternalExports: false,
    codeSplitting: {
      groups: [
        // Separate chunks, because they must run before the dependency is imported.
        { name: 'before-ws', test: /before-ws/, priority: 4, includeDependenciesRecursively: false },
        { name: 'before-debug', test: /before-debug|lend-require/, priority: 3 },
        // Separate from RaftNode, so that a bundle that uses only the core stays small.
        { name: 'core', test: /core[\\/](?:core|peer-set)\.ts/, priority: 2 },
        { name: 'node', test: /src[\\/]index\.ts/, priority: 1 },
      ],
    },
  },
});

/** Inlines the status page, so that it is not read from disk at run time. */
function load(file) {
  if (!file.endsWith('status-page.ts')) return null;
  const page = readFileSync(file.replace(/\.ts$/, '.html'), 'utf8');
  return `export const statusPage = () => ${JSON.stringify(page)};`;
}
