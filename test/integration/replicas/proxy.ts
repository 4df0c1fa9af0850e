import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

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
  /** Whether a client's reset reaches the server as a reset, as it does through HAProxy. */
  forwardsResets = false;
  roundTripMs = 0;
  lateMs = 0;
  /** The number of bytes that the server has sent. */
  sentBytes = 0;
  /** How long a new connection waits before it reaches the server. */
  loginMs = 0;
  /** The fault to apply to the next request of any kind. It is cleared after one use. */
  nextRequest: Fault | null = null;
  /** The fault to apply to the next UPDATE statement. It is cleared after one use. */
  nextUpdate: Fault | null = null;
  readonly #server = createServer({ noDelay: true });
  readonly #sockets: Socket[] = [];
  readonly #silent = new Set<Socket>();

  static async start(port: number): Promise<FaultyProxy> {
    const proxy = new FaultyProxy();
    proxy.target = port;
    proxy.#server.on('connection', async (client) => {
      proxy.#sockets.push(client.on('error', () => {}));
      if (proxy.loginMs > 0) await delay(proxy.loginMs);
      if (!client.destroyed)
        proxy.#relay(client, connect({ port: proxy.target, host: '127.0.0.1', noDelay: true }));
    });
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

  /** Closes the open connections, as a server does with idle ones. */
  closeConnections(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }

  #relay(client: Socket, server: Socket): void {
    let fault: Fault | null = null;
    const later = (send: () => void): void => {
      if (this.isPartitioned || fault === 'hang' || this.#silent.has(client)) return;
      setTimeout(send, fault === 'late' ? this.lateMs : this.roundTripMs / 2);
    };
    this.#sockets.push(server.on('error', () => {}));
    client.on('data', (data) => {
      if (this.nextRequest !== null) [fault, this.nextRequest] = [this.nextRequest, null];
      else if (data.includes('UPDATE')) [fault, this.nextUpdate] = [this.nextUpdate, null];
      later(() => server.write(data));
    });
    server.on('data', ({ length }) => {
      this.sentBytes += length;
    });
    server.on('data', (data) => (fault === 'reset' ? client.destroy() : later(() => client.write(data))));
    server.on('close', () => later(() => client.end()));
    client.on('error', () => this.forwardsResets && server.readyState === 'open' && server.resetAndDestroy());
    client.on('close', () => later(() => server.end()));
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.closeConnections();
  }
}
