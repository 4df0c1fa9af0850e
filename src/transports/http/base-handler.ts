import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ErrorReply, RaftError } from '../../core/errors.ts';
import { errorField } from '../../runtime/errors.ts';
import type { RaftReply } from '../../wire/replies.ts';
import { AUTH_HEADER } from './auth.ts';
import { BodyReader } from './bodies.ts';
import { CONTENT_TYPE, statusOf } from './wire.ts';

/** How long shutdown waits for in-flight responses, in ms. */
const GRACE_MS = 250;

export interface HttpReply {
  readonly status: number;
  readonly type: string;
  readonly body: Buffer | string;
}

/** Encodes an error in the wire format that clients expect. */
type ErrorEncoder = (error: RaftError) => HttpReply;

type Sign = (status: number, body: Buffer | string) => string;

/** Serves the requests under one path prefix, independently of which server received them. */
export abstract class BaseHandler {
  protected readonly bodies: BodyReader;
  /** The function that signs each response. Only the responses to authenticated requests are signed. */
  protected readonly signers: WeakMap<ServerResponse, Sign> = new WeakMap();
  readonly #encodeError: ErrorEncoder;
  /**
   * The latest response on each connection. HTTP/1.1 sends responses in order, so the latest response is the
   * last to finish.
   */
  readonly #lastResponses = new Map<Socket, ServerResponse>();

  constructor(bodyLimitBytes: number, encodeError: ErrorEncoder = errorResponse) {
    this.bodies = new BodyReader(bodyLimitBytes);
    this.#encodeError = encodeError;
  }

  /**
   * Handles a request. Returns the response, or null if the method has written to `res` directly. A thrown
   * error becomes an error response.
   *
   * @param type the request path without the transport's prefix
   */
  protected abstract answer(
    req: IncomingMessage,
    res: ServerResponse,
    type: string,
  ): HttpReply | null | Promise<HttpReply | null>;

  /** Whether the route `type` has its own defense against other sites. */
  protected acceptsBrowserPosts(_type: string): boolean {
    return false;
  }

  async serve(req: IncomingMessage, res: ServerResponse, type: string): Promise<void> {
    // A client that disconnects mid-request must not crash the process.
    req.on('error', ignore);
    res.on('error', ignore);
    const { socket } = req;
    if (!this.#lastResponses.has(socket)) socket.once('close', () => this.#lastResponses.delete(socket));
    this.#lastResponses.set(socket, res);
    try {
      // Browsers send Origin with every method except GET and HEAD. Reject such requests, so that a web page
      // cannot act as a peer, even if DNS rebinding makes the page appear same-origin.
      const isRead = req.method === 'GET' || req.method === 'HEAD';
      if (req.headers.origin !== undefined && !isRead && !this.acceptsBrowserPosts(type))
        throw new RaftError('UNAUTHORIZED', 'requests with an Origin header must use GET or HEAD');
      const reply = await this.answer(req, res, type);
      if (reply !== null) send(res, reply, this.signers.get(res));
    } catch (error) {
      this.#sendError(res, error);
    }
  }

  /** Waits for in-flight requests, and fails any request that is still running after the grace period. */
  async close(): Promise<void> {
    const open = [...this.#lastResponses].filter(([, res]) => !res.writableFinished);
    if (open.length === 0) return;
    const stopped = new RaftError('NOT_RUNNING', 'node is shutting down');
    const failPending = (): void => {
      for (const [, res] of open) this.#sendError(res, stopped);
    };
    // Destroy the socket as a last resort. Even the error response can stall if the client is not reading, or
    // if an earlier response is still pending.
    const destroyStalled = (): void => {
      for (const [socket, res] of open) if (!res.writableFinished) socket.destroy();
    };
    const timers = [setTimeout(failPending, GRACE_MS), setTimeout(destroyStalled, 2 * GRACE_MS)];
    const closed = ([socket, res]: [Socket, ServerResponse]): Promise<void> =>
      new Promise((resolve) => {
        for (const each of [socket, res]) each.once('close', resolve);
      });
    await Promise.all(open.map(closed));
    for (const timer of timers) clearTimeout(timer);
  }

  #sendError(res: ServerResponse, error: unknown): void {
    const why = errorField(error, 'message') ?? String(error);
    const reply = this.#encodeError(error instanceof RaftError ? error : new RaftError('INTERNAL', why));
    send(res, reply, this.signers.get(res));
  }
}

/** Writes a response, unless one was already sent or the client has disconnected. */
export function send(res: ServerResponse, { status, type, body }: HttpReply, sign?: Sign): void {
  if (res.headersSent || res.destroyed) return;
  const headers: OutgoingHttpHeaders = {
    'cache-control': 'no-store',
    'content-type': type,
    'content-length': Buffer.byteLength(body),
  };
  if (sign !== undefined) headers[AUTH_HEADER] = sign(status, body);
  // Close the connection, because reusing it would require reading the rest of the request body first.
  if (!res.req.complete && hasBody(res.req)) headers.connection = 'close';
  res.writeHead(status, headers).end(body);
}

/**
 * Closes the connection after this response. `server.close()` closes only the connections that are idle at that
 * moment, and a peer's heartbeats would keep any other connection open forever.
 */
export function closeAfter(res: ServerResponse): void {
  if (!res.headersSent) res.setHeader('connection', 'close');
}

function ignore(): void {}

function hasBody({ headers }: IncomingMessage): boolean {
  return 'transfer-encoding' in headers || Number(headers['content-length'] ?? 0) > 0;
}

export function remoteAddressOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}

type ErrorFields = Pick<ErrorReply, 'code' | 'message'>;

/**
 * Builds an HTTP response with `reply` as its JSON body.
 *
 * @param status defaults to 200. For an error reply, the default is the HTTP status that matches the error
 *   code
 */
export function jsonResponse(reply: RaftReply, status?: number, type: string = CONTENT_TYPE): HttpReply {
  return {
    status: status ?? ('code' in reply ? statusOf(reply.code) : 200),
    type,
    body: JSON.stringify(reply),
  };
}

export function errorResponse({ code, message }: ErrorFields): HttpReply {
  return jsonResponse({ code, message });
}

/** Connect-style middleware: handles the request or calls `next`. */
export type RequestHandler = (
  req: IncomingMessage,
  res: ServerResponse,
  next?: (error?: unknown) => void,
) => void;

/** Handles an HTTP `upgrade` event. Returns false if the request is not for this transport. */
export type UpgradeHandler = (req: IncomingMessage, socket: Duplex, head: Buffer) => boolean;

/** Rejects an upgrade with an HTTP error response and closes the connection. */
export function rejectUpgrade(socket: Duplex, reply: ErrorFields): void {
  const { status, type, body } = errorResponse(reply);
  const head = [
    `HTTP/1.1 ${status} ${reply.code}`,
    'connection: close',
    `content-type: ${type}`,
    `content-length: ${Buffer.byteLength(body)}`,
  ];
  socket.on('error', () => {});
  socket.once('finish', () => socket.destroy());
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
}

export const NOT_RUNNING: ErrorReply = { code: 'NOT_RUNNING', message: 'node is not running' };

export function pathnameOf(req: IncomingMessage & { originalUrl?: string }): string {
  // Express strips the mount path from `url`.
  const [pathname = ''] = (req.originalUrl ?? req.url ?? '').split('?', 1);
  return pathname;
}
