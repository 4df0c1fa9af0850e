import { usageError } from './command.js';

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
  const { protocol, hostname, port, pathname, username, password, search, hash } = parse(url);
  const isTls = protocol === 'https:';
  if (username + password + search + hash !== '')
    throw usageError(`invalid URL '${url}': credentials, query strings and fragments are not supported`);
  const path = pathname.replace(/\/+$/, '');
  return {
    url,
    endpoint: `${hostname}:${port || (isTls ? 443 : 80)}`,
    path: path === '' ? '/raft' : path,
    isTls,
  };
}

function parse(url: string): URL {
  const whole = url.includes('://') ? url : `http://${url}`;
  // The URL parser treats a bare number as an IPv4 address: 7500 would become 0.0.29.76.
  const isNumber = /^https?:\/\/\d+(?:[:/]|$)/i.test(whole);
  if (/^https?:/i.test(whole) && !isNumber && URL.canParse(whole)) return new URL(whole);
  throw usageError(`invalid URL '${url}': expected a URL such as http://127.0.0.1:7001`);
}
