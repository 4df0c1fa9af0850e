import {
  type Member,
  type NacosDatum,
  NacosDatums,
  type Output,
  RaftCore,
  type RaftCoreOptions,
  RaftError,
  RaftPeerSet,
  type RaftRequest,
  Registry,
  type RegistryLimits,
  type RulesName,
  type StoredState,
} from 'raftbeat';
import type { AnswerOutput, SaveOutput } from '../../../src/core/outputs.js';
import { NO_DATA, type StoredData } from '../../../src/core/registry/datum.js';
import type { DatumChange } from '../../../src/core/registry/datums.js';
import { encodeMembers, MEMBERS_KEY } from '../../../src/core/registry/members.js';
import type { Write } from '../../../src/core/registry/writes.js';
import { NO_REVISION } from '../../../src/core/revision.js';
import { copyChanges, RegistryState } from '../../../src/runtime/store/registry-state.js';
import type { Stored } from '../../../src/runtime/store/store.js';

/** The election timeout in milliseconds, chosen so that derived times are integers. */
export const L = 1_000;
export const H = 100;
export const STAGGER = 50;
export const TIMING = {
  leaderTimeoutMs: L,
  heartbeatMs: H,
  staggerMs: STAGGER,
  requestTimeoutMs: 100,
  randomMs: 100,
  clockDrift: 0.05,
};
/** The lease duration in milliseconds. */
export const LEASE = (L * 0.95) / 1.05;
/** How long a message travels, in ms. */
export const LATENCY = 1;

export const A = 'a:1';
export const B = 'b:1';
export const C = 'c:1';
export const D = 'd:1';
export const E = 'e:1';

/** An intact store at term 0, which does not trigger empty-store recovery. */
export const IN_USE: StoredState = { term: 0, voteFor: null, promisedMs: 0 };

export interface CoreNodeOptions
  extends Partial<Omit<RaftCoreOptions, 'peers' | 'registry' | 'nacosDatums'>> {
  readonly rules?: RulesName;
  /** The limits of the registry. @default none: there is no registry */
  readonly registry?: Partial<RegistryLimits> | undefined;
  /** The stored datums under the Nacos rules. */
  readonly nacosDatums?: readonly NacosDatum[];
}

/** The outcome of a write or a read. */
export type Result = AnswerOutput['result'];

/** A reply queued behind the outputs it depends on. */
interface LateReply {
  readonly type: 'reply';
  readonly leave: () => void;
}

/** One peer: a core, its disk, and everything that it reported. */
export class CoreNode {
  readonly ip: string;
  readonly core: RaftCore;
  disk: StoredState | null;
  /** The registry's data on the disk; null without a registry. */
  kept: RegistryState | null;
  /** The outcomes of the writes and reads that were made here. */
  readonly answers = new Map<number, Result>();
  /** The callers that wait for such an outcome. */
  readonly callers = new Map<number, (result: Result) => void>();
  /** The changes that listeners would have received, in order. */
  readonly changes: DatumChange[] = [];
  /** Events in their order: `makeLeader b:1 2`. */
  readonly events: string[] = [];
  readonly errors: RaftError[] = [];
  /** While true, saves do not become durable, and everything that follows them waits. */
  diskStalls = false;
  readonly stalled: (Output | LateReply)[] = [];

  constructor(
    ip: string,
    members: readonly (string | Member)[],
    stored: Stored | null,
    options: CoreNodeOptions,
  ) {
    const { rules = 'raftbeat', registry: limits, nacosDatums, ...rest } = options;
    const peers = new RaftPeerSet({ local: ip, members, rules });
    const { data, ...disk } = stored ?? {};
    this.ip = ip;
    this.disk = stored === null ? null : (disk as StoredState);
    this.kept = limits === undefined ? null : keep(knowing(peers.members, data));
    this.core = new RaftCore({
      random: () => 0,
      timing: TIMING,
      ...rest,
      peers,
      stored: this.disk,
      registry: limits && ((host) => new Registry(host, { stored: this.kept?.copy(), limits })),
      nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host, nacosDatums) : undefined,
    });
    peers.on('makeLeader', ({ leader, term }) => this.events.push(`makeLeader ${leader.ip} ${term}`));
    peers.on('leaderLost', ({ leader, term }) => this.events.push(`leaderLost ${leader.ip} ${term}`));
    peers.on('leaderElectFinished', ({ term }) => this.events.push(`leaderElectFinished ${term}`));
    peers.on('error', (error) => this.errors.push(error));
  }

  get self() {
    return this.core.peers.self;
  }

  get leader(): string | null {
    return this.core.peers.leader?.ip ?? null;
  }

  /** Makes a save durable. */
  write({ state, data }: SaveOutput): void {
    this.disk = state;
    if (data === undefined || this.kept === null) return;
    this.kept.check(data);
    this.kept = this.kept.change(copyChanges(data));
  }

  /** The store's contents, as a restart would load them. */
  get stored(): Stored | null {
    if (this.disk === null || this.kept === null) return this.disk;
    return { ...this.disk, data: this.kept.copy() };
  }
}

