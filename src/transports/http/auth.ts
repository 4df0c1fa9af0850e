import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { RaftError } from '../../core/errors.js';

/** The header with the signature of a request, or of its reply. */
export const AUTH_HEADER = 'x-raftbeat-auth';

export interface Signable {
  readonly method: string;
  readonly path: string;
  /** The peer that it is for. Otherwise a request that was overheard on its way to one member could be sent to another. */
  readonly to: string;
  readonly body: Buffer | string;
}

/** The header of a signed request, and the part of it that the reply depends on. */
export interface Signature {
  readonly header: string;
  readonly digest: string;
}

/** A request with a valid signature. */
export interface Verified {
  readonly digest: string;
  readonly timeMs: number;
  /** The secret that the sender used. The reply must use it too, because the sender may know no other. */
  readonly secret: string;
}

/**
 * Signs and verifies with shared secrets: the first one signs requests, and any of them verifies.
 * Each request is accepted only once: it contains the time and a random number, and its
 * signature is remembered as long as its time would be accepted. Requests from before the start are refused, because nobody remembers whether
 * they came then.
 */
export class HttpAuth {
  readonly #secrets: readonly string[];
  readonly #signingSecret: string;
  readonly #windowMs: number;
  readonly #madeAt = performance.now();
  #seen = new Set<string>();
  #seenBefore = new Set<string>();
  #turnedAt = 0;

  constructor(secrets: string | readonly string[], windowMs: number) {
    this.#secrets = [secrets].flat();
    const [first] = this.#secrets;
    if (first === undefined) throw new RaftError('BAD_OPTION', 'secret must not be an empty list');
    this.#signingSecret = first;
    this.#windowMs = windowMs;
  }

  sign(request: Signable): Signature {
    const time = String(Date.now());
    const nonce = randomBytes(12).toString('hex');
    const digest = digestOf(this.#signingSecret, request, time, nonce);
    return { header: `t=${time},n=${nonce},s=${digest}`, digest };
  }

  /**
   * Returns null unless the request is signed with one of the secrets. Does not check for replays; see {@link admit}.
   */
  verify(request: Signable, header: string): Verified | null {
    const [, time, nonce, digest] = /^t=(\d{1,16}),n=([\da-f]{24}),s=([\da-f]{64})$/.exec(header) ?? [];
    if (time === undefined || nonce === undefined || digest === undefined) return null;
    const secret = this.#secrets.find((each) => isSame(digest, digestOf(each, request, time, nonce)));
    return secret === undefined ? null : { digest, timeMs: Number(time), secret };
  }

  /**
   * Accepts a verified request, once.
   *
   * @throws RaftError `UNAUTHORIZED` if it is too old, from the future, from before the start, or was accepted before
   */
  admit(verified: Pick<Verified, 'digest' | 'timeMs'>): void {
    const now = Date.now();
    const awayMs = Math.abs(now - verified.timeMs);
    if (awayMs > this.#windowMs) {
      throw new RaftError(
        'UNAUTHORIZED',
        `signed ${awayMs} ms away from the time of this peer, and at most ${this.#windowMs} are allowed: correct the clocks`,
      );
    }
    // Both times are rounded down to whole ms.
    if (now - verified.timeMs > performance.now() - this.#madeAt + 1)
      throw new RaftError('UNAUTHORIZED', 'signed before this peer was started');
    this.#turn(now);
    const trace = traceOf(verified.digest);
    if (this.#seen.has(trace) || this.#seenBefore.has(trace)) {
      throw new RaftError('UNAUTHORIZED', 'this request was received before');
    }
    this.#seen.add(trace);
  }

  /** Signs the reply to the request with the digest `requestDigest`. */
  signReply(
    requestDigest: string,
    status: number,
    body: Buffer | string,
    secret: string = this.#signingSecret,
  ): string {
    return `s=${hmac(secret, ['reply', requestDigest, status], body)}`;
  }

  /** Whether a reply comes from somebody who knows the secret, and belongs to this request. */
  verifyReply(requestDigest: string, status: number, body: Buffer, header: string): boolean {
    return isSame(header, this.signReply(requestDigest, status, body));
  }

  /** Returns a key for everything that follows a signed request on the same connection. Never use a `salt` twice. */
  keyFor(requestDigest: string, salt: string, secret: string = this.#signingSecret): Buffer {
    const head = JSON.stringify(['key', requestDigest, salt]);
    return createHmac('sha256', secret).update(head).digest();
  }

  /**
   * A request may come up to a window before its time, and be repeated until a window after it. So each generation of signatures is filled for
   * two windows, and then kept for two more.
   */
  #turn(now: number): void {
    const ageMs = Math.abs(now - this.#turnedAt);
    if (ageMs <= 2 * this.#windowMs) return;
    this.#seenBefore = ageMs <= 4 * this.#windowMs ? this.#seen : new Set();
    this.#seen = new Set();
    this.#turnedAt = now;
  }
}

function digestOf(secret: string, { method, path, to, body }: Signable, time: string, nonce: string): string {
  return hmac(secret, ['request', method, path, to, time, nonce], body);
}

function hmac(secret: string, head: readonly unknown[], body: Buffer | string): string {
  const line = `${JSON.stringify(head)}\n`;
  return createHmac('sha256', secret).update(line).update(body).digest('hex');
}

/** Returns 16 bytes of a digest to remember a request by, so that the header with its digest can be released. */
function traceOf(digest: string): string {
  return Buffer.from(digest.slice(0, 32), 'hex').toString('latin1');
}

/** Compares two texts in a time that does not reveal where they differ. */
export function isSame(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}
