// Node's built-in modules are loaded on first use, so that `raftbeat/replicas` also loads in runtimes that
// lack them.
import type { IncomingMessage, RequestOptions } from 'node:http';
import type { Agent } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { detached } from '../../runtime/process/async-context.ts';
import { abortable } from '../abortable.ts';
import type { OwnedConnection } from '../connections/connection-owner.ts';
import { unreference } from '../connections/self-closing-owner.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
}

/** One HTTP/1.1 connection to the API server. It does not keep the process alive. */
export class Connection implements OwnedConnection {
  readonly #endpoint: Endpoint;
  readonly #socket: TLSSocket;
  readonly #agent: Agent;

  /** Completes the TLS handshake. Aborting `signal` closes the connection, even after it has opened. */
  static async open(endpoint: Endpoint, signal: AbortSignal): Promise<Connection> {
    const connection = detached(() => new Connection(endpoint));
    signal.addEventListener('abort', () => connection.destroy());
    await abortable(signal, () =>
      process.getBuiltinModule('node:events').once(connection.#socket, 'secureConnect'),
    );
    return connection;
  }

  private constructor(endpoint: Endpoint) {
    const { host } = endpoint;
    const isName = process.getBuiltinModule('node:net').isIP(host) === 0;
    const socket = process.getBuiltinModule('node:tls').connect({
      ...endpoint,
      // Like client-go, trust every certificate in `ca.crt`, even if it is an intermediate CA.
      allowPartialTrustChain: true,
      ...(isName && { servername: host }),
    });
    // Node removes its own listener while it moves a socket between a request and the agent. An error in that
    // gap, such as an abort at the end of a response, would crash the process.
    socket.setNoDelay().on('error', () => {});
    unreference(socket);
    this.#endpoint = endpoint;
    this.#socket = socket;
    this.#agent = new (process.getBuiltinModule('node:https').Agent)({ keepAlive: true, maxSockets: 1 });
    this.#agent.createConnection = (_, done) => {
      if (!this.isClosed) return socket;
      // A request on a closed socket would wait forever.
      done?.(new Error('the connection was closed'), socket);
      return undefined;
    };
  }

  /** The certificates with which the server was verified. */
  get ca(): string {
    return this.#endpoint.ca;
  }

  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  request(options: RequestOptions, body: string | undefined): Promise<IncomingMessage> {
    // Use `ClientRequest` directly, because packages such as global-agent patch `https.request` to replace
    // our agent with a proxy agent.
    const { ClientRequest } = process.getBuiltinModule('node:http');
    const all = { ...options, ...this.#endpoint, protocol: 'https:', agent: this.#agent };
    return new Promise((resolve, reject) => {
      new ClientRequest(all, resolve).on('error', reject).end(body);
    });
  }

  close(): void {
    this.destroy();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
