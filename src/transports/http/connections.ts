import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { nameOf } from './answers.js';

/** More than any cluster needs, but low enough to leave file descriptors for the store. */
export const MAX_CONNECTIONS = 2_000;
/** The limit on pipelined requests per connection. Peers never pipeline. */
const MAX_AHEAD = 16;

interface Connection {
  readonly socket: Socket;
  answer: ServerResponse | null;
  /** Consecutive requests that arrived before the previous response had finished. */
  ahead: number;
  isUpgraded: boolean;
}

/**
 * Tracks a server's connections. At the limit it closes the least recently used one, so idle
 * connections cannot lock out peers.
 */
export class Connections {
  readonly #handler: RequestListener;
  readonly #max: number;
  /**
   * In LRU order. Keyed by remote address, because with TLS a request's socket is not the socket of
   * the `connection` event.
   */
  readonly #all = new Map<string, Connection>();

  constructor(handler: RequestListener, max: number = MAX_CONNECTIONS) {
    this.#handler = handler;
    this.#max = max;
  }

  /** Called on TCP accept, so connections that stall in the TLS handshake count too. */
  add(socket: Socket): void {
    const name = nameOf(socket);
    this.#all.get(name)?.socket.destroy();
    this.#all.set(name, { socket, answer: null, ahead: 0, isUpgraded: false });
    socket.once('close', () => {
      if (this.#all.get(name)?.socket === socket) this.#all.delete(name);
    });
    if (this.#all.size > this.#max) this.#makeRoom();
  }

  /** Passes a request to the handler, or disconnects a client that pipelines too many. */
  readonly received: RequestListener = (req, answer) => {
    const name = nameOf(req.socket);
    const connection = this.#all.get(name);
    if (connection !== undefined && !connection.socket.destroyed) {
      const isAhead = connection.answer?.writableFinished === false;
      connection.ahead = isAhead ? connection.ahead + 1 : 0;
      connection.answer = answer;
      this.#all.delete(name);
      this.#all.set(name, connection);
      if (connection.ahead <= MAX_AHEAD) return this.#handler(req, answer);
      connection.socket.destroy();
    }
    // Thousands may be pipelined, and Node would capture a stack trace for each one still open at
    // the close.
    req.destroy();
  };

  /** Exempts an upgraded connection from eviction. */
  upgraded({ socket }: IncomingMessage): void {
    const connection = this.#all.get(nameOf(socket));
    if (connection !== undefined) connection.isUpgraded = true;
  }

  close(): void {
    for (const { socket } of this.#all.values()) socket.destroy();
  }

  #makeRoom(): void {
    for (const [name, connection] of this.#all) {
      if (isInUse(connection)) continue;
      this.#all.delete(name);
      connection.socket.destroy();
      return;
    }
  }
}

/** A partial request does not count, or slow clients could occupy every connection. */
function isInUse({ answer, isUpgraded }: Connection): boolean {
  return isUpgraded || (answer?.req.complete === true && !answer.writableEnded);
}
