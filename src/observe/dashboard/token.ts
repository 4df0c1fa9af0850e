import { createHash, timingSafeEqual } from 'node:crypto';

export const MIN_TOKEN_LENGTH = 16;

/** How to replace a token that anyone can guess. */
export const GOOD_TOKEN = 'Use a random token, for example from "openssl rand -hex 32"';

/** Whether a browser can send `token` in a header. Surrounding whitespace, such as a file's newline, is ignored. */
export function isSendableToken(token: string): boolean {
  return /^[ -~]+$/.test(token.trim());
}

/**
 * Returns the token that a request presents, or an empty string.
 *
 * @param query the query string, or null if a token is not accepted there
 */
export function presentedToken(authorization: string | undefined, query: URLSearchParams | null): string {
  const [, bearer] = /^Bearer (.+)$/i.exec(authorization ?? '') ?? [];
  return bearer ?? query?.get('token') ?? '';
}

/** Compares two tokens in constant time. */
export function isSameToken(presented: string, token: string): boolean {
  return presented !== '' && timingSafeEqual(digestOf(presented), digestOf(token));
}

/** A header loses its surrounding whitespace, and a `+` that is pasted into a URL arrives as a space. */
function digestOf(token: string): Buffer {
  return createHash('sha256').update(token.trim().replaceAll(' ', '+')).digest();
}
