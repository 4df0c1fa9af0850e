import { execSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const BUILD = `
const fs = require('node:fs');
fs.mkdirSync('dist', { recursive: true });
fs.writeFileSync('dist/main.js', '#!/usr/bin/env node\\nconsole.log("ran")');
fs.writeFileSync('dist/.npmignore', '');
`;

test('in a clone, npx builds only if there is no build, and npm pack builds from scratch', async () => {
  const [cwd, remove] = await makeDirectory();
  cleanups.push(remove);
  const { prepare } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).scripts;
  const scripts = { prepare, build: 'node build.cjs' };
  const manifest = {
    name: 'raftbeat',
    version: '0.0.0',
    bin: { raftbeat: 'dist/main.js' },
    files: ['dist'],
    scripts,
  };
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(cwd, 'build.cjs'), BUILD);
  cpSync(join(ROOT, 'src/prepare.mjs'), join(cwd, 'src/prepare.mjs'));
  const env = { ...process.env, npm_config_cache: join(cwd, 'cache'), npm_config_offline: 'true' };
  const run = (command: string) => execSync(command, { cwd, env, encoding: 'utf8' });
  const stale = join(cwd, 'dist/stale.js');

  expect(run('npx raftbeat')).toBe('ran\n');
  writeFileSync(stale, '');
  expect(run('npx raftbeat')).toBe('ran\n');
  expect(existsSync(stale)).toBe(true);

  expect(run('npm pack --dry-run --json --silent').match(/dist\/\w+\.js/g)).toEqual(['dist/main.js']);
});
