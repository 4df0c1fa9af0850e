import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { versions } from '../../support/brief.js';
import { Project } from './project.js';

test.each(versions(['29', '30']))('Jest %s runs nodes without any configuration', async (version) => {
  const project = new Project();
  onTestFinished(() => project.remove());
  project.write('package.json', '{ "private": true }');
  await project.install(`jest@${version}`, 'croner');
  project.write('raft.test.js', readFileSync(new URL('jest-suite.cjs', import.meta.url), 'utf8'));
  const output = await project.exec(project.bin('jest'), '--no-watchman');
  expect(output).toMatch(/Tests: +\d+ passed, \d+ total/);
  expect(output).not.toMatch(/did not exit|console\.error/);
});