/** Registry data that already contains a member list. */
function knowing(members: readonly Required<Member>[], { base, tail }: StoredData = NO_DATA): StoredData {
  const list = { key: MEMBERS_KEY, value: encodeMembers(members), timestamp: 1, revision: NO_REVISION };
  return { base: { ...base, datums: new Map([[MEMBERS_KEY, list], ...base.datums]) }, tail };
}

function keep({ base, tail }: StoredData): RegistryState {
  return new RegistryState({ ...base, datums: new Map(base.datums) }).change({ append: [...tail] });
}

/** A rejection, or a function that delivers the reply to a core. Writes and reads also carry their result. */
export type Answer =
  | RaftError
  | (((core: RaftCore, now: number, from: string) => void) & { readonly result?: Result });

interface Mail {
  readonly at: number;
  readonly from: string;
  readonly to: string;
  readonly deliver: () => void;
}

/** A cluster of pure cores on virtual time. Messages take `LATENCY` ms, saves take no time, and random numbers are 0. */
export class CoreCluster {
  now = 0;
  readonly members: readonly (string | Member)[];
  readonly hosts = new Map<string, CoreNode>();
  /** All requests that were sent, the oldest first. Tests look at them, or deliver them again. */
  readonly sent: {
    readonly at: number;
    readonly from: string;
    readonly to: string;
    readonly request: RaftRequest;
  }[] = [];
  /** Return true to drop a request or reply. */
  loses: (from: string, to: string, request: RaftRequest) => boolean = () => false;
  /** Returns a message's delays in milliseconds. Multiple values duplicate the message. */
  delays: (from: string, to: string, request: RaftRequest) => readonly number[] = () => [LATENCY];
  /** The request timeout in milliseconds. */
  deadlineMs = Number.POSITIVE_INFINITY;
  /** Called after each event. */
  watch: () => void = () => {};
  #lastCall = 0;
  readonly #options: CoreNodeOptions;
  readonly #cuts = new Set<string>();
  #mail: Mail[] = [];

  /** Starts all nodes at time 0, by default with intact stores at term 0. */
  constructor(
    members: readonly (string | Member)[],
    options: CoreNodeOptions = {},
    disk: Stored | null = IN_USE,
  ) {
    this.members = members;
    this.#options = options;
    for (const ip of this.ips) this.start(ip, disk);
  }

  get ips(): readonly string[] {
    return this.members.map((member) => (typeof member === 'string' ? member : member.ip));
  }

  host(ip: string): CoreNode {
    const host = this.hosts.get(ip);
    if (host === undefined) throw new Error(`${ip} does not run`);
    return host;
  }

  core(ip: string): RaftCore {
    return this.host(ip).core;
  }

