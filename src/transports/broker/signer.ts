import type { BusMessage } from '../bus/bus-message.ts';
import { TimeWindow } from '../shared/secret.ts';
import {
  bodyOf,
  DIGEST_LENGTH,
  formatSigned,
  type Incoming,
  parseSigned,
  type SignedText,
} from './format.ts';
import { SeenNumbers } from './seen-numbers.ts';
import type { SigningSettings } from './settings.ts';

/** Why a message was dropped. */
export interface Rejection {
  /** Follows the words "a message was ignored, because". */
  readonly reason: string;
  /** Set if this also happens in a correctly configured cluster, and so needs no warning. */
  readonly isExpected?: true;
}

/** Turns messages into text, and decides which incoming messages count, from one start to the next stop. */
export interface Codec {
  encode(message: BusMessage): string;
  /** Returns null for a message that is dropped silently, such as a duplicate. */
  decode(incoming: Incoming): { readonly message: BusMessage } | Rejection | null;
  forgetExpired?(): void;
}

const SAME_SECRET = "give all of a cluster's nodes the same secret, and each cluster its own topic";
const ADOPT = "give every node the same secret, starting with unsigned: 'send' in a running cluster";

/** The codec of a node without a secret. */
export const PLAIN: Codec = {
  encode: (message) => JSON.stringify(message),
  decode: (incoming) =>
    incoming.kind === 'unsigned'
      ? { message: incoming.envelope }
      : { reason: `it is signed, and this node has no secret; ${ADOPT}` },
};

/** The codec of a node with a secret. */
export class Signer implements Codec {
  readonly #settings: SigningSettings;
  readonly #window: TimeWindow;
  readonly #encoder = new TextEncoder();
  // These are reused, because allocating them for each message is slow.
  readonly #given = new Uint8Array(DIGEST_LENGTH);
  readonly #expected = new Uint8Array(DIGEST_LENGTH);
  /** By the sender's incarnation id. Only a verified message adds an entry. */
  readonly #seen = new Map<string, SeenNumbers>();
  #sentCount = 0;

  constructor(settings: SigningSettings) {
    this.#settings = settings;
    this.#window = new TimeWindow(settings.windowMs);
  }

  encode(message: BusMessage): string {
    const { secrets, unsigned } = this.#settings;
    if (unsigned === 'send') return PLAIN.encode(message);
    const stamp = `${Date.now()}.${++this.#sentCount}`;
    const body = bodyOf(message);
    return formatSigned({ stamp, body, signature: this.#sign(secrets[0] as string, stamp, body) });
  }

  decode(incoming: Incoming): ReturnType<Codec['decode']> {
    switch (incoming.kind) {
      case 'signed':
        return this.#verify(incoming.envelope.process, incoming.text);
      case 'reformatted':
        return { reason: 'its signed text was altered; the bus must deliver the text unchanged' };
      case 'unsigned':
        return this.#settings.unsigned === undefined
          ? { reason: `it is unsigned, so its sender has no secret or has unsigned: 'send'; ${ADOPT}` }
          : PLAIN.decode(incoming);
    }
  }

  /** Forgets each process whose messages are all too old to be replayed. */
  forgetExpired(): void {
    for (const [process, { newestTimeMs }] of this.#seen)
      if (Date.now() - newestTimeMs > this.#window.ms) this.#seen.delete(process);
  }

  #verify(process: string, text: SignedText): ReturnType<Codec['decode']> {
    if (!this.#isAuthentic(text))
      return { reason: `it was signed with another secret, or altered; ${SAME_SECRET}` };
    const [timeMs = 0, number = 0] = text.stamp.split('.').map(Number);
    const ageMs = Date.now() - timeMs;
    const skew = this.#window.describeSkew(ageMs);
    if (skew !== null)
      return { reason: `its ${skew}; synchronize the clocks, and check the bus for late delivery` };
    if (this.#window.predatesStart(ageMs))
      return { reason: 'it was signed before this node started, or the clocks differ', isExpected: true };
    const seen = this.#seen.get(process) ?? new SeenNumbers();
    this.#seen.set(process, seen);
    const message = seen.add(number, timeMs) ? parseSigned(text) : null;
    return message && { message };
  }

  #isAuthentic({ stamp, signature, body }: SignedText): boolean {
    const { crypto, secrets } = this.#settings;
    this.#encoder.encodeInto(signature, this.#given);
    return secrets.some((secret) => {
      this.#encoder.encodeInto(this.#sign(secret, stamp, body), this.#expected);
      return crypto.timingSafeEqual(this.#given, this.#expected);
    });
  }

  #sign(secret: string, stamp: string, body: string): string {
    const { crypto, scope } = this.#settings;
    const head = JSON.stringify(['bus', scope, stamp]);
    return crypto.createHmac('sha256', secret).update(`${head}\n`).update(body).digest('base64url');
  }
}
