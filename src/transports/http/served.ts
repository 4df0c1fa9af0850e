import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { type ErrorReply, RaftError } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import { withoutOrders } from '../../node/controller.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import type { Receive, RequestOptions, Transport } from '../../runtime/transport.js';
import { type RequestHandler, refuseUpgrade, send, type UpgradeHandler, written } from './answers.js';
import { exposedAddressOfServer, exposedAddressOfSocket, noAuthentication } from './exposure.js';
import {
  BODY_LIMIT_BYTES,
  type HttpSettings,
  type HttpTransportOptions,
  settingsOf,
  validate,
} from './options.js';
import { type HttpListener, listenerFor } from './server.js';
import { checkEndpoint } from './wire.js';

/** The parts of a running transport. */
export interface HttpParts {
  /** Overrides Node's limit on URL plus headers, in bytes. */
  readonly maxHeaderSize?: number;
  readonly client: {
    /** Asks the peer `to`, once. */
    request(to: string, request: RaftRequest, signal: AbortSignal): Promise<unknown>;
    close(): void;
  };
  readonly inbound: {
    /** Answers a request; `type` is the part of its path below that of the transport. */
    serve(req: IncomingMessage, res: ServerResponse, type: string): Promise<void>;
    /** Accepts an upgrade at `{path}/link`. */
    readonly upgrade?: (...args: Parameters<UpgradeHandler>) => void;
    close(): Promise<void>;
  };
}

interface Running extends HttpParts {
  readonly listener: HttpListener | null;
  readonly warn: (warning: RaftWarning) => void;
}

/** The common part of all transports over HTTP. It starts, stops, and recognizes the requests that are for it. */
export abstract class BaseHttpTransport implements Transport {
  protected readonly path: string;
  readonly maxRequestBytes: number;
  readonly #options: HttpTransportOptions;
  /** @internal */
  protected readonly supportsSecret: boolean = true;
  #hasWarnedOfExposure = false;
  #running: Running | null = null;
  /** Resolves when the last start or stop has ended. They take turns, because the port is free only after the stop. */
  #turn: Promise<void> = Promise.resolve();

  /** @throws RaftError `BAD_OPTION` naming the option */
  constructor(options: HttpTransportOptions = {}) {
    validate(options);
    this.#options = options;
    this.path = options.path ?? '/raft';
    this.maxRequestBytes = options.bodyLimitBytes ?? BODY_LIMIT_BYTES;
  }

