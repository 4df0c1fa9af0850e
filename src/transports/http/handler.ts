import type { IncomingMessage, ServerResponse } from 'node:http';
import { RaftError, textOf } from '../../core/errors.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import type { Receive } from '../../runtime/transport.ts';
import { misdirectedText } from '../../wire/phrases.ts';
import { AUTH_HEADER, type HttpAuth, signableRead } from './auth.ts';
import { BaseHandler, type HttpReply, jsonResponse, remoteAddressOf } from './base-handler.ts';
import type { HttpSettings } from './options.ts';
import { StatusPage } from './page.ts';
import {
  CONTENT_TYPE,
  decodeHeader,
  encodeHeader,
  METHODS,
  MISDIRECTED,
  mediaType,
  TO_HEADER,
} from './wire.ts';

/**
 * The limit on concurrent `GET` requests, which are unauthenticated without a secret, but share a queue with peer
 * traffic.
 */
const MAX_GETS = 100;

/**
 * The path of the health check for load balancers. It also accepts `OPTIONS`, which HAProxy sends by default.
 */
const LEADER_CHECK = 'is-leader';
const ROUTES = { ...METHODS, [LEADER_CHECK]: ['GET', 'HEAD', 'OPTIONS'] };

export interface HttpHandlerOptions extends Pick<HttpSettings, 'auth' | 'bodyLimitBytes' | 'path' | 'ui'> {
  readonly local: string;
  readonly receive: Receive;
}

/** Serves peer RPCs, the read-only endpoints and the status page. */
export class HttpHandler extends BaseHandler {
  readonly #options: HttpHandlerOptions;
  /**
   * This node's id, encoded as a header value. It is cached so that checking a request's recipient usually
   * takes only a string comparison.
   */
  readonly #localHeader: string;
  readonly #page: StatusPage | null;
  #activeGets = 0;

  constructor(options: HttpHandlerOptions) {
    super(options.bodyLimitBytes);
    this.#options = options;
    this.#localHeader = encodeHeader(options.local);
    this.#page = options.ui === null ? null : new StatusPage(options.receive, options.ui);
  }

  override close(): Promise<void> {
    this.#page?.close();
    return super.close();
  }

  protected override acceptsBrowserPosts(type: string): boolean {
    return type === 'ui' && this.#options.ui?.controls === true;
  }

  protected override answer(
    req: IncomingMessage,
    res: ServerResponse,
    type: string,
  ): HttpReply | Promise<HttpReply | null> {
    const { method = '' } = req;
    const page = this.#page !== null && Object.hasOwn(this.#page.methods, type) ? this.#page : null;
    const all: Readonly<Record<string, readonly string[]>> = page?.methods ?? ROUTES;
    const allowed = Object.hasOwn(all, type) ? all[type] : undefined;
    if (allowed === undefined) return this.#rejectUnknown(req, res, type);
    if (!allowed.includes(method)) {
      res.setHeader('allow', allowed.join(', '));
      return jsonResponse(
        { code: 'BAD_REQUEST', message: `method not allowed: ${type} accepts ${allowed.join(', ')}` },
        405,
      );
    }
    if (type === LEADER_CHECK) return this.#checkLeader(req);
    // A peer's POST is verified with its body, and a page with a token checks that token.
    const hasOwnCheck = page === null ? method === 'POST' : this.#options.ui?.token !== null;
    if (!hasOwnCheck) this.#authenticateRead(req, type);
    if (page !== null) return page.answer(req, res, type);
    return method === 'POST' ? this.#post(req, res, type) : this.#get(req, type);
  }

