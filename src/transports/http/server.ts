import type { IncomingMessage, RequestListener, Server } from 'node:http';
import { createServer as createHttpsServer, Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import type { SecureContextOptions, TlsOptions } from 'node:tls';
import { RaftError } from '../../core/errors.ts';
import { http } from '../../workarounds/node-http.ts';
import { checkEndpoint, type Endpoint, parseEndpoint } from '../shared/endpoint.ts';
import {
  closeAfter,
  jsonResponse,
  NOT_RUNNING,
  pathnameOf,
  type RequestHandler,
  rejectUpgrade,
  send,
  type UpgradeHandler,
} from './base-handler.ts';
import { CLIENT_IDLE_MS } from './client.ts';
import { ConnectionTracker } from './connections.ts';
import type { HttpTransportOptions } from './options.ts';
import type { ServedTls } from './own-certificate.ts';
import { type StoppedPath, StoppedPaths } from './stopped-paths.ts';

/**
 * The timeout for receiving a request or completing a TLS handshake, in ms. It can be short because a
 * heartbeat is only a few hundred bytes.
 */
const SLOW_CLIENT_MS = 5_000;

export interface HttpListener {
  readonly tls: ServedTls;
  /** Replaces the TLS options for new connections. The application's server is never changed. */
  setSecureContext?(options: SecureContextOptions): void;
  open(): Promise<void>;
  /**
   * Stops accepting requests, and closes the connections after `drained` resolves. The returned promise
   * resolves when the port is released.
   */
  close(drained: Promise<void>): Promise<void>;
}

/** A path prefix and its handlers. */
interface Mounted {
  /** The limit on URL plus headers, in bytes, if the transport creates the server. */
  readonly maxHeaderSize?: number | undefined;
  readonly path: string;
  /** Whether a request is under `path`. */
  readonly owns: (req: IncomingMessage) => boolean;
  readonly handler: RequestHandler;
  readonly upgrade: UpgradeHandler | undefined;
  /** Called when the server has an address. */
  readonly onListening: (server: Server | TlsServer) => void;
}

/**
 * Creates a server, or mounts the transport on the application's server. Returns null if the application does
 * its own routing of requests to the handler.
 */
export function listenerFor(
  { server, listen = server === undefined, bind }: HttpTransportOptions,
  tls: TlsOptions | null,
  local: string,
  mounted: Mounted,
): HttpListener | null {
  if (server !== undefined) return mount(server, mounted);
  if (!listen) return null;
  if (bind?.host === undefined || bind.port === undefined) checkEndpoint('ip', local);
  const own = { ...parseEndpoint(local), ...bind } as Endpoint;
  return new OwnServer(own, tls, mounted);
}

class OwnServer implements HttpListener {
  readonly #endpoint: Endpoint;
  readonly #server: Server | TlsServer;
  readonly #connections: ConnectionTracker;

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
    this.#connections = new ConnectionTracker(handler);
    const { received } = this.#connections;
    this.#server =
      tls === null
        ? http.createServer(limits, received)
        : createHttpsServer({ handshakeTimeout: SLOW_CLIENT_MS, ...tls, ...limits }, received);
    this.#server.on('connection', (socket) => this.#connections.add(socket));
    this.#server.on('listening', () => onListening(this.#server));
    if (upgrade === undefined) return;
    this.#server.on('upgrade', (...args: Parameters<UpgradeHandler>) => {
      this.#connections.upgraded(args[0]);
      if (!upgrade(...args)) rejectUpgrade(args[1], UNKNOWN_UPGRADE);
    });
  }

  get tls(): ServedTls {
    return { kind: 'ownServer', options: this.#server as SecureContextOptions };
  }

  setSecureContext(options: SecureContextOptions): void {
    if (this.#server instanceof TlsServer) this.#server.setSecureContext(options);
  }

  open(): Promise<void> {
    const { host, port } = this.#endpoint;
    return new Promise((resolve, reject) => {
      // This listener stays attached after startup. A later error only means that the server failed to accept
      // one connection, and the peer will reconnect.
      this.#server.on('error', (cause) => {
        reject(new RaftError('UNREACHABLE', `cannot listen on ${host}:${port}: ${cause.message}`, { cause }));
      });
      // Omit the host instead of passing `::`. Node then still listens on `::`, but can fall back to 0.0.0.0
      // on a system without IPv6.
      const at = host === '::' ? { port } : { host, port };
      // Without `exclusive`, node:cluster workers would share the port and receive each other's
      // requests.
      this.#server.listen({ ...at, exclusive: true }, resolve);
    });
  }

  async close(drained: Promise<void>): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    await drained;
    this.#connections.close();
    await closed;
  }
}

