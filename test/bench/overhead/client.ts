import { connect, type Socket } from 'node:net';

const CONNECTIONS = 15;
const REQUEST = Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');

/** Keep-alive connections with one request in flight on each. Every response must arrive in one piece. */
export class Client {
  readonly #sockets: readonly Socket[];
  #onResponse: (socket: Socket) => void = () => {};

  constructor(port: number) {
    this.#sockets = Array.from({ length: CONNECTIONS }, () => {
      const socket = connect({ host: '127.0.0.1', port, noDelay: true });
      return socket.on('data', () => this.#onResponse(socket));
    });
  }

  /** Sends `count` requests, at least one for each connection, and waits for all responses. */
  send(count: number): Promise<void> {
    let unanswered = count;
    return new Promise((resolve) => {
      this.#onResponse = (socket) => {
        unanswered--;
        if (unanswered >= CONNECTIONS) socket.write(REQUEST);
        else if (unanswered === 0) resolve();
      };
      for (const socket of this.#sockets) socket.write(REQUEST);
    });
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
