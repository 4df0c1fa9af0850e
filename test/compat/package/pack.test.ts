import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { linksOf, readDocument } from '../../docs/documents.js';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const { exports, bin } = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));

/** Lists the published files without rebuilding, because other tests are using the build. */
const args = ['pack', '--dry-run', '--json', '--ignore-scripts'];
const [{ files }] = JSON.parse(execFileSync('npm', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }));
const paths: readonly string[] = files.map(({ path }: { path: string }) => path);

const ALLOWED = [
  /^package\.json$/,
  /^README\.md$/,
  /^LICENSE$/,
  /^CHANGELOG\.md$/,
  /^src\/docs\/[\w-]+\.(?:md|svg)$/,
  /^examples\/(?!playground\/)[\w/@.-]+\.(?:md|ts|cjs|json|yaml|service)$/,
  /^dist\/(?:[\w-]+\/)*[\w-]+(?:\.js|\.d\.ts)$/,
];

test('the package contains only the build and the documents', () => {
  expect(paths.filter((path) => !ALLOWED.some((pattern) => pattern.test(path)))).toEqual([]);
  for (const pattern of ALLOWED) expect(paths.some((path) => pattern.test(path))).toBe(true);
});

test('every built file has a source file', () => {
  const built = paths.filter((path) => path.startsWith('dist/') && !path.startsWith('dist/shared/'));
  const sources = built.map((path) => path.replace('dist/', 'src/').replace(/(?:\.d\.ts|\.js)$/, '.ts'));
  expect(sources.filter((source) => !existsSync(root + source))).toEqual([]);
});

test('every shared chunk is imported', () => {
  const scripts = paths.filter((path) => path.endsWith('.js'));
  const texts = scripts.map((path) => readFileSync(root + path, 'utf8'));
  const shared = scripts.filter((path) => path.startsWith('dist/shared/'));
  expect(shared).toContain('dist/shared/core.js');
  expect(shared.filter((path) => !texts.some((text) => text.includes(`/${basename(path)}"`)))).toEqual([]);
});

test('no source file is bundled twice, which would duplicate its classes', () => {
  const scripts = paths
    .filter((path) => path.endsWith('.js'))
    .map((path) => readFileSync(root + path, 'utf8'));
  const sources = scripts.flatMap((text) => text.match(/^\/\/ src\/.*\.ts$/gm) ?? []);
  expect(sources).toContain('// src/core/errors.ts');
  expect(sources.filter((source, at) => sources.indexOf(source) !== at)).toEqual([]);
});

test('no file refers to a source map, since none are shipped', () => {
  const scripts = paths.filter((path) => path.endsWith('.js'));
  expect(scripts.filter((path) => readFileSync(root + path, 'utf8').includes('sourceMappingURL'))).toEqual(
    [],
  );
});

test('every export target is in the package', () => {
  const targets = Object.values(exports).flatMap((target) =>
    typeof target === 'string' ? target : Object.values(target as Record<string, string>),
  );
  const wanted = [...targets, ...Object.values(bin as Record<string, string>)];
  expect(wanted.length).toBeGreaterThan(20);
  expect(wanted.filter((path) => !paths.includes(path.replace('./', '')))).toEqual([]);
});

test('the CLI is executable from a shell', () => {
  for (const path of Object.values(bin as Record<string, string>))
    expect(readFileSync(root + path, 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/);
});

test.each(paths.filter((path) => path.endsWith('.md')))('%s links only to files in the package', (path) => {
  expect(linksOf(readDocument(path)).filter(({ to }) => !paths.includes(to))).toEqual([]);
});
