import { reasonOf } from '../runtime/reason.js';

const MAX_CHARACTERS = 200;

/** Everything after the scheme of a URL. */
const URL_REST = /(?<=:\/\/)[^\s"<>]+/g;

/**
 * The credentials at the start of `URL_REST`. The second alternative matches a password with an unescaped
 * `/`, `?` or `#`, which is a common reason for the error. A colon that introduces a port does not count.
 */
const CREDENTIALS = /^(?:[^/?#]*|[^/?#:[]*:(?!\d+[/?#]).*)@/;

/** The query string of a URL without a scheme, as in `GET /users?key=1`. */
const RELATIVE_QUERY = /\?[^\s?=]+=[^\s"<>]*/g;

/** Returns the text of an error as it is stored: short, and without URL credentials or query strings. */
export function shortError(error: unknown): string {
  const masked = reasonOf(error)
    .replace(URL_REST, (rest) => rest.replace(CREDENTIALS, '***@').replace(/\?.+/, '?***'))
    .replace(RELATIVE_QUERY, '?***');
  // Count code points, so that the cut does not split a surrogate pair.
  const characters = [...masked.slice(0, 2 * MAX_CHARACTERS + 1)];
  if (characters.length > MAX_CHARACTERS) characters.splice(MAX_CHARACTERS - 1, Infinity, '…');
  return characters.join('');
}
