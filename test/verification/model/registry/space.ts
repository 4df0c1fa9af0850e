import type { Batch } from '../../../../src/core/registry/datum.ts';
import type { Space, Visit } from '../search.ts';
import type { RegistryBounds } from './bounds.ts';
import { Interner, Table } from './interner.ts';
import { broken, type History, withStep } from './invariants.ts';
import { type Message, textOf, textOfMessage } from './message.ts';
import { type RegistryNode, renamedNode, signatureOf } from './node.ts';
import { RegistryNodes } from './nodes.ts';
import {
  type Answer,
  CAMPAIGN,
  CRASH,
  CRASH_LAGGING,
  DELIVER,
  EXPIRE,
  LEARN,
  type Model,
  RELEASE,
  step,
  TIMEOUT,
  WRITE,
} from './step.ts';

/** The result of an input, as interned ids. */
interface Transition {
  readonly node: number;
  readonly emits: readonly number[];
  readonly answers: readonly Answer[];
  readonly isCrash: boolean;
  /** Whether the input commits a batch, wins an election or answers a write, and so affects the history. */
  readonly affectsHistory: boolean;
  /** Maps the id of each history to the id of the history after this transition, or to a violation. */
  readonly histories: Map<number, number | string>;
  readonly violation: string | null;
}

/** Maps each interned id to its counterpart under one permutation of the nodes. */
interface Renamed {
  readonly nodes: Table<number>;
  readonly messageSets: Table<number>;
  readonly histories: Table<number>;
}

/** A node may crash during any of the first `SAVES` saves of an input. */
const SAVES = 2;
const A_WRITE = 1;
const A_CRASH = 16;

/**
 * Encodes a move as an integer. In the move, `peer` handles `input`, and crashes during save number `crashAt`
 * (0 for no crash).
 */
const moveOf = (peer: number, input: number, crashAt: number): number =>
  (input * (SAVES + 1) + crashAt) * 8 + peer;

/**
 * The registry state space. A state vector has two elements per node (its state and sent messages), one for
 * the history, and one that counts how many more of each limited event, such as a crash, may happen.
 */
export class RegistrySpace implements Space {
  readonly size: number;
  readonly next: Int32Array;
  asked = 0;
  readonly #model: Model;
  readonly #count: number;
  readonly #nodes = new Interner<RegistryNode>();
  readonly #batches = new Interner<Batch>();
  readonly #messages = new Interner<Message>();
  /** The interned sets of messages, each a sorted list of message ids. */
  readonly #messageSets = new Interner<readonly number[]>();
  readonly #histories = new Interner<History>();
  readonly #signatures = new Interner<string>();
  readonly #messageSignatureIds = new Interner<string>();
  readonly #transitions = new Table<Map<number, Transition | null>>(() => new Map());
  readonly #nodeSignatures: Table<number>;
  readonly #messageSetSignatures: Table<number>;
  readonly #renamings: readonly (readonly number[])[];
  readonly #renamed: readonly Renamed[];
  readonly #trial: Int32Array;
  readonly #best: Int32Array;

