// The rules for secrets and signed timestamps, which are the same over HTTP and on a bus.
import { checkOption } from '../../core/errors.ts';
import { refuseOutsideDevelopment } from '../../runtime/development.ts';
import { MIN_SECRET_LENGTH, refusePlaceholders } from '../../runtime/options/secret-mistakes.ts';

export const AUTH_WINDOW_MS = 30_000;

/** How to make a secret, as the end of a sentence. */
export const GOOD_SECRET =
  'the same secret of at least 16 characters, for example from "openssl rand -hex 32"';

type Secret = string | readonly string[];

/** @throws RaftError `BAD_OPTION`, which never shows the secret */
export function checkSecretOptions(secret: Secret | undefined, authWindowMs: number | undefined): void {
  checkOption(
    'secret',
    secret === undefined || isSecret(secret),
    `a string of at least ${MIN_SECRET_LENGTH} characters, or a non-empty list of such strings`,
  );
  if (secret !== undefined) refusePlaceholders('secret', secretsOf(secret), `Give every node ${GOOD_SECRET}`);
  const isWindow = authWindowMs === undefined || (Number.isSafeInteger(authWindowMs) && authWindowMs > 0);
  checkOption('authWindowMs', isWindow, 'a positive integer', authWindowMs);
}

/**
 * Call this for a transport that has neither a secret nor client certificates. A loopback address is no excuse,
 * because a proxy, a shared server or another local user can reach it.
 *
 * @param problem what is missing and how to add it, in the caller's terms
 * @param unauthenticated whether the user has chosen to run without authentication
 * @throws RaftError `BAD_OPTION` outside development
 */
export function refuseUnauthenticated(problem: string, unauthenticated: boolean | undefined): void {
  if (unauthenticated === true) return;
  refuseOutsideDevelopment(withOptOut(problem, 'unauthenticated: true'));
}

/** Adds how the user chooses to run without authentication to a description of what is missing. */
export function withOptOut(problem: string, optOut: string): string {
  return `${problem}. If something else keeps out every other client, pass ${optOut}`;
}

/** @throws RaftError `BAD_OPTION`, because the string 'false' from a variable must not be taken for a choice */
export function checkUnauthenticated(value: unknown): void {
  checkOption('unauthenticated', value === undefined || typeof value === 'boolean', 'a boolean', value);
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
