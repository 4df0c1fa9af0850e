import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { RaftError } from '../../core/errors.js';
import { isSameIp } from '../../core/spelling.js';
import { AUTH_HEADER, type HttpAuth } from '../http/auth.js';
import { asHeader, TO_HEADER, textIn } from '../http/wire.js';
import type { LinkPeer } from './link.js';
import { Seal } from './seal.js';

/** The sender's id. Browsers cannot set WebSocket headers, so a web page cannot act as a peer. */
const IP_HEADER = 'x-raftbeat-ip';
const PROCESS_HEADER = 'x-raftbeat-process';
/** The status covered by the response's signature. */
const TAKEN_STATUS = 101;

/** The remote peer's identity, which is authenticated only if there is a secret. */
export interface Introduced {
  readonly peer: LinkPeer;
  /** Signs all further messages; null without a secret. */
  readonly seal: Seal | null;
}

export interface Call {
  readonly headers: Readonly<Record<string, string>>;
  /**
   * Verifies the handshake response.
   *
   * @throws RaftError `BAD_REPLY` if the server is not the expected peer; `UNAUTHORIZED` if the
   * signature is invalid
   */
  taken(answer: IncomingMessage): Introduced;
}

/**
 * Exchanges node ids in the upgrade request and response. With a secret, also derives the session
 * key.
 */
export class Handshake {
  readonly #path: string;
  readonly #local: LinkPeer;
  readonly #auth: HttpAuth | null;

  constructor(path: string, local: LinkPeer, auth: HttpAuth | null) {
    this.#path = path;
    this.#local = local;
    this.#auth = auth;
  }

  call(to: string): Call {
    const headers = { ...introducing(this.#local), [TO_HEADER]: asHeader(to) };
    const signature = this.#auth?.sign(signable(this.#path, to, this.#local)) ?? null;
    return {
      headers: signature === null ? headers : { ...headers, [AUTH_HEADER]: signature.header },
      taken: (answer) => this.#taken(to, answer, signature?.digest ?? null),
    };
  }

  /**
   * Verifies an upgrade request. Returns the caller's identity and the response headers.
   *
   * @throws RaftError `BAD_REQUEST` if the id headers are missing; `UNAUTHORIZED` if the signature
   * is invalid or replayed; `UNKNOWN_PEER` if the request is addressed to another node
   */
  take(request: IncomingMessage): Introduced & { readonly headers: Readonly<Record<string, string>> } {
    const peer = introducedBy(request.headers);
    const to = textIn(request.headers, TO_HEADER);
    if (peer === null || to === null)
      throw new RaftError('BAD_REQUEST', 'handshake is missing the sender or recipient header');
    const { ip } = this.#local;
    if (!isSameIp(to, ip))
      throw new RaftError('UNKNOWN_PEER', `request is addressed to ${to}, but this node is ${ip}`, { ip });
    const headers = introducing(this.#local);
    if (this.#auth === null) return { peer, seal: null, headers };
    const given = String(request.headers[AUTH_HEADER] ?? '');
    const verified = this.#auth.verify(signable(this.#path, to, peer), given);
    if (verified === null) throw new RaftError('UNAUTHORIZED', 'the request is not signed with the secret');
    this.#auth.admit(verified);
    const signature = this.#auth.signReply(
      verified.digest,
      TAKEN_STATUS,
      bytesOf(this.#local),
      verified.secret,
    );
    const seal = new Seal(this.#auth.keyFor(verified.digest, this.#local.process, verified.secret), 'taker');
    return { peer, seal, headers: { ...headers, [AUTH_HEADER]: signature } };
  }

  #taken(to: string, { headers }: IncomingMessage, digest: string | null): Introduced {
    const peer = introducedBy(headers);
    if (peer === null || !isSameIp(peer.ip, to))
      throw new RaftError('BAD_REPLY', `the server at ${to} did not identify itself as that node`, {
        ip: to,
      });
    if (this.#auth === null || digest === null) return { peer, seal: null };
    const given = String(headers[AUTH_HEADER] ?? '');
    if (!this.#auth.verifyReply(digest, TAKEN_STATUS, bytesOf(peer), given))
      throw new RaftError('UNAUTHORIZED', `the reply from ${to} is not signed with the secret`, { ip: to });
    return { peer, seal: new Seal(this.#auth.keyFor(digest, peer.process), 'dialer') };
  }
}

function introducing({ ip, process }: LinkPeer): Record<string, string> {
  return { [IP_HEADER]: asHeader(ip), [PROCESS_HEADER]: process };
}

function introducedBy(headers: IncomingHttpHeaders): LinkPeer | null {
  const ip = textIn(headers, IP_HEADER);
  const process = textIn(headers, PROCESS_HEADER);
  return ip === null || process === null ? null : { ip, process };
}

function signable(path: string, to: string, dialer: LinkPeer) {
  return { method: 'GET', path, to, body: bytesOf(dialer) };
}

function bytesOf({ ip, process }: LinkPeer): Buffer {
  return Buffer.from(JSON.stringify([ip, process]));
}
