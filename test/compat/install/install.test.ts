// Installs the package the ways users do. The Windows and macOS smoke jobs run this file too, so it must stay
// portable.
import { execFile } from 'node:child_process';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { IS_BRIEF } from '../../support/brief.ts';
import { cleanups } from '../../support/cleanups.ts';
import { isInstalled } from '../../support/debian.ts';
import { NPM_ENV } from '../../support/extra-certificates.ts';
import { freeAddresses } from '../../support/ports.ts';
import { tarball } from '../../support/tarball.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const ELECTION = '../package/installed/program.mjs';
const QUIET = {
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  // Under `npm run --silent`, npm would inherit a level that hides its errors.
  npm_config_loglevel: 'error',
};
/** An installation from git builds the package, which takes minutes beside other tests. */
const COMMAND_TIMEOUT_MS = 600_000;
/** The line that the manual tells users to add to `.npmrc` before they install from git. */
const [ALLOW_GIT] = /allow-git=\w+/.exec(readDocument('src/docs/start.md').text) ?? [];
const { peerDependencies, version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'));

vi.setConfig({ testTimeout: COMMAND_TIMEOUT_MS + 60_000 });

async function run(cwd: string, command: string, ...args: string[]): Promise<string> {
  const options = { cwd, env: { ...process.env, ...NPM_ENV, ...QUIET }, timeout: COMMAND_TIMEOUT_MS };
  return (await promisify(execFile)(command, args, options)).stdout.trim();
}

/**
 * On Windows, `npm` is a batch file that only a shell can start. This function therefore runs npm's
 * JavaScript entry point directly if the tests were started through npm.
 */
function npm(cwd: string, ...args: string[]): Promise<string> {
  const script = process.env['npm_execpath'];
  return script === undefined ? run(cwd, 'npm', ...args) : run(cwd, process.execPath, script, ...args);
}

async function temporaryDirectory(): Promise<string> {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  return directory;
}

/** Commits the working tree's sources to a new repository, so that uncommitted changes are tested too. */
async function gitUrl(): Promise<string> {
  const directory = await temporaryDirectory();
  const files = [
    '.gitattributes',
    '.gitignore',
    '.npmrc',
    'package.json',
    'package-lock.json',
    'tsconfig.json',
    'src',
  ];
  for (const name of files) await cp(join(ROOT, name), join(directory, name), { recursive: true });
  await run(directory, 'git', 'init');
  await run(directory, 'git', 'add', '.');
  await run(
    directory,
    'git',
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.com',
    'commit',
    '-m',
    'Test',
  );
  return `git+${pathToFileURL(directory)}`;
}

/** Installs `packages` into an empty project that has the given `.npmrc`, and returns its directory. */
async function install(packages: readonly string[], npmrc = ''): Promise<string> {
  const project = await temporaryDirectory();
  await writeFile(join(project, 'package.json'), '{ "private": true }');
  await writeFile(join(project, '.npmrc'), npmrc);
  await npm(project, 'install', '--prefer-offline', '--strict-peer-deps', ...packages);
  return project;
}

/** Installs `packages` into an empty project, runs `program` there, and returns its output. */
async function installAndRun(packages: readonly string[], program: string, npmrc = ''): Promise<string> {
  const project = await install(packages, npmrc);
  expect(await npm(project, 'exec', '--no', '--', 'raftbeat', '--version')).toBe(version);
  await cp(new URL(program, import.meta.url), join(project, 'main.mjs'));
  return run(project, process.execPath, 'main.mjs', ...(await freeAddresses(3)));
}

test('when the package is installed from a tarball, a program can elect a leader', async () => {
  expect(await installAndRun([tarball()], ELECTION)).toBe('elected');
});

// An installation from git installs every development dependency again.
const testsGit = !IS_BRIEF && (await isInstalled('git'));

test.runIf(testsGit)(
  'when the package is installed from a git URL, a program can elect a leader',
  async () => {
    expect(await installAndRun([await gitUrl()], ELECTION, ALLOW_GIT)).toBe('elected');
  },
);

test.runIf(testsGit && process.platform === 'linux')(
  "npm 12 installs the tarball, but a git URL only with the manual's setting",
  async () => {
    const [packed, url, tools] = [tarball(), await gitUrl(), await install(['npm@12'])];
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('PATH', [join(tools, 'node_modules/.bin'), process.env['PATH']].join(delimiter));
    vi.stubEnv('npm_execpath', undefined);
    expect(await npm(tools, '--version')).toMatch(/^12\./);

    expect(await installAndRun([packed], ELECTION)).toBe('elected');
    await expect(install([url])).rejects.toThrow('EALLOWGIT');
    expect(await installAndRun([url], ELECTION, ALLOW_GIT)).toBe('elected');
  },
);

test('the package works with the lowest supported version of each optional peer dependency', async () => {
  const versions: Record<string, string> = {
    '@nestjs/common': '10.0.0',
    '@nestjs/core': '10.0.0',
    '@opentelemetry/api': '1.3.0',
    croner: '11.0.1',
    lmdb: '2.8.0',
    mysql2: '3.0.0',
    'prom-client': '13.0.0',
    ws: '8.3.0',
  };
  const lowest = Object.keys(peerDependencies).map((name) => `${name}@${versions[name]}`);
  expect(await installAndRun([...lowest, tarball()], 'peers.mjs')).toBe('replicated');
});

test.each([
  [['ws@7.5.10'], 'websocket', 'new subpath.WebSocketTransport()', 'ws 8.3'],
  [['ws@8.2.3'], 'websocket', 'new subpath.WebSocketTransport()', 'ws 8.3'],
  [
    ['@opentelemetry/api@1.2.0'],
    'opentelemetry',
    'subpath.exportToOpenTelemetry([])',
    '@opentelemetry/api 1.3',
  ],
  [['prom-client@12.0.0'], 'prometheus', 'subpath.exportToPrometheus([])', 'prom-client 13'],
  [['@nestjs/common@8', '@nestjs/core@8', 'croner'], 'nestjs', '', '@nestjs/common 9.4'],
])('the package installs beside %s, which only raftbeat/%s rejects', async (packages, name, use, minimum) => {
  const project = await install([...packages, tarball()]);
  for (const load of ['await import', 'createRequire(import.meta.url)']) {
    const program = `import { createRequire } from 'node:module';
      ${load}('raftbeat/env');
      try {
        const subpath = ${load}('raftbeat/${name}');
        ${use};
      } catch ({ code, message }) {
        console.log(code, message);
      }`;
    await writeFile(join(project, 'main.mjs'), program);
    expect(await run(project, process.execPath, 'main.mjs')).toContain(
      `UNSUPPORTED raftbeat/${name} requires ${minimum} or later`,
    );
  }
});

test.each(['6.0.0', '99.0.0-next.1'])('the package installs beside NestJS %s', async (nestVersion) => {
  const stubs = await Promise.all(
    ['@nestjs/common', '@nestjs/core'].map(async (name) => {
      const directory = await temporaryDirectory();
      await writeFile(join(directory, 'package.json'), JSON.stringify({ name, version: nestVersion }));
      return directory;
    }),
  );
  expect(await installAndRun([...stubs, tarball()], ELECTION)).toBe('elected');
});
