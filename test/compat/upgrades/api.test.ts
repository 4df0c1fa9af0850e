// A change to the public API must show up in a review. After an intended change, run `npm run api`.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { describeDeclarations } from './declarations.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

function help(...command: readonly string[]): string {
  const args = ['dist/cli/main.js', ...command, '--help'];
  return execFileSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
}

test('the published declarations match their snapshot', async () => {
  await expect(describeDeclarations(ROOT)).toMatchFileSnapshot('api/declarations.txt');
});

test('the commands and their flags match their snapshot', async () => {
  const lines = [...help().matchAll(/^ {2}raftbeat ([a-z]+)/gm)].map(([, name = '']) => {
    const flags = [...new Set(help(name).match(/--[a-z][\w-]*/g))].sort();
    return `${['raftbeat', name, ...flags].join(' ')}\n`;
  });
  await expect(lines.join('')).toMatchFileSnapshot('api/commands.txt');
});
