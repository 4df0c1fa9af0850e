import { setTimeout as delay } from 'node:timers/promises';

const POLL_MS = 10;
/** Past it there is no hope. */
const PATIENCE_MS = 60_000;

/** Asks until the answer is yes. @throws Error when it is not, for long */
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
  throw new Error(`${what}: never, within ${patienceMs} ms (${problem})`);
}
