/**
 * Messages in flight are small integers, stored with their sender. Each may be delivered at any later time,
 * any number of times, or never.
 *
 * Rejections are not modeled. They only carry a term, and any node may learn any saved term at any time
 * (`LEARN`).
 */
export const KINDS = [
  'vote',
  'transferVote',
  'preVote',
  'beat',
  'order',
  'grant',
  'preGrant',
  'ack',
  'question',
  'answer',
  'emptyAnswer',
] as const;
export type Kind = (typeof KINDS)[number];

export const VOTE = 0;
export const TRANSFER_VOTE = 1;
export const PRE_VOTE = 2;
export const BEAT = 3;
export const TRANSFER = 4;
export const GRANT = 5;
export const PRE_GRANT = 6;
export const ACK = 7;
/**
 * `QUESTION` is a recovering node's query. `ANSWER` is the reply from an intact store, and `EMPTY_ANSWER` is
 * the reply from an empty one.
 */
export const QUESTION = 8;
export const ANSWER = 9;
export const EMPTY_ANSWER = 10;

/** The addressee of messages to all peers. */
export const ALL = 7;
/** The number of message codes: 16 kinds times 8 terms, 8 addressees and 8 ages. */
export const CODES = 8192;

/**
 * Encodes a message as an integer. Normally only heartbeats and their acknowledgements have an `age`: the
 * number of time units on the leader's clock since the heartbeat was sent. In a run where messages expire,
 * every message has an `age`, which is the time since that message was sent.
 */
export function message(kind: number, term: number, to: number = ALL, age = 0): number {
  return (kind << 9) | (term << 6) | (to << 3) | age;
}

export const kindOf = (code: number): number => code >> 9;
export const termOf = (code: number): number => (code >> 6) & 7;
export const toOf = (code: number): number => (code >> 3) & 7;
export const ageOf = (code: number): number => code & 7;

/** Returns the message with its addressee renamed according to the given permutation of the nodes. */
export function renamed(code: number, to: readonly number[]): number {
  const old = toOf(code);
  return old === ALL ? code : (code & ~(7 << 3)) | ((to[old] ?? 0) << 3);
}

export function textOfMessage(code: number, names: readonly string[]): string {
  const kind = kindOf(code);
  const age = kind === BEAT || kind === ACK ? `, sent ${ageOf(code)} ago` : '';
  const to = toOf(code) === ALL ? '' : ` to ${names[toOf(code)]}`;
  return `${KINDS[kind]}(term ${termOf(code)}${age})${to}`;
}
