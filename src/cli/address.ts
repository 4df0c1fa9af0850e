import { usageError } from './command.ts';

const SCHEME = /^\s*\w+:\/\//;

/** The second alternative matches a password with an unescaped `/`, `?` or `#`, but not a port. */
const CREDENTIALS = /^(?:[^/?#]*|[^/?#:[]*:(?!\d+[/?#]).*)@/s;

export interface Address {
  /** The argument as typed. */
  readonly url: string;
  readonly endpoint: string;
  /** The transport's path prefix. */
  readonly path: string;
  readonly isTls: boolean;
}

/**
 * Parses a node's URL: `host:port`, with an optional scheme and path.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function readAddress(url: string): Address {
  rejectCredentials(url);
  const { protocol, hostname, port, pathname, username, password, search, hash } = parse(url);
  const isTls = protocol === 'https:';
  if (username + password + search + hash !== '')
    throw usageError(
      `invalid URL '${redactUrl(url)}': credentials, query strings and fragments are not supported`,
    );
  const path = pathname.replace(/\/+$/, '');
  return {
    url,
    endpoint: `${hostname}:${port || (isTls ? 443 : 80)}`,
    path: path === '' ? '/raft' : path,
    isTls,
  };
}

/**
 * Call this before cutting or splitting a URL, because a part of a password is no longer recognizable.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function rejectCredentials(url: string): void {
  if (CREDENTIALS.test(url.replace(SCHEME, '')))
    throw usageError(
      `invalid URL '${redactUrl(url)}': credentials are not supported; for a dashboard, use \`raftbeat schedules\` with --header "Authorization: Basic ..."`,
    );
}

/** Hides the credentials and the query string of a URL, which may be invalid. */
export function redactUrl(url: string): string {
  const [scheme = ''] = SCHEME.exec(url) ?? [];
  return scheme + url.slice(scheme.length).replace(CREDENTIALS, '***@').replace(/\?.+/s, '?***');
}

function parse(url: string): URL {
  const whole = url.includes('://') ? url : `http://${url}`;
  // The URL parser treats a bare number as an IPv4 address: 7500 would become 0.0.29.76.
  const isNumber = /^https?:\/\/\d+(?:[:/]|$)/i.test(whole);
  if (/^https?:/i.test(whole) && !isNumber && URL.canParse(whole)) return new URL(whole);
  throw usageError(`invalid URL '${redactUrl(url)}': expected a URL such as http://127.0.0.1:7001`);
}