  /**
   * Rejects an unknown request type, which a newer peer may send. The request's signature is still verified,
   * because the peer trusts only signed replies, and the 404 can be signed only for a verified request.
   */
  async #rejectUnknown(req: IncomingMessage, res: ServerResponse, type: string): Promise<HttpReply> {
    const { auth, path } = this.#options;
    if (auth !== null && req.method === 'POST') this.#verify(auth, res, type, await this.bodies.read(req));
    return jsonResponse({ code: 'UNSUPPORTED', message: `no such endpoint: ${path}/${type}` }, 404);
  }

  /**
   * Answers the load balancer check. The check needs no secret, so it reveals only whether this node is the
   * leader. It sends the node a `metrics` request, because a `state` request could be delayed by a slow disk
   * write.
   */
  async #checkLeader(req: IncomingMessage): Promise<HttpReply> {
    const reply = await this.#options.receive({ type: 'metrics' }, remoteAddressOf(req.socket));
    const isLeader = 'isLeader' in reply && reply.isLeader;
    return { status: isLeader ? 200 : 503, type: 'application/json', body: JSON.stringify({ isLeader }) };
  }

  /**
   * Keeps the members' addresses and the names of jobs from everyone else who reaches the port. A client
   * certificate does not replace the secret, because a shared server may accept its customers' too.
   *
   * @throws RaftError `UNAUTHORIZED` if the node has a secret, and the request is not signed with it
   */
  #authenticateRead({ headers }: IncomingMessage, type: string): void {
    const { auth, path } = this.#options;
    if (auth === null) return;
    const header = headers[AUTH_HEADER];
    if (header === undefined) {
      const remedy = Object.hasOwn(ROUTES, type)
        ? "run `raftbeat state` from this node's release, with the cluster's secret"
        : "give the transport's ui option a token";
      throw new RaftError(
        'UNAUTHORIZED',
        `this node has a secret, so only ${path}/${LEADER_CHECK} is public; ${remedy}`,
      );
    }
    const verified = auth.verify(signableRead(`${path}/${type}`), String(header));
    if (verified === null)
      throw new RaftError(
        'UNAUTHORIZED',
        "the request is not signed with this node's secret, or a proxy has changed its path",
      );
    auth.admit(verified);
  }

  async #get(req: IncomingMessage, type: string): Promise<HttpReply> {
    if (this.#activeGets >= MAX_GETS)
      throw new RaftError('BUSY', `too many concurrent GET requests (limit ${MAX_GETS})`);
    this.#activeGets++;
    try {
      const reply = await this.#options.receive({ type }, remoteAddressOf(req.socket));
      const lacksLeader = type === 'state' && 'leader' in reply && reply.leader === null;
      return jsonResponse(reply, lacksLeader ? 503 : undefined, 'application/json');
    } finally {
      this.#activeGets--;
    }
  }

  async #post(req: IncomingMessage, res: ServerResponse, type: string): Promise<HttpReply> {
    const { local, auth, receive } = this.#options;
    if (req.readableDidRead)
      throw new RaftError(
        'INTERNAL',
        'the request body was already consumed; mount raftbeat before any body parser',
      );
    const body = await this.bodies.read(req);
    if (auth !== null) this.#verify(auth, res, type, body);
    if (this.#recipientOf(req) === null) {
      const message = misdirectedText(req.headers[TO_HEADER], local);
      return jsonResponse({ code: 'UNKNOWN_PEER', message }, MISDIRECTED);
    }
    if (mediaType(req) !== CONTENT_TYPE)
      return jsonResponse({ code: 'BAD_REQUEST', message: `content-type must be ${CONTENT_TYPE}` }, 415);
    let request: unknown;
    try {
      request = await this.bodies.parse(body.toString(), req.socket);
    } catch (cause) {
      if (cause instanceof RaftError) throw cause;
      throw new RaftError('BAD_REQUEST', `the body is not JSON: ${textOf(cause)}`, { cause });
    }
    if (Object(request).type !== type)
      throw new RaftError('BAD_REQUEST', `request type must be '${type}' to match the path`);
    // An AbortSignal is expensive to create. Only the request type `hold` needs one, because such a request
    // stays open to detect a disconnect.
    const gone = type === 'hold' ? disconnectSignal(res) : undefined;
    return jsonResponse(await receive(request, remoteAddressOf(req.socket), gone));
  }

  /**
   * Verifies a request's signature.
   * @throws RaftError `UNAUTHORIZED` if it is invalid, expired or replayed
   */
  #verify(auth: HttpAuth, res: ServerResponse, type: string, body: Buffer): void {
    const { path, local } = this.#options;
    const to = this.#recipientOf(res.req) ?? local;
    const header = String(res.req.headers[AUTH_HEADER] ?? '');
    const verified = auth.verify({ method: 'POST', path: `${path}/${type}`, to, body }, header);
    if (verified === null)
      throw new RaftError(
        'UNAUTHORIZED',
        'the request is not signed with the secret, or was signed for another node',
      );
    // Set the signer before the replay check. An error about clock skew or a replay is then signed, so the
    // client can trust it.
    this.signers.set(res, (status, reply) => auth.signReply(verified.digest, status, reply, verified.secret));
    auth.admit(verified);
  }

  /**
   * Returns this node's id as the sender spelled it, or null if the request is addressed to another
   * node.
   */
  #recipientOf({ headers }: IncomingMessage): string | null {
    const { local } = this.#options;
    const header = headers[TO_HEADER];
    if (header === undefined || header === this.#localHeader) return local;
    const to = decodeHeader(headers, TO_HEADER);
    return to !== null && isSameNodeId(to, local) ? to : null;
  }
}

/** Returns a signal that aborts if the client disconnects before the response is sent. */
function disconnectSignal(res: ServerResponse): AbortSignal {
  const aborter = new AbortController();
  const end = (): void => {
    if (!res.writableFinished) aborter.abort();
  };
  res.once('close', end);
  if (res.destroyed) end();
  return aborter.signal;
}
