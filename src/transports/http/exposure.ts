// Decides whether clients can reach a node without authentication. In development, that only earns a warning.
import type { Server, Socket } from 'node:net';
import type { TLSSocket, TlsOptions } from 'node:tls';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { isLoopback } from '../shared/endpoint.ts';
import { GOOD_SECRET } from '../shared/secret.ts';
import { isEmpty } from './credentials.ts';
import type { HttpTransportOptions } from './options.ts';

/**
 * Returns the server's address if the server listens beyond loopback and does not require client
 * certificates. Otherwise returns null.
 */
export function exposedAddressOfServer(server: Server): string | null {
  const bound = server.address();
  // An address that is a string is the path of a Unix socket.
  if (bound === null || typeof bound === 'string') return null;
  const { requestCert, rejectUnauthorized } = server as TlsOptions;
  return requestCert && rejectUnauthorized ? null : unlessLoopback(bound.address, bound.port);
}

/**
 * Like `exposedAddressOfServer`, but checks a single connection. This variant is for a transport that is
 * mounted as a request handler, because such a transport has no reference to its server.
 */
export function exposedAddressOfSocket(socket: Socket): string | null {
  const { localAddress, localPort, authorized } = socket as Partial<TLSSocket>;
  if (authorized || localAddress === undefined || localPort === undefined) return null;
  return unlessLoopback(localAddress, localPort);
}

/** Whether a transport with these options serves clients that have neither the secret nor a certificate. */
export function isUnauthenticated({ secret, server, listen = true, tls }: HttpTransportOptions): boolean {
  // `tls` protects only the transport's own server. A mounted handler cannot know about its server.
  const serverOptions = (server ?? (listen ? tls : undefined) ?? {}) as TlsOptions;
  const { requestCert, rejectUnauthorized = true } = serverOptions;
  return secret === undefined && !(requestCert === true && rejectUnauthorized);
}

/** Like `isUnauthenticated`, but also true for a server without a CA, which accepts every public certificate. */
export function admitsAnyone(options: HttpTransportOptions): boolean {
  const { ca, pfx } = (options.server ?? options.tls ?? {}) as TlsOptions;
  const hasCa = !isEmpty(ca ?? '') || pfx !== undefined;
  return isUnauthenticated(options) || (options.secret === undefined && !hasCa);
}

const SHARED_CERTIFICATES =
  "pass an HTTPS server that has requestCert and your own ca as the server option. The tls option does not protect your application's server, and with only listen: false, the transport cannot see whether that server requires client certificates";

/** Says why a transport cannot start without authentication, and how to add it. */
export function describeMissingAuthentication(
  { listen, server }: HttpTransportOptions,
  supportsSecret: boolean,
): string {
  const risk = 'so any client that reaches its port could act as a cluster member';
  const certificates =
    listen === false || server !== undefined
      ? SHARED_CERTIFICATES
      : 'require client certificates from your own CA, with tls.requestCert and tls.ca';
  return supportsSecret
    ? `the transport has no secret, ${risk}. Set its secret option on every node to ${GOOD_SECRET}, or ${certificates}`
    : `the Nacos protocol has no authentication, ${risk}. Between raftbeat nodes, ${certificates}`;
}

export function noAuthentication(address: string, supportsSecret: boolean): RaftWarning {
  const remedy = supportsSecret ? 'Give all nodes the same secret' : 'Restrict access to the port';
  return {
    code: 'NO_AUTHENTICATION',
    message: `listening on ${address} without a secret or client certificates, so anyone who can reach this port can act as a cluster member. ${remedy}, or require client certificates`,
  };
}

function unlessLoopback(address: string, port: number): string | null {
  if (isLoopback(address)) return null;
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}
