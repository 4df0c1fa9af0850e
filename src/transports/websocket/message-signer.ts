import { createHmac } from 'node:crypto';
import { constantTimeEqual } from '../http/auth.ts';

/** The length of a signature, in characters. */
const SIGNATURE_LENGTH = 43;

/**
 * The end of a connection: `dialer` opened it, and `taker` accepted it. These strings are signed, so they are
 * part of the wire format.
 */
export type LinkEnd = 'dialer' | 'taker';

/**
 * Signs and verifies the messages of one connection. The HMAC covers the direction and a sequence
 * number, so modified, replayed, dropped and injected messages are all detected.
 */
export class MessageSigner {
  readonly #key: Buffer;
  readonly #end: LinkEnd;
  #sent = 0;
  #received = 0;

  constructor(key: Buffer, end: LinkEnd) {
    this.#key = key;
    this.#end = end;
  }

  /** Prefixes the next outgoing message with its signature. */
  sign(text: string): string {
    return `${this.#signatureOf(this.#end, this.#sent++, text)}${text}`;
  }

  /** Returns the payload, or null if the signature is invalid or out of sequence. */
  verify(signed: string): string | null {
    const text = signed.slice(SIGNATURE_LENGTH);
    const from = this.#end === 'dialer' ? 'taker' : 'dialer';
    const isAuthenticated = constantTimeEqual(
      signed.slice(0, SIGNATURE_LENGTH),
      this.#signatureOf(from, this.#received++, text),
    );
    return isAuthenticated ? text : null;
  }

  #signatureOf(from: LinkEnd, number: number, text: string): string {
    return createHmac('sha256', this.#key).update(`${from} ${number}\n${text}`).digest('base64url');
  }
}
