import { createServer as createHttpServer, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer, type Server as TlsServer } from 'node:https';
import type { TlsOptions } from 'node:tls';
import { RaftError } from '../../core/errors.js';
import { type RequestHandler, refuseUpgrade, type UpgradeHandler } from './answers.js';
import { CLIENT_IDLE_MS } from './client.js';
import { Connections } from './connections.js';
import type { HttpTransportOptions } from './options.js';
import { checkEndpoint, type Endpoint, parseEndpoint } from './wire.js';

/** How long a client may take to send a request, or for a handshake, in ms. A beat has only a few hundred bytes. */
const SLOW_CLIENT_MS = 5_000;

export interface HttpListener {
  open(): Promise<void>;
  /** Takes no more requests, and closes everything once all are `answered`; resolves when the port is free. */
  close(answered: Promise<void>): Promise<void>;
}

/** The requests below a path, and what answers them. */
interface Mounted {
  /** The limit on URL plus headers, in bytes, if the transport creates the server. */
  readonly maxHeaderSize?: number | undefined;
  readonly path: string;
  readonly handler: RequestHandler;
  /** Accepts connections that are upgraded. */
  readonly upgrade: UpgradeHandler | undefined;
  /** Called once the server has an address. */
  readonly onListening: (server: Server | TlsServer) => void;
}

/** Returns the server for these options, or null if requests come only through a handler that is mounted elsewhere. */
export function listenerFor(
  { server, listen = server === undefined, bind, tls }: HttpTransportOptions,
  local: string,
  mounted: Mounted,
): HttpListener | null {
  if (server !== undefined) return mount(server, mounted);
  if (!listen) return null;
  if (bind?.host === undefined || bind.port === undefined) checkEndpoint('ip', local);
  const own = { ...parseEndpoint(local), ...bind } as Endpoint;
  return new OwnServer(own, tls ?? null, mounted);
}

class OwnServer implements HttpListener {
  readonly #endpoint: Endpoint;
  readonly #server: Server | TlsServer;
  readonly #connections: Connections;

  constructor(
    endpoint: Endpoint,
    tls: TlsOptions | null,
    { handler, upgrade, onListening, maxHeaderSize }: Mounted,
  ) {
    this.#endpoint = endpoint;
    const limits = {
      ...(maxHeaderSize === undefined ? {} : { maxHeaderSize }),
      headersTimeout: SLOW_CLIENT_MS,
      requestTimeout: SLOW_CLIENT_MS,
      connectionsCheckingInterval: 1_000,
      keepAliveTimeout: 2 * CLIENT_IDLE_MS,
    };
    this.#connections = new Connections(handler);
    const { received } = this.#connections;
    this.#server =
      tls === null
        ? createHttpServer(limits, received)
        : createHttpsServer({ handshakeTimeout: SLOW_CLIENT_MS, ...tls, ...limits }, received);
    this.#server.on('connection', (socket) => this.#connections.add(socket));
    this.#server.on('listening', () => onListening(this.#server));
    if (upgrade === undefined) return;
    this.#server.on('upgrade', (...args: Parameters<UpgradeHandler>) => {
      this.#connections.upgraded(args[0]);
      if (!upgrade(...args)) refuseUpgrade(args[1], UNKNOWN_UPGRADE);
    });
  }

  open(): Promise<void> {
    const { host, port } = this.#endpoint;
    return new Promise((resolve, reject) => {
      // Keep this listener: a later error means that one connection could not be accepted, and peers ask again.
      this.#server.on('error', (cause) => {
        reject(new RaftError('UNREACHABLE', `cannot listen at ${host}:${port}: ${cause.message}`, { cause }));
      });
      // Without a host Node listens at `::`, or at all IPv4 addresses if the system has no IPv6.
      const at = host === '::' ? { port } : { host, port };
      // Exclusive, because the workers of a node:cluster would otherwise share the port, and only one of them is this peer.
      this.#server.listen({ ...at, exclusive: true }, resolve);
    });
  }

  async close(answered: Promise<void>): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    await answered;
    this.#connections.close();
    await closed;
  }
}

/** Puts `mounted` on somebody else's server, before its own request listeners. */
function mount(server: Server | TlsServer, mounted: Mounted): HttpListener {
  const shared = sharedServers.get(server) ?? new SharedServer(server);
  sharedServers.set(server, shared);
  const onListening = (): void => mounted.onListening(server);
  return {
    open: async () => {
      shared.add(mounted);
      if (server.listening) onListening();
      else server.once('listening', onListening);
    },
    close: (answered) => {
      server.off('listening', onListening);
      shared.remove(mounted);
      return answered;
    },
  };
}

const UNKNOWN_UPGRADE = { code: 'BAD_REQUEST', message: 'there is nothing to upgrade to' } as const;

/** One wrapper per server, because several transports may be mounted on it and removed in any order. */
const sharedServers = new WeakMap<Server | TlsServer, SharedServer>();

class SharedServer {
  readonly #server: Server | TlsServer;
  readonly #mounted = new Map<string, Mounted>();
  /** Receives the upgrades that no transport took, and rejects them unless the application listens for upgrades too. */
  readonly #onUpgrade = (...[, socket]: Parameters<UpgradeHandler>): void => {
    if (this.#server.listenerCount('upgrade') === 1) refuseUpgrade(socket, UNKNOWN_UPGRADE);
  };

  /**
   * Wraps `emit` to intercept requests and upgrades. A listener could not hide them from the application's own handler or `WebSocketServer`,
   * which would respond as well. The wrapper is never removed, because other code may wrap `emit` later; without a transport it does nothing.
   */
  constructor(server: Server | TlsServer) {
    this.#server = server;
    const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server);
    server.emit = (event: string, ...args: unknown[]): boolean => {
      if (event === 'upgrade' && this.#takeUpgrade(args as Parameters<UpgradeHandler>)) return true;
      if (event !== 'request' || this.#mounted.size === 0) return emit(event, ...args);
      const [req, res] = args as Parameters<RequestListener>;
      // Each transport is asked in turn. What is for none of them goes to the server's own listeners.
      let next = server.listenerCount(event) > 0 ? (): void => void emit(event, ...args) : undefined;
      for (const { handler } of this.#mounted.values()) {
        const then = next;
        next = () => handler(req, res, then);
      }
      next?.();
      return true;
    };
  }

  add(mounted: Mounted): void {
    const { path } = mounted;
    if (this.#mounted.has(path)) {
      throw new RaftError('DUPLICATE_PEER', `another transport is mounted at ${path} of this server`);
    }
    this.#mounted.set(path, mounted);
    this.#listenForUpgrades();
  }

  remove(mounted: Mounted): void {
    if (this.#mounted.get(mounted.path) === mounted) this.#mounted.delete(mounted.path);
    this.#listenForUpgrades();
  }

  #takeUpgrade(args: Parameters<UpgradeHandler>): boolean {
    return [...this.#mounted.values()].some(({ upgrade }) => upgrade?.(...args));
  }

  /** Without a listener for upgrades, a server answers such requests like any other. */
  #listenForUpgrades(): void {
    this.#server.off('upgrade', this.#onUpgrade);
    const takesAny = [...this.#mounted.values()].some(({ upgrade }) => upgrade !== undefined);
    if (takesAny) this.#server.on('upgrade', this.#onUpgrade);
  }
}