  constructor(bounds: RegistryBounds) {
    const nodes = new RegistryNodes(bounds);
    this.#model = { nodes, bounds };
    this.#count = bounds.voters;
    this.size = 2 * this.#count + 2;
    this.next = new Int32Array(this.size);
    this.#trial = new Int32Array(this.size);
    this.#best = new Int32Array(this.size);
    this.#nodeSignatures = new Table((id) => this.#signatures.id(signatureOf(this.#nodes.get(id))));
    this.#messageSetSignatures = new Table((id) =>
      this.#messageSignatureIds.id(this.#messageSetSignature(id)),
    );
    this.#renamings = permutations(this.#count);
    this.#renamed = this.#renamings.map((to) => ({
      nodes: new Table((id) => this.#nodes.id(renamedNode(this.#nodes.get(id), to))),
      messageSets: new Table((id) => this.#renamedMessageSet(id, to)),
      histories: new Table((id) => this.#histories.id(renamedHistory(this.#histories.get(id), to))),
    }));
  }

  /**
   * Returns the initial state, in which all nodes have just started with initialized stores that hold no
   * data.
   */
  initial(): Int32Array {
    const { bounds, nodes } = this.#model;
    const vector = new Int32Array(this.size);
    const base = { revision: { term: 0, seq: 0 }, stampFloor: 0, datums: [] };
    for (let peer = 0; peer < this.#count; peer++) {
      vector[2 * peer] = this.#nodes.id(nodes.started(peer, 0, -1, { base, tail: [] }));
      vector[2 * peer + 1] = this.#messageSet([]);
    }
    const winners = Array.from({ length: bounds.terms + 1 }, () => -1);
    vector[this.size - 2] = this.#histories.id({ committed: [], winners, failed: [] });
    vector[this.size - 1] = bounds.crashes * A_CRASH + bounds.writes.length * A_WRITE;
    return vector;
  }

  /** Every node state that the search has found so far. */
  get nodes(): readonly RegistryNode[] {
    return this.#nodes.all;
  }

  /** Returns the state of each node in `vector`. */
  peers(vector: Int32Array): readonly RegistryNode[] {
    const peers: RegistryNode[] = [];
    for (let at = 0; at < this.#count; at++) peers.push(this.#node(vector, at));
    return peers;
  }

  moves(vector: Int32Array, visit: Visit): void {
    for (let peer = 0; peer < this.#count; peer++) {
      for (const input of this.#ownInputs(vector, peer)) this.#attempt(vector, peer, input, visit);
      for (let from = 0; from < this.#count; from++)
        for (const message of this.#messageSets.get(vector[2 * from + 1] as number))
          if (this.#messages.get(message).to === peer) this.#attempt(vector, peer, DELIVER + message, visit);
    }
  }

  canonical(): number {
    let chosen = -1;
    for (const [renaming, to] of this.#renamings.entries()) {
      if (!this.#isSorted(to)) continue;
      const vector = chosen === -1 ? this.#best : this.#trial;
      this.#rename(renaming, vector);
      if (chosen === -1) chosen = renaming;
      else if (isLess(this.#trial, this.#best)) {
        this.#best.set(this.#trial);
        chosen = renaming;
      }
    }
    copy(this.#best, this.next);
    return chosen;
  }

  readable(moves: readonly number[]): readonly string[] {
    let { names } = this.#model.nodes;
    this.next.set(this.initial());
    return moves.map((move, at) => {
      const to = this.#renamings[this.canonical()] as readonly number[];
      names = names.map((_, now) => names[to.indexOf(now)] as string);
      const vector = Int32Array.from(this.next);
      const peer = move % 8;
      const input = Math.floor(move / 8 / (SAVES + 1));
      const crashAt = Math.floor(move / 8) % (SAVES + 1);
      this.#applyInput(vector, peer, input, crashAt);
      const after = this.#nodes.get(this.next[2 * peer] as number);
      return `${at + 1}. ${names[peer]} ${this.#textOfInput(input, names)}${crashAt > 0 ? ', crashes as it saves and restarts' : ''}: ${textOfNode(after)}`;
    });
  }

  /** Returns the inputs other than message arrivals, such as timeouts and crashes. */
  #ownInputs(vector: Int32Array, peer: number): readonly number[] {
    const { bounds } = this.#model;
    const inputs: number[] = [];
    const left = vector[this.size - 1] as number;
    const { state, term, leads, catchUp, stored, base } = this.#node(vector, peer);
    if (left >= A_CRASH) inputs.push(CRASH);
    if (left >= A_CRASH && stored.base.revision.seq < base.revision.seq) inputs.push(CRASH_LAGGING);
    if (term < bounds.terms) inputs.push(CAMPAIGN);
    if (state === 'LEADER') {
      if (bounds.keepDead) inputs.push(EXPIRE);
      if (leads?.pinned != null) inputs.push(RELEASE);
      const writes = left % A_CRASH;
      if (writes > 0) inputs.push(WRITE + bounds.writes.length - writes);
    }
    if (catchUp !== null && (catchUp.isListing || catchUp.open.length > 0)) inputs.push(TIMEOUT);
    if (bounds.keepDead) inputs.push(...this.#newTerms(vector, term));
    return inputs;
  }

  /** Returns the inputs that tell a node about a term above its current `term`. */
  #newTerms(vector: Int32Array, term: number): readonly number[] {
    let known = term;
    for (let from = 0; from < this.#count; from++) known = Math.max(known, this.#node(vector, from).term);
    return Array.from({ length: known - term }, (_, at) => LEARN + term + 1 + at);
  }

  #attempt(vector: Int32Array, peer: number, input: number, visit: Visit): void {
    const isCrash = input === CRASH || input === CRASH_LAGGING;
    const saves = isCrash || (vector[this.size - 1] as number) < A_CRASH ? 0 : SAVES;
    for (let crashAt = 0; crashAt <= saves; crashAt++) {
      const violation = this.#applyInput(vector, peer, input, crashAt);
      if (violation !== UNCHANGED) visit(moveOf(peer, input, crashAt), violation);
    }
  }

  /** Applies an input to `peer`, and writes the resulting state to `next`. */
  #applyInput(vector: Int32Array, peer: number, input: number, crashAt: number): string | null {
    const before = vector[2 * peer] as number;
    const done = this.#transition(before, input, crashAt);
    if (done === null) return UNCHANGED;
    if (done.violation !== null) return done.violation;
    const { next } = this;
    copy(vector, next);
    next[2 * peer] = done.node;
    if (done.node !== before) this.#dropObsolete(peer);
    if (done.emits.length > 0) this.#emit(peer, done.emits);
    if (done.isCrash) (next[this.size - 1] as number) -= A_CRASH;
    else if (input >= WRITE && input < DELIVER) (next[this.size - 1] as number) -= A_WRITE;
    else if (isSame(vector, next)) return UNCHANGED;
    return this.#violated(peer, before, done);
  }

  #violated(peer: number, before: number, done: Transition): string | null {
    const { next } = this;
    const history = next[this.size - 2] as number;
    const now = done.affectsHistory ? this.#historyAfter(history, before, done) : history;
    if (typeof now === 'string') return now;
    next[this.size - 2] = now;
    if (done.node === before) return null;
    return broken(this.#histories.get(now), this.peers(next), peer, now !== history);
  }

  #historyAfter(history: number, before: number, done: Transition): number | string {
    const known = done.histories.get(history);
    if (known !== undefined) return known;
    const after = this.#nodes.get(done.node);
    const now = withStep(
      this.#histories.get(history),
      this.#nodes.get(before),
      after,
      done.answers,
      this.#model.bounds,
    );
    const id = typeof now === 'string' ? now : this.#histories.id(now);
    done.histories.set(history, id);
    return id;
  }

  #transition(id: number, input: number, crashAt: number): Transition | null {
    const row = this.#transitions.get(id);
    const key = input * (SAVES + 1) + crashAt;
    const known = row.get(key);
    if (known !== undefined) return known;
    this.asked++;
    const before = this.#nodes.get(id);
    const message = input >= DELIVER ? this.#messages.get(input - DELIVER) : null;
    const done = step(this.#model, before, input, message, crashAt);
    const transition =
      done === null
        ? null
        : {
            ...done,
            node: this.#nodes.id(this.#shared(done.next)),
            histories: new Map(),
            emits: done.emits.map((emitted) => this.#messages.id(emitted)),
            affectsHistory: done.isCrash || done.answers.length > 0 || affectsHistory(before, done.next),
          };
    row.set(key, transition);
    return transition;
  }

  /** Returns the same node state with interned batches, so that comparing them is cheap. */
  #shared(node: RegistryNode): RegistryNode {
    const batches = node.batches.map((batch) => this.#batches.get(this.#batches.id(batch)));
    return { ...node, batches };
  }

  #node(vector: Int32Array, peer: number): RegistryNode {
    return this.#nodes.get(vector[2 * peer] as number);
  }

  /** @param messages in ascending order */
  #messageSet(messages: readonly number[]): number {
    return this.#messageSets.id(messages, messages.join());
  }

  /** Drops messages to `peer` that no longer matter. */
  #dropObsolete(peer: number): void {
    const { next } = this;
    if (this.#model.bounds.keepDead) return;
    for (let from = 0; from < this.#count; from++) {
      if (from === peer) continue;
      const messageSet = this.#messageSets.get(next[2 * from + 1] as number);
      let alive: number[] | null = null;
      for (let at = 0; at < messageSet.length; at++) {
        const message = messageSet[at] as number;
        if (this.#isObsolete(message, peer)) alive ??= messageSet.slice(0, at);
        else alive?.push(message);
      }
      if (alive !== null) next[2 * from + 1] = this.#messageSet(alive);
    }
  }

  #emit(peer: number, emits: readonly number[]): void {
    const { next } = this;
    const messageSet = this.#messageSets.get(next[2 * peer + 1] as number);
    let all: number[] | null = null;
    for (const message of emits) {
      if ((all ?? messageSet).includes(message)) continue;
      const { to } = this.#messages.get(message);
      if (!this.#model.bounds.keepDead && this.#isObsolete(message, to)) continue;
      all ??= [...messageSet];
      all.push(message);
    }
    if (all !== null) next[2 * peer + 1] = this.#messageSet(all.sort(ascending));
  }

  /** Whether a message to `peer` no longer matters in the state `next`. */
  #isObsolete(message: number, peer: number): boolean {
    const sent = this.#messages.get(message);
    return sent.to === peer && isObsolete(this.#node(this.next, peer), sent);
  }

  /** Whether the permutation `to` puts the nodes in the order of their signatures. */
  #isSorted(to: readonly number[]): boolean {
    let former = -1;
    for (let at = 0; at < to.length; at++) {
      const peer = to.indexOf(at);
      const node = this.#nodeSignatures.get(this.next[2 * peer] as number);
      const signature = node * 2 ** 26 + this.#messageSetSignatures.get(this.next[2 * peer + 1] as number);
      if (signature < former) return false;
      former = signature;
    }
    return true;
  }

  #rename(renaming: number, vector: Int32Array): void {
    const to = this.#renamings[renaming] as readonly number[];
    const { next } = this;
    if (renaming === 0) {
      copy(next, vector);
      return;
    }
    const { nodes, messageSets, histories } = this.#renamed[renaming] as Renamed;
    for (let peer = 0; peer < this.#count; peer++) {
      const at = 2 * (to[peer] as number);
      vector[at] = nodes.get(next[2 * peer] as number);
      vector[at + 1] = messageSets.get(next[2 * peer + 1] as number);
    }
    vector[this.size - 2] = histories.get(next[this.size - 2] as number);
    vector[this.size - 1] = next[this.size - 1] as number;
  }

  #renamedMessageSet(id: number, names: readonly number[]): number {
    const messages = this.#messageSets.get(id).map((message) => this.#renamedMessage(message, names));
    return this.#messageSet(messages.sort(ascending));
  }

  #renamedMessage(id: number, names: readonly number[]): number {
    const { from, to, content } = this.#messages.get(id);
    return this.#messages.id({ from: names[from] as number, to: names[to] as number, content });
  }

  #messageSetSignature(id: number): string {
    const texts = this.#messageSets
      .get(id)
      .map((message) => JSON.stringify(this.#messages.get(message).content));
    return texts.sort().join();
  }

  #textOfInput(input: number, names: readonly string[]): string {
    if (input >= DELIVER) {
      const message = this.#messages.get(input - DELIVER);
      return `receives ${textOfMessage(message)} from ${names[message.from]}`;
    }
    if (input >= WRITE) return `accepts write ${input - WRITE}`;
    if (input >= LEARN) return `learns of term ${input - LEARN}`;
    return TEXTS[input] as string;
  }
}

