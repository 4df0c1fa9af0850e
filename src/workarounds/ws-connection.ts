import type { ClientRequest, RequestOptions } from 'node:http';
import type { createConnection, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { http, UnpatchedRequest } from './node-http.ts';

/**
 * Makes `ws` send its handshake over our connection, which may be encrypted. Its `createConnection` option is
 * not enough: older versions ignore it, and packages such as global-agent patch `node:http` to force their
 * own agent. So `http.request` and `http.get` are replaced for the duration of the synchronous constructor.
 *
 * @param create must call the `WebSocket` constructor, and pass `connect` as the `createConnection` option
 * @returns null if `ws` did not use the connection. Both the WebSocket and the connection are then closed
 */
export function overConnection(
  connection: Duplex,
  create: (connect: typeof createConnection) => WebSocket,
): WebSocket | null {
  let isUsed = false;
  const connect = (): Socket => {
    isUsed = true;
    return connection as Socket;
  };
  const socket = withHttpRequest(
    (options) => {
      isUsed = true;
      return new UnpatchedRequest({ ...options, createConnection: connect });
    },
    () => create(connect),
  );
  if (isUsed) return socket;
  // `ws` did not use our connection. Abort, because the handshake would otherwise go to a placeholder host,
  // without TLS.
  socket.on('error', () => {}).terminate();
  connection.destroy();
  return null;
}

function withHttpRequest<T>(open: (options: RequestOptions) => ClientRequest, work: () => T): T {
  const { request, get } = http;
  Reflect.set(http, 'request', open);
  Reflect.set(http, 'get', (options: RequestOptions) => open(options).end());
  try {
    return work();
  } finally {
    Reflect.set(http, 'request', request);
    Reflect.set(http, 'get', get);
  }
}
