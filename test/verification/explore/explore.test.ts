import { spawnSync } from 'node:child_process';
import { afterEach, expect, test, vi } from 'vitest';
import { explore } from './explore.ts';
import { SimulationWorker } from './simulation-worker.ts';

afterEach(() => void vi.useRealTimers());

/** Explores the faulty simulations on a clock that each run advances by a second. */
async function run(args: string) {
  vi.useFakeTimers({ toFake: ['performance', 'setInterval', 'clearInterval'] });
  const { run: real } = SimulationWorker.prototype;
  let last: Promise<string | null> = Promise.resolve(null);
  const spy = vi.spyOn(SimulationWorker.prototype, 'run').mockImplementation(function (
    this: SimulationWorker,
    one,
    limitMs,
  ) {
    // Only the runs that hang get a short limit, so that a slow machine cannot turn another one red.
    const hangs = one.seed === 2 && ['waits', 'spins'].includes(one.name);
    // The runs take turns, or one worker could use up the time while the other one waits.
    last = last
      .then(() => real.call(this, one, hangs ? 100 : limitMs))
      .finally(() => vi.advanceTimersByTime(1_000));
    return last;
  });
  const lines: string[] = [];
  const simulations = new URL('faulty-simulations.ts', import.meta.url);
  const isGreen = await explore(args.split(' '), {
    simulations,
    limitMs: 120_000,
    print: (line) => lines.push(line),
  });
  spy.mockRestore();
  return { isGreen, lines };
}

const command = (args: string) =>
  spawnSync(process.execPath, ['test/verification/explore/run.ts', ...args.split(' ')], {
    encoding: 'utf8',
  });

test('an exploration prints its seed, its progress, and the runs of each simulation', async () => {
  const { isGreen, lines } = await run('--seed 3 --minutes 0.75');
  expect(isGreen).toBe(true);
  expect(lines).toEqual([
    'Seed 3 and up, for 0.75 min',
    expect.stringMatching(/^\d+ runs, 0 red, 0.3 min left$/),
    ...['passes', 'throws', 'rejects', 'waits', 'spins', 'In all'].map((name) =>
      expect.stringMatching(`^${name}: [1-9]\\d* runs, 0 red$`),
    ),
  ]);
});

test('each exploration starts from another seed', async () => {
  const [first, second] = [await run('--minutes 0.01'), await run('--minutes 0.01')];
  expect(first.lines[0]).not.toBe(second.lines[0]);
});

test('a run that throws or hangs is red, the exploration goes on, and the printed command repeats the run', async () => {
  const { isGreen, lines } = await run('--seed 1 --minutes 1');
  expect(isGreen).toBe(false);
  const reports = lines.filter((line) => line.startsWith('RED'));
  expect(reports.toSorted()).toEqual([
    'RED rejects, seed 2: Error: an unhandled rejection',
    'RED spins, seed 2: The run did not end within 0.1 s',
    'RED throws, seed 2: Error: a violation',
    'RED waits, seed 2: The run did not end within 0.1 s',
  ]);
  expect(lines.at(-1)).toMatch(/^In all: 6\d runs, 4 red$/);
  for (const report of reports) {
    const args = lines[lines.indexOf(report) + 1]!.replace('  npm run explore -- ', '');
    expect(await run(args)).toEqual({
      isGreen: false,
      lines: [expect.stringContaining('Seed 2'), expect.stringContaining(report.split('seed 2: ')[1]!)],
    });
  }
});

test.each([
  ['--minutes soon', '--minutes must be a number above 0, not soon'],
  ['--seed 1.5', '--seed must be an integer, not 1.5'],
  ['--repeat passes', 'it needs --seed'],
  ['--repeat pases --seed 1', '--repeat must be one of passes, throws'],
])('%s is rejected', async (args, message) => {
  await expect(run(args)).rejects.toThrow(message);
});

test.each(['groups', 'faulty-run'])('the command runs the simulation %s outside the test runner', (name) => {
  expect(command(`--repeat ${name} --seed 1`)).toMatchObject({
    status: 0,
    stdout: `Seed 1 of ${name}\nThe run is green\n`,
  });
});

test('the command shows its usage after an unknown flag', () => {
  expect(command('--seeds 5')).toMatchObject({ status: 2, stderr: expect.stringContaining('Usage:') });
});
