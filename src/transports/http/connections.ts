import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { remoteAddressOf } from './base-handler.ts';

/**
 * The connection limit. It is more than any cluster needs, but low enough to leave file descriptors for the
 * store.
 */
export const MAX_CONNECTIONS = 2_000;
/** The limit on pipelined requests per connection. Peers never pipeline. */
const MAX_PIPELINED = 16;

interface Connection {
  readonly socket: Socket;
  response: ServerResponse | null;
  /** The number of consecutive requests that arrived before the previous response had finished. */
  pipelined: number;
  isUpgraded: boolean;
}

/**
 * Tracks a server's connections. When the connection limit is reached, the least recently used connection is
 * closed, so that idle connections cannot lock out peers.
 */
export class ConnectionTracker {
  readonly #handler: RequestListener;
  readonly #max: number;
  /**
   * All connections, least recently used first. They are keyed by remote address, because with TLS a
   * request's socket is not the socket of the `connection` event.
   */
  readonly #all = new Map<string, Connection>();

  constructor(handler: RequestListener, max: number = MAX_CONNECTIONS) {
    this.#handler = handler;
    this.#max = max;
  }

  /**
   * Starts tracking a connection. This method is called as soon as the TCP connection is accepted, so that
   * connections that stall in the TLS handshake also count toward the limit.
   */
  add(socket: Socket): void {
    const name = remoteAddressOf(socket);
    this.#all.get(name)?.socket.destroy();
    this.#all.set(name, { socket, response: null, pipelined: 0, isUpgraded: false });
    socket.once('close', () => {
      if (this.#all.get(name)?.socket === socket) this.#all.delete(name);
    });
    if (this.#all.size > this.#max) this.#evictOldestIdle();
  }

  /** Passes a request to the handler, or disconnects the client if it has pipelined too many requests. */
  readonly received: RequestListener = (req, response) => {
    const name = remoteAddressOf(req.socket);
    const connection = this.#all.get(name);
    if (connection !== undefined && !connection.socket.destroyed) {
      const isPipelined = connection.response?.writableFinished === false;
      connection.pipelined = isPipelined ? connection.pipelined + 1 : 0;
      connection.response = response;
      this.#all.delete(name);
      this.#all.set(name, connection);
      if (connection.pipelined <= MAX_PIPELINED) return this.#handler(req, response);
      connection.socket.destroy();
    }
    // Destroy the request now. A client may pipeline thousands of requests, and Node would capture a stack
    // trace for each request that is still open when the socket closes.
    req.destroy();
  };

  /** Exempts an upgraded connection from eviction. */
  upgraded({ socket }: IncomingMessage): void {
    const connection = this.#all.get(remoteAddressOf(socket));
    if (connection !== undefined) connection.isUpgraded = true;
  }

  close(): void {
    for (const { socket } of this.#all.values()) socket.destroy();
  }

  #evictOldestIdle(): void {
    for (const [name, connection] of this.#all) {
      if (isInUse(connection)) continue;
      this.#all.delete(name);
      connection.socket.destroy();
      return;
    }
  }
}

/**
 * Whether a connection is upgraded or is waiting for a response. A connection with a partly received request
 * does not count as in use. Otherwise slow clients could occupy every connection.
 */
function isInUse({ response, isUpgraded }: Connection): boolean {
  return isUpgraded || (response?.req.complete === true && !response.writableEnded);
}
