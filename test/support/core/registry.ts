import { type BeatReply, type PeerSnapshot, RaftError, type RaftRequest, type Revision } from 'raftbeat';
import { type Batch, NO_DATA, type Op, type StoredData } from '../../../src/core/registry/datum.js';
import { Datums } from '../../../src/core/registry/datums.js';
import { REGISTRY_LIMITS } from '../../../src/core/registry/limits.js';
import { MEMBERS_KEY } from '../../../src/core/registry/members.js';
import type {
  BeatData,
  BeatDataReply,
  ForwardedWrite,
  ReadReply,
  WriteReply,
} from '../../../src/core/registry/messages.js';
import type { Write } from '../../../src/core/registry/writes.js';
import { A, B, C, CoreCluster, type CoreNode, L, peer } from './cluster.js';
import type { CoreOptions, Result } from './core-with-disk.js';

export const LIMITS = REGISTRY_LIMITS;
/** Limits of a small registry. */
export const SMALL = { ...LIMITS, maxHistorySize: 400, maxMessageSize: 300, maxTailSize: 2_000 };
export const ABC: readonly string[] = [A, B, C];

/** `2/7` */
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

/** Empty batches: `2/3 2/4`. */
export function empties(text: string): readonly Batch[] {
  return text === '' ? [] : text.split(' ').map((revision) => batch(revision));
}

/** Returns the data of a peer whose store contained the batches `tail`. */
export function holding(tail: string | readonly Batch[], maxHistorySize = 10_000): Datums {
  const base = { revision: rev('0/0'), stampFloor: 0, datums: new Map() };
  return new Datums({ base, tail: typeof tail === 'string' ? empties(tail) : tail }, maxHistorySize);
}

/** Returns a disk of `term` with an empty base and the batches of `tail`. */
export function disk(term: number, tail: string | readonly Batch[] = '', voteFor: string | null = null) {
  const data: StoredData = { ...NO_DATA, tail: typeof tail === 'string' ? empties(tail) : tail };
  return { term, voteFor, promisedMs: L, data };
}

/** Returns all revisions after the base, in order. */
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

/** Returns the committed data of a peer: `{ key: 'value@timestamp' }`. */
export function contents(node: CoreNode): Readonly<Record<string, string>> {
  return Object.fromEntries(
    [...datumsOf(node).all().values()]
      .filter(({ key }) => key !== MEMBERS_KEY)
      .map(({ key, value, timestamp }) => [key, `${JSON.parse(value)}@${timestamp}`]),
  );
}

/** Formats an outcome: `ok 3`, `CONFLICT`, `read 1@2`, `open`. */
export function formatResult(result: Result | undefined): string {
  if (result === undefined) return 'open';
  if (result instanceof RaftError) return result.code;
  if ('timestamp' in result) return `ok ${(result as WriteReply).timestamp}`;
  const { datum } = result as ReadReply;
  return datum === null ? 'read null' : `read ${JSON.parse(datum.value)}@${datum.timestamp}`;
}

type RequestOf<Type extends RaftRequest['type']> = Extract<RaftRequest, { type: Type }>;

/** One peer, `a:1`, with a registry. No other peer runs, so the test gives it every message. */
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

  /** The batches on its disk, after the base. */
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

  input<T>(input: () => T): T {
    try {
      return input();
    } finally {
      this.cluster.runOutputs(A);
    }
  }

  // ---- As a leader

  /** Makes it the leader: all others vote for it, and acknowledge a heartbeat without data. Returns its term. */
  lead(): number {
    this.elect();
    for (const other of this.others) this.ack(other);
    return this.node.self.term;
  }

  /** Lets it win an election by the votes of all others. */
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

  /** `from` acknowledges a heartbeat that is sent now. With `match`, it reports that it holds everything up to there. */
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

  /** Lets time pass while all others acknowledge heartbeats without data. */
  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 100) {
      this.cluster.run(Math.min(100, left));
      for (const other of this.others) this.ack(other);
    }
  }

  /** The data of the newest heartbeat to `to`. */
  sentTo(to: string): BeatData {
    const data = this.requests('beat', to).findLast((beat) => beat.data !== undefined)?.data;
    if (data === undefined) throw new Error(`no data was sent to ${to}`);
    return data;
  }

  /** Makes several writes at once; returns their ids. */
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

/** Returns the batches in a message, and the revision that they follow: `1/2: 2/3 2/4`. */
export function formatBatches({ prev, batches }: BeatData): string {
  return `${show(prev)}: ${batches.map(({ revision }) => show(revision)).join(' ')}`;
}

/** Formats a reply: `ok 2/4, base 1/1, last 2/4`. */
export function formatReply({ ok, match, base, last }: BeatDataReply): string {
  return `${ok ? `ok ${show(match)}` : 'no'}, base ${show(base)}, last ${show(last)}`;
}

export const seqs = (batches: readonly Batch[]): readonly number[] =>
  batches.map(({ revision }) => revision.seq);
