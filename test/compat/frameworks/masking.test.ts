import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Project } from './project.ts';

const project = new Project();
beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  project.write('main.mjs', readFileSync(new URL('masking-service.mjs', import.meta.url), 'utf8'));
  await project.install('tslog4@npm:tslog@4', 'tslog5@npm:tslog@5', 'pino@10', 'bunyan@2', 'winston@3');
}, 280_000);
afterAll(() => project.remove());

const inBothFormats = (...names: string[]) => names.flatMap((name) => [`${name} json`, `${name} pretty`]);

test.each([
  ...inBothFormats('tslog4', 'tslog5', 'tslog4-child', 'tslog5-child'),
  ...inBothFormats('tslog4-message-first', 'tslog5-message-first', 'tslog4-wrapped', 'tslog5-wrapped'),
  'pino',
  'bunyan',
  'winston',
  'own',
])("%s masks a secret in a job's error", async (logger) => {
  const output = await project.exec(process.execPath, 'main.mjs', ...logger.split(' '));
  expect(output).toContain('the bank refused [***]');
  expect(output).toContain('JOB_FAILED');
  expect(output).not.toMatch(/key-4711|toJSON|toString/);
});
