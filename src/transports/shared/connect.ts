import { once } from 'node:events';
import * as net from 'node:net';
import * as tls from 'node:tls';
import { addressesOf } from './dns.ts';
import type { Endpoint } from './endpoint.ts';

/**
 * Timeout of a TCP connection attempt, in ms. The timeout is short to speed up recovery from a network
 * partition: after the partition heals, a new attempt succeeds sooner than an attempt that is already
 * waiting.
 */
const CONNECT_MS = 1_000;
/**
 * Timeout of a TLS or WebSocket handshake, in ms. It is longer than the TCP timeout because these handshakes
 * need several turns of the peer's event loop, which may be busy.
 */
export const HANDSHAKE_MS = 5_000;

/**
 * Opens a TCP connection, or a TLS connection if `secure` is set. The DNS lookup has no timeout.
 *
 * @throws the underlying DNS, TCP or TLS error
 */
export async function connect(
  { host, port }: Endpoint,
  secure: tls.ConnectionOptions | null,
  signal: AbortSignal,
): Promise<net.Socket> {
  const addresses = await addressesOf(host);
  signal.throwIfAborted();
  // The callback must be asynchronous. Otherwise, if there is no route to the host, `tls.connect` throws
  // before it returns the socket. The socket's error would then have no listener, and would crash the
  // process.
  const lookup: net.LookupFunction = (_host, { all }, done) => {
    if (all) process.nextTick(done, null, [...addresses]);
    else process.nextTick(done, null, addresses[0]?.address ?? '', addresses[0]?.family);
  };
  const to = { host, port, lookup, noDelay: true, keepAlive: true };
  const servername = net.isIP(host) === 0 ? host : '';
  const socket = secure === null ? net.connect(to) : tls.connect({ servername, ...secure, ...to });
  // Add the `timeout` property as early as Node's own agent does. If the HTTP client or `ws` added it later,
  // the socket would get hidden classes of its own, which slows down the application's sockets too.
  socket.setTimeout(0);
  // This listener is never removed, because an error on an idle socket must not crash the process.
  socket.on('error', () => {});
  let cancelTimeout = destroyAfter(socket, CONNECT_MS);
  const restartTimeout = (ms: number): void => {
    cancelTimeout();
    cancelTimeout = destroyAfter(socket, ms);
  };
  socket.on('connectionAttempt', () => restartTimeout(CONNECT_MS));
  socket.once('connect', () => restartTimeout(HANDSHAKE_MS));
  try {
    await once(socket, secure === null ? 'connect' : 'secureConnect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    cancelTimeout();
  }
}

/**
 * Destroys the socket after `ms`, and returns a function that cancels this timeout. When the timer fires,
 * pending I/O is handled first, because the socket may only seem slow after this process's own event loop was
 * blocked.
 */
function destroyAfter(socket: net.Socket, ms: number): () => void {
  let immediate: NodeJS.Immediate | undefined;
  const timer = setTimeout(() => {
    immediate = setImmediate(() => socket.destroy(new Error(`timed out after ${ms} ms`)));
  }, ms);
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}