/** Mounts the transport on the application's server, ahead of its request listeners. */
function mount(server: Server | TlsServer, mounted: Mounted): HttpListener {
  const shared = sharedServers.get(server) ?? new SharedServer(server);
  sharedServers.set(server, shared);
  const onListening = (): void => mounted.onListening(server);
  return {
    tls: { kind: 'sharedServer', options: server as SecureContextOptions },
    open: async () => {
      shared.add(mounted);
      if (server.listening) onListening();
      else server.once('listening', onListening);
    },
    close: (drained) => {
      server.off('listening', onListening);
      shared.remove(mounted);
      return drained;
    },
  };
}

const UNKNOWN_UPGRADE = { code: 'BAD_REQUEST', message: 'no WebSocket endpoint at this path' } as const;

/**
 * Maps each application server to the `SharedServer` that wraps its `emit` method. All transports mounted on
 * a server share that one wrapper, so that they can be removed in any order.
 */
const sharedServers = new WeakMap<Server | TlsServer, SharedServer>();

class SharedServer {
  readonly #server: Server | TlsServer;
  readonly #mounted = new Map<string, Mounted>();
  /** The peers of a stopped transport keep calling, which must not keep the server open. */
  readonly #stopped = new StoppedPaths();
  /**
   * Receives the upgrade requests that no transport accepted. Rejects them, unless the application has its
   * own `upgrade` listener.
   */
  readonly #onUpgrade = (...[, socket]: Parameters<UpgradeHandler>): void => {
    if (this.#server.listenerCount('upgrade') === 1) rejectUpgrade(socket, UNKNOWN_UPGRADE);
  };

  /**
   * Wraps the server's `emit` to intercept requests and upgrades. An ordinary listener could not hide these
   * events from the application's own handler or `WebSocketServer`, which would respond as well. The wrapper
   * is never removed, because other code may wrap `emit` later.
   */
  constructor(server: Server | TlsServer) {
    this.#server = server;
    const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server);
    server.emit = (event: string, ...args: unknown[]): boolean => {
      if (event === 'upgrade' && this.#takeUpgrade(args as Parameters<UpgradeHandler>)) return true;
      if (event === 'request' && this.#dismissPeer(...(args as Parameters<RequestListener>))) return true;
      if (event !== 'request' || this.#mounted.size === 0) return emit(event, ...args);
      const [req, res] = args as Parameters<RequestListener>;
      // Chain the transports as middleware, ending with the application's listeners.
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
      throw new RaftError('DUPLICATE_PEER', `another transport is already mounted at ${path} on this server`);
    }
    this.#mounted.set(path, mounted);
    this.#listenForUpgrades();
  }

  remove(mounted: Mounted): void {
    if (this.#mounted.get(mounted.path) !== mounted) return;
    this.#mounted.delete(mounted.path);
    this.#stopped.add(mounted.path, { tookUpgrades: mounted.upgrade !== undefined });
    this.#listenForUpgrades();
  }

  /**
   * Makes a request for a stopped transport the last on its connection. The application answers that request,
   * unless it has no listener. Returns whether the request has been answered.
   */
  #dismissPeer(...[req, res]: Parameters<RequestListener>): boolean {
    if (this.#stoppedPath(req) === undefined) return false;
    closeAfter(res);
    if (this.#server.listenerCount('request') > 0) return false;
    send(res, jsonResponse(NOT_RUNNING));
    return true;
  }

  /** Returns the stopped path that a request is for, unless a running transport serves the request. */
  #stoppedPath(req: IncomingMessage): StoppedPath | undefined {
    const isOwner = ({ owns }: Mounted): boolean => owns(req);
    const stopped = this.#stopped.find(pathnameOf(req));
    return stopped === undefined || [...this.#mounted.values()].some(isOwner) ? undefined : stopped;
  }

  #takeUpgrade(args: Parameters<UpgradeHandler>): boolean {
    const [req] = args;
    if (this.#stoppedPath(req)?.tookUpgrades) closeUnlessAnswered(req.socket);
    return [...this.#mounted.values()].some(({ upgrade }) => upgrade?.(...args));
  }

  /**
   * Keeps an `upgrade` listener on the server for as long as any mounted transport accepts upgrades. Without
   * a listener, Node does not emit `upgrade`, and treats upgrades as ordinary requests.
   */
  #listenForUpgrades(): void {
    this.#server.off('upgrade', this.#onUpgrade);
    const takesAny = [...this.#mounted.values()].some(({ upgrade }) => upgrade !== undefined);
    if (takesAny) this.#server.on('upgrade', this.#onUpgrade);
  }
}

const UPGRADE_ANSWER_MS = 1_000;

/**
 * Closes a peer's upgrade if the application ignores it, because that socket would keep the server open forever.
 * It is not rejected at once, because the application may have mounted another transport at the same path.
 */
function closeUnlessAnswered(socket: Socket): void {
  const { bytesWritten } = socket;
  // Node has removed its own listener, so a connection reset would crash the process.
  socket.on('error', () => {});
  setTimeout(() => {
    if (socket.bytesWritten === bytesWritten) socket.destroy();
  }, UPGRADE_ANSWER_MS);
}