  start(ip: string, disk: Stored | null, options: CoreNodeOptions = {}): CoreNode {
    const host = new CoreNode(ip, this.members, disk, { ...this.#options, ...options });
    this.hosts.set(ip, host);
    return host;
  }

  /**
   * Kills `ip`; returns the contents of its disk.
   *
   * @param written how many of the hanging saves had reached the disk
   */
  kill(ip: string, written = 0): Stored | null {
    const host = this.host(ip);
    const saves = host.stalled.filter((output) => output.type === 'save');
    for (const save of saves.slice(0, written)) host.write(save);
    this.hosts.delete(ip);
    return host.stored;
  }

  restart(ip: string, written = 0): CoreNode {
    return this.start(ip, this.kill(ip, written));
  }

  /** Makes a write at `ip`; returns its id. */
  write(ip: string, write: Omit<Write, 'id'>, answered: (result: Result) => void = () => {}): number {
    const id = this.#call(ip, answered);
    this.core(ip).write([{ ...write, id }], this.now);
    this.runOutputs(ip);
    return id;
  }

  /** Reads at `ip`; returns the id of the call. @throws as `RaftCore.read` */
  read(ip: string, key: string, answered: (result: Result) => void = () => {}): number {
    const id = this.#call(ip, answered);
    try {
      this.core(ip).read(id, key, this.now);
    } finally {
      this.runOutputs(ip);
    }
    return id;
  }

  #call(ip: string, answered: (result: Result) => void): number {
    this.#lastCall++;
    this.host(ip).callers.set(this.#lastCall, answered);
    return this.#lastCall;
  }

  /** Blocks messages from `from` to `to`. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  /** Partitions `ip` from all other nodes. */
  isolate(ip: string): void {
    for (const other of this.ips) {
      this.cut(ip, other);
      this.cut(other, ip);
    }
  }

  heal(): void {
    this.#cuts.clear();
  }

  /** Advances time by `ms`. */
  run(ms: number): void {
    const end = this.now + ms;
    let turns = 0;
    for (let next = this.#next(end); next !== null; next = this.#next(end)) {
      turns = next.at > this.now ? 0 : turns + 1;
      if (turns > 1_000) throw new Error(`something goes round in circles at ${this.now} ms`);
      this.now = Math.max(this.now, next.at);
      next.deliver();
      this.watch();
    }
    this.now = end;
  }

  /** Lets time pass until `holds` is true, at most `ms`; returns how long it took. */
  runUntil(holds: () => boolean, ms = 10 * L): number {
    const start = this.now;
    while (!holds()) {
      if (this.now - start >= ms) throw new Error(`not within ${ms} ms`);
      this.run(1);
    }
    return this.now - start;
  }

  /** Runs until a peer leads; returns its ip. */
  elect(): string {
    this.runUntil(() => this.leaders.length > 0);
    return this.leaders[0] as string;
  }

  /** The peers that lead now. There must never be more than one. */
  get leaders(): readonly string[] {
    return [...this.hosts.values()].filter((host) => host.core.isLeader(this.now)).map((host) => host.ip);
  }

  /** Executes a node's outputs. Call it after passing an input directly to its core. */
  runOutputs(ip: string): void {
    const host = this.host(ip);
    host.stalled.push(...host.core.takeOutputs());
    while (host.stalled.length > 0) {
      if (host.diskStalls && host.stalled[0]?.type === 'save') return;
      this.#do(host, host.stalled.shift() as Output | LateReply);
    }
  }

  #do(host: CoreNode, output: Output | LateReply): void {
    switch (output.type) {
      case 'save':
        host.write(output);
        host.core.saved(output.state, this.now, output.data);
        host.stalled.push(...host.core.takeOutputs());
        break;
      case 'send':
        for (const to of output.to) this.#send(host.ip, to, output.request);
        break;
      case 'fetchPeer': {
        const { from, id } = output;
        this.#send(host.ip, from, id === undefined ? { type: 'peer' } : { type: 'peer', id });
        break;
      }
      case 'fold':
        host.kept?.fold(output.seq);
        break;
      case 'answer':
        host.answers.set(output.id, output.result);
        host.callers.get(output.id)?.(output.result);
        break;
      case 'changes':
        host.changes.push(...output.changes);
        break;
      case 'reply':
        output.leave();
        break;
    }
  }

  #next(end: number): Mail | null {
    const due = [...this.hosts.values()].map((host) => ({
      at: Math.max(this.now, host.core.nextDeadline()),
      from: host.ip,
      to: host.ip,
      deliver: () => {
        host.core.tick(this.now);
        this.runOutputs(host.ip);
      },
    }));
    const next = [...this.#mail, ...due].reduce<Mail | null>(
      (a, b) => (a === null || b.at < a.at ? b : a),
      null,
    );
    if (next === null || next.at > end) return null;
    this.#mail = this.#mail.filter((mail) => mail !== next);
    return next;
  }

