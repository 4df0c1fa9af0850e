// Follows the README's quick start as a person would: it starts the processes one after another, with the
// default settings.
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { assert, test, vi } from 'vitest';
import { exportedBy, readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { PAUSE_MS } from '../../support/patience.ts';
import { until } from '../../support/runs.ts';

/** The default election timeout of `fromEnv()`. */
const TIMEOUT_MS = 5_000;
/** The time limit for the first election, which allows for a pause of the machine. */
const FIRST_JOB_MS = 1.5 * TIMEOUT_MS + PAUSE_MS;
/** The time limit for a failover, which allows for several split votes. */
const FAILOVER_MS = 4 * TIMEOUT_MS;
const JOB = /running the job with token (\d+)/;

/**
 * Each pair holds two delays in seconds. The first delay is between starting processes 1 and 2, and the
 * second is between starting processes 2 and 3.
 */
const GAPS = [
  [0, 0],
  [3, 3],
  [0, 6],
  [6, 0],
  [8, 8],
] as const;
const TRIALS = GAPS.flatMap((gaps) =>
  (['SIGINT', 'SIGKILL'] as const).map((signal) => [signal, ...gaps] as const),
);

// Run all trials at once, because they spend almost all of their time waiting.
vi.setConfig({ maxConcurrency: TRIALS.length });

function isListening(address: string): Promise<boolean> {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise((resolve) => {
    const socket = connect(Number(port), hostname, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}

test.concurrent.for(TRIALS)(
  'the job fails over when the first leader receives %s (delays between the process starts: %d s and %d s)',
  async ([signal, ...gaps], { expect }) => {
    const [program] = readDocument('README.md').snippets;
    assert(program?.kind === 'cluster', 'the README must open with the quick start');
    await using workspace = await Workspace.create();
    const file = workspace.add(program, 'leader.mjs');
    const page = workspace.withFreePorts(program.page);
    const exported = { NODE_ENV: undefined, ...exportedBy(page) };
    const addresses = [...page.matchAll(/^RAFTBEAT_ADDRESS=(\S+) node /gm)].map(
      ([, address = '']) => address,
    );
    expect(addresses).toHaveLength(3);

    const startSeconds = [0, gaps[0], gaps[0] + gaps[1]];
    const runs = await Promise.all(
      addresses.map(async (address, at) => {
        await delay((startSeconds[at] ?? 0) * 1_000);
        const run = workspace.run([file], { ...exported, RAFTBEAT_ADDRESS: address });
        await until(
          () => isListening(address),
          () => `${address} to listen:\n${run.output}`,
        );
        return run;
      }),
    );
    // Loading Node.js can take seconds on a busy machine, so start the clock only when the last process is
    // listening.
    const listeningAt = performance.now();
    const output = () => runs.map((run, at) => `${addresses[at]}:\n${run.output}`).join('\n');

    const leader = await until(
      () => runs.find(({ stdout }) => JOB.test(stdout)) ?? null,
      () => `the first job in\n${output()}`,
    );
    leader.signal(signal);
    const signaledAt = performance.now();
    expect.soft(signaledAt - listeningAt, 'ms until the first job').toBeLessThanOrEqual(FIRST_JOB_MS);

    const successor = () => runs.find((run) => run !== leader && JOB.test(run.stdout));
    await until(() => successor() !== undefined || performance.now() - signaledAt > FAILOVER_MS, output);
    const next = successor();
    assert(next, `the job did not move within ${FAILOVER_MS} ms:\n${output()}`);
    const [before, after] = [leader, next].map(({ stdout }) => Number(JOB.exec(stdout)?.[1]));
    expect(after, 'the fencing token').toBeGreaterThan(Number(before));
    // A null exit code means that the signal ended the process.
    expect(await leader.ends(), output()).toBeNull();
  },
);
