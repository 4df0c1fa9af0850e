import { execFileSync } from 'node:child_process';
import { accessSync, constants, existsSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { linksOf, readDocument } from '../../docs/documents.ts';
import { pack } from '../../support/tarball.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const { exports, bin } = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));

const builtAt = (): number => statSync(`${root}dist/index.js`).mtimeMs;
const builtAtBeforePacking = builtAt();
const paths: readonly string[] =
  execFileSync('tar', ['-tzf', pack()], { encoding: 'utf8' }).match(/(?<=^package\/).+/gm) ?? [];

const leaves = (target: unknown): string[] =>
  typeof target === 'string' ? [target] : Object.values(target as object).flatMap(leaves);

const ALLOWED = [
  /^package\.json$/,
  /^README\.md$/,
  /^LICENSE$/,
  /^CHANGELOG\.md$/,
  /^src\/docs\/[\w-]+\.(?:md|png|svg)$/,
  /^examples\/(?!playground\/)[\w/@.-]+\.(?:md|ts|[cm]js|json|sql|yaml|service)$/,
  /^examples\/deployment\/Dockerfile$/,
  /^examples\/deployment\/\.dockerignore$/,
  /^dist\/(?:[\w-]+\/)*[\w-]+(?:\.js|\.d\.ts)$/,
  /^dist\/cjs\/(?:[\w-]+\/)*[\w-]+(?:\.cjs|\.d\.cts)$/,
];

test('the package contains only the build output and the documentation', () => {
  expect(paths.filter((path) => !ALLOWED.some((pattern) => pattern.test(path)))).toEqual([]);
  for (const pattern of ALLOWED) expect(paths.some((path) => pattern.test(path))).toBe(true);
});

test('packing for a test leaves the build alone, because other tests are using it', () => {
  expect(builtAt()).toBe(builtAtBeforePacking);
});

test('the package contains exactly the declarations that the compiler reaches from the entry points', () => {
  const isDeclaration = (path: string): boolean => /\.d\.c?ts$/.test(path);
  const entries = leaves(exports)
    .filter((path) => path.endsWith('js'))
    .map((path) => root + path.replace(/\.(c?)js$/, '.d.$1ts'));
  const reached = ts
    .createProgram(entries, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] })
    .getSourceFiles()
    .map(({ fileName }) => relative(root, fileName).replaceAll(sep, '/'))
    .filter((path) => path.startsWith('dist/'));
  expect(paths.filter(isDeclaration).sort()).toEqual(reached.sort());
});

test('every built file has a source file', () => {
  const built = paths.filter((path) => /^dist\/(?!shared\/|cjs\/)/.test(path));
  const sources = built.map((path) => path.replace('dist/', 'src/').replace(/(?:\.d\.ts|\.js)$/, '.ts'));
  expect(sources.filter((source) => !existsSync(root + source))).toEqual([]);
});

test('every shared chunk of the build is imported by another file', () => {
  const scripts = paths.filter((path) => path.endsWith('.js'));
  const texts = scripts.map((path) => readFileSync(root + path, 'utf8'));
  const shared = scripts.filter((path) => path.startsWith('dist/shared/'));
  expect(shared).toContain('dist/shared/core.js');
  expect(shared.filter((path) => !texts.some((text) => text.includes(`/${basename(path)}"`)))).toEqual([]);
});

test('no source file is bundled twice', () => {
  const scripts = paths
    .filter((path) => path.endsWith('.js'))
    .map((path) => readFileSync(root + path, 'utf8'));
  const sources = scripts.flatMap((text) => text.match(/^\/\/ src\/.*\.ts$/gm) ?? []);
  expect(sources).toContain('// src/core/errors.ts');
  expect(sources.filter((source, at) => sources.indexOf(source) !== at)).toEqual([]);
});

test('no file in the package refers to a source map, because source maps are not shipped', () => {
  const scripts = paths.filter((path) => path.endsWith('.js'));
  expect(scripts.filter((path) => readFileSync(root + path, 'utf8').includes('sourceMappingURL'))).toEqual(
    [],
  );
});

test('the package contains every file that `exports` in package.json points to', () => {
  const targets = leaves(exports);
  const wanted = [...targets, ...Object.values(bin as Record<string, string>)];
  expect(wanted.length).toBeGreaterThan(20);
  expect(wanted.filter((path) => !paths.includes(path.replace('./', '')))).toEqual([]);
});

test.each(Object.keys(exports).filter((name) => name !== './package.json'))(
  'the CommonJS build of %s is strict, and exports the same names as the ES module',
  async (name) => {
    const [esm, cjs] = [
      root + exports[name].default,
      root + exports[name].default.replace(/dist\/(.*)\.js$/, 'dist/cjs/$1-build.cjs'),
    ];
    expect(Object.keys(createRequire(root)(cjs)).sort()).toEqual(Object.keys(await import(esm)).sort());
    expect(readFileSync(cjs, 'utf8')).toMatch(/^"use strict";/);
  },
);

test('the CLI is executable from a shell', () => {
  for (const path of Object.values(bin as Record<string, string>)) {
    expect(readFileSync(root + path, 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/);
    expect(() => accessSync(root + path, constants.X_OK)).not.toThrow();
  }
});

test.each(paths.filter((path) => path.endsWith('.md')))('%s links only to files in the package', (path) => {
  expect(linksOf(readDocument(path)).filter(({ to }) => !paths.includes(to))).toEqual([]);
});
