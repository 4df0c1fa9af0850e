// The rules for secrets and signed timestamps, which are the same over HTTP and on a bus.
import { checkOption } from '../../core/errors.js';

export const AUTH_WINDOW_MS = 30_000;
const MIN_SECRET_LENGTH = 16;

type Secret = string | readonly string[];

/** @throws RaftError `BAD_OPTION`, which never shows the secret */
export function checkSecretOptions(secret: Secret | undefined, authWindowMs: number | undefined): void {
  checkOption(
    'secret',
    secret === undefined || isSecret(secret),
    `a string of at least ${MIN_SECRET_LENGTH} characters, or a non-empty list of such strings`,
  );
  const isWindow = authWindowMs === undefined || (Number.isSafeInteger(authWindowMs) && authWindowMs > 0);
  checkOption('authWindowMs', isWindow, 'a positive integer', authWindowMs);
}

/** Returns the secrets as a list. Strips trailing newlines, which secret files usually have. */
export function secretsOf(secret: Secret): readonly string[] {
  return [secret].flat().map((each) => each.replace(/[\r\n]+$/, ''));
}

function isSecret(secret: Secret): boolean {
  const given = [secret].flat();
  if (given.length === 0 || given.some((each) => typeof each !== 'string')) return false;
  return secretsOf(given).every(({ length }) => length >= MIN_SECRET_LENGTH);
}

/** Judges the time at which a message was signed. Create one at each start. */
export class TimeWindow {
  readonly ms: number;
  readonly #createdAt = performance.now();

  constructor(ms: number) {
    this.ms = ms;
  }

  /** Says how far a message is outside the window, or returns null. `ageMs` is negative for a future time. */
  describeSkew(ageMs: number): string | null {
    const skewMs = Math.abs(ageMs);
    if (skewMs <= this.ms) return null;
    return `timestamp differs from this node's clock by ${skewMs} ms (authWindowMs is ${this.ms})`;
  }

  /** Whether a message was signed before the start, so that an earlier process may have accepted it. */
  predatesStart(ageMs: number): boolean {
    // Allow 1 ms of slack, because both wall-clock times are truncated to whole milliseconds.
    return ageMs > performance.now() - this.#createdAt + 1;
  }
}
