import type { DatumKey, NacosValue, PeerSnapshot } from 'raftbeat';
import {
  fullKey,
  isInstanceListKey,
  isPersistentKey,
  isServiceMetaKey,
} from '../../../src/core/nacos/keys.ts';
import type { DatumOperation, ProxyReply, Step } from './format.ts';
import { byKey, type Marked, marked, markOf, named } from './marks.ts';
import { ANY_TEXT, clean, type Sent } from './outcome.ts';
import type { Rule } from './rules.ts';
import type { World, WorldPeer } from './world.ts';

const TERM_STEP = 100;
const BATCH_KEYS = 50;

/** An exception that Nacos would throw. */
export class Thrown extends Error {}

/** What `OriginalDatums` needs from the election model. */
export interface OriginalHost {
  readonly world: World;
  readonly step: Step;
  rule(rule: Rule): boolean;
  /** Returns the local peer; throws if it is not a member. */
  local(): WorldPeer;
  majority(): number;
  resetLeaderDue(local: WorldPeer): void;
  send(to: string, what: Sent['what'], peer: PeerSnapshot | null, about: unknown): void;
}

/** One parsed datum from the response to a fetch request. */
interface Fetched {
  readonly key?: string;
  readonly timestamp?: number;
  readonly value?: NacosValue | null;
}

/** Models datum handling in Nacos 1.2.1 and 1.3.2, line by line. See `Original`. */
export class OriginalDatums {
  readonly stored: string[] = [];
  readonly notified: string[] = [];
  readonly #host: OriginalHost;

  constructor(host: OriginalHost) {
    this.#host = host;
  }

  apply(step: DatumOperation): boolean | null | readonly (Marked | null)[] {
    switch (step.op) {
      case 'onPublish': {
        const { key, timestamp, value } = step.in.datum;
        this.#onPublish(key, timestamp, markOf(key, value), step.in.source);
        return null;
      }
      case 'onDelete':
        this.#onDelete(step.in.key, step.in.source);
        return null;
      case 'signalPublish':
        return this.#signalPublish(step.in.key, markOf(step.in.key, step.in.value), step.in.proxyReply);
      case 'signalDelete':
        return this.#signalDelete(step.in.key, step.in.proxyReply);
      case 'serviceRemove':
        return this.#serviceRemove(step.in.key, step.in.proxyReply);
      case 'datumGet':
        return this.#get(step.in.keys);
      case 'setSendBeatOnly':
        this.#world.sendBeatOnly = step.in.value;
        return null;
    }
  }

