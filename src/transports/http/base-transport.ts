import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { withoutAdminCommands } from '../../node/controller.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { declareOpen } from '../../runtime/open-endpoints.ts';
import { grantingSchedules } from '../../runtime/operations/command.ts';
import type { Receive, RequestOptions, Transport } from '../../runtime/transport.ts';
import { checkEndpoint } from '../shared/endpoint.ts';
import { refuseUnauthenticated } from '../shared/secret.ts';
import { SECRET_WARNINGS } from '../shared/secret-warnings.ts';
import {
  type BaseHandler,
  closeAfter,
  jsonResponse,
  NOT_RUNNING,
  pathnameOf,
  type RequestHandler,
  rejectUpgrade,
  send,
  type UpgradeHandler,
} from './base-handler.ts';
import {
  admitsAnyone,
  describeMissingAuthentication,
  exposedAddressOfServer,
  exposedAddressOfSocket,
  isUnauthenticated,
  noAuthentication,
} from './exposure.ts';
import { checkMistakes, checkResponse } from './mistakes.ts';
import {
  BODY_LIMIT_BYTES,
  type HttpSettings,
  type HttpTransportOptions,
  settingsOf,
  validate,
} from './options.ts';
import { OwnCertificate } from './own-certificate.ts';
import { type HttpListener, listenerFor } from './server.ts';
import { TlsReloader } from './tls-reloader.ts';

/**
 * The parts of a running transport.
 * @internal
 */
export interface HttpParts {
  /** Overrides Node's limit on URL plus headers, in bytes. */
  readonly maxHeaderSize?: number;
  readonly client: {
    /** Sends a request without retrying. */
    request(to: string, request: RaftRequest, signal: AbortSignal): Promise<unknown>;
    close(): void;
  };
  readonly inbound: {
    readonly serve: BaseHandler['serve'];
    /** Accepts an upgrade at `{path}/link`. */
    readonly upgrade?: (...args: Parameters<UpgradeHandler>) => void;
    close(): Promise<void>;
  };
  /** Observes a request outside the transport's prefix, without answering it. */
  readonly onOtherRequest?: (pathname: string, res: ServerResponse) => void;
}

interface Running extends HttpParts {
  /** Set if the transport has declared the node as open to any client. */
  readonly undeclare: (() => void) | null;
  readonly listener: HttpListener | null;
  readonly warn: (warning: RaftWarning) => void;
}

/** The lifecycle and request routing shared by all HTTP-based transports. */
export abstract class BaseHttpTransport implements Transport {
  protected readonly path: string;
  readonly maxRequestBytes: number;
  readonly #options: HttpTransportOptions;
  readonly #certificate = new OwnCertificate();
  #reloader: TlsReloader | null = null;
  #hasWarnedOfExposure = false;
  #running: Running | null = null;
  /** Serializes starts and stops: a restart must wait until the port is released. */
  #lifecycle: Promise<void> = Promise.resolve();

  /** @throws RaftError `BAD_OPTION` naming the option, or if there is no authentication outside development */
  constructor(options: HttpTransportOptions = {}) {
    checkMistakes(options);
    validate(options, this.ownOptionNames);
    if (admitsAnyone(options))
      refuseUnauthenticated(
        describeMissingAuthentication(options, this.supportsSecret),
        options.unauthenticated,
      );
    this.#options = options;
    this.path = options.path ?? '/raft';
    this.maxRequestBytes = options.bodyLimitBytes ?? BODY_LIMIT_BYTES;
  }

  /** @internal A getter, because the constructor reads it before a subclass has set its fields. */
  protected get supportsSecret(): boolean {
    return true;
  }

  /** @internal The options that a subclass adds. */
  protected get ownOptionNames(): readonly string[] {
    return [];
  }

  /**
   * Middleware that serves requests under `path` and passes all others to `next`, or returns 404 if
   * there is no `next`. The function is bound to the transport. Mount it before any body parser, rate limiter
   * or sign-in check:
   * - Express: `app.use(transport.handler)`
   * - Fastify: `transport.handler(request.raw, reply.raw, done)` in an `onRequest` hook
   * - `node:http`: `createServer(transport.handler)`
   */
  readonly handler: RequestHandler = (req, res, next) => {
    const type = this.#typeOf(req);
    if (type === null) this.#running?.onOtherRequest?.(pathnameOf(req), res);
    if (type === null && next !== undefined) return void next();
    checkResponse(res);
    if (type !== null) this.#checkConnection(req);
    if (type === null) {
      // Nacos 1.3 marks this node as DOWN for its clients only because it cannot parse this textual code.
      const message = `not found; raftbeat is mounted at ${this.path}`;
      send(res, jsonResponse({ code: 'BAD_REQUEST', message }, 404));
    } else if (this.#running === null) {
      closeAfter(res);
      send(res, jsonResponse(NOT_RUNNING));
    } else void this.#running.inbound.serve(req, res, type);
  };

