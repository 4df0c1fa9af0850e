import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

const root = new URL('../../../', import.meta.url);
const { exports, typesVersions, dependencies, peerDependencies, peerDependenciesMeta } = JSON.parse(
  readFileSync(new URL('package.json', root), 'utf8'),
);

/** The optional packages that each subpath needs. */
const OPTIONAL: Readonly<Record<string, readonly string[]>> = {
  './jobs': ['croner'],
  './lmdb': ['lmdb'],
  './mysql': ['mysql2'],
  './nestjs': ['@nestjs/common', '@nestjs/core', 'croner'],
  './opentelemetry': ['@opentelemetry/api'],
  './prometheus': ['prom-client'],
  './schedule': ['croner'],
  './websocket': ['ws'],
};

const entries = Object.keys(exports).filter((name) => name !== './package.json');

test.each(entries)('importing %s loads only the packages it needs', async (name) => {
  const source = exports[name].default.replace('./dist/', 'src/').replace(/\.js$/, '.ts');
  const { metafile } = await build({
    absWorkingDir: root.pathname,
    entryPoints: [source],
    bundle: true,
    write: false,
    metafile: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
  });
  const imported = Object.values(metafile.outputs).flatMap(({ imports }) => imports.map(({ path }) => path));
  const packages = new Set(imported.filter((path) => !isBuiltin(path)));
  const allowed = [...Object.keys(dependencies), ...(OPTIONAL[name] ?? [])];
  expect([...packages].filter((each) => !allowed.includes(each))).toEqual([]);
  for (const each of OPTIONAL[name] ?? []) expect(packages).toContain(each);
});

test('the API reference has a page for each subpath export of the package', () => {
  const { entryPoints } = JSON.parse(readFileSync(new URL('.typedoc.json', root), 'utf8'));
  const sources = entries.map((name) =>
    exports[name].default.replace('./dist/', 'src/').replace('.js', '.ts'),
  );
  expect([...entryPoints].sort()).toEqual([...sources].sort());
  for (const [at, source] of sources.entries())
    expect(readFileSync(new URL(source, root), 'utf8')).toMatch(
      new RegExp(` @module ${entries[at]?.replace('.', 'raftbeat')}(?: \\*/)?\n`),
    );
});

test('./broadcast imports no Node modules, so that it works in browsers', async () => {
  const { outputFiles } = await build({
    absWorkingDir: root.pathname,
    entryPoints: ['src/transports/broadcast.ts'],
    bundle: true,
    write: false,
    platform: 'browser',
  });
  expect(outputFiles).toHaveLength(1);
});

test('if only some entry points need a dependency, package.json declares it as an optional peer dependency', () => {
  const optional = [...new Set(Object.values(OPTIONAL).flat())].sort();
  expect(Object.keys(peerDependencies).sort()).toEqual(optional);
  expect(peerDependenciesMeta).toEqual(
    Object.fromEntries(optional.map((each) => [each, { optional: true }])),
  );
});

test('no optional peer dependency has a range, which would block an installation that never loads it', () => {
  expect(new Set(Object.values(peerDependencies))).toEqual(new Set(['*']));
});

test('`typesVersions` finds every subpath, because TypeScript 5 ignores `exports` under "module": "commonjs"', () => {
  const [pattern] = typesVersions['*']['*'];
  for (const name of entries.filter((each) => each !== '.'))
    expect(pattern.replace('*', name.slice('./'.length))).toBe(
      exports[name].require.replace(/cjs$/, 'd.cts'),
    );
});

test.each(entries.filter((name) => !(name in OPTIONAL) || name === './websocket'))(
  'importing %s does not load undici',
  (name) => {
    const program = `await import('${name.replace('.', 'raftbeat')}'); console.log(process.moduleLoadList.join())`;
    const loaded = execFileSync(process.execPath, ['--input-type=module', '--eval', program], { cwd: root });
    expect(String(loaded)).toMatch(/^(?!.*undici).*NativeModule/);
  },
);
