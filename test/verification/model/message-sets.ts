import type { Bounds } from './bounds.ts';
import {
  ACK,
  ALL,
  ANSWER,
  ageOf,
  BEAT,
  EMPTY_ANSWER,
  GRANT,
  kindOf,
  message,
  PRE_GRANT,
  PRE_VOTE,
  QUESTION,
  renamed,
  TRANSFER_VOTE,
  termOf,
  toOf,
  VOTE,
} from './message.ts';

/**
 * These flags mark the end of a node's pre-vote round, leadership or candidacy. The messages of a phase that
 * has ended are obsolete.
 */
export const END_ROUND = 1;
export const END_LEADERSHIP = 2;
export const END_CANDIDACY = 4;
export const END_REJOIN = 8;

/** Interns the sets of messages that a node has sent. */
export class MessageSets {
  readonly all: (readonly number[])[] = [];
  readonly signatures: number[] = [];
  /**
   * For each set id, a bit mask of the terms of the set's heartbeats.
   */
  readonly beatTerms: number[] = [];
  /** For each set id, the highest term in the set. */
  readonly maxTerm: number[] = [];
  /** For each set id, whether the set contains two votes in one term. */
  readonly votesTwice: boolean[] = [];
  readonly #ids = new Map<string, number>();
  readonly #signatureIds = new Map<string, number>();
  readonly #added: number[][] = [];
  readonly #ended = new Map<number, number>();
  readonly #overtaken = new Map<number, number>();
  readonly #aged = new Map<number, number>();
  readonly #renamed: number[][] = [];
  readonly #renamings: readonly (readonly number[])[];
  readonly #oldAge: number;
  readonly #keepDead: boolean;
  readonly #messagesExpire: boolean;

  /**
   * @param oldAge The age at which a heartbeat can no longer extend a lease. In runs with wipes, all messages
   *   expire at this age.
   */
  constructor(
    renamings: readonly (readonly number[])[],
    oldAge: number,
    { keepDead, wipes }: Pick<Bounds, 'keepDead' | 'wipes'>,
  ) {
    this.#renamings = renamings;
    this.#oldAge = oldAge;
    this.#keepDead = keepDead;
    this.#messagesExpire = wipes > 0;
  }

