import { type BeatReply, type PeerSnapshot, RaftError, type RaftRequest, type Revision } from 'raftbeat';
import { type Batch, NO_DATA, type Op, type StoredData } from '../../../src/core/registry/datum.ts';
import { Datums } from '../../../src/core/registry/datums.ts';
import { REGISTRY_LIMITS } from '../../../src/core/registry/limits.ts';
import { MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import type {
  BeatData,
  BeatDataReply,
  ForwardedWrite,
  ReadReply,
  WriteReply,
} from '../../../src/core/registry/messages.ts';
import type { Write } from '../../../src/core/registry/writes.ts';
import { A, B, C, CoreCluster, type CoreNode, L, peer } from './cluster.ts';
import type { CoreOptions, Result } from './core-with-disk.ts';

export const LIMITS = REGISTRY_LIMITS;
/** Registry limits that are low enough for a test to reach. */
export const SMALL = { ...LIMITS, maxHistorySize: 400, maxMessageSize: 300, maxTailSize: 2_000 };
export const ABC: readonly string[] = [A, B, C];

/** Parses a revision that is written as term/seq, such as `2/7`. */
export function rev(text: string): Revision {
  const [term, seq] = text.split('/').map(Number);
  return { term: term as number, seq: seq as number };
}

export function show({ term, seq }: Revision): string {
  return `${term}/${seq}`;
}

export function put(key: string, value: unknown, timestamp: number): Op {
  return { key, value: JSON.stringify(value), timestamp };
}

export function drop(key: string, timestamp: number): Op {
  return { key, value: null, timestamp };
}

export function batch(revision: string, ...ops: readonly Op[]): Batch {
  return { revision: rev(revision), ops };
}

/** Builds an empty batch for each revision in a list such as `2/3 2/4`. */
export function empties(text: string): readonly Batch[] {
  return text === '' ? [] : text.split(' ').map((revision) => batch(revision));
}

/** Returns registry data with an empty snapshot and the uncommitted batches in `tail`. */
export function holding(tail: string | readonly Batch[], maxHistorySize = 10_000): Datums {
  const base = { revision: rev('0/0'), stampFloor: 0, datums: new Map() };
  return new Datums({ base, tail: typeof tail === 'string' ? empties(tail) : tail }, maxHistorySize);
}

/** Returns the contents of a store at `term`, with an empty snapshot and the batches in `tail` as its log. */
export function disk(term: number, tail: string | readonly Batch[] = '', voteFor: string | null = null) {
  const data: StoredData = { ...NO_DATA, tail: typeof tail === 'string' ? empties(tail) : tail };
  return { term, voteFor, promisedMs: L, data };
}

/** Returns the revisions of a node's uncommitted batches, in order. */
export function tailOf(node: CoreNode): string {
  const datums = datumsOf(node);
  return datums
    .after(datums.base.seq, Number.POSITIVE_INFINITY)
    .map(({ revision }) => show(revision))
    .join(' ');
}

export function datumsOf({ ip, core }: CoreNode): Datums {
  if (core.datums === null) throw new Error(`${ip} keeps no data`);
  return core.datums;
}

/** Returns a node's committed data in the form `{ key: 'value@timestamp' }`. */
export function contents(node: CoreNode): Readonly<Record<string, string>> {
  return Object.fromEntries(
    [...datumsOf(node).all().values()]
      .filter(({ key }) => key !== MEMBERS_KEY)
      .map(({ key, value, timestamp }) => [key, `${JSON.parse(value)}@${timestamp}`]),
  );
}

/** Formats an outcome as `ok 3`, `CONFLICT` or `read 1@2`, or as `open` if the call is still pending. */
export function formatResult(result: Result | undefined): string {
  if (result === undefined) return 'open';
  if (result instanceof RaftError) return result.code;
  if ('timestamp' in result) return `ok ${(result as WriteReply).timestamp}`;
  const { datum } = result as ReadReply;
  return datum === null ? 'read null' : `read ${JSON.parse(datum.value)}@${datum.timestamp}`;
}

type RequestOf<Type extends RaftRequest['type']> = Extract<RaftRequest, { type: Type }>;

/**
 * Runs the single node `a:1` with a registry. Its peers are not running, so the test supplies every message
 * that it receives.
 */
export class RegistryFixture {
  readonly cluster: CoreCluster;
  readonly #members: readonly string[];
  #beats = 0;

  constructor({
    members = ABC,
    stored = disk(1),
    ...options
  }: CoreOptions & { members?: readonly string[]; stored?: ReturnType<typeof disk> } = {}) {
    this.#members = members;
    this.cluster = new CoreCluster(members, { registry: LIMITS, ...options }, stored);
    for (const ip of members) if (ip !== A) this.cluster.kill(ip);
    this.cluster.drops = () => true;
    this.cluster.run(L);
  }

  get node(): CoreNode {
    return this.cluster.node(A);
  }

  get datums(): Datums {
    return datumsOf(this.node);
  }

  get base(): string {
    return show(this.datums.base);
  }

  get last(): string {
    return show(this.datums.last);
  }

  get tail(): string {
    return tailOf(this.node);
  }

  get others(): readonly string[] {
    return this.#members.filter((ip) => ip !== A);
  }

  /** The revisions in the log on the node's disk. */
  get savedTail(): string {
    return (
      this.node.diskData
        ?.copy()
        .tail.map(({ revision }) => show(revision))
        .join(' ') ?? ''
    );
  }

  requests<Type extends RaftRequest['type']>(type: Type, to?: string): readonly RequestOf<Type>[] {
    return this.cluster.sent
      .filter((sent) => sent.request.type === type && (to === undefined || sent.to === to))
      .map(({ request }) => request as RequestOf<Type>);
  }

  clearSent(): void {
    this.cluster.sent.length = 0;
  }

  // ---- As a follower

  /** Delivers a heartbeat with replication data from the leader of `term`. */
  beat(
    term: number,
    prev: string,
    batches: string | readonly Batch[] = '',
    { committed = '0/0', catchUp, from = B }: { committed?: string; catchUp?: string; from?: string } = {},
  ): BeatDataReply {
    const data: BeatData = {
      prev: rev(prev),
      batches: typeof batches === 'string' ? empties(batches) : batches,
      committed: rev(committed),
      membersRevision: rev('0/0'),
      ...(catchUp === undefined ? {} : { catchUp: rev(catchUp) }),
    };
    const reply = this.input(() =>
      this.node.core.receivedBeat(this.#beatOf(from, term, data), this.cluster.now),
    );
    if (reply.data === undefined) throw new Error('the heartbeat reply has no data field');
    return reply.data;
  }

  #beatOf(from: string, term: number, data: BeatData) {
    const leader = peer(from, { state: 'LEADER', term, voteFor: from });
    return { peer: leader, datums: [], leaderTimeoutMs: L, sentAt: ++this.#beats, data };
  }

  /** Runs an input on the node's core, and then executes the outputs. */
  input<T>(act: () => T): T {
    try {
      return act();
    } finally {
      this.cluster.runOutputs(A);
    }
  }

  // ---- As a leader

  /**
   * Makes the node the leader, and returns its term. All peers vote for it and acknowledge a heartbeat
   * without data.
   */
  lead(): number {
    this.elect();
    for (const other of this.others) this.ack(other);
    return this.node.self.term;
  }

  /** Runs until the node campaigns, and then delivers a vote from every peer. */
  elect(): void {
    this.cluster.runUntil(() => this.requests('vote').some(({ preVote }) => preVote === true));
    const round = this.requests('vote').findLast(({ preVote }) => preVote === true)?.round ?? 0;
    const { term } = this.node.self;
    for (const other of this.others) this.#vote(other, { granted: true, round, ...peer(other, { term }) });
    const next = { term: term + 1, voteFor: A };
    for (const other of this.others) this.#vote(other, { granted: true, ...peer(other, next) });
  }

  #vote(from: string, reply: PeerSnapshot & { granted: boolean; round?: number }): void {
    this.input(() => this.node.core.receivedVoteReply(from, reply, this.cluster.now));
  }

  /**
   * Makes the peer `from` acknowledge a heartbeat that was sent just now. If `match` is given, the peer also
   * reports that it holds the log up to that revision.
   */
  ack(
    from: string,
    match?: string,
    fields: Partial<BeatDataReply & { requestTerm: number; sentAt: number }> = {},
  ): void {
    const { term } = this.node.self;
    const { requestTerm = term, sentAt = this.cluster.now, ...others } = fields;
    const at = rev(match ?? '0/0');
    const data = match === undefined ? {} : { data: { ok: true, match: at, base: at, last: at, ...others } };
    const reply: BeatReply = { ...peer(from, { term }), requestTerm, sentAt, ...data };
    this.input(() => this.node.core.receivedBeatReply(from, reply, this.cluster.now));
  }

  /** Advances time while all peers acknowledge heartbeats without data. */
  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 100) {
      this.cluster.run(Math.min(100, left));
      for (const other of this.others) this.ack(other);
    }
  }

  /** Returns the replication data that was last sent to the peer `to`. */
  sentTo(to: string): BeatData {
    const data = this.requests('beat', to).findLast((beat) => beat.data !== undefined)?.data;
    if (data === undefined) throw new Error(`no data was sent to ${to}`);
    return data;
  }

  /** Submits several writes in one input, and returns their ids. */
  write(...writes: readonly Omit<Write, 'id'>[]): readonly number[] {
    const numbered = writes.map((write, at) => ({ ...write, id: this.#ids + at + 1 }));
    this.#ids += writes.length;
    this.input(() => this.node.core.write(numbered, this.cluster.now));
    return numbered.map(({ id }) => id);
  }

  #ids = 1_000;

  /** Delivers a forwarded write. */
  forward(number: number, term: number, write: Omit<ForwardedWrite, 'number'>): number {
    return this.write({ ...write, forward: { process: 7, number, term } })[0] as number;
  }

  read(key: string): number {
    return this.cluster.read(A, key);
  }

  outcome(id: number | undefined): string {
    return formatResult(id === undefined ? undefined : this.node.answers.get(id));
  }
}

/** Formats a message's `prev` revision and its batches, such as `1/2: 2/3 2/4`. */
export function formatBatches({ prev, batches }: BeatData): string {
  return `${show(prev)}: ${batches.map(({ revision }) => show(revision)).join(' ')}`;
}

/** Formats a reply: `ok 2/4, base 1/1, last 2/4`. */
export function formatReply({ ok, match, base, last }: BeatDataReply): string {
  return `${ok ? `ok ${show(match)}` : 'no'}, base ${show(base)}, last ${show(last)}`;
}

export const seqs = (batches: readonly Batch[]): readonly number[] =>
  batches.map(({ revision }) => revision.seq);