  /** Returns the datum keys and timestamps that this peer sends in its heartbeats. */
  beatKeys(): readonly DatumKey[] {
    if (this.#world.sendBeatOnly) return [];
    return byKey([...this.#world.datums].map(([key, { timestamp }]) => named({ key, timestamp })));
  }

  /**
   * Fetches each key that the heartbeat lists and that is missing or stale locally. Deletes each local key
   * that the heartbeat does not list.
   */
  receivedBeat(remote: string, beat: readonly DatumKey[]): void {
    const { datums, sendBeatOnly } = this.#world;
    if (sendBeatOnly) return;
    const unnamed = new Set(datums.keys());
    let batch: string[] = [];
    for (const [at, { key: brief, timestamp }] of beat.entries()) {
      const key = fullKey(brief);
      if (key === null) continue;
      unnamed.delete(key);
      const isLast = at === beat.length - 1;
      const known = datums.get(key);
      const isKnown = known !== undefined && known.timestamp >= timestamp;
      if (isKnown && !isLast) continue;
      if (!isKnown) batch.push(key);
      if (batch.length === 0 || (batch.length < BATCH_KEYS && !isLast)) continue;
      this.#host.send(remote, 'datums', null, [...batch]);
      // Nacos clears the batch only after a send. If the send throws, the keys stay in the batch.
      const isKept = this.#host.step.transport?.[remote] === 'throw' && !this.#host.rule('throw');
      if (!isKept) batch = [];
    }
    for (const key of unnamed) this.#tryDelete(key);
  }

  /** Handles the response to a fetch triggered by a heartbeat from `remote`. */
  fetched(body: unknown, remote: WorldPeer, local: WorldPeer): void {
    if (!Array.isArray(body)) throw new Thrown(ANY_TEXT);
    for (const entry of body as (Fetched | null)[]) {
      if (entry?.key === undefined) continue;
      const { key, timestamp = 0, value = null } = entry;
      const known = this.#world.datums.get(key);
      if (known !== undefined && timestamp <= known.timestamp) continue;
      if (value === null || !(isServiceMetaKey(key) || isInstanceListKey(key))) continue;
      this.#put(key, timestamp, markOf(key, value), true);
      this.#host.resetLeaderDue(local);
      this.#followTerm(local, remote.term, false);
    }
  }

  // ---- RaftCore

  #signalPublish(key: string, value: string | null, proxyReply: ProxyReply | undefined): null {
    if (this.#isLeaderRemote()) return this.#forward('publish', { key, value }, proxyReply);
    const local = this.#host.local();
    const timestamp = (this.#world.datums.get(key)?.timestamp ?? 0) + 1;
    const before = clean(local);
    this.#onPublish(key, timestamp, value, local);
    const source = this.#sourceOf(local, before);
    const acks = this.#sendToOthers('commit', source, marked({ key, timestamp, value }));
    if (acks + 1 < this.#host.majority()) {
      throw new Thrown(`data publish failed, caused failed to notify majority, key=${key}`);
    }
    return null;
  }

  #signalDelete(key: string, proxyReply: ProxyReply | undefined): null {
    if (this.#isLeaderRemote()) return this.#forward('remove', key, proxyReply);
    const local = this.#host.local();
    const before = clean(local);
    this.#onDelete(key, local);
    this.#sendToOthers('delete', this.#sourceOf(local, before), marked({ key, timestamp: 0 }));
    return null;
  }

  /**
   * Models a removal through Nacos's service layer. On a follower, that layer deletes an instance list
   * locally instead of forwarding the removal to the leader.
   */
  #serviceRemove(key: string, proxyReply: ProxyReply | undefined): null {
    const { leader } = this.#world;
    if (!isInstanceListKey(key) || leader?.ip === this.#world.local)
      return this.#signalDelete(key, proxyReply);
    if (leader === null) throw new Thrown(ANY_TEXT);
    this.#onDelete(key, leader);
    return null;
  }

  #onPublish(key: string, timestamp: number, value: string | null, source: PeerSnapshot): void {
    const local = this.#host.local();
    if (value === null) throw new Thrown('received empty datum');
    this.#checkSource(source, local);
    this.#host.resetLeaderDue(local);
    this.#put(key, timestamp, value, isPersistentKey(key));
    if (this.#world.leader?.ip === this.#world.local) local.term += TERM_STEP;
    else this.#followTerm(local, source.term, true);
  }

  #onDelete(key: string, source: PeerSnapshot): void {
    const local = this.#host.local();
    this.#checkSource(source, local);
    this.#host.resetLeaderDue(local);
    this.#delete(key);
    if (isServiceMetaKey(key)) this.#followTerm(local, source.term, true);
  }

  #checkSource(source: PeerSnapshot, local: WorldPeer): void {
    if (this.#world.leader?.ip !== source.ip) {
      throw new Thrown(`peer(${source.ip}) tried to publish data but wasn't leader`);
    }
    if (source.term < local.term) {
      throw new Thrown(`out of date publish, pub-term:${source.term}, cur-term: ${local.term}`);
    }
  }

  /**
   * Moves the local term toward the leader's `term`: adds `TERM_STEP` if the local term is at least that far
   * behind, and otherwise copies `term`. The copy needs a known leader. If a fetch response arrives while
   * there is no leader, Nacos skips the copy without reporting an error.
   */
  #followTerm(local: WorldPeer, term: number, hasLeader: boolean): void {
    const { leader } = this.#world;
    if (local.term + TERM_STEP <= term) local.term += TERM_STEP;
    else if (leader !== null) this.#takeTerm(local, leader, term);
    else if (hasLeader) throw new Thrown(ANY_TEXT);
  }

  /** Sets the local term to the leader's term. With deviation D4, the local term never decreases. */
  #takeTerm(local: WorldPeer, leader: WorldPeer, term: number): void {
    const isKept = term < local.term && this.#host.rule('D4');
    if (leader !== local || !isKept) leader.term = term;
    if (!isKept) local.term = term;
  }