  id(codes: readonly number[]): number {
    const sorted = [...new Set(this.#messagesExpire ? codes.filter(isYoungest) : codes)].sort(
      (a, b) => a - b,
    );
    const key = sorted.join();
    const known = this.#ids.get(key);
    if (known !== undefined) return known;
    const id = this.all.length;
    this.#ids.set(key, id);
    this.all.push(sorted);
    this.signatures.push(this.#signature(sorted));
    this.beatTerms.push(
      sorted.filter((code) => kindOf(code) === BEAT).reduce((bits, code) => bits | (1 << termOf(code)), 0),
    );
    this.maxTerm.push(Math.max(0, ...sorted.filter((code) => kindOf(code) !== PRE_VOTE).map(termOf)));
    this.votesTwice.push(votesTwice(sorted));
    this.#added.push([]);
    this.#renamed.push([]);
    return id;
  }

  /**
   * Adds the messages in `emits` to the set whose id is `id`, and returns the id of the resulting set.
   * `emitsId` is the interned id of `emits`.
   */
  with(id: number, emits: readonly number[], emitsId: number): number {
    const row = this.#added[id] as number[];
    const known = row[emitsId] ?? -1;
    if (known >= 0) return known;
    const sum = this.id([...(this.all[id] as readonly number[]), ...emits]);
    while (row.length < emitsId) row.push(-1);
    row[emitsId] = sum;
    return sum;
  }

  /**
   * Removes the messages from `owner` that became obsolete when `peer` ended a phase, and returns the id of
   * the resulting set. `what` is a bit mask of the ended phases, such as `END_ROUND`.
   */
  ended(id: number, owner: number, peer: number, what: number): number {
    const key = ((id * 8 + owner) * 8 + peer) * 16 + what;
    const known = this.#ended.get(key);
    if (known !== undefined) return known;
    const codes = this.all[id] as readonly number[];
    const kept = codes.flatMap((code) => {
      const kind = kindOf(code);
      const isOwn = owner === peer && toOf(code) === ALL;
      const isTo = toOf(code) === peer;
      if ((what & END_ROUND) !== 0 && ((isOwn && kind === PRE_VOTE) || (isTo && kind === PRE_GRANT)))
        return [];
      if ((what & END_REJOIN) !== 0 && ((isOwn && kind === QUESTION) || (isTo && isAnswer(kind)))) return [];
      if ((what & END_CANDIDACY) !== 0 && isTo && kind === GRANT) return [];
      if ((what & END_LEADERSHIP) === 0) return [code];
      if (isTo && kind === ACK) return [];
      return isOwn && kind === BEAT && !this.#messagesExpire
        ? [message(BEAT, termOf(code), ALL, this.#oldAge)]
        : [code];
    });
    const rest = this.id(kept);
    this.#ended.set(key, rest);
    return rest;
  }

  /**
   * Removes old acknowledgements to `leader` from a set, and returns the id of the resulting set. An
   * acknowledgement is old if its age is at least `age`.
   */
  withoutAcks(id: number, leader: number, age: number): number {
    const key = (id * 8 + leader) * 8 + age;
    const known = this.#overtaken.get(key);
    if (known !== undefined) return known;
    const codes = this.all[id] as readonly number[];
    const rest = this.id(
      codes.filter((code) => kindOf(code) !== ACK || toOf(code) !== leader || ageOf(code) < age),
    );
    this.#overtaken.set(key, rest);
    return rest;
  }

  /**
   * Increases the age of the messages in a set, and returns the id of the resulting set. `owner` is the
   * sender of the messages. `peers` is a bit mask of the nodes whose clocks have advanced by one time unit.
   */
  aged(id: number, owner: number, peers: number): number {
    const key = (id * 8 + owner) * 256 + peers;
    const known = this.#aged.get(key);
    if (known !== undefined) return known;
    const codes = this.all[id] as readonly number[];
    const later = codes.flatMap((code) => {
      const kind = kindOf(code);
      if (this.#messagesExpire) return this.#agedWithExpiry(code, kind);
      if (kind !== BEAT && kind !== ACK) return [code];
      const leader = kind === BEAT ? owner : toOf(code);
      if ((peers & (1 << leader)) === 0 || ageOf(code) === this.#oldAge) return [code];
      const age = ageOf(code) + 1;
      if (kind === ACK && age === this.#oldAge && !this.#keepDead) return [];
      return [message(kind, termOf(code), toOf(code), age)];
    });
    const rest = this.id(later);
    this.#aged.set(key, rest);
    return rest;
  }

  /**
   * Whether a message has expired, and is kept only so that the invariant checks can see past wins and votes.
   */
  hasExpired(code: number): boolean {
    return this.#messagesExpire && ageOf(code) === this.#oldAge;
  }

  #agedWithExpiry(code: number, kind: number): readonly number[] {
    const age = ageOf(code) + 1;
    if (age > this.#oldAge) return [code];
    return age < this.#oldAge || RECORDS.includes(kind) ? [code + 1] : [];
  }

  renamed(id: number, renaming: number): number {
    const row = this.#renamed[id] as number[];
    const known = row[renaming] ?? -1;
    if (known >= 0) return known;
    const to = this.#renamings[renaming] as readonly number[];
    const other = this.id((this.all[id] as readonly number[]).map((code) => renamed(code, to)));
    while (row.length < renaming) row.push(-1);
    row[renaming] = other;
    return other;
  }

  #signature(codes: readonly number[]): number {
    const key = codes
      .map((code) => (toOf(code) === ALL ? code : code & ~(7 << 3)))
      .sort((a, b) => a - b)
      .join();
    const known = this.#signatureIds.get(key);
    if (known !== undefined) return known;
    this.#signatureIds.set(key, this.#signatureIds.size);
    return this.#signatureIds.size - 1;
  }
}

const VOTES: readonly number[] = [VOTE, TRANSFER_VOTE, GRANT];
/** These kinds of message are kept after they expire, as evidence of wins and votes. */
const RECORDS: readonly number[] = [...VOTES, BEAT];

const isAnswer = (kind: number): boolean => kind === ANSWER || kind === EMPTY_ANSWER;

/**
 * Whether to keep this copy of a message. Only the newest copy is kept, because it subsumes the older copies.
 * Heartbeats and their replies are the exception: all of their copies are kept.
 */
function isYoungest(code: number, _at: number, codes: readonly number[]): boolean {
  if (kindOf(code) === BEAT || kindOf(code) === ACK) return true;
  return !codes.some((other) => other >> 3 === code >> 3 && other < code);
}

/**
 * Whether the messages show that their sender voted twice in one term (invariant S4). A vote request counts
 * as a vote for the sender itself.
 */
function votesTwice(codes: readonly number[]): boolean {
  const votes = new Map<number, number>();
  for (const code of codes) {
    if (!VOTES.includes(kindOf(code))) continue;
    const known = votes.get(termOf(code));
    if (known !== undefined && known !== toOf(code)) return true;
    votes.set(termOf(code), toOf(code));
  }
  return false;
}