  #send(from: string, to: string, request: RaftRequest): void {
    this.sent.push({ at: this.now, from, to, request });
    const sender = this.host(from);
    let isOpen = true;
    this.ask(from, to, request, (answer) => {
      isOpen = false;
      if (answer instanceof RaftError) sender.core.requestFailed(to, request, answer, this.now);
      else answer(sender.core, this.now, to);
      this.runOutputs(from);
    });
    if (this.deadlineMs === Number.POSITIVE_INFINITY) return;
    const at = this.now + this.deadlineMs;
    const deliver = (): void => {
      if (!isOpen || this.hosts.get(from) !== sender) return;
      sender.core.requestFailed(to, request, new RaftError('TIMEOUT', 'no answer'), this.now);
      this.runOutputs(from);
    };
    this.#mail.push({ at, from, to, deliver });
  }

  /** Sends a request. `answered` receives the reply unless the sender has restarted in the meantime. */
  ask(from: string, to: string, request: RaftRequest, answered: (answer: Answer) => void): void {
    const sender = this.host(from);
    const answer = (what: Answer): void => {
      this.#post(to, from, request, () => {
        if (this.hosts.get(from) === sender) answered(what);
      });
    };
    this.#post(from, to, request, () => {
      if (this.hosts.has(to)) this.#receive(to, request, answer);
      else answer(new RaftError('UNREACHABLE', `${to} is down`));
    });
  }

  #post(from: string, to: string, request: RaftRequest, deliver: () => void): void {
    if (this.#cuts.has(`${from} ${to}`) || this.loses(from, to, request)) return;
    for (const ms of this.delays(from, to, request))
      this.#mail.push({ at: this.now + ms, from, to, deliver });
  }

  /** Handles a request, and calls `answer` once its outputs have run. */
  #receive(to: string, request: RaftRequest, answer: (what: Answer) => void): void {
    if (request.type === 'writes' || request.type === 'read') {
      this.#receiveCall(to, request, answer);
      return;
    }
    const what = this.#input(to, request);
    const host = this.host(to);
    host.stalled.push(...host.core.takeOutputs(), { type: 'reply', leave: () => answer(what) });
    this.runOutputs(to);
  }

  #receiveCall(
    to: string,
    request: Extract<RaftRequest, { type: 'writes' | 'read' }>,
    answer: (what: Answer) => void,
  ): void {
    const answered = (result: Result): void =>
      answer(result instanceof RaftError ? result : Object.assign(() => {}, { result }));
    if (request.type === 'writes') {
      const { process, term, writes } = request;
      for (const { number, ...write } of writes)
        this.write(to, { ...write, forward: { process, number, term } }, answered);
      return;
    }
    try {
      this.read(to, request.key, answered);
    } catch (error) {
      answered(error as RaftError);
    }
  }

  #input(to: string, request: Exclude<RaftRequest, { type: 'writes' | 'read' }>): Answer {
    const { core } = this.host(to);
    const { now } = this;
    try {
      switch (request.type) {
        case 'vote': {
          const reply = core.receivedVote(request, now);
          return (sender, at, from) => sender.receivedVoteReply(from, reply, at);
        }
        case 'beat': {
          const reply = core.receivedBeat(request, now);
          return (sender, at, from) => sender.receivedBeatReply(from, reply, at);
        }
        case 'transfer': {
          const reply = core.receivedTransfer(request, now);
          return (sender, at, from) => sender.receivedPeer(from, reply, at);
        }
        case 'keys': {
          const reply = core.listKeys(request.at, request.from, now);
          return (sender, at, from) => sender.receivedKeys(from, request.from, reply, at);
        }
        case 'datums': {
          const reply = core.listDatums(request.at, request.keys, now);
          return (sender, at, from) => sender.receivedDatums(from, request.keys, reply, at);
        }
        default: {
          const reply = core.getPeer(now, request.type === 'peer' ? request.id : undefined);
          return (sender, at, from) => sender.receivedPeer(from, reply, at);
        }
      }
    } catch (error) {
      if (error instanceof RaftError && error.code !== 'INTERNAL') return error;
      throw error;
    }
  }
}

/** Builds a peer snapshot. */
export function peer(
  ip: string,
  fields: Partial<import('raftbeat').PeerSnapshot> = {},
): import('raftbeat').PeerSnapshot {
  return { ip, state: 'FOLLOWER', term: 0, voteFor: null, leaderDueMs: L, heartbeatDueMs: H, ...fields };
}
