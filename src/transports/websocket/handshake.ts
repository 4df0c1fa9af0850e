import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { RaftError } from '../../core/errors.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import { misdirectedText } from '../../wire/phrases.ts';
import { AUTH_HEADER, type HttpAuth } from '../http/auth.ts';
import { differentNode } from '../http/client-errors.ts';
import { decodeHeader, encodeHeader, TO_HEADER } from '../http/wire.ts';
import type { LinkPeer } from './link.ts';
import { MessageSigner } from './message-signer.ts';

/**
 * The header that carries the sender's node id. Browsers cannot set WebSocket headers, so a web page cannot
 * act as a peer.
 */
const IP_HEADER = 'x-raftbeat-ip';
const PROCESS_HEADER = 'x-raftbeat-process';
/** The HTTP status of an accepted upgrade. The response's signature covers this status. */
const ACCEPTED_STATUS = 101;

/** The remote peer's identity, which is authenticated only if there is a secret. */
export interface PeerIdentity {
  readonly peer: LinkPeer;
  /** Signs all further messages; null without a secret. */
  readonly signer: MessageSigner | null;
}

export interface HandshakeRequest {
  readonly headers: Readonly<Record<string, string>>;
  /**
   * Verifies the handshake response.
   *
   * @throws RaftError `BAD_REPLY` if the server is not the expected peer; `UNAUTHORIZED` if the
   * signature is invalid
   */
  complete(answer: IncomingMessage): PeerIdentity;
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

  call(to: string): HandshakeRequest {
    const headers = { ...identityHeaders(this.#local), [TO_HEADER]: encodeHeader(to) };
    const signature = this.#auth?.sign(signable(this.#path, to, this.#local)) ?? null;
    return {
      headers: signature === null ? headers : { ...headers, [AUTH_HEADER]: signature.header },
      complete: (answer) => this.#verifyResponse(to, answer, signature?.digest ?? null),
    };
  }

  /**
   * Verifies an upgrade request. Returns the caller's identity and the response headers.
   *
   * @throws RaftError `BAD_REQUEST` if the id headers are missing; `UNAUTHORIZED` if the signature
   * is invalid or replayed; `UNKNOWN_PEER` if the request is addressed to another node
   */
  accept(request: IncomingMessage): PeerIdentity & { readonly headers: Readonly<Record<string, string>> } {
    const peer = readIdentity(request.headers);
    const to = decodeHeader(request.headers, TO_HEADER);
    if (peer === null || to === null)
      throw new RaftError('BAD_REQUEST', 'handshake is missing the sender or recipient header');
    // Verify first, because the rejection of a misdirected request reveals this node's address.
    const given = String(request.headers[AUTH_HEADER] ?? '');
    const verified = this.#auth?.verify(signable(this.#path, to, peer), given);
    if (verified === null) throw new RaftError('UNAUTHORIZED', 'the request is not signed with the secret');
    const { ip } = this.#local;
    if (!isSameNodeId(to, ip)) throw new RaftError('UNKNOWN_PEER', misdirectedText(to, ip), { ip });
    const headers = identityHeaders(this.#local);
    if (this.#auth === null || verified === undefined) return { peer, signer: null, headers };
    this.#auth.admit(verified);
    const signature = this.#auth.signReply(
      verified.digest,
      ACCEPTED_STATUS,
      bytesOf(this.#local),
      verified.secret,
    );
    const signer = new MessageSigner(
      this.#auth.keyFor(verified.digest, this.#local.process, verified.secret),
      'taker',
    );
    return { peer, signer, headers: { ...headers, [AUTH_HEADER]: signature } };
  }

  #verifyResponse(to: string, { headers }: IncomingMessage, digest: string | null): PeerIdentity {
    const peer = readIdentity(headers);
    if (peer === null)
      throw new RaftError('BAD_REPLY', `the server at ${to} did not identify itself as that node`, {
        ip: to,
      });
    if (!isSameNodeId(peer.ip, to)) throw differentNode(to, peer.ip);
    if (this.#auth === null || digest === null) return { peer, signer: null };
    const given = String(headers[AUTH_HEADER] ?? '');
    if (!this.#auth.verifyReply(digest, ACCEPTED_STATUS, bytesOf(peer), given))
      throw new RaftError('UNAUTHORIZED', `the reply from ${to} is not signed with the secret`, { ip: to });
    return { peer, signer: new MessageSigner(this.#auth.keyFor(digest, peer.process), 'dialer') };
  }
}

function identityHeaders({ ip, process }: LinkPeer): Record<string, string> {
  return { [IP_HEADER]: encodeHeader(ip), [PROCESS_HEADER]: process };
}

function readIdentity(headers: IncomingHttpHeaders): LinkPeer | null {
  const ip = decodeHeader(headers, IP_HEADER);
  const process = decodeHeader(headers, PROCESS_HEADER);
  return ip === null || process === null ? null : { ip, process };
}

function signable(path: string, to: string, dialer: LinkPeer) {
  return { method: 'GET', path, to, body: bytesOf(dialer) };
}

function bytesOf({ ip, process }: LinkPeer): Buffer {
  return Buffer.from(JSON.stringify([ip, process]));
}
