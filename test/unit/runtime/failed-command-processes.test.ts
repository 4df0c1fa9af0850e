// These tests start child processes, so the mutation runner leaves them out.
import { exec, execFile, execFileSync, execSync } from 'node:child_process';
import { promisify } from 'node:util';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { RaftError } from '../../../src/core/errors.ts';
import { reasonOf } from '../../../src/runtime/reason.ts';
import { messageOf, stackOf } from '../../../src/runtime/reporting/problem.ts';

const NODE = process.execPath;
const ARGUMENTS = ['-e', "console.error('re'+'fused');process.exitCode=1", '--', '-phunter2'];
const COMMAND = `"${NODE}" ${ARGUMENTS.map((each) => `"${each}"`).join(' ')}`;

test.each([
  ['exec', () => promisify(exec)(COMMAND)],
  ['execFile', () => promisify(execFile)(NODE, ARGUMENTS)],
  ['execSync', () => execSync(COMMAND, { stdio: 'pipe' })],
  ['execFileSync', () => execFileSync(NODE, ARGUMENTS, { stdio: 'pipe', encoding: 'utf8' })],
  ['execa', () => execa(NODE, ARGUMENTS)],
])(
  "a command that fails in %s is reported with the child's stderr, but no argument",
  async (_runner, run) => {
    const cause = await Promise.try<unknown, []>(run).catch((error) => error);
    const problem = new RaftError('LISTENER_FAILED', `listener failed: ${cause}`, { cause });
    expect(problem.message).toContain('hunter2');
    for (const text of [reasonOf(cause), messageOf(problem), stackOf(problem)]) {
      expect(text).toMatch(/\*\*\*\s+refused/);
      expect(text).not.toContain('hunter2');
    }
  },
);

test.each([
  ['execFileSync', () => execFileSync(NODE, ARGUMENTS, { stdio: 'ignore' })],
  ['execa', () => execa(NODE, ARGUMENTS, { stdio: 'ignore' })],
])('a command whose stderr %s does not collect loses its arguments too', async (_runner, run) => {
  const error = await Promise.try<unknown, []>(run).catch((thrown) => thrown);
  expect(reasonOf(error)).toMatch(/^Command failed[^:]*: \S* ?\*\*\*$/);
});
