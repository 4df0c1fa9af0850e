// The JSON document in which a shared record holds the states of its schedules.

import { RaftError } from '../../core/errors.ts';
import { errorField } from '../../runtime/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { byteLength } from '../../wire/byte-length.ts';
import { fitHistory, HISTORY_BYTES } from './history-budget.ts';
import { checkVersion, FORMAT_VERSION, isState, withoutDetails } from './state.ts';

/** How databases describe a value that does not fit. */
const SIZE_ERROR = /too (?:large|long|big)|size|length|check constraint/i;

/** How PostgreSQL and MySQL describe a character that their encoding lacks. */
const ENCODING_ERROR = /encoding|incorrect string value/i;

const NON_ASCII = /\P{ASCII}/gu;

export interface Document {
  readonly text: string;
  /** The state of each schedule, by name. */
  readonly states: ReadonlyMap<string, unknown>;
}

/**
 * Encodes `states` with as much history as fits. The result exceeds `maxBytes` only if it has no details left.
 */
export function encodeDocument(states: ReadonlyMap<string, unknown>, maxBytes: number = Infinity): Document {
  const document = documentOf(fitHistory(states, HISTORY_BYTES));
  if (maxBytes === Infinity || byteLength(document.text) <= maxBytes) return document;
  const withoutHistory = fitHistory(states, 0);
  const leftBytes = maxBytes - byteLength(documentOf(withoutHistory).text);
  if (leftBytes >= 0) return documentOf(fitHistory(states, leftBytes));
  return documentOf(new Map([...withoutHistory].map(([name, state]) => [name, bareOf(state)])));
}

/** Returns a stored value without its details. Leaves it alone if it is damaged, or has a newer format. */
export function bareOf(value: unknown): unknown {
  return isState(value) ? withoutDetails(value) : value;
}

function documentOf(states: Document['states']): Document {
  return { text: JSON.stringify({ version: FORMAT_VERSION, schedules: Object.fromEntries(states) }), states };
}

/**
 * Returns the document to try after the record has rejected `rejected`, or null if its history is not to
 * blame. Only `TOO_LARGE` is certain. Any other error may be an outage, which must not erase the history, so
 * the document only shrinks to the size of `storedText`.
 *
 * @param isRepeated whether the previous swap was rejected too, which makes any error suspect
 */
export function fallbackDocument(
  rejected: Document,
  cause: unknown,
  storedText: string,
  isRepeated: boolean,
): Document | null {
  const [code, reason] = [errorField(cause, 'code'), reasonOf(cause)];
  const isEncoding = ENCODING_ERROR.test(reason);
  const isSize = code === 'TOO_LARGE' || SIZE_ERROR.test(reason);
  if (!isEncoding && !isSize && (!isRepeated || code === 'TIMEOUT')) return null;
  const states = isSize ? rejected.states : withKnownCharacters(rejected.states, storedText);
  const sizeLimit = code === 'TOO_LARGE' ? nextSizeBelow(rejected) : byteLength(storedText);
  const document = encodeDocument(states, isEncoding && !isSize ? Infinity : sizeLimit);
  return document.text === rejected.text ? null : document;
}

/** Returns the size of `document` without its history, or 0 if it has none, which removes the other details too. */
function nextSizeBelow({ text, states }: Document): number {
  const shorter = documentOf(fitHistory(states, 0)).text;
  return shorter === text ? 0 : byteLength(shorter);
}

/** Replaces the non-ASCII characters of the history and notes, except those that the record already holds. */
function withKnownCharacters(states: Document['states'], storedText: string): Document['states'] {
  const known = new Set(storedText.match(NON_ASCII));
  const replace = (state: unknown): unknown => {
    if (!isState(state)) return state;
    const { recent, notes } = state;
    const text = JSON.stringify({ recent, notes }).replace(NON_ASCII, (each) =>
      known.has(each) ? each : '?',
    );
    return { ...state, ...JSON.parse(text) };
  };
  return new Map([...states].map(([name, state]) => [name, replace(state)]));
}

/** @throws RaftError `STORE_TOO_NEW`, `STORE_MISMATCH` */
export function decodeDocument(text: string): ReadonlyMap<string, unknown> {
  let cause: unknown;
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    cause = error;
  }
  checkVersion(document);
  const { version, schedules } = Object(document);
  if (version === FORMAT_VERSION && typeof schedules === 'object' && schedules !== null)
    return new Map(Object.entries(schedules));
  const message =
    "the record holds other data, such as a replica's lease; give schedules a record with a different name";
  throw new RaftError('STORE_MISMATCH', message, { cause });
}
