import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isAlive, type Run, runExample, until } from '../../support/runs.ts';

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbeat-test-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true, force: true });
});

test('the registry example loses no acknowledged write when each of its three services is killed and restarted', async () => {
  await using run = runRegistry();
  expect(await run.ends(), run.output).toBe(0);
  const killed = [...run.output.matchAll(/s {2}(\S+) is killed, pid (\d+)/g)];
  expect(new Set(killed.map(([, ip]) => ip)).size).toBe(3);
  for (const [, ip, pid] of killed) {
    const ofService = run.lines.filter((line) => line.includes(`service/${ip} is `));
    const changes = ofService.map((line) => line.replace(/.* is /, ''));
    // A registration with an unknown outcome is retried, so it may appear twice.
    expect(changes.filter((what, at) => what !== changes[at - 1])).toEqual([
      `{"pid":${pid}}`,
      'removed',
      expect.stringMatching(/^\{"pid":\d+\}$/),
    ]);
  }
  expect(run.lines.slice(-2)).toEqual([
    expect.stringMatching(/^[1-9]\d* orders acknowledged, 0 lost$/),
    'ok',
  ]);
  await expectNothingLeft(run);
});

test('the registry example exits and cleans up on SIGINT', async () => {
  await using run = runRegistry();
  await run.says(/ restarted/);
  run.signal('SIGINT');
  expect(await run.ends(), run.output).toBe(130);
  await expectNothingLeft(run);
});

test('the registry example fails and cleans up when a service dies unexpectedly', async () => {
  await using run = runRegistry();
  const [, pid] = await run.says(/"pid":(\d+)/);
  process.kill(Number(pid), 'SIGKILL');
  expect(await run.ends(), run.output).toBe(1);
  const failure = /^NOT OK: 127\.0\.0\.1:\d+ exited unexpectedly: SIGKILL$/m;
  expect(run.stderr).toMatch(failure);
  await expectNothingLeft(run);
});

test('the services of the registry example exit even if their parent process is killed', async () => {
  await using run = runRegistry();
  await run.says(/"pid":/);
  run.signal('SIGKILL');
  expect(await run.ends()).toBe(null);
  await until(
    () => !pidsOf(run).some(isAlive),
    () => `the end of ${pidsOf(run).filter(isAlive)}`,
  );
});

function runRegistry(): Run {
  return runExample('registry.ts', [], { TMPDIR: directory });
}

function pidsOf({ output }: Run): number[] {
  return [...output.matchAll(/pid"?:? ?(\d+)/g)].map(([, pid]) => Number(pid));
}

async function expectNothingLeft(run: Run): Promise<void> {
  expect(pidsOf(run).filter(isAlive)).toEqual([]);
  const files = await readdir(directory);
  expect(files.filter((name) => name.startsWith('raftbeat-'))).toEqual([]);
}
