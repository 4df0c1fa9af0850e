// The workflows repeat names that `.ci/run`, `verify.ts` and the mutation runner define.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { FULL_ONLY } from '../../support/brief.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const jobsOf = (workflow: string) =>
  parse(readFileSync(join(ROOT, `.github/workflows/${workflow}.yml`), 'utf8')).jobs;
const [ci, nightly, release] = ['ci', 'nightly', 'release'].map(jobsOf);
const { engines, version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const GROUPS: readonly string[] = ci.run.strategy.matrix.group;
const VERIFY = 'run --silent verify -- ';

const node = (...args: readonly string[]) =>
  spawnSync(process.execPath, [...args], { cwd: ROOT, encoding: 'utf8' });

/** Runs `.ci/run` with an `npm` that only prints its arguments. */
async function dryRun(...args: readonly string[]) {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  writeFileSync(join(directory, 'npm'), '#!/bin/sh\necho "npm $*"\n', { mode: 0o755 });
  const env = { ...process.env, PATH: `${directory}${delimiter}${process.env['PATH']}` };
  const { status, stdout } = spawnSync(join(ROOT, '.ci/run'), args, { env, encoding: 'utf8' });
  const commands: readonly string[] = stdout.match(/(?<=^npm ).+/gm) ?? [];
  const words = commands.flatMap((line) => line.split(VERIFY)[1]?.split(' ') ?? []);
  return {
    status,
    commands: commands.filter((line) => !line.startsWith(VERIFY)),
    parts: words.filter((word) => word !== '--brief'),
    isBrief: words.includes('--brief'),
  };
}

describe('.ci/run', () => {
  test("runs the same checks as the ci workflow's jobs together", async () => {
    const whole = await dryRun();
    const jobs = await Promise.all(GROUPS.map((group) => dryRun(group)));
    for (const { status, commands } of [whole, ...jobs]) expect([status, commands[0]]).toEqual([0, 'ci']);
    expect(jobs.flatMap(({ parts }) => parts).sort()).toEqual(whole.parts.toSorted());
    expect(new Set(jobs.flatMap(({ commands }) => commands))).toEqual(new Set(whole.commands));
  });

  test('is brief unless --full is given', async () => {
    const brief = await dryRun('records');
    expect(brief.isBrief).toBe(true);
    expect(await dryRun('--full', 'records')).toEqual({ ...brief, isBrief: false });
  });

  test('leaves two parts and some files to --full', async () => {
    const [brief, full] = [await dryRun(), await dryRun('--full')];
    expect(full.parts.filter((part) => !brief.parts.includes(part))).toEqual(['darwin', 'slow-jobs']);
    expect(FULL_ONLY.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
  });

  test.each([['record'], ['records', 'servers']])('rejects unknown arguments (%s)', async (...args) => {
    expect(await dryRun(...args)).toMatchObject({ status: 2, commands: [], parts: [] });
  });
});

test('the workflows run every part of npm run verify, except windows', async () => {
  const existing = node('test/verify.ts').stdout.match(/(?<=^ {2})[\w-]+/gm) ?? [];
  const run = [
    ...(await dryRun('--full')).parts,
    ...nightly.verify.strategy.matrix.part,
    'compose',
    'mutation',
  ];
  expect(run.sort()).toEqual(existing.filter((part) => part !== 'windows').sort());
});

test.each([
  ['', 'publish ./raftbeat-*.tgz --provenance'],
  ['yes', 'publish ./raftbeat-*.tgz --provenance --tag next'],
])('with PRERELEASE="%s", a release runs npm %s', (value, command) => {
  const step = release.publish.steps.find(({ run }: { run?: string }) => run?.startsWith('npm publish'));
  expect(step.env).toHaveProperty('PRERELEASE');
  const env = { ...process.env, PRERELEASE: value };
  // This function takes the place of npm.
  const script = `npm() { echo "$*"; }; ${step.run}`;
  expect(spawnSync('bash', ['-efc', script], { env, encoding: 'utf8' }).stdout).toBe(`${command}\n`);
});

test('the ci workflow tests the oldest Node that `engines` allows', () => {
  const oldest = `${engines.node.replace('>=', '')}.0`;
  expect(ci.oldest.steps[1].with).toEqual({ 'node-version': oldest });
});

test.each([
  [`v${version}`, 0],
  [version, 0],
  ['v0.0.1', 1],
  [`v${version}-rc.1`, 1],
  ['', 1],
])('a release first checks its tag, and for "%s" exits with %i', (tag, status) => {
  expect(release.checks.needs).toBe('tag');
  const env = { ...process.env, GITHUB_REF_NAME: tag };
  const check = spawnSync('bash', ['-ec', release.tag.steps.at(-1).run], {
    cwd: ROOT,
    env,
    encoding: 'utf8',
  });
  expect(check).toMatchObject({ status, stdout: status === 0 ? '' : expect.stringContaining(version) });
});

test.each(Object.keys(nightly))(
  'the schedule starts the nightly job %s only in a public repository',
  (job) => {
    expect(nightly[job].if).toBe(
      "github.event_name != 'schedule' || github.event.repository.visibility == 'public'",
    );
  },
);

test('the nightly workflow runs the Compose test outside a container, and fails on a skip', () => {
  expect(nightly.compose).not.toHaveProperty('container');
  expect(nightly.compose.env).toEqual({ FAIL_ON_SKIP: '1' });
  expect(nightly.compose.steps).toContainEqual({ run: 'npm run verify -- compose' });
});

test('only the nightly workflow tries new seeds', async () => {
  expect(nightly.explore.steps).toContainEqual({ run: 'npm run explore -- --minutes 45' });
  expect(JSON.stringify([ci, release, await dryRun('--full')])).not.toContain('explore');
});

test('the nightly workflow runs every part of mutation testing', () => {
  const { status, stderr } = node('test/verification/mutation/run.ts', '--part', 'none');
  expect(status).toBe(2);
  expect(nightly.mutation.strategy.matrix.part).toEqual(/the parts are (.+)/.exec(stderr)?.[1]?.split(', '));
});

test.each([
  ['ci', ci.run],
  ['nightly', nightly.verify],
])('the containers of the %s workflow can run every test, and fail on a skip', (_, job) => {
  expect(job['runs-on']).toBe('ubuntu-24.04');
  expect(job.container.options.split(' ')).toEqual(expect.arrayContaining(['--init', '--privileged']));
  expect(job.steps).toContainEqual({ run: '.github/install-micromamba.sh' });
  expect(job.env).toEqual({ FAIL_ON_SKIP: '1' });
});

test.each([
  ['reportSkip', '', 0, 'skipped: some tests\n'],
  ['reportSkip', '1', 1, 'Error: FAIL_ON_SKIP forbids skipping some tests\n'],
  ['reportToleratedSkip', '1', 0, 'skipped: some tests\n'],
])('%s with FAIL_ON_SKIP="%s" exits with %i', (name, value, status, text) => {
  const program = `(await import('./test/support/skips.ts')).${name}('some tests')`;
  const setting = `process.env.FAIL_ON_SKIP = '${value}'`;
  expect(node('--input-type=module', '--eval', `${setting}; ${program}`)).toMatchObject({
    status,
    stderr: expect.stringContaining(text),
  });
});
