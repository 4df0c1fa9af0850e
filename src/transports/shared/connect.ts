import { once } from 'node:events';
import * as net from 'node:net';
import * as tls from 'node:tls';
import type { Endpoint } from '../http/wire.js';
import { addressesOf } from './dns.js';

/** Time limit of each step of a connection attempt, in ms. When a network heals, a new attempt succeeds before an old one. */
const STEP_MS = 1_000;

/**
 * Connects to a peer, over TLS if `secure` has options for it. The lookup of its name has no time limit.
 *
 * @throws Error of the step that failed
 */
export async function connect(
  { host, port }: Endpoint,
  secure: tls.ConnectionOptions | null,
  signal: AbortSignal,
): Promise<net.Socket> {
  const addresses = await addressesOf(host);
  signal.throwIfAborted();
  // The callback must be asynchronous. Without a route, connecting fails at once, and `tls.connect` would then throw before returning the
  // socket, whose error would have no listener and crash the process.
  const lookup: net.LookupFunction = (_host, { all }, done) => {
    if (all) process.nextTick(done, null, [...addresses]);
    else process.nextTick(done, null, addresses[0]?.address ?? '', addresses[0]?.family);
  };
  const to = { host, port, lookup, noDelay: true, keepAlive: true };
  const servername = net.isIP(host) === 0 ? host : '';
  const socket = secure === null ? net.connect(to) : tls.connect({ servername, ...secure, ...to });
  // This listener stays: an error that occurs while no request uses the socket must not end the process.
  socket.on('error', () => {});
  const late = setTimeout(() => socket.destroy(new Error(`no answer within ${STEP_MS} ms`)), STEP_MS);
  for (const step of ['connectionAttempt', 'connect']) socket.on(step, () => late.refresh());
  try {
    await once(socket, secure === null ? 'connect' : 'secureConnect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    clearTimeout(late);
  }
}
