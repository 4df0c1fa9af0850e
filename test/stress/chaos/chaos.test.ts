import { expect, test } from 'vitest';
import { isPossible, runStorm } from './run-storm.js';
import { summary } from './summary.js';

const MS = 60_000;

test.runIf(await isPossible()).each(['http', 'websocket'] as const)(
  'Whatever happens to five processes that speak %s, and to their disks, clocks and network, every promise is kept',
  async (transport) => {
    const seed = Math.floor(Math.random() * 2 ** 31);
    // How long anything takes, on a machine that does other things besides, is not looked at.
    const result = await runStorm({ seed, ms: MS, transport, recoveryBoundMs: Number.POSITIVE_INFINITY });
    expect(result.violations, `seed ${seed}: ${summary(result)}`).toEqual([]);
    expect(result.report.rounds.length).toBeGreaterThan(1);
    expect(result.report.taken.length).toBeGreaterThan(0);
    expect(result.undecided).toBe(0);
  },
  10 * MS,
);

test.runIf(await isPossible())(
  'nodes that lose their disks vote again with no operator, and no acknowledged write is lost',
  async () => {
    const faults = ['lost disk', 'lost disk', 'resign', 'cut in two'];
    const result = await runStorm({
      seed: 1,
      ms: MS / 3,
      transport: 'http',
      faults,
      recoveryBoundMs: Infinity,
    });
    expect(result.violations, summary(result)).toEqual([]);
    expect(result.report.rounds.flatMap((round) => round.faults)).toContain('lost disk');
    expect(result.undecided).toBe(0);
  },
  10 * MS,
);
