import { RaftError, type RaftErrorCode } from '../errors.ts';
import type { Beat, DatumKey, RaftRequest } from '../messages.ts';
import type { PeerSnapshot } from '../peer.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { Elections } from '../state.ts';
import { raiseTerm } from '../term.ts';
import { NACOS_ELECTIONS } from './elections.ts';
import {
  batchesOf,
  briefKey,
  fullKey,
  isKnownKey,
  isPersistentKey,
  isServiceMetaKey,
  keyToRemove,
  SWITCHES_KEY,
} from './keys.ts';
import type {
  NacosCommit,
  NacosDatum,
  NacosDatumsReply,
  NacosDelete,
  NacosGet,
  NacosValue,
} from './messages.ts';
import { MissingDatums } from './missing-datums.ts';
import { completeService } from './services.ts';
import { checkPublish, isTrue } from './values.ts';

/** Each publish adds this much to the term. */
const TERM_STEP = 100;
/** How long a publish waits for a quorum. */
const PUBLISH_TIMEOUT_MS = 5_000;
/**
 * Warn if data is still missing after this many heartbeats. Missing data normally arrives before the next
 * heartbeat.
 */
const WARN_AFTER_HEARTBEATS = 3;
/** The maximum number of failed fetches to split and retry per heartbeat. */
const MAX_SPLITS = 100;
/**
 * The error codes that mean that the peer did not respond at all. After such an error, a different request
 * would fail too.
 */
export const NO_RESPONSE: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>([
  'ABORTED',
  'NOT_RUNNING',
  'TIMEOUT',
  'UNREACHABLE',
]);

/** The part of the core that `NacosDatums` uses. */
export interface NacosHost {
  readonly peers: RaftPeerSet;
  /** Runs `act` as one input of the core, with a monotonic time. */
  input<T>(now: number, act: (at: number) => T): T;
  /** Resets the election timer, as a heartbeat does. */
  renewElectionDue(now: number): void;
  /** Queues a save of the term. */
  save(): void;
  /** Returns this node's state as it appears in messages. */
  snapshot(now: number): PeerSnapshot;
}

/**
 * The result of `publish`. On the leader, it is the id of the write, and a `nacosWritten` output later
 * reports the outcome. On any other node, it is the leader to forward the write to.
 */
export type NacosWrite = { readonly write: number } | { readonly forwardTo: string };

interface PendingWrite {
  readonly key: string;
  readonly due: number;
  readonly acks: Set<string>;
  /** The latest error from a voter. */
  cause?: RaftError;
}

/**
 * Nacos's data replication, used by `RaftCore` with `rules: 'nacos'` (specification, sections 1 and 5). A
 * write is applied before a quorum has it. Every heartbeat lists all keys, and followers fetch or delete
 * datums to match the list.
 */
export class NacosDatums {
  /**
   * If set, this node sends no keys in heartbeats and ignores the keys in the heartbeats that it receives.
   * Nacos's replicated switch of the same name does not change this property.
   */
  sendBeatOnly = false;
  /** @internal */
  readonly elections: Elections = NACOS_ELECTIONS;
  readonly #host: NacosHost;
  readonly #datums: Map<string, NacosDatum>;
  /**
   * The pending writes, by term. Each write raises this node's term, so the new term identifies the write.
   */
  readonly #writes = new Map<number, PendingWrite>();
  /**
   * Maps each key whose writes failed and were rolled back to the timestamp that the key had before those
   * writes. A rollback on the leader leaves the local timestamp higher than before, so `#isNewer` compares
   * against this earlier timestamp instead. Otherwise, a later leader's write would look older than the local
   * value, and this node would never fetch that write.
   */
  readonly #rolledBack = new Map<string, number>();
  readonly #missing = new MissingDatums();
  /**
   * The highest timestamp of a failed write. New keys get a higher timestamp, because a peer may still hold
   * the failed write.
   */
  #failedTimestamp = 0;
  /** The number of consecutive heartbeats that arrived while this node was still missing data. */
  #heartbeatsBehind = 0;
  #splits = 0;
  /** Why the last fetch failed. */
  #fetchError = 'the leader did not return it';

