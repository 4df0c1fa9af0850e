import { setTimeout as delay } from 'node:timers/promises';

const POLL_MS = 10;
const PATIENCE_MS = 60_000;

/** Polls until the condition holds. Throws on timeout. */
export async function until(
  what: string,
  isSo: () => Promise<boolean>,
  patienceMs: number = PATIENCE_MS,
): Promise<void> {
  const end = performance.now() + patienceMs;
  let problem: unknown = 'not yet';
  while (performance.now() < end) {
    try {
      if (await isSo()) return;
    } catch (error) {
      problem = error;
    }
    await delay(POLL_MS);
  }
  throw new Error(`timed out after ${patienceMs} ms waiting until ${what} (${problem})`);
}
