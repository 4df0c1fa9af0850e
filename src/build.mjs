// Writes the JavaScript of the package to `dist`, where tsc has put the types.
//
// Node takes longer to find and open a hundred small files than to run them. Therefore `raftbeat` consists of a few files. The other imports,
// such as `raftbeat/http`, share them, so that no class exists twice.
import { readFileSync } from 'node:fs';
import { build } from 'rolldown';

const { exports, bin } = JSON.parse(readFileSync('package.json', 'utf8'));
const files = Object.values(exports).flatMap((target) => target.default ?? []);
const names = [...files, bin.raftbeat, './dist/cli/demo/peer.js'].map((file) =>
  file.slice('./dist/'.length, -'.js'.length),
);

await build({
  input: Object.fromEntries(names.map((name) => [name, `src/${name}.ts`])),
  external: /^[^./]/,
  platform: 'neutral',
  preserveEntrySignatures: 'allow-extension',
  // The package is free of side effects for its users. Within it, `before-debug.ts` and `before-ws.ts` have one.
  treeshake: { moduleSideEffects: (file) => file.endsWith('.ts') },
  plugins: [{ name: 'status-page', load }],
  output: {
    dir: 'dist',
    // Docstrings are in the types. Here they would be a third of the text that each import reads.
    comments: { jsdoc: false },
    chunkFileNames: 'shared/[name].js',
    minifyInternalExports: false,
    codeSplitting: {
      groups: [
        // Files of their own, as they must run before a package that is imported.
        { name: 'before-ws', test: /before-ws/, priority: 4, includeDependenciesRecursively: false },
        { name: 'before-debug', test: /before-debug|lend-require/, priority: 3 },
        // Apart from the node, so that a bundle which uses only the protocol stays small.
        { name: 'core', test: /core\/(?:core|peer-set)\.ts/, priority: 2 },
        { name: 'node', test: /src\/index\.ts/, priority: 1 },
      ],
    },
  },
});

/** Writes the status page into the module that otherwise reads it from its file. */
function load(file) {
  if (!file.endsWith('status-page.ts')) return null;
  const page = readFileSync(file.replace('.ts', '.html'), 'utf8');
  return `export const statusPage = () => ${JSON.stringify(page)};`;
}
