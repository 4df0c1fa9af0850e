import { rm } from 'node:fs/promises';
import type { PlantedDefect } from './defects.js';
import { runStorm } from './launch.js';

/** Runs are short, because each is checked only at its end. */
const STORM_MS = 30_000;

/** How many characters of a finding to print. */
const TOLD = 200;

/** Tries successive seeds for up to `ms`. Returns the first violation, or null. */
export async function findDefect({ name: _, ...defect }: PlantedDefect, ms: number): Promise<string | null> {
  const end = performance.now() + ms;
  for (let seed = 1; performance.now() < end; seed++) {
    const { violations, records } = await runStorm({ ...defect, seed, ms: STORM_MS });
    if (records !== null) await rm(records, { recursive: true });
    if (violations[0] !== undefined) return `seed ${seed}: ${violations[0].slice(0, TOLD)}`;
  }
  return null;
}
