import {
  type Member,
  type Output,
  type PeerSnapshot,
  type RaftCore,
  RaftError,
  RaftPeerSet,
  type RaftReply,
  type RaftRequest,
  type StoredState,
} from 'raftbeat';
import { NO_DATA, type StoredData } from '../../../src/core/registry/datum.ts';
import type { DatumChange } from '../../../src/core/registry/datums.ts';
import { encodeMembers, MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import type { Write } from '../../../src/core/registry/writes.ts';
import { NO_REVISION } from '../../../src/core/revision.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { type CoreOptions, CoreWithDisk, type Result } from './core-with-disk.ts';
import { catchRejection, deliverReply, deliverRequest, forwardedWrites, requestOf } from './delivery.ts';

/** The election timeout in milliseconds, chosen so that derived times are integers. */
export const L = 1_000;
/** The heartbeat interval in milliseconds. */ export const H = 100;
/** The delay between the campaigns of successive ranks, in milliseconds. */ export const STAGGER = 50;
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
/** The network latency in milliseconds. */
export const LATENCY = 1;

export const A = 'a:1';
export const B = 'b:1';
export const C = 'c:1';
export const D = 'd:1';
export const E = 'e:1';

/** An intact store at term 0, which does not trigger empty-store recovery. */
export const IN_USE: StoredState = { term: 0, voteFor: null, promisedMs: 0 };

/** A reply that is not sent until all earlier outputs have run. */
interface LateReply {
  readonly type: 'reply';
  readonly send: () => void;
}

/**
 * A test node, which is a core with an in-memory disk. It records its events and the outcomes of its calls.
 * If the node has a registry, the registry starts with a member list.
 */
export class CoreNode extends CoreWithDisk {
  /** The outcomes of this node's writes and reads, by call id. */
  readonly answers = new Map<number, Result>();
  /** The changes that listeners would have received, in order. */
  readonly changes: DatumChange[] = [];
  /** The emitted events in order, formatted like `makeLeader b:1 2`. */
  readonly events: string[] = [];
  readonly errors: RaftError[] = [];
  /** While true, saves do not become durable, and all later outputs wait in `stalled`. */
  diskStalls = false;
  readonly stalled: (Output | LateReply)[] = [];

  constructor(
    ip: string,
    members: readonly (string | Member)[],
    stored: Stored | null,
    options: CoreOptions,
  ) {
    const data = options.registry && { data: withMemberList(ip, members, stored?.data) };
    super(ip, members, stored, { timing: TIMING, ...data, ...options });
    const { peers } = this.core;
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
}

/** Adds a committed member list to the registry data, unless the data already has one. */
function withMemberList(
  local: string,
  listed: readonly (string | Member)[],
  { base, tail }: StoredData = NO_DATA,
): StoredData {
  const { members } = new RaftPeerSet({ local, members: listed });
  const list = { key: MEMBERS_KEY, value: encodeMembers(members), timestamp: 1, revision: NO_REVISION };
  return { base: { ...base, datums: new Map([[MEMBERS_KEY, list], ...base.datums]) }, tail };
}

/**
 * The result of a request: either a rejection, or a function that delivers the reply to the sender's core.
 * The function also exposes the reply as its `reply` property.
 */
export type Answer = RaftError | (((core: RaftCore, now: number) => void) & { readonly reply: RaftReply });

interface Mail {
  readonly at: number;
  readonly from: string;
  readonly to: string;
  readonly deliver: () => void;
}

/**
 * A cluster of pure cores on virtual time. Messages take `LATENCY` ms, saves take no time, and random numbers
 * are 0.
 */
export class CoreCluster {
  now = 0;
  readonly members: readonly (string | Member)[];
  readonly nodes = new Map<string, CoreNode>();
  /** All requests that were sent, the oldest first. Tests inspect them or deliver them again. */
  readonly sent: {
    readonly at: number;
    readonly from: string;
    readonly to: string;
    readonly request: RaftRequest;
  }[] = [];
  /** Decides whether to drop a request or reply. The message is dropped if this returns true. */
  drops: (from: string, to: string, request: RaftRequest) => boolean = () => false;
  /** Returns a message's delays in milliseconds. Multiple values duplicate the message. */
  delays: (from: string, to: string, request: RaftRequest) => readonly number[] = () => [LATENCY];
  /** The request timeout in milliseconds. */
  deadlineMs = Number.POSITIVE_INFINITY;
  /** Runs after each timer or delivered message, so that a test can check invariants. */
  watch: () => void = () => {};
  readonly #options: CoreOptions;
  readonly #cuts = new Set<string>();
  #mail: Mail[] = [];

  /** Starts all nodes at time 0, by default with intact stores at term 0. */
  constructor(
    members: readonly (string | Member)[],
    options: CoreOptions = {},
    disk: Stored | null = IN_USE,
  ) {
    this.members = members;
    this.#options = options;
    for (const ip of this.ips) this.start(ip, disk);
  }

  get ips(): readonly string[] {
    return this.members.map((member) => (typeof member === 'string' ? member : member.ip));
  }

  node(ip: string): CoreNode {
    const node = this.nodes.get(ip);
    if (node === undefined) throw new Error(`${ip} does not run`);
    return node;
  }

  core(ip: string): RaftCore {
    return this.node(ip).core;
  }

  start(ip: string, disk: Stored | null, options: CoreOptions = {}): CoreNode {
    const node = new CoreNode(ip, this.members, disk, { ...this.#options, ...options });
    this.nodes.set(ip, node);
    return node;
  }

  /**
   * Kills the node `ip`, and returns the contents of its disk.
   *
   * @param written how many of the stalled saves reach the disk before the node dies
   */
  kill(ip: string, written = 0): Stored | null {
    const node = this.node(ip);
    const saves = node.stalled.filter((output) => output.type === 'save');
    for (const save of saves.slice(0, written)) node.write(save);
    this.nodes.delete(ip);
    return node.stored;
  }

  restart(ip: string, written = 0): CoreNode {
    return this.start(ip, this.kill(ip, written));
  }

  /** Submits a write to the node `ip`, and returns the id of the call. */
  write(ip: string, write: Omit<Write, 'id'>, answered: (result: Result) => void = () => {}): number {
    const id = this.node(ip).newCall(answered);
    this.core(ip).write([{ ...write, id }], this.now);
    this.runOutputs(ip);
    return id;
  }

  /**
   * Submits a read to the node `ip`, and returns the id of the call.
   * @throws the same errors as `RaftCore.read`
   */
  read(ip: string, key: string, answered: (result: Result) => void = () => {}): number {
    const id = this.node(ip).newCall(answered);
    try {
      this.core(ip).read(id, key, this.now);
    } finally {
      this.runOutputs(ip);
    }
    return id;
  }

  /** Blocks the messages that the node `from` sends to the node `to`. */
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
      if (turns > 1_000) throw new Error(`events keep firing without time advancing at ${this.now} ms`);
      this.now = Math.max(this.now, next.at);
      next.deliver();
      this.watch();
    }
    this.now = end;
  }

  /**
   * Advances time until the predicate `holds` returns true, and returns the elapsed milliseconds. Throws if
   * the wait takes longer than `ms`.
   */
  runUntil(holds: () => boolean, ms = 10 * L): number {
    const start = this.now;
    while (!holds()) {
      if (this.now - start >= ms) throw new Error(`not within ${ms} ms`);
      this.run(1);
    }
    return this.now - start;
  }

  /** Runs until there is a leader, and returns its node id. */
  elect(): string {
    this.runUntil(() => this.leaders.length > 0);
    return this.leaders[0] as string;
  }

  /** The nodes that currently hold a lease. There must never be more than one. */
  get leaders(): readonly string[] {
    return [...this.nodes.values()].filter((node) => node.core.isLeader(this.now)).map((node) => node.ip);
  }

  /** Executes a node's outputs. Call it after passing an input directly to its core. */
  runOutputs(ip: string): void {
    const node = this.node(ip);
    node.stalled.push(...node.core.takeOutputs());
    while (node.stalled.length > 0) {
      if (node.diskStalls && node.stalled[0]?.type === 'save') return;
      this.#do(node, node.stalled.shift() as Output | LateReply);
    }
  }

  #do(node: CoreNode, output: Output | LateReply): void {
    switch (output.type) {
      case 'save':
        node.completeSave(output, this.now);
        node.stalled.push(...node.core.takeOutputs());
        break;
      case 'send':
      case 'fetchPeer': {
        const { to, request } = requestOf(output);
        for (const ip of to) this.#send(node.ip, ip, request);
        break;
      }
      case 'fold':
        node.diskData?.fold(output.seq);
        break;
      case 'answer':
        node.answers.set(output.id, output.result);
        node.completeCall(output);
        break;
      case 'changes':
        node.changes.push(...output.changes);
        break;
      case 'reply':
        output.send();
        break;
    }
  }

  #next(end: number): Mail | null {
    const due = [...this.nodes.values()].map((node) => ({
      at: Math.max(this.now, node.core.nextDeadline()),
      from: node.ip,
      to: node.ip,
      deliver: () => {
        node.core.tick(this.now);
        this.runOutputs(node.ip);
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
    const sender = this.node(from);
    let isOpen = true;
    this.ask(from, to, request, (answer) => {
      isOpen = false;
      if (answer instanceof RaftError) sender.core.requestFailed(to, request, answer, this.now);
      else answer(sender.core, this.now);
      this.runOutputs(from);
    });
    if (this.deadlineMs === Number.POSITIVE_INFINITY) return;
    const at = this.now + this.deadlineMs;
    const deliver = (): void => {
      if (!isOpen || this.nodes.get(from) !== sender) return;
      sender.core.requestFailed(to, request, new RaftError('TIMEOUT', 'no answer'), this.now);
      this.runOutputs(from);
    };
    this.#mail.push({ at, from, to, deliver });
  }

  /** Sends a request. `answered` receives the reply unless the sender has restarted in the meantime. */
  ask(from: string, to: string, request: RaftRequest, answered: (answer: Answer) => void): void {
    const sender = this.node(from);
    const answer = (reply: RaftReply | RaftError): void => {
      const deliver = (core: RaftCore, now: number): void => deliverReply(core, to, request, reply, now);
      this.#post(to, from, request, () => {
        if (this.nodes.get(from) !== sender) return;
        answered(reply instanceof RaftError ? reply : Object.assign(deliver, { reply }));
      });
    };
    this.#post(from, to, request, () => {
      if (this.nodes.has(to)) this.#receive(to, request, answer);
      else answer(new RaftError('UNREACHABLE', `${to} is down`));
    });
  }

  #post(from: string, to: string, request: RaftRequest, deliver: () => void): void {
    if (this.#cuts.has(`${from} ${to}`) || this.drops(from, to, request)) return;
    for (const ms of this.delays(from, to, request))
      this.#mail.push({ at: this.now + ms, from, to, deliver });
  }

  /** Handles a request, and calls `answer` after the outputs of that request have run. */
  #receive(to: string, request: RaftRequest, answer: (reply: RaftReply | RaftError) => void): void {
    if (request.type === 'writes') {
      for (const write of forwardedWrites(request)) this.write(to, write, answer);
    } else if (request.type === 'read') {
      const outcome = catchRejection(() => this.read(to, request.key, answer));
      if (outcome instanceof RaftError) answer(outcome);
    } else {
      const node = this.node(to);
      const reply = deliverRequest(node.core, request, this.now);
      node.stalled.push(...node.core.takeOutputs(), { type: 'reply', send: () => answer(reply) });
      this.runOutputs(to);
    }
  }
}

/** Builds a peer snapshot. */
export function peer(ip: string, fields: Partial<PeerSnapshot> = {}): PeerSnapshot {
  return { ip, state: 'FOLLOWER', term: 0, voteFor: null, leaderDueMs: L, heartbeatDueMs: H, ...fields };
}
