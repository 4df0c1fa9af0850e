import { isIPv6 } from 'node:net';
import { RaftError } from '../../core/errors.ts';

export interface Endpoint {
  /** A host name or IP address. IPv6 addresses have no brackets. */
  readonly host: string;
  readonly port: number;
}

/** Whether a host name or IP address (without brackets) is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|::1|(?:::ffff:)?127(?:\.\d+){3})$/i.test(host);
}

/** Parses `host:port`, or returns null. Brackets around an IPv6 address are optional. */
export function parseEndpoint(address: string): Endpoint | null {
  const match = /^(?:\[([\da-f:.]+)\]|([^\s/?#@[\]]+)):(\d{1,5})$/i.exec(address);
  const host = match?.[1] ?? match?.[2] ?? ':';
  const port = Number(match?.[3]);
  const isHost = isIPv6(host) || !host.includes(':');
  return isHost && port >= 1 && port <= 65_535 ? { host, port } : null;
}

/** Checks that `address` is `host:port`. @throws RaftError `BAD_OPTION`, with a suggested correction */
export function checkEndpoint(option: string, address: string): void {
  if (parseEndpoint(address) !== null) return;
  const host = address.replace(/^\w+:\/+/, '').replace(/[/?#].*$/, '');
  const meant = [host, `${host}:7001`, host.replace(/:\d*$/, ':7001')].find(
    (it) => parseEndpoint(it) !== null,
  );
  throw new RaftError(
    'BAD_OPTION',
    `${option} must use host:port with a port from 1 to 65535, got '${address}'; try ` +
      `'${meant ?? '10.0.0.1:7001'}', or set the transport's address option`,
  );
}
