import { setTimeout as delay } from 'node:timers/promises';

/** A candidate that hangs loses its turn after this time, so that it cannot hold up the others. */
const TURN_MS = 3_000;

let lastTurn: Promise<unknown> = Promise.resolve();

/**
 * Runs `work` after all earlier work. Candidates that share the machine take turns to start a process and to
 * measure a handover, because the first would distort the second.
 */
export function inTurn<T>(work: () => Promise<T>): Promise<T> {
  const result = lastTurn.then(work);
  lastTurn = lastTurn.then(() =>
    Promise.race([result.catch(() => {}), delay(TURN_MS, null, { ref: false })]),
  );
  return result;
}
