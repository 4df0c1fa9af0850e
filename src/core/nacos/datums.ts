import { RaftError, type RaftErrorCode } from '../errors.js';
import type { Beat, DatumKey, RaftRequest } from '../messages.js';
import type { PeerSnapshot } from '../peer.js';
import type { RaftPeerSet } from '../peer-set.js';
import type { Elections } from '../state.js';
import { NACOS_ELECTIONS } from './elections.js';
import {
  batchesOf,
  briefKey,
  fullKey,
  isKnownKey,
  isPersistentKey,
  isServiceMetaKey,
  keyToRemove,
} from './keys.js';
import { NacosLacking } from './lacking.js';
import type {
  NacosCommit,
  NacosDatum,
  NacosDatumsReply,
  NacosDelete,
  NacosGet,
  NacosValue,
} from './messages.js';
import { checkPublish } from './values.js';

/** By how much each publication raises the term. */
const TERM_STEP = 100;
/** How many ms a publication waits for a majority. */
const PUBLISH_TIMEOUT_MS = 5_000;
/** After how many beats in a row with missing data to warn the operator. Most data arrives before the next beat. */
const PATIENT_BEATS = 3;
/** How many failed requests to split in half and repeat between two beats. */
const MAX_HALVED = 100;
/** Errors of a peer that did not answer at all: another request would fail as well. */
export const NO_RESPONSE: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>([
  'ABORTED',
  'NOT_RUNNING',
  'TIMEOUT',
  'UNREACHABLE',
]);

/** The part of the core that `NacosDatums` uses. */
export interface NacosHost {
  readonly peers: RaftPeerSet;
  /** Runs `act` as one input, at a time that does not go backwards. */
  input<T>(now: number, act: (at: number) => T): T;
  /** Postpones the next election, as a beat does. */
  renewElectionDue(now: number): void;
  /** Queues a save of the term. */
  save(): void;
  /** The local peer as it travels. */
  snapshot(now: number): PeerSnapshot;
}

/** Who handles a publication: this peer, which reports the outcome of `write` in an output, or the leader at another ip. */
export type NacosWrite = { readonly write: number } | { readonly forwardTo: string };

interface OpenWrite {
  readonly key: string;
  readonly due: number;
  readonly acks: Set<string>;
  /** The latest error from a voter. */
  cause?: RaftError;
}

/**
 * The data as Nacos keeps it (sections 1 and 5). A write takes effect before a majority has it, each beat names all keys, and
 * followers fetch or delete data to match that list. `RaftCore` calls it under `rules: 'nacos'`.
 */
export class NacosDatums {
  /** The original's switch: beats name no keys, and the keys that they name are not looked at. */
  sendBeatOnly = false;
  /** @internal */
  readonly elections: Elections = NACOS_ELECTIONS;
  readonly #host: NacosHost;
  readonly #datums: Map<string, NacosDatum>;
  /** By the term after the addition, which no two writes share. */
  readonly #writes = new Map<number, OpenWrite>();
  /**
   * For each rolled-back key, its timestamp before the failed writes. Those inflate the local timestamp, which would otherwise
   * make a successor's write look older, so that this node would never fetch it.
   */
  readonly #rolledBack = new Map<string, number>();
  readonly #lacking = new NacosLacking();
  /** The highest timestamp of a write that failed. A member may hold that write still, and new keys count on from here. */
  #failedStamp = 0;
  /** For how many beats in a row the same data has been missing. */
  #patience = 0;
  #halved = 0;
  /** The last error of a request for data. */
  #failure = 'it does not answer what it names';

  /** @param stored what the store held */
  constructor(host: NacosHost, stored: readonly NacosDatum[] = []) {
    this.#host = host;
    this.#datums = new Map(stored.map((datum) => [datum.key, datum]));
  }

  /** The datum of `key`, or null. */
  get(key: string): NacosDatum | null {
    return this.#datums.get(key) ?? null;
  }

