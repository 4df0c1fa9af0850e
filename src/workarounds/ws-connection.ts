import http from 'node:http';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';

/**
 * Makes `ws` send its handshake over our connection, which may be encrypted. Its `createConnection` option is not enough: older versions
 * ignore it, and packages such as global-agent patch `node:http` to force their own agent. So the functions that `ws` calls are replaced
 * for the duration of its synchronous constructor.
 */
export function overConnection(connection: Duplex, create: () => WebSocket): WebSocket {
  const { request, get } = http;
  const open = (options: http.RequestOptions): http.ClientRequest =>
    new http.ClientRequest({ ...options, createConnection: () => connection });
  Reflect.set(http, 'request', open);
  Reflect.set(http, 'get', (options: http.RequestOptions) => open(options).end());
  try {
    return create();
  } finally {
    Reflect.set(http, 'request', request);
    Reflect.set(http, 'get', get);
  }
}
