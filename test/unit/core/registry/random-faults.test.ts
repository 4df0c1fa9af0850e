import { checkLinearizable, type RegistryOperation } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { A, B, C, D, E } from '../../../support/core/cluster.ts';
import { sweepOr } from '../../../support/sweeps.ts';
import { Chaos } from './chaos.ts';

/**
 * For a longer search, set the environment variable `SEEDS` to the number of seeds, and `SEED` to the first
 * seed.
 */
const SEEDS = Number(process.env['SEEDS'] ?? sweepOr(6, 1));
const FIRST = Number(process.env['SEED'] ?? 1);

describe.each([
  { of: 'three', ips: [A, B, C] },
  { of: 'five', ips: [A, B, C, D, E] },
])('under random failures, a registry of $of nodes', ({ ips }) => {
  test.each(Array.from({ length: SEEDS }, (_, at) => FIRST + at))(
    'converges and stays linearizable (seed %i)',
    (seed) => {
      const chaos = new Chaos(seed, ips);
      chaos.run(20_000);
      expect(chaos.ends.size).toBe(1);
      expect(checkLinearizable(chaos.operations as RegistryOperation[])).toEqual({ ok: true });
      expect(chaos.outcomes.get('publish done')).toBeGreaterThan(20);
    },
  );
});