  /** All keys. */
  keys(): readonly string[] {
    return [...this.#datums.keys()];
  }

  /** The answer to `nacosGet`. */
  received({ keys }: NacosGet): NacosDatumsReply {
    return { datums: keys.map((key) => this.get(key)) };
  }

  /**
   * Publishes `value` under `key` if this peer leads: it applies the value, raises its term and sends the value to all others.
   * A `nacosWritten` output follows when a majority has confirmed it, or 5 s later. In that case the value stays all the same.
   *
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `UNKNOWN_PEER` (this peer is not a member), `BUSY` (no higher term is left)
   */
  publish(key: string, value: NacosValue, now: number): NacosWrite {
    checkPublish(key, value);
    return this.#host.input(now, (at) => {
      const { self } = this.#host.peers;
      const leader = this.#leader();
      if (leader !== self.ip) return { forwardTo: leader };
      this.#host.peers.local();
      if (self.term > Number.MAX_SAFE_INTEGER - TERM_STEP) {
        throw new RaftError('BUSY', `no term is left after ${self.term}`, { term: self.term });
      }
      const datum = { key, value, timestamp: (this.get(key)?.timestamp ?? this.#failedStamp) + 1 };
      this.#commit(datum, self.term, at);
      this.#send({ type: 'nacosCommit', datum, source: this.#saved(at) });
      const due = at + PUBLISH_TIMEOUT_MS;
      this.#writes.set(self.term, { key, due, acks: new Set([self.ip]) });
      this.#settle(self.term);
      return { write: self.term };
    });
  }

  /**
   * Undoes the publish of `failed`, unless another value has replaced it. Unlike a publish, this does not raise the term.
   *
   * @param previous the datum before the publish, or null if the key was new
   */
  rollBack(failed: NacosDatum, previous: NacosDatum | null, now: number): void {
    const { key } = failed;
    this.#host.input(now, (at) => {
      if (this.get(key) !== failed) return;
      const { peers } = this.#host;
      const isLeader = peers.isLeader(peers.self.ip);
      if (previous === null) {
        this.#drop(key);
        if (isLeader) this.#send({ type: 'nacosDelete', key, source: this.#saved(at) });
        return;
      }
      if (!this.#rolledBack.has(key)) this.#rolledBack.set(key, previous.timestamp);
      // A follower that holds the failed value only fetches a datum with a higher timestamp.
      const datum = isLeader ? { ...previous, timestamp: failed.timestamp + 1 } : previous;
      this.#put(datum, isPersistentKey(key));
      if (isLeader) this.#send({ type: 'nacosCommit', datum, source: this.#saved(at) });
    });
  }

