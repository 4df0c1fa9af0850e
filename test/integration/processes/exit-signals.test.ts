import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, expect, test, vi } from 'vitest';
import { compiled } from '../../support/compiled.ts';
import { PATIENCE_MS } from '../../support/patience.ts';

const program = await compiled(new URL('exit-signals-node.ts', import.meta.url));
const children: ChildProcess[] = [];
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

/** Starts a process with two nodes, waits until it is ready, and captures its output. */
async function processWith(...args: readonly string[]) {
  const child = spawn(process.execPath, [program, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  children.push(child);
  const lines: string[] = [];
  child.stdout.setEncoding('utf8').on('data', (text: string) => lines.push(...text.trim().split('\n')));
  await vi.waitUntil(() => lines.includes('ready'), PATIENCE_MS);
  lines.length = 0;
  return { child, lines };
}

/** Starts a process with two nodes and sends it SIGUSR2. Returns its exit code or signal, and its output. */
async function endOf(...args: readonly string[]) {
  const { child, lines } = await processWith(...args);
  const ended = once(child, 'close');
  child.kill('SIGUSR2');
  const [code, signal] = await ended;
  return { end: signal ?? code, lines: lines.sort() };
}

const STOPPED = ['a stopped', 'b stopped'];

test('a signal stops all nodes, then terminates the process', async () => {
  expect(await endOf()).toEqual({ end: 'SIGUSR2', lines: STOPPED });
});

test('if the application has its own signal handler, a signal stops the nodes but the process keeps running', async () => {
  const { child, lines } = await processWith('listener');
  child.kill('SIGUSR2');
  await vi.waitUntil(() => lines.length === 3, PATIENCE_MS);
  child.kill('SIGUSR2');
  await vi.waitUntil(() => lines.length === 4, PATIENCE_MS);
  expect(lines.sort()).toEqual([...STOPPED, 'another listener ran', 'another listener ran'].sort());
  expect(child.exitCode ?? child.signalCode).toBeNull();
});

test.each([
  ['runs once', 'before', 0],
  ['waits for the event', 'after', 0],
  ['is put first', 'after', 0],
  ['sends it again', 'after', 'SIGUSR2'],
  ['sends it again at once', 'before', 'SIGUSR2'],
  ['signal-exit', 'after', 'SIGUSR2'],
])(
  'the process exits only after the app\'s own signal handler has cleaned up (handler: "%s", added %s start())',
  async (other, when, end) => {
    expect(await endOf(other, when)).toEqual({ end, lines: [...STOPPED, 'cleaned up'] });
  },
);

test.each(['process 1', 'signal-exit that waits for another version'])(
  'if a re-raised signal is ignored, the process exits with 128 + the signal number (scenario: "%s")',
  async (other) => {
    expect(await endOf(other)).toEqual({ end: 128 + 12, lines: STOPPED });
  },
);

test('stopped nodes leave no signal listeners', async () => {
  expect(await endOf('stop')).toEqual({ end: 'SIGUSR2', lines: [] });
});
