import { readFileSync } from 'node:fs';
import { RaftError } from 'raftbeat';
import { type SimOptions, simulate } from 'raftbeat/testing';
import { rerun } from '../../unit/scenarios/runner.ts';
import { type Bounds, SMALL } from '../model/bounds.ts';
import { explore } from '../model/explore.ts';

/**
 * Searches for a violation in the code as it is currently patched. Returns a description, or null if it finds
 * none.
 */
export type Finder = () => string | null | Promise<string | null>;

/** How many seeds to try. One is not enough, because a code change can shift which seed exposes a bug. */
const SEEDS = 100;

/**
 * Returns a finder that runs the simulator on successive seeds, starting with `first`. By default, odd seeds
 * use five nodes and even seeds use three.
 */
export function simulator(
  first: number,
  given: Pick<SimOptions, 'registry' | 'groups' | 'peers' | 'faults'> = {},
): Finder {
  return async () => {
    for (let seed = first; seed < first + SEEDS; seed++) {
      const { violations } = await simulate({ seed, peers: seed % 2 === 0 ? 3 : 5, ...given });
      const violation = violations.at(-1);
      if (violation !== undefined)
        return `seed ${seed}, ${violation.check}: ${violation.ip} ${violation.what}`;
    }
    return null;
  };
}

/** Model-checks three nodes within `bounds`. */
export function model(bounds: Partial<Bounds> = {}): Finder {
  return () => explore({ ...SMALL, ...bounds }).violation;
}

/**
 * Runs a case from `test/unit/scenarios`. A different transcript or a failed assertion counts as detection.
 */
export function scenario(name: string): Finder {
  return () => {
    const written = readFileSync(new URL(`../../unit/scenarios/cases/${name}.txt`, import.meta.url), 'utf8');
    const expected = written.split('\n');
    try {
      const happened = rerun(written).split('\n');
      return happened.find((line, at) => line !== expected[at]) ?? null;
    } catch (error) {
      if (error instanceof RaftError) return error.message;
      throw error;
    }
  };
}
