import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slowTest } from '../support/sweeps.ts';
import { ROOT } from './documents.ts';
import { Workspace } from './workspace.ts';

const EXAMPLES = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts'))
  .flatMap(examplesIn);

/** Returns an entry for each `@example` tag. Its code is empty unless a `ts` fence follows the tag. */
function examplesIn(path: string): readonly { readonly name: string; readonly code: string }[] {
  const text = readFileSync(join(ROOT, 'src', path), 'utf8').replaceAll(/^ +\* ?/gm, '');
  return [...text.matchAll(/@example\b.*(?:\s+```ts\s([\s\S]*?)```)?/g)].map(([, code = ''], index) => ({
    name: `${path.replaceAll(/\W/g, '-')}-${index}.ts`,
    code,
  }));
}

test('every @example is a TypeScript block with imports', () => {
  expect(EXAMPLES.length).toBeGreaterThan(10);
  expect(EXAMPLES.filter(({ code }) => !/^import /m.test(code))).toEqual([]);
});

slowTest('every @example type-checks against the built package', async () => {
  await using workspace = await Workspace.create();
  for (const { name, code } of EXAMPLES) workspace.write(name, code);
  // An example may use `raft` without creating it.
  workspace.write('globals.d.ts', "declare const raft: import('raftbeat').RaftNode;");
  const tsc = workspace.typeCheck({ erasableSyntaxOnly: false, experimentalDecorators: true });
  expect(await tsc.ends(), tsc.output).toBe(0);
});