  /** @param stored the datums loaded from the store */
  constructor(host: NacosHost, stored: readonly NacosDatum[] = []) {
    this.#host = host;
    this.#datums = new Map(stored.map((datum) => [datum.key, datum]));
  }

  /** @internal Whether a leader has announced a version of `key` that this node has yet to fetch. */
  awaitsFetchOf(key: string): boolean {
    return this.#missing.keys().includes(key);
  }

  /** Returns the local datum for `key`, or null. */
  get(key: string): NacosDatum | null {
    return this.#datums.get(key) ?? null;
  }

  /** Returns all local keys. */
  keys(): readonly string[] {
    return [...this.#datums.keys()];
  }

  /** Answers a `nacosGet` request. */
  received({ keys }: NacosGet): NacosDatumsReply {
    return { datums: keys.map((key) => this.get(key)) };
  }

  /**
   * On the leader, applies the value, raises the term by 100 and sends the value to all peers. A
   * `nacosWritten` output reports success when a quorum has acknowledged the value, or reports failure after
   * 5 s. A failed value stays until `rollBack` is called.
   *
   * Wait for the `nacosWritten` output before the next publish. Otherwise a partitioned leader can reach a
   * higher term than its successor.
   *
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `UNKNOWN_PEER` (this node is not a member), `BUSY` (the
   *   term would overflow)
   */
  publish(key: string, value: NacosValue, now: number): NacosWrite {
    checkPublish(key, value);
    return this.#host.input(now, (at) => {
      const { self } = this.#host.peers;
      const leader = this.#leader();
      if (leader !== self.ip) return { forwardTo: leader };
      this.#host.peers.local();
      if (self.term > Number.MAX_SAFE_INTEGER - TERM_STEP) {
        throw new RaftError('BUSY', `cannot publish: term ${self.term} would overflow`, { term: self.term });
      }
      const datum = { key, value, timestamp: (this.get(key)?.timestamp ?? this.#failedTimestamp) + 1 };
      this.#commit(datum, self.term, at);
      this.#send({ type: 'nacosCommit', datum, source: this.#saveAndSnapshot(at) });
      const due = at + PUBLISH_TIMEOUT_MS;
      this.#writes.set(self.term, { key, due, acks: new Set([self.ip]) });
      this.#completeIfQuorum(self.term);
      return { write: self.term };
    });
  }

  /**
   * Undoes the publish of the datum `failed`, unless another value has since replaced that datum. Unlike a
   * publish, a rollback does not raise the term. A leader adds the namespace and clusters that a restored service
   * omits, so that Nacos servers keep listing its instances.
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
        if (isLeader) this.#send({ type: 'nacosDelete', key, source: this.#saveAndSnapshot(at) });
        return;
      }
      if (!this.#rolledBack.has(key)) this.#rolledBack.set(key, previous.timestamp);
      // Raise the timestamp, because a follower that holds the failed value only fetches a datum with a
      // higher timestamp.
      const datum = isLeader
        ? {
            key,
            value: completeService(key, previous.value, this, failed.value),
            timestamp: failed.timestamp + 1,
          }
        : previous;
      this.#put(datum, isPersistentKey(key));
      if (isLeader) this.#send({ type: 'nacosCommit', datum, source: this.#saveAndSnapshot(at) });
    });
  }

  /**
   * On the leader, removes `key` and notifies all peers without waiting for them.
   *
   * @returns null on the leader. Any other node returns the leader's id, so that the caller can forward the
   *   removal
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `UNKNOWN_PEER` (this node is not a member)
   */
  remove(key: string, now: number): string | null {
    return this.#host.input(now, (at) => {
      const { self } = this.#host.peers;
      const leader = this.#leader();
      if (leader !== self.ip) return leader;
      this.#host.peers.local();
      this.#delete(key, self.term, at);
      this.#send({ type: 'nacosDelete', key, source: this.#saveAndSnapshot(at) });
      return null;
    });
  }

  /**
   * Applies a value from the leader (`onPublish` in Nacos).
   *
   * @throws RaftError `BAD_REQUEST`, `NOT_LEADER` (the sender is not the leader), `OUT_OF_DATE`,
   *   `UNKNOWN_PEER`
   */
  receivedCommit({ datum, source }: NacosCommit, now: number): void {
    this.#host.input(now, (at) => {
      this.#host.peers.local();
      if (typeof datum.value !== 'object' || datum.value === null)
        throw new RaftError('BAD_REQUEST', 'received empty datum');
      if (this.#host.peers.contains(source.ip)) this.#noteIfMissing(datum);
      this.#checkSource(source);
      this.#rolledBack.delete(datum.key);
      this.#commit(datum, source.term, at);
    });
  }

  /**
   * Applies a removal from the leader (`onDelete` in Nacos).
   *
   * @throws RaftError `BAD_REQUEST`, `NOT_LEADER` (the sender is not the leader), `OUT_OF_DATE`,
   *   `UNKNOWN_PEER`
   */
  receivedDelete({ key, source }: NacosDelete, now: number): void {
    this.#host.input(now, (at) => {
      this.#checkSource(source);
      this.#delete(key, source.term, at);
    });
  }

  /**
   * Applies datums that were fetched from the leader of `leaderTerm`, if they are newer than the local
   * copies.
   */
  receivedDatums(leaderTerm: number, { datums }: NacosDatumsReply, now: number): void {
    this.#host.input(now, (at) => {
      const wasBehind = this.#missing.size > 0;
      for (const datum of datums) {
        if (!this.#applyFetched(datum)) continue;
        this.#host.renewElectionDue(at);
        if (!wasBehind) this.#followTerm(leaderTerm);
      }
      // Adopt the leader's term only after catching up. Otherwise this node could restart with that term but
      // incomplete data, and win an election.
      if (wasBehind && this.#missing.size === 0) this.#raiseTerm(leaderTerm);
    });
  }

  /** Applies datums that this node fetched from a peer before starting an election. */
  receivedSought(from: string, { keys }: NacosGet, { datums }: NacosDatumsReply, now: number): void {
    this.#host.input(now, () => {
      const { peers } = this.#host;
      for (const datum of datums) this.#applyFetched(datum);
      if (peers.isVoter(from))
        for (const key of keys) this.#missing.absentAt(from, key, peers.majorityCount());
    });
  }

  /** Counts an acknowledgement of the write that `source.term` identifies. */
  receivedAck(from: string, { source }: NacosCommit, now: number): void {
    this.#host.input(now, () => {
      this.#writes.get(source.term)?.acks.add(from);
      this.#completeIfQuorum(source.term);
    });
  }

  /** Handles the acknowledgement of a removal. As in Nacos, it resets the election timer. */
  receivedDeleteAck(now: number): void {
    this.#host.input(now, (at) => {
      if (this.#host.peers.contains(this.#host.peers.self.ip)) this.#host.renewElectionDue(at);
    });
  }

  // ---- Called by the core while it handles an input

  /** Returns the key list for a heartbeat, which is empty if `sendBeatOnly` is set. */
  beatKeys(): readonly DatumKey[] {
    if (this.sendBeatOnly) return [];
    return [...this.#datums.values()].map(({ key, timestamp }) => ({ key: briefKey(key), timestamp }));
  }

  /**
   * Fetches missing and outdated datums from the leader, and deletes keys that the heartbeat does not list
   * (step 6 of `receivedBeat` in the specification).
   */
  reconcile({ peer, datums }: Beat): void {
    if (this.sendBeatOnly) return;
    // While the replicated switch is on, a Nacos leader lists no keys, although it has data. A list with keys
    // still counts, because a node that missed the write that turned the switch off must fetch that write.
    if (datums.length === 0 && isTrue(this.get(SWITCHES_KEY)?.value['sendBeatOnly'])) return;
    const leader = this.#host.peers.freshLeader ?? peer;
    const wasBehind = this.#missing.size > 0;
    this.#missing.clear();
    const unlisted = new Set(this.#datums.keys());
    const wanted: string[] = [];
    for (const { key: brief, timestamp } of datums) {
      const key = fullKey(brief);
      if (key === null) continue;
      unlisted.delete(key);
      if (this.#noteIfMissing({ key, timestamp })) wanted.push(key);
    }
    const last = datums.at(-1);
    const batches = batchesOf(wanted, last === undefined || fullKey(last.key) !== null);
    for (const keys of batches) this.#fetch([peer.ip], { keys, leader });
    // As in Nacos, a key that cannot be URL-decoded is never deleted.
    for (const key of [...unlisted].map(keyToRemove)) if (key !== null) this.#drop(key);
    this.#splits = 0;
    this.#heartbeatsBehind = wasBehind && this.#missing.size > 0 ? this.#heartbeatsBehind + 1 : 0;
    if (this.#heartbeatsBehind === WARN_AFTER_HEARTBEATS) this.#warn(peer.ip);
  }

  /**
   * Records the keys listed in a heartbeat that was rejected for its low term. Despite the low term, the
   * sender may have replaced this node as the leader, and may have newer data.
   */
  refusedBeat({ datums }: Beat): void {
    for (const { key: brief, timestamp } of datums) {
      const key = fullKey(brief);
      if (key !== null) this.#noteIfMissing({ key, timestamp });
    }
  }

  /**
   * Requests missing datums from all peers. Returns true if any are missing, in which case this node must not
   * campaign.
   */
  seeksLacking(): boolean {
    const { others } = this.#host.peers;
    if (this.#missing.size === 0 || others.length === 0) return false;
    for (const keys of batchesOf(this.#missing.keys())) this.#fetch(others, { keys });
    return true;
  }

  /** Handles a request that `from` rejected or did not answer. */
  failed(from: string, request: RaftRequest, error: RaftError): void {
    if (request.type === 'nacosCommit') this.#onCommitFailed(from, request, error);
    if (request.type !== 'nacosGet') return;
    this.#fetchError = error.message;
    const { keys } = request;
    if (keys.length < 2 || NO_RESPONSE.has(error.code) || this.#splits >= MAX_SPLITS) return;
    // A smaller fetch may succeed: the reply may have been too large, or the URL too long for a proxy.
    this.#splits++;
    const half = Math.ceil(keys.length / 2);
    for (const part of [keys.slice(0, half), keys.slice(half)])
      this.#fetch([from], { ...request, keys: part });
  }

  /** When the next pending publish times out; infinity if there is none. */
  get due(): number {
    return Math.min(Infinity, ...[...this.#writes.values()].map(({ due }) => due));
  }

  /** Fails the publishes that have timed out. */
  expire(now: number): void {
    for (const [term, { due, key, cause }] of this.#writes) {
      if (now >= due) this.#complete(term, noQuorum(key, cause));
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
      throw new RaftError('BAD_REQUEST', `key is not valid URL encoding: ${key.slice(0, 100)}`);
    this.#drop(removed);
    if (isServiceMetaKey(key)) this.#followTerm(sourceTerm);
  }

  #put(datum: NacosDatum, isStored: boolean): void {
    this.#datums.set(datum.key, datum);
    this.#missing.received(datum);
    this.#host.peers.output({ type: 'nacosDatum', key: datum.key, datum, isStored });
  }

  #drop(key: string): void {
    const isStored = this.#datums.delete(key);
    this.#rolledBack.delete(key);
    this.#missing.forget(key);
    this.#host.peers.output({ type: 'nacosDatum', key, datum: null, isStored });
  }

  /** Stores a fetched datum if it is newer than the local copy. Returns whether the datum was stored. */
  #applyFetched(datum: NacosDatum | null): boolean {
    if (datum === null || !isKnownKey(datum.key) || !this.#isNewer(datum)) return false;
    this.#rolledBack.delete(datum.key);
    this.#put(datum, true);
    return true;
  }

  /**
   * Marks a leader's datum as missing if it is newer than the local copy. Returns whether the datum is
   * missing.
   */
  #noteIfMissing(datum: DatumKey): boolean {
    const isLacking = this.#isNewer(datum);
    if (isLacking) this.#missing.note(datum);
    return isLacking;
  }

  #isNewer({ key, timestamp }: DatumKey): boolean {
    return timestamp > (this.#rolledBack.get(key) ?? this.get(key)?.timestamp ?? -Infinity);
  }

  // ---- The term, which Nacos also uses as the version of the data (D11)

  /** Raises the term by `TERM_STEP`, as one publish does, but not beyond the leader's term. */
  #followTerm(leaderTerm: number): void {
    const { peers } = this.#host;
    const nextTerm = peers.self.term + TERM_STEP;
    if (nextTerm <= leaderTerm) this.#raiseTerm(nextTerm);
    else if (peers.noteLeaderTerm(leaderTerm)) this.#raiseTerm(leaderTerm);
  }

  /** Raises the term, and never lowers it (D4). In Nacos itself, a late reply can lower the term. */
  #raiseTerm(term: number): void {
    raiseTerm(this.#host.peers.self, term);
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

  /**
   * Returns this node's state for a message, and queues the save that must complete before the message is
   * sent (D4).
   */
  #saveAndSnapshot(now: number): PeerSnapshot {
    this.#host.save();
    return this.#host.snapshot(now);
  }

  #send(request: NacosSend): void {
    const { peers } = this.#host;
    if (peers.others.length > 0) peers.output({ type: 'send', to: peers.others, request });
  }

  #fetch(to: readonly string[], request: NacosGet): void {
    this.#host.peers.output({ type: 'send', to, request: { type: 'nacosGet', ...request } });
  }

  #warn(leader: string): void {
    const [first = ''] = this.#missing.keys();
    const message = `cannot fetch ${this.#missing.size} key(s) from the leader ${leader}, so this node cannot become the leader. First missing key: ${first}: ${this.#fetchError}`;
    this.#host.peers.output({ type: 'nacosLacks', message });
  }

  /**
   * Records why a commit failed, but lets the publish wait for its timeout, as in Nacos. Every publish raises
   * the leader's term. If publishes failed early, a client that retries rapidly could raise a deposed
   * leader's term above the new leader's term. The deposed leader would then delete the new leader's writes.
   */
  #onCommitFailed(from: string, { source }: NacosCommit, error: RaftError): void {
    const write = this.#writes.get(source.term);
    if (write !== undefined && this.#host.peers.isVoter(from)) write.cause = error;
  }

  #completeIfQuorum(term: number): void {
    const { peers } = this.#host;
    const voters = peers.voters.filter(({ ip }) => this.#writes.get(term)?.acks.has(ip));
    if (voters.length >= peers.majorityCount()) this.#complete(term, null);
  }

  #complete(term: number, error: RaftError | null): void {
    const key = this.#writes.get(term)?.key ?? '';
    if (error === null) this.#rolledBack.delete(key);
    else this.#failedTimestamp = Math.max(this.#failedTimestamp, this.get(key)?.timestamp ?? 0);
    this.#writes.delete(term);
    this.#host.peers.output({ type: 'nacosWritten', write: term, error });
  }
}

type NacosSend = ({ type: 'nacosCommit' } & NacosCommit) | ({ type: 'nacosDelete' } & NacosDelete);

/**
 * Creates the error for a publish that did not reach a quorum.
 * @param cause the latest error from a voter, if any
 */
function noQuorum(key: string, cause?: RaftError): RaftError {
  const message = `data publish failed, caused failed to notify majority, key=${key}`;
  return new RaftError('TIMEOUT', cause === undefined ? message : `${message}: ${cause.message}`, { cause });
}
