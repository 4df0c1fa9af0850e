import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { freeAddress } from '../ports.ts';

/**
 * A TCP proxy whose connections can fall silent for good, as after a failover behind a load balancer. A silent
 * connection does not even pass on that one side has closed, so the server's timeouts cannot rescue a client.
 */
export class SilentProxy implements Disposable {
  /** The server's URL, with the address of this proxy. */
  readonly url: string;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => this.#accept(client));
  readonly #targetPort: number;
  readonly #sockets: Socket[] = [];
  readonly #working = new Set<Socket>();
  readonly #handshakes: { readonly startedAt: number; endedAt?: number }[] = [];
  #isSilent = false;

  private constructor(url: string, targetPort: number) {
    this.url = url;
    this.#targetPort = targetPort;
  }

  /** @param target the URL of a server on loopback */
  static async start(target: string): Promise<SilentProxy> {
    const url = new URL(target);
    const targetPort = Number(url.port);
    url.host = await freeAddress();
    const proxy = new SilentProxy(url.href, targetPort);
    await once(proxy.#server.listen(Number(url.port), url.hostname), 'listening');
    return proxy;
  }

  /** For each connection that was made during the silence, how long its client has waited for an answer. */
  get handshakeWaitsMs(): number[] {
    return this.#handshakes.map(({ startedAt, endedAt = performance.now() }) => endedAt - startedAt);
  }

  /** Silences the open connections, and returns their number. New ones are accepted, but never answered. */
  silence(): number {
    const { size } = this.#working;
    this.#working.clear();
    this.#isSilent = true;
    return size;
  }

  /** Lets new connections work. The others stay silent. */
  resume(): void {
    this.#isSilent = false;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(client: Socket): void {
    this.#sockets.push(client);
    if (this.#isSilent) this.#ignore(client);
    else this.#forward(client);
  }

  #ignore(client: Socket): void {
    const handshake = { startedAt: performance.now() };
    this.#handshakes.push(handshake);
    const onEnd = () => Object.assign(handshake, { endedAt: performance.now() });
    client.resume().on('end', onEnd).on('error', onEnd);
  }

  #forward(client: Socket): void {
    const upstream = connect({ host: '127.0.0.1', port: this.#targetPort, noDelay: true });
    this.#sockets.push(upstream);
    this.#working.add(client);
    const onEnd = (): void => {
      if (this.#working.delete(client)) for (const socket of [client, upstream]) socket.end();
    };
    for (const from of [client, upstream]) {
      const to = from === client ? upstream : client;
      from.on('data', (data) => this.#working.has(client) && to.write(data));
      from.on('end', onEnd).on('error', onEnd);
    }
  }
}
