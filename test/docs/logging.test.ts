import { expect, test } from 'vitest';
import { slowTest } from '../support/sweeps.js';
import { readDocument } from './documents.js';
import { Workspace } from './workspace.js';

const code = readDocument('examples/recipes/logtape.mjs').text;

slowTest('the recipe for LogTape type-checks', async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', code);
  const tsc = workspace.typeCheck({ checkJs: true, noImplicitAny: false });
  expect(await tsc.ends(), tsc.output).toBe(0);
});

test("the recipe's adapter passes messages to LogTape as text, and not as templates", async () => {
  await using workspace = await Workspace.create();
  workspace.write('main.mjs', code.replace("'billing', logger", "'{billing}', logger"));
  const run = workspace.run(['main.mjs']);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toContain('{billing} is now the leader');
});
