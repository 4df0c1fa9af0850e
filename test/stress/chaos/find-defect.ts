import { rm } from 'node:fs/promises';
import type { PlantedDefect } from './defects.js';
import { runStorm } from './run-storm.js';

/** A storm is checked only after its end, so these are short. */
const STORM_MS = 30_000;

/** How many characters of a finding to print. */
const TOLD = 200;

/** Runs storms until one finds the defect. Returns its seed and its finding, or null if none did within `ms`. */
export async function findDefect({ name: _, ...defect }: PlantedDefect, ms: number): Promise<string | null> {
  const end = performance.now() + ms;
  for (let seed = 1; performance.now() < end; seed++) {
    const { violations, records } = await runStorm({ ...defect, seed, ms: STORM_MS });
    if (records !== null) await rm(records, { recursive: true });
    if (violations[0] !== undefined) return `seed ${seed}: ${violations[0].slice(0, TOLD)}`;
  }
  return null;
}
