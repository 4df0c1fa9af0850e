import { connect, type Socket } from 'node:net';

export const CONNECTIONS = 50;
export const REQUEST: Buffer = Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');

/** Keep-alive connections with one request in flight on each. Every response must arrive in one piece. */
export class Client {
  readonly #sockets: readonly Socket[];
  #onResponse: () => void = () => {};

  constructor(port: number) {
    this.#sockets = Array.from({ length: CONNECTIONS }, () => {
      const socket = connect({ host: '127.0.0.1', port, noDelay: true });
      return socket.on('data', () => this.#onResponse());
    });
  }

  /** Sends one request on each connection, and waits for all responses. */
  sendBatch(): Promise<void> {
    let unanswered = CONNECTIONS;
    return new Promise((resolve) => {
      this.#onResponse = () => {
        if (--unanswered === 0) resolve();
      };
      for (const socket of this.#sockets) socket.write(REQUEST);
    });
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