  /**
   * Removes `key` if this peer leads, and informs all others without waiting for them.
   *
   * @returns null when it is done, or the ip of the leader that must do it
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `UNKNOWN_PEER` (this peer is not a member)
   */
  remove(key: string, now: number): string | null {
    return this.#host.input(now, (at) => {
      const { self } = this.#host.peers;
      const leader = this.#leader();
      if (leader !== self.ip) return leader;
      this.#host.peers.local();
      this.#delete(key, self.term, at);
      this.#send({ type: 'nacosDelete', key, source: this.#saved(at) });
      return null;
    });
  }

  /**
   * Takes a value that the leader published (`onPublish` in Nacos).
   *
   * @throws RaftError `BAD_REQUEST`, `NOT_LEADER` (the source does not lead), `OUT_OF_DATE`, `UNKNOWN_PEER`
   */
  receivedCommit({ datum, source }: NacosCommit, now: number): void {
    this.#host.input(now, (at) => {
      this.#host.peers.local();
      if (typeof datum.value !== 'object' || datum.value === null)
        throw new RaftError('BAD_REQUEST', 'received empty datum');
      if (this.#host.peers.contains(source.ip)) this.#heardOf(datum);
      this.#checkSource(source);
      this.#rolledBack.delete(datum.key);
      this.#commit(datum, source.term, at);
    });
  }

  /**
   * Removes a key that the leader removed (`onDelete` in Nacos).
   *
   * @throws RaftError `BAD_REQUEST`, `NOT_LEADER` (the source does not lead), `OUT_OF_DATE`, `UNKNOWN_PEER`
   */
  receivedDelete({ key, source }: NacosDelete, now: number): void {
    this.#host.input(now, (at) => {
      this.#checkSource(source);
      this.#delete(key, source.term, at);
    });
  }

  /** Takes data that this peer asked the leader of `leaderTerm` for. Ignores data that is not newer than its own. */
  receivedDatums(leaderTerm: number, { datums }: NacosDatumsReply, now: number): void {
    this.#host.input(now, (at) => {
      const wasBehind = this.#lacking.size > 0;
      for (const datum of datums) {
        if (!this.#take(datum)) continue;
        this.#host.renewElectionDue(at);
        if (!wasBehind) this.#followTerm(leaderTerm);
      }
      // Adopt the term only now. With the leader's term and only a part of its data, this peer could win an election after a
      // restart.
      if (wasBehind && this.#lacking.size === 0) this.#raiseTerm(leaderTerm);
    });
  }

  /** Takes data that this peer asked all others for before it stands for election. */
  receivedSought(from: string, { keys }: NacosGet, { datums }: NacosDatumsReply, now: number): void {
    this.#host.input(now, () => {
      const { peers } = this.#host;
      for (const datum of datums) this.#take(datum);
      if (peers.isVoter(from))
        for (const key of keys) this.#lacking.absentAt(from, key, peers.majorityCount());
    });
  }

  /** The member `from` has what this peer published in the `term` of the source. */
  receivedAck(from: string, { source }: NacosCommit, now: number): void {
    this.#host.input(now, () => {
      this.#writes.get(source.term)?.acks.add(from);
      this.#settle(source.term);
    });
  }

  /** A member removed what this peer removed: as in the original, that puts the next election off. */
  receivedDeleteAck(now: number): void {
    this.#host.input(now, (at) => {
      if (this.#host.peers.contains(this.#host.peers.self.ip)) this.#host.renewElectionDue(at);
    });
  }

  // ---- For the core, within its inputs

  /** The keys that a beat names: all, unless `sendBeatOnly` is set. */
  beatKeys(): readonly DatumKey[] {
    if (this.sendBeatOnly) return [];
    return [...this.#datums.values()].map(({ key, timestamp }) => ({ key: briefKey(key), timestamp }));
  }

  /** Asks the leader for what is missing or newer there, and deletes what its beat does not name (step 6). */
  reconcile({ peer, datums }: Beat): void {
    if (this.sendBeatOnly) return;
    const leader = this.#host.peers.freshLeader ?? peer;
    const wasBehind = this.#lacking.size > 0;
    this.#lacking.clear();
    const unnamed = new Set(this.#datums.keys());
    const wanted: string[] = [];
    for (const { key: brief, timestamp } of datums) {
      const key = fullKey(brief);
      if (key === null) continue;
      unnamed.delete(key);
      if (this.#heardOf({ key, timestamp })) wanted.push(key);
    }
    const last = datums.at(-1);
    const batches = batchesOf(wanted, last === undefined || fullKey(last.key) !== null);
    for (const keys of batches) this.#ask([peer.ip], { keys, leader });
    // As in the original, a key that cannot be decoded stays.
    for (const key of [...unnamed].map(keyToRemove)) if (key !== null) this.#drop(key);
    this.#halved = 0;
    this.#patience = wasBehind && this.#lacking.size > 0 ? this.#patience + 1 : 0;
    if (this.#patience === PATIENT_BEATS) this.#warn(peer.ip);
  }

  /** Notes the data of a leader whose beat is refused. It was elected while this peer was away, and its data is newer. */
  refusedBeat({ datums }: Beat): void {
    for (const { key: brief, timestamp } of datums) {
      const key = fullKey(brief);
      if (key !== null) this.#heardOf({ key, timestamp });
    }
  }

  /** Asks all others for missing data. Returns whether any is missing: then this peer must not stand for election. */
  seeksLacking(): boolean {
    const { others } = this.#host.peers;
    if (this.#lacking.size === 0 || others.length === 0) return false;
    for (const keys of batchesOf(this.#lacking.keys())) this.#ask(others, { keys });
    return true;
  }

  /** The member `from` refused `request`, or did not answer. */
  failed(from: string, request: RaftRequest, error: RaftError): void {
    if (request.type === 'nacosCommit') this.#refused(from, request, error);
    if (request.type !== 'nacosGet') return;
    this.#failure = error.message;
    const { keys } = request;
    if (keys.length < 2 || NO_RESPONSE.has(error.code) || this.#halved >= MAX_HALVED) return;
    // One of these keys may be the cause: its answer is too large, or the URL too long for a proxy.
    this.#halved++;
    const half = Math.ceil(keys.length / 2);
    for (const part of [keys.slice(0, half), keys.slice(half)]) this.#ask([from], { ...request, keys: part });
  }

  /** When the next publication times out; infinity if none waits. */
  get due(): number {
    return Math.min(Infinity, ...[...this.#writes.values()].map(({ due }) => due));
  }

  /** Ends what waited too long. */
  expire(now: number): void {
    for (const [term, { due, key, cause }] of this.#writes) {
      if (now >= due) this.#end(term, noMajority(key, cause));
    }
  }

  // ---- Changes

  #commit(datum: NacosDatum, sourceTerm: number, now: number): void {
    const { peers } = this.#host;
    this.#host.renewElectionDue(now);
    this.#put(datum, isPersistentKey(datum.key));
    if (peers.isLeader(peers.self.ip)) this.#raiseTerm(peers.self.term + TERM_STEP);
    else this.#followTerm(sourceTerm);
  }

  #delete(key: string, sourceTerm: number, now: number): void {
    this.#host.renewElectionDue(now);
    const removed = keyToRemove(key);
    if (removed === null)
      throw new RaftError('BAD_REQUEST', `key: not encoded as a part of a URL: ${key.slice(0, 100)}`);
    this.#drop(removed);
    if (isServiceMetaKey(key)) this.#followTerm(sourceTerm);
  }

  #put(datum: NacosDatum, isStored: boolean): void {
    this.#datums.set(datum.key, datum);
    this.#lacking.came(datum);
    this.#host.peers.output({ type: 'nacosDatum', key: datum.key, datum, isStored });
  }

  #drop(key: string): void {
    const isStored = this.#datums.delete(key);
    this.#rolledBack.delete(key);
    this.#lacking.forget(key);
    this.#host.peers.output({ type: 'nacosDatum', key, datum: null, isStored });
  }

  /** Takes what was asked for; whether it was new. */
  #take(datum: NacosDatum | null): boolean {
    if (datum === null || !isKnownKey(datum.key) || !this.#isNewer(datum)) return false;
    this.#rolledBack.delete(datum.key);
    this.#put(datum, true);
    return true;
  }

  /** A leader holds this. Whether it is newer there, and so lacking here. */
  #heardOf(datum: DatumKey): boolean {
    const isLacking = this.#isNewer(datum);
    if (isLacking) this.#lacking.note(datum);
    return isLacking;
  }

  #isNewer({ key, timestamp }: DatumKey): boolean {
    return timestamp > (this.#rolledBack.get(key) ?? this.get(key)?.timestamp ?? -Infinity);
  }

  // ---- The term, which stands for the freshness of data here (D11)

  /** A peer takes the leader's term if that is less than one publish ahead, else it goes one step after it. */
  #followTerm(leaderTerm: number): void {
    const { peers } = this.#host;
    const nextTerm = peers.self.term + TERM_STEP;
    if (nextTerm <= leaderTerm) this.#raiseTerm(nextTerm);
    else if (peers.noteLeaderTerm(leaderTerm)) this.#raiseTerm(leaderTerm);
  }

  /** A saved term never decreases (D4). In Nacos it does when an answer is late. */
  #raiseTerm(term: number): void {
    const { self } = this.#host.peers;
    self.term = Math.max(self.term, term);
  }

  // ---- Helpers

  #leader(): string {
    const { leader } = this.#host.peers;
    if (leader === null) throw new RaftError('NO_LEADER', 'no leader is known');
    return leader.ip;
  }

  #checkSource(source: PeerSnapshot): void {
    const { peers } = this.#host;
    const { term } = peers.local();
    if (!peers.isLeader(source.ip)) {
      const message = `peer(${source.ip}) tried to publish data but wasn't leader`;
      throw new RaftError('NOT_LEADER', message, { term });
    }
    if (source.term < term) {
      const message = `out of date publish, pub-term:${source.term}, cur-term: ${term}`;
      throw new RaftError('OUT_OF_DATE', message, { term });
    }
  }

  /** This peer's own state. Queues a save of its term, which must be on disk before this state is sent (D4). */
  #saved(now: number): PeerSnapshot {
    this.#host.save();
    return this.#host.snapshot(now);
  }

  #send(request: NacosSend): void {
    const { peers } = this.#host;
    if (peers.others.length > 0) peers.output({ type: 'send', to: peers.others, request });
  }

  #ask(to: readonly string[], question: NacosGet): void {
    this.#host.peers.output({ type: 'send', to, request: { type: 'nacosGet', ...question } });
  }

  #warn(leader: string): void {
    const [first = ''] = this.#lacking.keys();
    const message = `lacks ${this.#lacking.size} datums that ${leader} leads with, and cannot lead without them; one is ${first}: ${this.#failure}`;
    this.#host.peers.output({ type: 'nacosLacks', message });
  }

  /**
   * Records why a commit failed. The publish still waits for its timeout, as in Nacos. If it failed early, a retrying client
   * could raise a deposed leader's term above its successor's, and that leader would then delete the successor's writes.
   */
  #refused(from: string, { source }: NacosCommit, error: RaftError): void {
    const write = this.#writes.get(source.term);
    if (write !== undefined && this.#host.peers.isVoter(from)) write.cause = error;
  }

  #settle(term: number): void {
    const { peers } = this.#host;
    const voters = peers.voters.filter(({ ip }) => this.#writes.get(term)?.acks.has(ip));
    if (voters.length >= peers.majorityCount()) this.#end(term, null);
  }

  #end(term: number, error: RaftError | null): void {
    const key = this.#writes.get(term)?.key ?? '';
    if (error === null) this.#rolledBack.delete(key);
    else this.#failedStamp = Math.max(this.#failedStamp, this.get(key)?.timestamp ?? 0);
    this.#writes.delete(term);
    this.#host.peers.output({ type: 'nacosWritten', write: term, error });
  }
}

type NacosSend = ({ type: 'nacosCommit' } & NacosCommit) | ({ type: 'nacosDelete' } & NacosDelete);

/** @param cause why the last of those that are needed did not take it; left out when they did not answer in time */
function noMajority(key: string, cause?: RaftError): RaftError {
  const message = `data publish failed, caused failed to notify majority, key=${key}`;
  return new RaftError('TIMEOUT', cause === undefined ? message : `${message}: ${cause.message}`, { cause });
}
