import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const source = fileURLToPath(new URL('../../src/', import.meta.url));

/** Each file of `src`, and which others it imports, types too. */
const imports = new Map(
  readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => {
      const found = readFileSync(join(source, file), 'utf8').matchAll(/(?:from|import\() ?'(\.[^']+)\.js'/g);
      return [file, [...found].map(([, to]) => `${join(dirname(file), to as string)}.ts`)];
    }),
);

/** From the innermost outwards; those of one row know each other as little as they can. */
const ROOMS = [
  'core',
  'wire',
  'runtime node',
  'host',
  'transports stores discovery observe',
  'testing',
  'cli',
];
const roomOf = (file: string): number =>
  ROOMS.findIndex((room) => room.split(' ').includes(file.split('/')[0] as string));

test('Nothing imports what stands further outside', () => {
  for (const [file, others] of imports)
    for (const other of roomOf(file) < 0 ? [] : others)
      expect(roomOf(other), `${file} imports ${other}`).toBeLessThanOrEqual(roomOf(file));
});

test('No imports go in a circle', () => {
  const done = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    expect(path, 'a circle').not.toContain(file);
    if (done.has(file)) return;
    for (const other of imports.get(file) ?? []) visit(other, [...path, file]);
    done.add(file);
  };
  for (const file of imports.keys()) visit(file, []);
});
