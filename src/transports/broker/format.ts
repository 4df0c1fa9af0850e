// The text of a message on a broker. See "Messages on a bus" in protocol.md.
import { tryParseJson } from '../../wire/parse-json.ts';
import { type BusMessage, type Envelope, isBusMessage, isEnvelope } from '../bus/bus-message.ts';

/** An upper bound on what signing adds to a message. */
export const SIGNATURE_BYTES = 96;

/** The length of a SHA-256 digest in base64url. */
export const DIGEST_LENGTH = 43;

const AUTH_FIELD = /^\{"auth":"(\d{1,16}\.\d{1,16})\.([\w-]{43})",/;
/** It cannot occur in a node id, whose quotes are escaped. */
const FRAME_KEY = ',"signed":';

export interface SignedText {
  /** `TIME.NUMBER` */
  readonly stamp: string;
  readonly signature: string;
  /** The text from `"from"` on. */
  readonly body: string;
}

/** A message that has not been verified. */
export type Incoming =
  | { readonly kind: 'unsigned'; readonly envelope: BusMessage }
  | { readonly kind: 'signed'; readonly envelope: Envelope; readonly text: SignedText }
  | { readonly kind: 'reformatted'; readonly envelope: Envelope };

/** Renames `frame`, so that a reader that cannot check signatures neither obeys the message nor fails to parse it. */
export function bodyOf({ from, process, to, frame }: BusMessage): string {
  return JSON.stringify({ from, process, to, signed: frame }).slice(1);
}

export function formatSigned({ stamp, signature, body }: SignedText): string {
  return `{"auth":"${stamp}.${signature}",${body}`;
}

/** Returns null if `text` is not a message. The frame of a signed message is left unparsed. */
export function readIncoming(text: string): Incoming | null {
  const signed = readSigned(text.trim());
  if (signed !== null) return signed;
  const envelope = tryParseJson(text);
  if (isBusMessage(envelope)) return { kind: 'unsigned', envelope };
  return isEnvelope(envelope) && 'signed' in envelope ? { kind: 'reformatted', envelope } : null;
}

/** Parses a message whose signature has been verified. Returns null if it is malformed. */
export function parseSigned({ body }: SignedText): BusMessage | null {
  const { from, process, to, signed: frame } = Object(tryParseJson(`{${body}`));
  const message = { from, process, to, frame };
  return isBusMessage(message) ? message : null;
}

function readSigned(text: string): Incoming | null {
  const match = AUTH_FIELD.exec(text);
  if (match === null) return null;
  const [field, stamp = '', signature = ''] = match;
  const body = text.slice(field.length);
  const end = body.indexOf(FRAME_KEY);
  const envelope = end === -1 ? null : tryParseJson(`{${body.slice(0, end)}}`);
  return isEnvelope(envelope) ? { kind: 'signed', envelope, text: { stamp, signature, body } } : null;
}
