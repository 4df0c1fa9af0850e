import { rm } from 'node:fs/promises';
import type { SeededBug } from './defects.ts';
import { runChaos } from './launch.ts';

/** The duration of one run. It is short, because violations are detected only when a run ends. */
const RUN_MS = 30_000;

/** How many characters of a finding to print. */
const MAX_PRINTED_CHARS = 200;

/** Tries successive seeds for up to `ms`. Returns the first violation, or null. */
export async function findDefect({ name: _, ...defect }: SeededBug, ms: number): Promise<string | null> {
  const end = performance.now() + ms;
  for (let seed = 1; performance.now() < end; seed++) {
    const { violations, records } = await runChaos({ ...defect, seed, ms: RUN_MS });
    if (records !== null) await rm(records, { recursive: true });
    if (violations[0] !== undefined) return `seed ${seed}: ${violations[0].slice(0, MAX_PRINTED_CHARS)}`;
  }
  return null;
}
