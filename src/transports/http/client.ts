import type { ClientRequest, IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { parseJson } from '../../wire/parse-json.ts';
import type { SchedulesRequest } from '../../wire/schedules.ts';
import { UnpatchedRequest } from '../../workarounds/node-http.ts';
import { type Endpoint, parseEndpoint } from '../shared/endpoint.ts';
import { aborted, stopped } from '../shared/rpc-channel.ts';
import { PeerAgent, type PeerRequestOptions } from './agent.ts';
import { AUTH_HEADER, type Signature } from './auth.ts';
import { BodyReader } from './bodies.ts';
import {
  differentNode,
  foreignReply,
  rejectingNode,
  unreachable,
  unreadableReply,
  unsignedReply,
} from './client-errors.ts';
import type { HttpSettings } from './options.ts';
import { type Permit, RequestLimiter } from './request-limiter.ts';
import { CONTENT_TYPE, encodeHeader, MISDIRECTED, mediaType, TO_HEADER } from './wire.ts';

/**
 * The client's keep-alive timeout, in ms. It is longer than any sensible heartbeat interval, and half of the
 * server's timeout. If the server closed idle connections first, a request could race with the close.
 * Retrying that request would be unsafe, because the server might already have handled it.
 */
export const CLIENT_IDLE_MS = 30_000;

export type RawHttpClientOptions = Pick<HttpSettings, 'address' | 'bodyLimitBytes' | 'tls'>;

/** An outgoing request. The client adds `content-length`. */
export interface HttpOutgoing {
  readonly method: string;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Buffer | string;
  /** Whether an abort closes the connection, so that the peer notices it. @default false */
  readonly closeOnAbort?: boolean;
  /**
   * Whether a response may come from a server other than the peer, as after a stale DNS answer. Its connection
   * is then rechecked, because heartbeats would otherwise keep it open forever.
   */
  readonly mayBeWrongServer?: (answer: HttpIncoming) => boolean;
}

export interface HttpIncoming {
  readonly message: IncomingMessage;
  readonly status: number;
  readonly body: Buffer;
}

interface OpenRequest {
  readonly request: ClientRequest;
  readonly endpoint: Endpoint;
}

/** An HTTP client with keep-alive connections and a per-peer limit on overdue requests. */
export class RawHttpClient<Options extends RawHttpClientOptions = RawHttpClientOptions> {
  protected readonly options: Options;
  readonly #agent: PeerAgent;
  readonly #bodies: BodyReader;
  /** One callback per in-flight request. Calling the callback rejects the request. */
  readonly #outstanding = new Set<(reason: RaftError) => void>();
  readonly #limiters = new Map<string, RequestLimiter>();
  #isClosed = false;

  constructor(options: Options) {
    this.options = options;
    this.#bodies = new BodyReader(options.bodyLimitBytes);
    this.#agent = new PeerAgent(options.tls, CLIENT_IDLE_MS);
  }

  /**
   * Sends a request without retrying. An abort rejects immediately, but the connection stays open
   * for the late reply and is then reused.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `BAD_REPLY` (oversized response), `TOO_LARGE`
   */
  async send(to: string, outgoing: HttpOutgoing, signal: AbortSignal): Promise<HttpIncoming> {
    if (signal.aborted) throw aborted(to, signal.reason);
    const length = Buffer.byteLength(outgoing.body);
    if (length > this.options.bodyLimitBytes)
      throw new RaftError(
        'TOO_LARGE',
        `request to ${to} is too large: ${length} bytes, but bodyLimitBytes is ` +
          `${this.options.bodyLimitBytes}`,
        { ip: to },
      );
    const permit = await this.#limiterFor(to).acquire(signal);
    let opened: OpenRequest;
    try {
      opened = this.#open(to, outgoing, signal);
    } catch (error) {
      permit.release(false);
      throw error;
    }
    return this.#readResponse(to, opened, permit, signal, outgoing);
  }

  /** Rejects all pending requests and closes all connections. */
  close(): void {
    this.#isClosed = true;
    for (const limiter of this.#limiters.values()) limiter.close();
    for (const fail of this.#outstanding) fail(stopped());
    this.#agent.destroy();
  }

  #limiterFor(to: string): RequestLimiter {
    const limiter = this.#limiters.get(to) ?? new RequestLimiter(to, () => this.#limiters.delete(to));
    this.#limiters.set(to, limiter);
    return limiter;
  }

  #readResponse(
    to: string,
    { request, endpoint }: OpenRequest,
    permit: Permit,
    signal: AbortSignal,
    { closeOnAbort, mayBeWrongServer }: HttpOutgoing,
  ): Promise<HttpIncoming> {
    return new Promise((resolve, reject) => {
      const finish = (isReusable: boolean): void => {
        signal.removeEventListener('abort', onAbort);
        this.#outstanding.delete(fail);
        permit.release(isReusable);
      };
      const fail = (error: RaftError): void => {
        finish(false);
        reject(error);
        request.destroy();
      };
      const onAbort = (): void => {
        const error = aborted(to, signal.reason);
        reject(error);
        // If the aborted request has no socket yet, it has sent nothing, so it can be destroyed at once. A
        // connection that is still being opened for it is not wasted, because the HTTP agent gives that
        // connection to the next request.
        if (closeOnAbort || request.socket === null) fail(error);
        else permit.markOverdue(() => fail(error));
      };
      const onDisconnect = (cause?: Error): void => fail(unreachable(to, cause));
      signal.addEventListener('abort', onAbort);
      this.#outstanding.add(fail);
      // The error listener is never removed, because an error after the response must not crash the process.
      request.on('error', onDisconnect).on('close', onDisconnect);
      request.on('response', (message) => {
        request.off('close', onDisconnect);
        // Node detaches the socket from the response when the body ends.
        const { socket } = message;
        const onBody = (body: Buffer): void => {
          const answer = { message, status: message.statusCode ?? 0, body };
          if (mayBeWrongServer?.(answer)) void this.#agent.recheck(socket, endpoint);
          finish(true);
          resolve(answer);
        };
        this.#bodies.read(message).then(onBody, (error: RaftError) => fail(unreadableReply(to, error)));
      });
    });
  }

  #open(to: string, { method, path, headers, body }: HttpOutgoing, signal: AbortSignal): OpenRequest {
    if (this.#isClosed) throw stopped();
    if (signal.aborted) throw aborted(to, signal.reason);
    const endpoint = parseEndpoint(this.options.address(to));
    if (endpoint === null)
      throw new RaftError('UNREACHABLE', `the address of "${to}" is not a valid host:port`, { ip: to });
    const { host, port } = endpoint;
    const all = { ...headers, 'content-length': Buffer.byteLength(body) };
    const options: PeerRequestOptions = {
      host,
      port,
      method,
      path,
      headers: all,
      agent: this.#agent,
      requestSignal: signal,
    };
    return { request: new UnpatchedRequest(options).end(body), endpoint };
  }
}

type HttpClientOptions = RawHttpClientOptions & Pick<HttpSettings, 'auth' | 'path'>;

/** Sends requests as JSON, signed if there is a secret. */
export class HttpClient extends RawHttpClient<HttpClientOptions> {
  /**
   * Sends a request without retrying.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `BAD_REPLY`, `UNAUTHORIZED` (unsigned reply),
   * `TOO_LARGE`
   */
  async request(to: string, request: RaftRequest | SchedulesRequest, signal: AbortSignal): Promise<unknown> {
    const body = JSON.stringify(request);
    const path = `${this.options.path}/${request.type}`;
    const signature = this.options.auth?.sign({ method: 'POST', path, to, body }) ?? null;
    const headers: OutgoingHttpHeaders = { 'content-type': CONTENT_TYPE, [TO_HEADER]: encodeHeader(to) };
    if (signature !== null) headers[AUTH_HEADER] = signature.header;
    const closeOnAbort = request.type === 'hold';
    const outgoing = { method: 'POST', path, headers, body, closeOnAbort, mayBeWrongServer };
    const answer = await this.send(to, outgoing, signal);
    if (mediaType(answer.message) !== CONTENT_TYPE) throw foreignReply(to, answer.message);
    if (signature !== null) this.#verify(to, answer, signature);
    if (answer.status === MISDIRECTED) throw differentNode(to, rejectingNode(answer.body));
    return parse(to, answer.body);
  }

  #verify(to: string, { message, status, body }: HttpIncoming, { digest }: Signature): void {
    const header = String(message.headers[AUTH_HEADER] ?? '');
    if (this.options.auth?.verifyReply(digest, status, body, header) === true) return;
    throw unsignedReply(to, status, body);
  }
}

/** Another member rejects a request as misdirected. With a secret, it rejects the signature first, with 401. */
function mayBeWrongServer({ message, status }: HttpIncoming): boolean {
  return mediaType(message) !== CONTENT_TYPE || status === MISDIRECTED || status === 401;
}

function parse(to: string, body: Buffer): unknown {
  try {
    return parseJson(body.toString());
  } catch (cause) {
    throw new RaftError('BAD_REPLY', `the reply from ${to} is not JSON`, { ip: to, cause });
  }
}
