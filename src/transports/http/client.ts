import * as http from 'node:http';
import { RaftError } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import { parseJson } from '../../wire/parse-json.js';
import { aborted, stopped } from '../shared/rpc-channel.js';
import { type Asking, PeerAgent } from './agent.js';
import { AUTH_HEADER, type Signature } from './auth.js';
import { Bodies } from './bodies.js';
import { foreignReply, unreachable, unreadableReply, unsignedReply } from './client-errors.js';
import type { HttpSettings } from './options.js';
import { asHeader, CONTENT_TYPE, MISDIRECTED, mediaType, parseEndpoint, TO_HEADER } from './wire.js';

/**
 * How long to keep an unused connection, in ms: longer than any sensible heartbeat, and half as long as our servers keep it. The client must always
 * close it first. If the server did, a request could arrive just then and be lost. It could not be sent again either, because nobody would know
 * whether it was handled.
 */
export const CLIENT_IDLE_MS = 30_000;

export type RawHttpClientOptions = Pick<HttpSettings, 'address' | 'bodyLimitBytes' | 'tls'>;

/** A request to send. It gets a `content-length`. */
export interface HttpOutgoing {
  readonly method: string;
  readonly path: string;
  readonly headers: http.OutgoingHttpHeaders;
  readonly body: Buffer | string;
}

export interface HttpIncoming {
  readonly message: http.IncomingMessage;
  readonly status: number;
  readonly body: Buffer;
}

/** Sends requests and waits for their answers, over connections that it keeps. */
export class RawHttpClient<Options extends RawHttpClientOptions = RawHttpClientOptions> {
  protected readonly options: Options;
  readonly #agent: PeerAgent;
  readonly #bodies: Bodies;
  /** End the requests under way. */
  readonly #outstanding = new Set<(reason: RaftError) => void>();
  #isClosed = false;

  constructor(options: Options) {
    this.options = options;
    this.#bodies = new Bodies(options.bodyLimitBytes);
    this.#agent = new PeerAgent(options.tls, CLIENT_IDLE_MS);
  }

  /**
   * Sends a request to the peer `to`, once.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `BAD_REPLY` (the answer is too large), `TOO_LARGE`
   */
  send(to: string, outgoing: HttpOutgoing, signal: AbortSignal): Promise<HttpIncoming> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) throw aborted(to, signal.reason);
      const request = this.#open(to, outgoing, signal);
      const over = (): void => {
        signal.removeEventListener('abort', abort);
        this.#outstanding.delete(end);
      };
      const end = (error: RaftError): void => {
        over();
        reject(error);
        request.destroy();
      };
      // While a request has no connection, destroying it emits nothing.
      const abort = (): void => end(aborted(to, signal.reason));
      const lose = (cause?: Error): void => end(unreachable(to, cause));
      signal.addEventListener('abort', abort);
      this.#outstanding.add(end);
      // The listener for errors stays: one after the answer matters to nobody, but must not end the process.
      request.on('error', lose).on('close', lose);
      request.on('response', (message) => {
        request.off('close', lose);
        const answered = (body: Buffer): void => {
          over();
          resolve({ message, status: message.statusCode ?? 0, body });
        };
        this.#bodies.read(message).then(answered, (error: RaftError) => end(unreadableReply(to, error)));
      });
    });
  }

  /** Ends all open requests, and closes all connections. */
  close(): void {
    this.#isClosed = true;
    for (const end of this.#outstanding) end(stopped());
    this.#agent.destroy();
  }

  #open(to: string, { method, path, headers, body }: HttpOutgoing, signal: AbortSignal): http.ClientRequest {
    if (this.#isClosed) throw stopped();
    const length = Buffer.byteLength(body);
    if (length > this.options.bodyLimitBytes) {
      const what = `a request to ${to} of ${length} bytes is too large`;
      throw new RaftError('TOO_LARGE', what, { ip: to });
    }
    const endpoint = parseEndpoint(this.options.address(to));
    if (endpoint === null) throw new RaftError('UNREACHABLE', `${to} has no address host:port`, { ip: to });
    const { host, port } = endpoint;
    const all = { ...headers, 'content-length': length };
    const asking: Asking = { host, port, method, path, headers: all, agent: this.#agent, asker: signal };
    return http.request(asking).end(body);
  }
}

type HttpClientOptions = RawHttpClientOptions & Pick<HttpSettings, 'auth' | 'path'>;

/** Sends requests as JSON, signed if there is a secret. */
export class HttpClient extends RawHttpClient<HttpClientOptions> {
  /**
   * Sends `request` to the peer `to`, once.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `BAD_REPLY`, `UNAUTHORIZED` (the reply is not signed), `TOO_LARGE`
   */
  async request(to: string, request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    const body = JSON.stringify(request);
    const path = `${this.options.path}/${request.type}`;
    const signature = this.options.auth?.sign({ method: 'POST', path, to, body }) ?? null;
    const headers: http.OutgoingHttpHeaders = { 'content-type': CONTENT_TYPE, [TO_HEADER]: asHeader(to) };
    if (signature !== null) headers[AUTH_HEADER] = signature.header;
    const answer = await this.send(to, { method: 'POST', path, headers, body }, signal);
    if (mediaType(answer.message) !== CONTENT_TYPE) throw foreignReply(to, answer.message);
    if (signature !== null) this.#verify(to, answer, signature);
    if (answer.status === MISDIRECTED)
      throw new RaftError('BAD_REPLY', `another peer answers at the address of ${to}`, { ip: to });
    return parse(to, answer.body);
  }

  #verify(to: string, { message, status, body }: HttpIncoming, { digest }: Signature): void {
    const header = String(message.headers[AUTH_HEADER] ?? '');
    if (this.options.auth?.verifyReply(digest, status, body, header) === true) return;
    throw unsignedReply(to, status, body);
  }
}

function parse(to: string, body: Buffer): unknown {
  try {
    return parseJson(body.toString());
  } catch (cause) {
    throw new RaftError('BAD_REPLY', `the answer of ${to} is not JSON`, { ip: to, cause });
  }
}
