import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isAlive, Run, until } from '../../support/runs.ts';

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbeat-test-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true, force: true });
});

test('`raftbeat demo` shows three safe failovers and cleans up', async () => {
  await using demo = runDemo();
  expect(await demo.ends(), demo.output).toBe(0);

  const log = demo.lines.map((line) => line.replace(/^ *[\d.]+ s {2}127\.0\.0\.1:\d+ |pid \d+$/g, ''));
  const leader = expect.stringContaining('is the leader');
  const follower = expect.stringContaining('is a follower');
  expect(log.slice(0, -6)).toEqual([
    ...['started, ', 'started, ', 'started, ', leader],
    expect.stringContaining('SIGTERM'),
    ...[leader, 'started, ', follower],
    expect.stringContaining('SIGKILL'),
    ...[leader, 'started, ', follower],
    expect.stringContaining('SIGSTOP'),
    ...[leader, expect.stringContaining('SIGCONT'), follower],
  ]);
  expect(demo.lines.slice(-6)).toEqual([
    expect.stringMatching(/^SIGTERM -> next leader +\d+ ms {3}the step completed$/),
    expect.stringMatching(/^SIGKILL -> next leader +\d+ ms {3}the step was interrupted$/),
    expect.stringMatching(/^SIGSTOP -> next leader +\d+ ms {3}the stale write was rejected$/),
    expect.stringMatching(/SIGCONT.* saw .*expired/),
    expect.stringMatching(/^\d+ steps, 0 started without a lease$/),
    'ok',
  ]);
  expect(new Set(pidsOf(demo)).size).toBe(5);
  await expectNothingLeft(demo);
});

test('the demo succeeds when signals behave as they do on Windows', async () => {
  const preload = new URL('windows-signals.mjs', import.meta.url).href;
  await using demo = new Run(['--import', preload, 'dist/cli/main.js', 'demo'], {
    NODE_ENV: undefined,
    TMPDIR: directory,
    TEMP: directory,
  });
  expect(await demo.ends(), demo.output).toBe(0);
  expect(demo.output).toContain('Windows');
  expect(demo.output.match(/^SIG\w+/gm)).toEqual(['SIGTERM', 'SIGKILL', 'SIGSTOP']);
  await expectNothingLeft(demo);
});

test.each([
  ['SIGINT', 'while a node is paused', /SIGSTOP/, 130],
  ['SIGINT', 'during startup', /(pid \d+[\s\S]*){3}/, 130],
  ['SIGTERM', 'during normal operation', / is the leader/, 143],
] as const)('the demo exits and cleans up when it receives %s %s', async (signal, _, when, exitCode) => {
  await using demo = runDemo();
  await demo.says(when);
  demo.signal(signal);
  expect(await demo.ends(), demo.output).toBe(exitCode);
  await expectNothingLeft(demo);
});

test('the demo fails and cleans up when a node dies unexpectedly', async () => {
  await using demo = runDemo();
  await demo.says(/ is the leader/);
  const [pid = Number.NaN] = pidsOf(demo);
  process.kill(pid, 'SIGKILL');
  expect(await demo.ends(), demo.output).toBe(1);
  expect(demo.lines.at(-1)).toMatch(/^NOT OK: .*127\.0\.0\.1:\d+ .*SIGKILL$/);
  await expectNothingLeft(demo);
});

test('the demo nodes exit when their parent process is killed', async () => {
  await using demo = runDemo();
  await demo.says(/ is the leader/);
  demo.signal('SIGKILL');
  expect(await demo.ends()).toBe(null);
  await until(
    () => !pidsOf(demo).some(isAlive),
    () => `the end of ${pidsOf(demo).filter(isAlive)}`,
  );
});

test('a demo node exits if its parent process disconnects while the node is starting', async () => {
  const peer = fork('dist/cli/demo/peer.js', ['127.0.0.1:1', '127.0.0.1:1', join(directory, 'peer')]);
  peer.disconnect();
  expect(await once(peer, 'exit')).toEqual([0, null]);
});

function runDemo(): Run {
  return new Run(['dist/cli/main.js', 'demo'], { NODE_ENV: undefined, TMPDIR: directory });
}

function pidsOf({ output }: Run): number[] {
  return [...output.matchAll(/ pid (\d+)\n/g)].map(([, pid]) => Number(pid));
}

async function expectNothingLeft(demo: Run): Promise<void> {
  expect(pidsOf(demo).filter(isAlive)).toEqual([]);
  const files = await readdir(directory);
  expect(files.filter((name) => name.startsWith('raftbeat-'))).toEqual([]);
}
