import { createHmac } from 'node:crypto';
import { isSame } from '../http/auth.js';

/** The length of a signature, in characters. */
const PROOF_LENGTH = 43;

/**
 * The dialing and the accepting end. These strings are signed, so they are part of the wire format.
 */
export type LinkEnd = 'dialer' | 'taker';

/**
 * Signs and verifies the messages of one connection. The HMAC covers the direction and a sequence
 * number, so modified, replayed, dropped and injected messages are all detected.
 */
export class Seal {
  readonly #key: Buffer;
  readonly #end: LinkEnd;
  #sent = 0;
  #opened = 0;

  constructor(key: Buffer, end: LinkEnd) {
    this.#key = key;
    this.#end = end;
  }

  /** Prefixes the next outgoing message with its signature. */
  close(text: string): string {
    return `${this.#proofOf(this.#end, this.#sent++, text)}${text}`;
  }

  /** Returns the payload, or null if the signature is invalid or out of sequence. */
  open(sealed: string): string | null {
    const text = sealed.slice(PROOF_LENGTH);
    const from = this.#end === 'dialer' ? 'taker' : 'dialer';
    const isProven = isSame(sealed.slice(0, PROOF_LENGTH), this.#proofOf(from, this.#opened++, text));
    return isProven ? text : null;
  }

  #proofOf(from: LinkEnd, number: number, text: string): string {
    return createHmac('sha256', this.#key).update(`${from} ${number}\n${text}`).digest('base64url');
  }
}
