import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { recipesOf } from '../../docs/documents.ts';
import { versions } from '../../support/brief.ts';
import { Project } from './project.ts';

/** Returns a CommonJS module that exports the README's transport. */
function readmeTransport(): string {
  const [definition] = recipesOf('README.md')('class RpcTransport').code.split('const members');
  return transformSync(`${definition}export { RpcTransport };`, { loader: 'ts', format: 'cjs' }).code;
}

test.each(versions(['29', '30']))('Jest %s runs raftbeat without any configuration', async (version) => {
  const project = new Project();
  onTestFinished(() => project.remove());
  project.write('package.json', '{ "private": true }');
  await project.install(`jest@${version}`, 'croner');
  project.write('raft.test.js', readFileSync(new URL('jest-suite.cjs', import.meta.url), 'utf8'));
  project.write('rpc-transport.js', readmeTransport());
  const output = await project.exec(project.bin('jest'), '--no-watchman');
  expect(output).toMatch(/Tests: +\d+ passed, \d+ total/);
  expect(output).not.toMatch(/did not exit|console\.error/);
});