const TEXTS = {
  [CAMPAIGN]: 'campaigns',
  [EXPIRE]: 'loses its lease',
  [RELEASE]: 'sends a heartbeat and releases its pinned snapshot',
  [TIMEOUT]: 'times out during catch-up',
  [CRASH]: 'crashes and restarts',
  [CRASH_LAGGING]: 'crashes and restarts with an older snapshot',
} as Readonly<Record<number, string>>;

/** A sentinel for a move with no effect. */
const UNCHANGED = 'unchanged';

/** Whether the node won an election or its committed history changed. */
function affectsHistory(before: RegistryNode, after: RegistryNode): boolean {
  if (before.state !== 'LEADER' && after.state === 'LEADER') return true;
  return JSON.stringify(historyOf(before)) !== JSON.stringify(historyOf(after));
}

function historyOf({ base, since, batches }: RegistryNode): readonly unknown[] {
  return [base, since, batches.slice(0, base.revision.seq - since.seq)];
}

/**
 * Whether a correct core will always ignore the message. This is the case if the message has an older term,
 * replies to a candidacy or leadership that has ended, or tells the leader nothing new.
 */
function isObsolete({ state, term, voteFor, leads }: RegistryNode, { from, content }: Message): boolean {
  if (!('term' in content)) return false;
  if (content.term !== term) return content.term < term;
  if (content.kind === 'vote') return voteFor !== -1 && voteFor !== from;
  if (content.kind === 'grant') return state !== 'CANDIDATE';
  if (content.kind !== 'ack') return false;
  const { ok, match } = content.data;
  return leads === null || (ok && match.seq <= (leads.progress[from]?.match ?? -1));
}

