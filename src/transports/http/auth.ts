import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { RaftError } from '../../core/errors.ts';
import { SIGNATURE_USED, SIGNED_BEFORE_START } from '../../wire/phrases.ts';
import { TimeWindow } from '../shared/secret.ts';

/** Carries the signature of a request or reply. */
export const AUTH_HEADER = 'x-raftbeat-auth';

export interface Signable {
  readonly method: string;
  readonly path: string;
  /**
   * The recipient. Signing it prevents a captured request from being replayed to a different node.
   */
  readonly to: string;
  readonly body: Buffer | string;
}

/**
 * What the signature of a `GET` covers. It names no recipient, because a client learns a node's id only from the
 * reply. A read changes nothing, so a copy that reaches another node does no harm that eavesdropping would not.
 */
export function signableRead(path: string): Signable {
  return { method: 'GET', path, to: '', body: '' };
}

/** A request's auth header, and the request's digest, which the reply's signature must cover. */
export interface Signature {
  readonly header: string;
  readonly digest: string;
}

/** A request with a valid signature. */
export interface Verified {
  readonly digest: string;
  readonly timeMs: number;
  /**
   * The secret that the sender used. The reply must be signed with the same secret, because the sender may
   * not know the other secrets.
   */
  readonly secret: string;
}

/**
 * HMAC authentication with shared secrets. Requests are signed with the first secret and verified
 * against all of them.
 *
 * To prevent replays, each request carries a timestamp and a nonce, and its digest is cached for as
 * long as the timestamp is valid. The cache does not survive a restart, so requests signed before
 * startup are rejected.
 */
export class HttpAuth {
  readonly #secrets: readonly string[];
  readonly #signingSecret: string;
  readonly #window: TimeWindow;
  #currentDigests = new Set<string>();
  #previousDigests = new Set<string>();
  #rotatedAt = 0;

  constructor(secrets: string | readonly string[], windowMs: number) {
    this.#secrets = [secrets].flat();
    const [first] = this.#secrets;
    if (first === undefined) throw new RaftError('BAD_OPTION', 'secret must not be an empty list');
    this.#signingSecret = first;
    this.#window = new TimeWindow(windowMs);
  }

  sign(request: Signable): Signature {
    const time = String(Date.now());
    const nonce = randomBytes(12).toString('hex');
    const digest = digestOf(this.#signingSecret, request, time, nonce);
    return { header: `t=${time},n=${nonce},s=${digest}`, digest };
  }

  /**
   * Verifies a request's signature, and returns null if it matches none of the secrets. Does not check for
   * replays; see {@link admit}.
   */
  verify(request: Signable, header: string): Verified | null {
    const [, time, nonce, digest] = /^t=(\d{1,16}),n=([\da-f]{24}),s=([\da-f]{64})$/.exec(header) ?? [];
    if (time === undefined || nonce === undefined || digest === undefined) return null;
    const secret = this.#secrets.find((each) =>
      constantTimeEqual(digest, digestOf(each, request, time, nonce)),
    );
    return secret === undefined ? null : { digest, timeMs: Number(time), secret };
  }

  /**
   * Checks a verified request for freshness and records it in the replay cache.
   *
   * @throws RaftError `UNAUTHORIZED` if it is outside the time window, predates startup, or is a
   * replay
   */
  admit(verified: Pick<Verified, 'digest' | 'timeMs'>): void {
    const now = Date.now();
    const ageMs = now - verified.timeMs;
    const skew = this.#window.describeSkew(ageMs);
    if (skew !== null) throw new RaftError('UNAUTHORIZED', `request ${skew}; synchronize the clocks`);
    if (this.#window.predatesStart(ageMs)) throw new RaftError('UNAUTHORIZED', SIGNED_BEFORE_START);
    this.#rotateCache(now);
    const cacheKey = cacheKeyOf(verified.digest);
    if (this.#currentDigests.has(cacheKey) || this.#previousDigests.has(cacheKey)) {
      throw new RaftError('UNAUTHORIZED', SIGNATURE_USED);
    }
    this.#currentDigests.add(cacheKey);
  }

  /** Signs a reply. The signature also covers the request's digest, so it is valid only for that request. */
  signReply(
    requestDigest: string,
    status: number,
    body: Buffer | string,
    secret: string = this.#signingSecret,
  ): string {
    return `s=${hmac(secret, ['reply', requestDigest, status], body)}`;
  }

  /** Whether a reply is authentic and belongs to the given request. */
  verifyReply(requestDigest: string, status: number, body: Buffer, header: string): boolean {
    return constantTimeEqual(header, this.signReply(requestDigest, status, body));
  }

  /**
   * Derives a session key for the connection that a signed request opened. Never reuse a `salt`.
   */
  keyFor(requestDigest: string, salt: string, secret: string = this.#signingSecret): Buffer {
    const head = JSON.stringify(['key', requestDigest, salt]);
    return createHmac('sha256', secret).update(head).digest();
  }

  /**
   * Rotates the two sets of the replay cache. A request is accepted from one `authWindowMs` before its
   * timestamp until one `authWindowMs` after it. Each set therefore collects digests for twice
   * `authWindowMs`, and is then kept for the same time again.
   */
  #rotateCache(now: number): void {
    const ageMs = Math.abs(now - this.#rotatedAt);
    if (ageMs <= 2 * this.#window.ms) return;
    this.#previousDigests = ageMs <= 4 * this.#window.ms ? this.#currentDigests : new Set();
    this.#currentDigests = new Set();
    this.#rotatedAt = now;
  }
}

function digestOf(secret: string, { method, path, to, body }: Signable, time: string, nonce: string): string {
  return hmac(secret, ['request', method, path, to, time, nonce], body);
}

function hmac(secret: string, head: readonly unknown[], body: Buffer | string): string {
  const line = `${JSON.stringify(head)}\n`;
  return createHmac('sha256', secret).update(line).update(body).digest('hex');
}

/** Returns a copy of the digest's first 16 bytes. A substring would keep the whole header in memory. */
function cacheKeyOf(digest: string): string {
  return Buffer.from(digest.slice(0, 32), 'hex').toString('latin1');
}

/** Compares two strings in constant time. */
export function constantTimeEqual(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}
