import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { DEFECTS } from '../../stress/chaos/defects.ts';

// `npm run chaos -- --defects` needs root and runs rarely, so a refactoring could break its patches
// unnoticed.
test.each(DEFECTS.flatMap(({ name, patches = [] }) => patches.map((patch) => ({ name, ...patch }))))(
  'the chaos test patch for the bug "$name" matches exactly one place in $file',
  ({ file, find }) => {
    const source = readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8');
    expect(source.split(find).length - 1, find).toBe(1);
  },
);