  /**
   * Answers the requests below `path`. All others go to `next`, or get 404 without it. Mount it before anything that reads bodies:
   * `app.use(transport.handler)` in Express, `createServer(transport.handler)` for a plain server, and
   * `transport.handler(request.raw, reply.raw, done)` in an `onRequest` hook of Fastify. It needs no `this`.
   */
  readonly handler: RequestHandler = (req, res, next) => {
    const type = this.#typeOf(req);
    if (type !== null) this.#checkConnection(req);
    if (type === null && next !== undefined) next();
    else if (type === null) {
      const message = `there is nothing here except ${this.path}`;
      send(res, written({ code: 'BAD_REQUEST', message }, 404));
    } else if (this.#running === null) send(res, written(NOT_RUNNING));
    else void this.#running.inbound.serve(req, res, type);
  };

  /** @internal Accepts upgrades at `link` below the path. */
  protected readonly takeLink: UpgradeHandler = (req, socket, head) => {
    if (this.#typeOf(req) !== 'link') return false;
    this.#checkConnection(req);
    if (this.#running === null) refuseUpgrade(socket, NOT_RUNNING);
    else this.#running.inbound.upgrade?.(req, socket, head);
    return true;
  };

  /**
   * @throws RaftError `UNREACHABLE` with its `cause`; `ABORTED` if `signal` was aborted, or the transport stopped; `BAD_REPLY` if something
   *   other than this peer answers, or too much; `UNAUTHORIZED` if the peers have different secrets; `TOO_LARGE` if the request is too large;
   *   `UNSUPPORTED` if the other peer cannot know such requests; `NOT_RUNNING`
   */
  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (this.#running === null)
      return Promise.reject(new RaftError('NOT_RUNNING', 'the transport does not run'));
    return this.#running.client.request(to, request, options.signal);
  }

  /** @throws RaftError `BAD_OPTION` with what to write instead, if no peer can be reached at `ip` */
  checkPeer(ip: string): void {
    if (this.#options.address === undefined) checkEndpoint('members', ip);
  }

  /**
   * Starts to serve. It can be started again after `stop`.
   *
   * @throws RaftError `UNREACHABLE` with its `cause` if it cannot listen; `DUPLICATE_PEER` if another transport is mounted at this `path` of the
   *   `server`; `INVALID_STATE` if it is in use; `BAD_OPTION` if `local` is not an address; `ABORTED` if it was stopped meanwhile
   */
  async start(
    local: string,
    receive: Receive,
    _failed?: (error: RaftError) => void,
    warn: (warning: RaftWarning) => void = () => {},
  ): Promise<void> {
    if (this.#running !== null)
      throw new RaftError('INVALID_STATE', 'this transport is in use: give each node its own');
    const { secret, remoteOrders = secret !== undefined } = this.#options;
    const settings = settingsOf(this.#options);
    const parts = this.assemble(local, remoteOrders ? receive : withoutOrders(receive), settings, warn);
    const upgrade = parts.inbound.upgrade === undefined ? undefined : this.takeLink;
    const onListening = (server: Server): void => this.#warnIfExposed(exposedAddressOfServer(server));
    const { maxHeaderSize } = parts;
    const mounted = { path: this.path, handler: this.handler, upgrade, onListening, maxHeaderSize };
    const running = {
      ...parts,
      warn,
      listener: listenerFor(this.#options, settings.address(local), mounted),
    };
    this.#running = running;
    const opened = this.#turn.then(() => running.listener?.open());
    this.#turn = opened.catch(() => {});
    try {
      await opened;
    } catch (error) {
      if (this.#running === running) {
        this.#running = null;
        running.client.close();
        await running.inbound.close();
      }
      throw error;
    }
    if (this.#running !== running)
      throw new RaftError('ABORTED', 'the transport was stopped while it started');
  }

  /** Stops, after open answers had a quarter of a second to leave; resolves when the port is free. */
  stop(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    if (running !== null) this.#turn = this.#turn.then(() => shutDown(running));
    return this.#turn;
  }

  /** @internal */
  protected abstract assemble(
    local: string,
    receive: Receive,
    settings: HttpSettings,
    warn: (warning: RaftWarning) => void,
  ): HttpParts;

  #checkConnection({ socket }: IncomingMessage): void {
    if (this.#running?.listener === null) this.#warnIfExposed(exposedAddressOfSocket(socket));
  }

  #warnIfExposed(address: string | null): void {
    if (
      address === null ||
      this.#options.secret !== undefined ||
      this.#hasWarnedOfExposure ||
      this.#running === null
    )
      return;
    this.#hasWarnedOfExposure = true;
    this.#running.warn(noAuthentication(address, this.supportsSecret));
  }

  /** Returns the part of the path below that of the transport, or null if the request is for somebody else. */
  #typeOf(req: IncomingMessage & { originalUrl?: string }): string | null {
    // Express removes the prefix at which a handler is mounted from the url.
    const [pathname = ''] = (req.originalUrl ?? req.url ?? '').split('?', 1);
    if (pathname === this.path) return '';
    return pathname.startsWith(`${this.path}/`) ? pathname.slice(this.path.length + 1) : null;
  }
}

async function shutDown({ listener, client, inbound }: Running): Promise<void> {
  client.close();
  const answered = inbound.close();
  await (listener?.close(answered) ?? answered);
}

const NOT_RUNNING: ErrorReply = { code: 'NOT_RUNNING', message: 'this peer does not run' };