function renamedHistory(history: History, to: readonly number[]): History {
  return { ...history, winners: history.winners.map((peer) => to[peer] ?? peer) };
}

const ascending = (a: number, b: number): number => a - b;

/** Copies a state vector. For such short arrays, a loop is faster than `set`. */
function copy(from: Int32Array, to: Int32Array): void {
  for (let at = 0; at < from.length; at++) to[at] = from[at] as number;
}

function isSame(a: Int32Array, b: Int32Array): boolean {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

function isLess(a: Int32Array, b: Int32Array): boolean {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return (a[at] as number) < (b[at] as number);
  return false;
}

/** Returns all permutations of `count` nodes, starting with the identity. */
function permutations(count: number): readonly (readonly number[])[] {
  if (count === 0) return [[]];
  return permutations(count - 1).flatMap((rest) =>
    Array.from({ length: count }, (_, at) => rest.toSpliced(rest.length - at, 0, count - 1)),
  );
}

function textOfNode({ state, term, base, since, batches, leads, catchUp }: RegistryNode): string {
  const behind = batches.map(({ revision }) => textOf(revision));
  const count = base.revision.seq - since.seq;
  const history = `${textOf(since)} [${behind.slice(0, count).join(' ')} | ${behind.slice(count).join(' ')}]`;
  const match = leads === null ? '' : `, match ${leads.progress.map((of) => of?.match ?? '-').join(' ')}`;
  return `${state} of term ${term}, ${history}${match}${catchUp === null ? '' : ', catches up'}`;
}
