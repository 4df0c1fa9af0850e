import { readdirSync, readFileSync } from 'node:fs';
import { posix, sep } from 'node:path';
import { expect, test } from 'vitest';

const source = new URL('../../src/', import.meta.url);

/** The files that each source file imports, including type-only imports. */
const imports = new Map(
  readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => file.replaceAll(sep, '/'))
    .map((file) => {
      const found = readFileSync(new URL(file, source), 'utf8').matchAll(
        /(?:from|import\(?) ?'(\.[^']+)\.ts'/g,
      );
      return [file, [...found].map(([, to]) => `${posix.join(posix.dirname(file), to as string)}.ts`)];
    }),
);

/** The layers from lowest to highest, as listed in src/README.md. */
const LAYERS = [
  ['core', 'workarounds'],
  ['wire'],
  ['runtime'],
  ['node', 'host'],
  ['stores', 'discovery', 'observe'],
  ['transports'],
  ['env', 'replicas'],
  ['schedule'],
  ['testing', 'cli', 'nestjs', 'jobs', 'index.ts'],
];
const folderOf = (file: string) => file.split('/')[0] as string;
const layerOf = (file: string) => LAYERS.findIndex((layer) => layer.includes(folderOf(file)));

test('every source file belongs to a layer', () => {
  expect([...imports.keys()].filter((file) => layerOf(file) < 0)).toEqual([]);
});

test('a file imports only from its own folder and from lower layers', () => {
  const violations = [...imports].flatMap(([file, targets]) =>
    targets
      .filter((target) => folderOf(target) !== folderOf(file) && layerOf(target) >= layerOf(file))
      .map((target) => `${file} imports ${target}`),
  );
  expect(violations).toEqual([]);
});

test('there are no import cycles', () => {
  const done = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    expect(path, 'an import cycle').not.toContain(file);
    if (done.has(file)) return;
    for (const other of imports.get(file) ?? []) visit(other, [...path, file]);
    done.add(file);
  };
  for (const file of imports.keys()) visit(file, []);
});
