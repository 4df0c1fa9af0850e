import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/**
 * A fault that the proxy applies to a request. `hang` drops the request. `late` delivers the request after
 * `lateMs`, even if its sender has disconnected. `reset` delivers the request, and then closes the connection
 * instead of replying.
 */
export type Fault = 'hang' | 'late' | 'reset';

/** A TCP proxy that injects network faults. */
export class FaultyProxy implements Disposable {
  url = '';
  port = 0;
  /** The port that new connections go to. */
  target = 0;
  isPartitioned = false;
  roundTripMs = 0;
  lateMs = 0;
  /** The fault to apply to the next UPDATE statement. It is cleared after one use. */
  nextUpdate: Fault | null = null;
  readonly #server = createServer({ noDelay: true });
  readonly #sockets: Socket[] = [];
  readonly #silent = new Set<Socket>();

  static async start(port: number): Promise<FaultyProxy> {
    const proxy = new FaultyProxy();
    proxy.target = port;
    proxy.#server.on('connection', (client) =>
      proxy.#relay(client, connect({ port: proxy.target, host: '127.0.0.1', noDelay: true })),
    );
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    proxy.port = (proxy.#server.address() as AddressInfo).port;
    proxy.url = `postgres://postgres@127.0.0.1:${proxy.port}/postgres`;
    return proxy;
  }

  /**
   * Makes the open connections drop all data from now on, like a failover that does not close the old
   * connections.
   */
  silence(): void {
    for (const socket of this.#sockets) this.#silent.add(socket);
  }

  #relay(client: Socket, server: Socket): void {
    let fault: Fault | null = null;
    const later = (send: () => void): void => {
      if (this.isPartitioned || fault === 'hang' || this.#silent.has(client)) return;
      setTimeout(send, fault === 'late' ? this.lateMs : this.roundTripMs / 2);
    };
    for (const socket of [client, server]) this.#sockets.push(socket.on('error', () => {}));
    client.on('data', (data) => {
      if (data.includes('UPDATE')) [fault, this.nextUpdate] = [this.nextUpdate, null];
      later(() => server.write(data));
    });
    server.on('data', (data) => (fault === 'reset' ? client.destroy() : later(() => client.write(data))));
    client.on('close', () => later(() => server.end()));
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
