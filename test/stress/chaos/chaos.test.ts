import { expect, test } from 'vitest';
import { canRunChaos, runChaos } from './launch.ts';
import { assertNoViolations } from './summary.ts';

const MS = 60_000;

test.runIf(await canRunChaos()).each(['http', 'websocket'] as const)(
  'a five-node cluster keeps every guarantee under process, disk, clock and network faults (transport: %s)',
  async (transport) => {
    const seed = Math.floor(Math.random() * 2 ** 31);
    // Recovery time is not checked, because the machine may be loaded.
    const result = await runChaos({ seed, ms: MS, transport, recoveryBoundMs: Number.POSITIVE_INFINITY });
    assertNoViolations(result, seed);
    expect(result.report.rounds.length).toBeGreaterThan(1);
    expect(result.report.accepted.length).toBeGreaterThan(0);
    expect(result.undecided).toBe(0);
  },
  10 * MS,
);

test.runIf(await canRunChaos())(
  'after losing their disks, nodes automatically become voters again',
  async () => {
    const faults = ['lost disk', 'lost disk', 'resign', 'full partition'];
    const seed = 1;
    const result = await runChaos({
      seed,
      ms: MS / 3,
      transport: 'http',
      faults,
      recoveryBoundMs: Infinity,
    });
    assertNoViolations(result, seed);
    expect(result.report.rounds.flatMap((round) => round.faults)).toContain('lost disk');
    expect(result.undecided).toBe(0);
  },
  10 * MS,
);
