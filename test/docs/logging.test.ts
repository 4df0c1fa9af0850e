import { expect, test } from 'vitest';
import { recipesOf } from './documents.js';
import { Workspace } from './workspace.js';

test("the manual's adapter passes messages to LogTape as text, and not as templates", async () => {
  await using workspace = await Workspace.create();
  const snippet = recipesOf('src/docs/monitoring.md')("'billing', logger", "'{billing}', logger");
  const run = workspace.run([workspace.add(snippet)]);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toContain('{billing} is now the leader');
});