  /** @internal Accepts upgrades at `{path}/link`. */
  protected readonly acceptLink: UpgradeHandler = (req, socket, head) => {
    if (this.#typeOf(req) !== 'link') return false;
    this.#checkConnection(req);
    if (this.#running === null) rejectUpgrade(socket, NOT_RUNNING);
    else this.#running.inbound.upgrade?.(req, socket, head);
    return true;
  };

  /**
   * Sends a request to a peer without retrying.
   *
   * @throws RaftError `UNREACHABLE`, with a `cause`; `ABORTED` if `signal` aborts or the transport
   * stops; `BAD_REPLY` if the response is oversized or not from that peer; `UNAUTHORIZED` if the
   * secrets differ; `TOO_LARGE` if the request is oversized; `UNSUPPORTED` if the peer's protocol
   * lacks this request type; `NOT_RUNNING`
   */
  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (this.#running === null)
      return Promise.reject(new RaftError('NOT_RUNNING', 'transport is not running'));
    const reply = this.#running.client.request(to, request, options.signal);
    if (this.#options.tls === undefined) return reply;
    return reply.catch((error: unknown) => Promise.reject(this.#certificate.explain(error, to)));
  }

  /**
   * Checks that a peer's node id can be turned into an address.
   *
   * @throws RaftError `BAD_OPTION` if `ip` is not `host:port` and there is no `address` option
   */
  checkPeer(ip: string): void {
    if (this.#options.address === undefined) checkEndpoint('members', ip);
  }

  /**
   * Starts serving requests. A stopped transport can be restarted.
   *
   * @throws RaftError `UNREACHABLE`, with a `cause`, if it cannot listen; `DUPLICATE_PEER` if
   * another transport uses the same `server` and `path`; `INVALID_STATE` if already started;
   * `BAD_OPTION` if `local` is not an address; `ABORTED` if stopped during startup
   */
  async start(
    local: string,
    receive: Receive,
    _failed?: (error: RaftError) => void,
    warn: (warning: RaftWarning) => void = () => {},
  ): Promise<void> {
    if (this.#running !== null)
      throw new RaftError('INVALID_STATE', 'transport is already in use; create one per node');
    this.#reloader ??= TlsReloader.of(this.#options.tls);
    const tls = this.#reloader?.options ?? this.#options.tls;
    const settings = { ...settingsOf(this.#options), ...(tls && { tls }) };
    const parts = this.assemble(local, this.#withAdminRules(receive), settings, warn);
    const upgrade = parts.inbound.upgrade === undefined ? undefined : this.acceptLink;
    const onListening = (server: Server): void => this.#warnIfExposed(exposedAddressOfServer(server));
    const { maxHeaderSize } = parts;
    const owns = (req: IncomingMessage): boolean => this.#typeOf(req) !== null;
    const mounted = { path: this.path, owns, handler: this.handler, upgrade, onListening, maxHeaderSize };
    const running = {
      ...parts,
      warn,
      listener: listenerFor(this.#options, settings.tls, settings.address(local), mounted),
      undeclare: isUnauthenticated(this.#options) ? declareOpen(local) : null,
    };
    this.#running = running;
    const opened = this.#lifecycle.then(() => running.listener?.open());
    this.#lifecycle = opened.catch(() => {});
    if (tls !== undefined) this.#certificate.start(tls, running.listener?.tls, warn);
    this.#reloader?.start((options) => running.listener?.setSecureContext?.(options), warn);
    for (const warning of SECRET_WARNINGS.get(Object(this.#options.secret)) ?? []) warn(warning);
    try {
      await opened;
    } catch (error) {
      if (this.#running === running) {
        this.#markStopped();
        running.client.close();
        await running.inbound.close();
      }
      throw error;
    }
    if (this.#running !== running) throw new RaftError('ABORTED', 'transport was stopped during startup');
  }

  /** Gives in-flight responses 250 ms to finish, then stops. Resolves once the port is released. */
  stop(): Promise<void> {
    const running = this.#running;
    this.#markStopped();
    if (running !== null) this.#lifecycle = this.#lifecycle.then(() => shutDown(running));
    return this.#lifecycle;
  }

  /** @internal */
  protected abstract assemble(
    local: string,
    receive: Receive,
    settings: HttpSettings,
    warn: (warning: RaftWarning) => void,
  ): HttpParts;

  #markStopped(): void {
    this.#running?.undeclare?.();
    this.#running = null;
    this.#certificate.stop();
    this.#reloader?.stop();
  }

  #withAdminRules(receive: Receive): Receive {
    const { secret, remoteOrders = secret !== undefined } = this.#options;
    if (!remoteOrders) return withoutAdminCommands(receive);
    return secret === undefined ? receive : grantingSchedules(receive);
  }

  #checkConnection({ socket }: IncomingMessage): void {
    if (this.#running?.listener === null) this.#warnIfExposed(exposedAddressOfSocket(socket));
  }

  #warnIfExposed(address: string | null): void {
    if (
      address === null ||
      this.#options.secret !== undefined ||
      this.#options.unauthenticated === true ||
      this.#hasWarnedOfExposure ||
      this.#running === null
    )
      return;
    this.#hasWarnedOfExposure = true;
    this.#running.warn(noAuthentication(address, this.supportsSecret));
  }

  /**
   * Returns the request path without the transport's prefix, or null if the prefix does not match.
   */
  #typeOf(req: IncomingMessage): string | null {
    const pathname = pathnameOf(req);
    if (pathname === this.path) return '';
    if (pathname === `${this.path}/ui/`) return 'ui';
    return pathname.startsWith(`${this.path}/`) ? pathname.slice(this.path.length + 1) : null;
  }
}

async function shutDown({ listener, client, inbound }: Running): Promise<void> {
  client.close();
  const drained = inbound.close();
  await (listener?.close(drained) ?? drained);
}