  #put(key: string, timestamp: number, value: string | null, isStored: boolean): void {
    this.#world.datums.set(key, { timestamp, value });
    if (isStored) this.stored.push(`write ${key} ${timestamp}`);
    this.notified.push(`CHANGE ${key}`);
  }

  #delete(given: string): void {
    let key: string;
    try {
      key = decodeURIComponent(given.replaceAll('+', ' '));
    } catch {
      throw new Thrown(ANY_TEXT);
    }
    if (this.#world.datums.delete(key)) this.stored.push(`delete ${key}`);
    this.notified.push(`DELETE ${key}`);
  }

  #tryDelete(key: string): void {
    try {
      this.#delete(key);
    } catch (thrown) {
      if (!(thrown instanceof Thrown)) throw thrown;
    }
  }

  #get(keys: string): readonly (Marked | null)[] {
    if (keys === '') throw new Thrown(`Param 'keys' is required.`);
    return keys.split(',').map((key) => {
      const datum = this.#world.datums.get(key);
      return datum === undefined ? null : marked({ key, ...datum });
    });
  }

  // ---- Requests

  /** Whether another peer is the leader. Nacos throws if there is no leader. */
  #isLeaderRemote(): boolean {
    const { leader, local } = this.#world;
    if (leader === null) throw new Thrown(ANY_TEXT);
    return leader.ip !== local;
  }

  #forward(what: 'publish' | 'remove', about: unknown, reply: ProxyReply | undefined): null {
    this.#host.send(this.#world.leader?.ip ?? '', what, null, about);
    if (reply === undefined || reply.error === true || reply.contentType === null) throw new Thrown(ANY_TEXT);
    if (reply.status !== 200) throw new Thrown(`leader failed, caused by: ${reply.body}`);
    return null;
  }

  /**
   * Returns the `source` field of a commit or delete request. Nacos 1.3.2 serializes the field before it
   * applies the change. Nacos 1.2.1 serializes the field afterwards.
   */
  #sourceOf(local: WorldPeer, before: PeerSnapshot): PeerSnapshot {
    const isBefore = this.#world.version === '1.3.2' && !this.#host.rule('version');
    return isBefore ? before : clean(local);
  }

  /**
   * Sends a change to the other peers in the recorded order, and returns how many accepted it. If a send
   * throws, Nacos skips the remaining peers.
   */
  #sendToOthers(what: 'commit' | 'delete', source: PeerSnapshot, about: Marked): number {
    const { world, step } = this.#host;
    let acks = 0;
    const order = (step.outgoing ?? []).map(({ target }) => target);
    const others = [...world.peers.keys()].filter((ip) => ip !== world.local);
    const at = (ip: string): number => (order.includes(ip) ? order.indexOf(ip) : order.length);
    for (const ip of others.toSorted((a, b) => at(a) - at(b))) {
      this.#host.send(ip, what, source, about);
      const answer = step.transport?.[ip];
      if (answer === '200') acks++;
      if (answer === 'throw' && !this.#host.rule('throw')) throw new Thrown(ANY_TEXT);
    }
    return acks;
  }

  get #world(): World {
    return this.#host.world;
  }
}
