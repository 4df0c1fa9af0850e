import type { IncomingMessage, ServerResponse } from 'node:http';
import { RaftError, textOf } from '../../core/errors.js';
import { isSameIp } from '../../core/spelling.js';
import type { Receive } from '../../runtime/transport.js';
import { BaseHandler, type HttpReply, nameOf, written } from './answers.js';
import { AUTH_HEADER, type HttpAuth } from './auth.js';
import type { HttpSettings } from './options.js';
import { PAGE_METHODS, StatusPage } from './page.js';
import { asHeader, CONTENT_TYPE, METHODS, MISDIRECTED, mediaType, TO_HEADER, textIn } from './wire.js';

/** The most `GET` requests that are answered at a time. Anybody may send them, and they wait in the same queue as those of peers. */
const MAX_GETS = 100;

/** The load balancer check. HAProxy sends `OPTIONS` by default. */
const LEADER_CHECK = 'is-leader';
const ROUTES = { ...METHODS, [LEADER_CHECK]: ['GET', 'HEAD', 'OPTIONS'] };

export interface HttpHandlerOptions extends Pick<HttpSettings, 'auth' | 'bodyLimitBytes' | 'path' | 'ui'> {
  readonly local: string;
  readonly receive: Receive;
}

/** Answers peers, people and health checks. */
export class HttpHandler extends BaseHandler {
  readonly #options: HttpHandlerOptions;
  /** The name of this peer, as most senders write it. */
  readonly #localHeader: string;
  readonly #page: StatusPage | null;
  #gets = 0;

  constructor(options: HttpHandlerOptions) {
    super(options.bodyLimitBytes);
    this.#options = options;
    this.#localHeader = asHeader(options.local);
    this.#page = options.ui === null ? null : new StatusPage(options.receive, options.ui.token);
  }

  override close(): Promise<void> {
    this.#page?.close();
    return super.close();
  }

  protected override answer(
    req: IncomingMessage,
    res: ServerResponse,
    type: string,
  ): HttpReply | null | Promise<HttpReply> {
    const { method = '' } = req;
    const page = Object.hasOwn(PAGE_METHODS, type) ? this.#page : null;
    const all: Readonly<Record<string, readonly string[]>> = page === null ? ROUTES : PAGE_METHODS;
    const allowed = Object.hasOwn(all, type) ? all[type] : undefined;
    if (allowed === undefined) return this.#refuseUnknown(req, res, type);
    if (!allowed.includes(method)) {
      res.setHeader('allow', allowed.join(', '));
      return written({ code: 'BAD_REQUEST', message: `${type} takes ${allowed.join(', ')}` }, 405);
    }
    if (type === LEADER_CHECK) return this.#checkLeader(req);
    if (method === 'POST') return this.#post(req, res, type);
    return page === null ? this.#get(req, type) : page.answer(req, res, type);
  }

  /** A newer peer may ask for something that does not exist here. If there is a secret, it believes only a signed answer. */
  async #refuseUnknown(req: IncomingMessage, res: ServerResponse, type: string): Promise<HttpReply> {
    const { auth, path } = this.#options;
    if (auth !== null && req.method === 'POST') this.#verify(auth, res, type, await this.bodies.read(req));
    return written({ code: 'UNSUPPORTED', message: `there is nothing at ${path}/${type}` }, 404);
  }

  /** Needs no secret, so it reveals only one bit. It reads the metrics because, unlike `state`, they never wait behind a slow disk write. */
  async #checkLeader(req: IncomingMessage): Promise<HttpReply> {
    const reply = await this.#options.receive({ type: 'metrics' }, nameOf(req.socket));
    const isLeader = 'isLeader' in reply && reply.isLeader;
    return { status: isLeader ? 200 : 503, type: 'application/json', body: JSON.stringify({ isLeader }) };
  }

  async #get(req: IncomingMessage, type: string): Promise<HttpReply> {
    if (this.#gets >= MAX_GETS) throw new RaftError('BUSY', `${MAX_GETS} other requests are being answered`);
    this.#gets++;
    try {
      const reply = await this.#options.receive({ type }, nameOf(req.socket));
      const lacksLeader = type === 'state' && 'leader' in reply && reply.leader === null;
      return written(reply, lacksLeader ? 503 : undefined, 'application/json');
    } finally {
      this.#gets--;
    }
  }

  async #post(req: IncomingMessage, res: ServerResponse, type: string): Promise<HttpReply> {
    const { local, auth, receive } = this.#options;
    if (req.readableDidRead)
      throw new RaftError('INTERNAL', 'the body was read already: mount raftbeat before any body parser');
    const body = await this.bodies.read(req);
    if (auth !== null) this.#verify(auth, res, type, body);
    if (this.#addresseeOf(req) === null) {
      const message = `this is ${local}, and not ${req.headers[TO_HEADER]}`;
      return written({ code: 'UNKNOWN_PEER', message }, MISDIRECTED);
    }
    if (mediaType(req) !== CONTENT_TYPE)
      return written({ code: 'BAD_REQUEST', message: `content-type: expected ${CONTENT_TYPE}` }, 415);
    let request: unknown;
    try {
      request = await this.bodies.parse(body.toString(), req.socket);
    } catch (cause) {
      if (cause instanceof RaftError) throw cause;
      throw new RaftError('BAD_REQUEST', `the body is not JSON: ${textOf(cause)}`, { cause });
    }
    if (Object(request).type !== type)
      throw new RaftError('BAD_REQUEST', `type: expected '${type}' as in the path`);
    // Signals are expensive, and only this kind of request needs one.
    const gone = type === 'hold' ? goneOf(res) : undefined;
    return written(await receive(request, nameOf(req.socket), gone));
  }

  /** @throws RaftError `UNAUTHORIZED` if the request is not signed with the secret, or was accepted before */
  #verify(auth: HttpAuth, res: ServerResponse, type: string, body: Buffer): void {
    const { path, local } = this.#options;
    const to = this.#addresseeOf(res.req) ?? local;
    const header = String(res.req.headers[AUTH_HEADER] ?? '');
    const verified = auth.verify({ method: 'POST', path: `${path}/${type}`, to, body }, header);
    if (verified === null)
      throw new RaftError('UNAUTHORIZED', 'the request is not signed with the secret, or not for this peer');
    // The client has proven that it knows the secret. Sign the answer, even if it is a refusal, so that the client can trust it.
    this.signers.set(res, (status, reply) => auth.signReply(verified.digest, status, reply, verified.secret));
    auth.admit(verified);
  }

  /** Returns the local peer's name as the sender has written it, or null if the request is for another peer. */
  #addresseeOf({ headers }: IncomingMessage): string | null {
    const { local } = this.#options;
    const header = headers[TO_HEADER];
    if (header === undefined || header === this.#localHeader) return local;
    const to = textIn(headers, TO_HEADER);
    return to !== null && isSameIp(to, local) ? to : null;
  }
}

/** Returns a signal that is aborted if the client disconnects before its answer. */
function goneOf(res: ServerResponse): AbortSignal {
  const aborter = new AbortController();
  const end = (): void => {
    if (!res.writableFinished) aborter.abort();
  };
  res.once('close', end);
  if (res.destroyed) end();
  return aborter.signal;
}
