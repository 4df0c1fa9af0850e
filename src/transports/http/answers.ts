import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ErrorReply, RaftError } from '../../core/errors.js';
import type { RaftReply } from '../../wire/replies.js';
import { AUTH_HEADER } from './auth.js';
import { Bodies } from './bodies.js';
import { CONTENT_TYPE, statusOf } from './wire.js';

/** How long to wait for open answers when the transport stops, in ms. */
const GRACE_MS = 250;

export interface HttpReply {
  readonly status: number;
  readonly type: string;
  readonly body: Buffer | string;
}

/** Writes a refusal in the form that clients expect. */
type WriteRefusal = (error: RaftError) => HttpReply;

/** Signs an answer. */
type Sign = (status: number, body: Buffer | string) => string;

/** Answers the requests below one path, no matter which server received them. */
export abstract class BaseHandler {
  protected readonly bodies: Bodies;
  /** Sign the answers to requests that were found to be signed. */
  protected readonly signers: WeakMap<ServerResponse, Sign> = new WeakMap();
  readonly #refusal: WriteRefusal;
  /** The last answer on each connection. All earlier ones leave before it. */
  readonly #last = new Map<Socket, ServerResponse>();

  constructor(bodyLimitBytes: number, writeRefusal: WriteRefusal = refusal) {
    this.bodies = new Bodies(bodyLimitBytes);
    this.#refusal = writeRefusal;
  }

  /**
   * Returns the answer to a request, or null if it was written to `res` already; `type` is the part of its path below that of the transport.
   * An error that it throws is sent as the answer.
   */
  protected abstract answer(
    req: IncomingMessage,
    res: ServerResponse,
    type: string,
  ): HttpReply | null | Promise<HttpReply | null>;

  async serve(req: IncomingMessage, res: ServerResponse, type: string): Promise<void> {
    // The client may disconnect at any time, and that harms nobody else.
    req.on('error', ignore);
    res.on('error', ignore);
    const { socket } = req;
    if (!this.#last.has(socket)) socket.once('close', () => this.#last.delete(socket));
    this.#last.set(socket, res);
    try {
      // Browsers add this header by themselves. Without the check, a page that seems to come from this server could send any request.
      if (req.headers.origin !== undefined && req.method !== 'GET' && req.method !== 'HEAD')
        throw new RaftError('UNAUTHORIZED', 'no web page may do this');
      const reply = await this.answer(req, res, type);
      if (reply !== null) send(res, reply, this.signers.get(res));
    } catch (error) {
      this.#refuse(res, error);
    }
  }

  /** Waits a little for open answers, and refuses the rest; resolves when nothing is left. */
  async close(): Promise<void> {
    const open = [...this.#last].filter(([, res]) => !res.writableFinished);
    if (open.length === 0) return;
    const stopped = new RaftError('NOT_RUNNING', 'this peer stops');
    const refuse = (): void => {
      for (const [, res] of open) this.#refuse(res, stopped);
    };
    // Some clients do not read their answers, or wait for an earlier one.
    const cut = (): void => {
      for (const [socket, res] of open) if (!res.writableFinished) socket.destroy();
    };
    const timers = [setTimeout(refuse, GRACE_MS), setTimeout(cut, 2 * GRACE_MS)];
    const over = ([socket, res]: [Socket, ServerResponse]): Promise<void> =>
      new Promise((resolve) => {
        for (const each of [socket, res]) each.once('close', resolve);
      });
    await Promise.all(open.map(over));
    for (const timer of timers) clearTimeout(timer);
  }

  #refuse(res: ServerResponse, error: unknown): void {
    const why = error instanceof Error ? error.message : String(error);
    const reply = this.#refusal(error instanceof RaftError ? error : new RaftError('INTERNAL', why));
    send(res, reply, this.signers.get(res));
  }
}

/** Sends an answer, unless the client has one already, or is gone. */
export function send(res: ServerResponse, { status, type, body }: HttpReply, sign?: Sign): void {
  if (res.headersSent || res.destroyed) return;
  const headers: OutgoingHttpHeaders = {
    'cache-control': 'no-store',
    'content-type': type,
    'content-length': Buffer.byteLength(body),
  };
  if (sign !== undefined) headers[AUTH_HEADER] = sign(status, body);
  // The rest of a body would have to be read before the connection could serve another request.
  if (!res.req.complete && hasBody(res.req)) headers.connection = 'close';
  res.writeHead(status, headers).end(body);
}

function ignore(): void {}

function hasBody({ headers }: IncomingMessage): boolean {
  return 'transfer-encoding' in headers || Number(headers['content-length'] ?? 0) > 0;
}

export function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}

type Refusal = Pick<ErrorReply, 'code' | 'message'>;

/** @param status by default that of the refusal which the reply may be */
export function written(
  reply: RaftReply,
  status: number = 'code' in reply ? statusOf(reply.code) : 200,
  type: string = CONTENT_TYPE,
): HttpReply {
  return { status, type, body: JSON.stringify(reply) };
}

export function refusal({ code, message }: Refusal): HttpReply {
  return written({ code, message });
}

/** Answers a request, or leaves it to `next`. */
export type RequestHandler = (
  req: IncomingMessage,
  res: ServerResponse,
  next?: (error?: unknown) => void,
) => void;

/** Accepts a connection that asks for an upgrade, or returns false if it is for somebody else. */
export type UpgradeHandler = (req: IncomingMessage, socket: Duplex, head: Buffer) => boolean;

/** Refuses an upgrade with a reason, and ends the connection. */
export function refuseUpgrade(socket: Duplex, reply: Refusal): void {
  const { status, type, body } = refusal(reply);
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
