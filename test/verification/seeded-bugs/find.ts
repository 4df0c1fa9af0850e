import { readFileSync } from 'node:fs';
import { RaftError } from 'raftbeat';
import { type SimOptions, simulate } from 'raftbeat/testing';
import { rerun } from '../../unit/scenarios/runner.js';
import { type Bounds, SMALL } from '../model/bounds.js';
import { explore } from '../model/explore.js';

/** Looks at the code as it is now, and says what is broken; null if it sees nothing. */
export type Finder = () => string | null | Promise<string | null>;

/** So many seeds may look for a defect: a change of the code can move what a seed finds. */
const SEEDS = 100;

/** Runs of the simulator, from `seed` on; odd seeds are of 5 peers. */
export function simulator(first: number, given: Pick<SimOptions, 'registry' | 'groups'> = {}): Finder {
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

/** All states that three peers can reach within bounds. */
export function model(bounds: Partial<Bounds> = {}): Finder {
  return () => explore({ ...SMALL, ...bounds }).violation;
}

/** A case of `test/unit/scenarios`, which then happens otherwise than it is written, or ends in an assertion of the core. */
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
