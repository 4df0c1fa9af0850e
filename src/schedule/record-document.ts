// The JSON document in which a shared record holds the states of its schedules.
import { RaftError } from '../core/errors.js';
import { byteLength, fitHistory, HISTORY_BYTES } from './history-budget.js';
import { checkVersion, FORMAT_VERSION } from './state.js';

export interface Document {
  readonly text: string;
  /** The state of each schedule, by name. */
  readonly states: ReadonlyMap<string, unknown>;
}

/**
 * Encodes `states` with as much history as fits. The result exceeds `maxBytes` only if it has no history left.
 */
export function encodeDocument(states: ReadonlyMap<string, unknown>, maxBytes: number = Infinity): Document {
  const encode = (historyBytes: number): Document => {
    const fitted = fitHistory(states, historyBytes);
    const text = JSON.stringify({ version: FORMAT_VERSION, schedules: Object.fromEntries(fitted) });
    return { text, states: fitted };
  };
  const document = encode(HISTORY_BYTES);
  const isTooLarge = maxBytes < Infinity && byteLength(document.text) > maxBytes;
  return isTooLarge ? encode(maxBytes - byteLength(encode(0).text)) : document;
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
