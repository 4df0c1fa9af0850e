// Runs the recipes that need no server.
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Run } from '../support/runs.ts';
import { slowTest } from '../support/sweeps.ts';
import { ROOT } from './documents.ts';
import { Workspace } from './workspace.ts';

function start(workspace: Workspace, name: string): Run {
  const code = readFileSync(`${ROOT}examples/recipes/${name}.ts`, 'utf8');
  const file = workspace.add({ name, code, language: 'ts', kind: 'script', page: '' });
  return workspace.run([file], { RAFTBEAT_SECRET: 'x'.repeat(16) });
}

slowTest.each([
  ['discovery', 'the leader is billing-0'],
  ['membership', 'b is a voter'],
  ['record-contract', 'passed: '],
  ['store-contract', 'passed: '],
])('the recipe %s runs to completion', async (name, output) => {
  await using workspace = await Workspace.create();
  const run = start(workspace, name);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toContain(output);
});

slowTest('the recipe every-process runs its job without a warning about its record', async () => {
  await using workspace = await Workspace.create();
  const run = start(workspace, 'every-process');
  await run.says(/running the cache job/);
  run.signal('SIGTERM');
  await run.ends();
  expect(run.output).not.toContain('coordinates nothing');
});
