import { setTimeout as delay } from 'node:timers/promises';

const POLL_MS = 10;
const TIMEOUT_MS = 60_000;

/** Polls until the condition holds. Throws on timeout. */
export async function until(
  what: string,
  condition: () => Promise<boolean>,
  timeoutMs: number = TIMEOUT_MS,
): Promise<void> {
  const end = performance.now() + timeoutMs;
  let problem: unknown = 'not yet';
  while (performance.now() < end) {
    try {
      if (await condition()) return;
    } catch (error) {
      problem = error;
    }
    await delay(POLL_MS);
  }
  throw new Error(`timed out after ${timeoutMs} ms waiting until ${what} (${problem})`);
}
