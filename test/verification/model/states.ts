import type { Bounds } from './bounds.ts';
import { Cores, LEADER, type Local, NONE } from './local.ts';
import { isObsolete, Locals, type Transition } from './locals.ts';
import { ACK, ageOf, CODES, kindOf, toOf } from './message.ts';
import { MessageSets } from './message-sets.ts';
import type { Space, Visit } from './search.ts';
import {
  CRASH,
  CRASH_SAVED,
  deliver,
  INPUTS,
  LEARN,
  PASS,
  RELIST,
  RESIGN,
  reaches,
  SAVED,
  TICK,
  WIPE,
} from './step.ts';
import { readable } from './trace.ts';

const TIME = 8 * INPUTS;

/**
 * The election state space. A state vector has two elements per node, and a last element that counts how many
 * more crashes, transfers and wipes may happen. A node's first element is its `Local`. Its second element is
 * the set of messages that it has sent, plus its clock phase if clocks drift.
 */
export class States implements Space {
  readonly cores: Cores;
  readonly locals: Locals;
  readonly messageSets: MessageSets;
  readonly size: number;
  /** The state after the latest move. `canonical` rewrites it in place. */
  readonly next: Int32Array;
  readonly renamings: readonly (readonly number[])[];
  readonly #bounds: Bounds;
  readonly #count: number;
  readonly #best: Int32Array;
  readonly #trial: Int32Array;
  readonly #signatures: Float64Array;
  readonly #from: readonly (readonly number[])[];
  /** Permutation indexes, keyed by their target positions. */
  readonly #byPlaces: ReadonlyMap<number, number>;
  /**
   * For each node, the index of the first node in its symmetry class. Nodes are interchangeable only within a
   * class.
   */
  readonly #firstAlike: readonly number[];
  readonly #timeMasks: readonly number[];
  readonly #noEmits: number;

  constructor(bounds: Bounds) {
    if ((bounds.lateSaves || bounds.wipes > 0) && bounds.slowClocks > 0)
      throw new Error('late saves and wipes cannot be combined with slow clocks');
    if (bounds.lateSaves && bounds.wipes + bounds.longer > 0)
      throw new Error('wipes and unequal timeouts cannot be combined with late saves');
    if (bounds.wipes > 0 && bounds.longer > 0)
      throw new Error('wipes cannot be combined with unequal timeouts');
    if (bounds.wipes > 0 && bounds.lists.length > 0) throw new Error('wipes cannot be combined with lists');
    this.#bounds = bounds;
    this.cores = new Cores(bounds);
    this.#count = this.cores.count;
    this.size = 2 * this.#count + 1;
    this.#firstAlike = this.cores.names.map((_, at) => firstAlike(at, bounds));
    this.renamings = renamingsOf(this.#firstAlike);
    this.#from = this.renamings.map((to) => to.map((_, at) => to.indexOf(at)));
    this.#byPlaces = new Map(
      this.renamings.map((to, at) => [to.reduce((key, place) => key * 8 + place, 0), at]),
    );
    this.locals = new Locals(this.cores, bounds, this.renamings);
    this.messageSets = new MessageSets(this.renamings, this.cores.oldAge, bounds);
    this.#noEmits = this.locals.emitsId([]);
    this.next = new Int32Array(this.size);
    this.#best = new Int32Array(this.size);
    this.#trial = new Int32Array(this.size);
    this.#signatures = new Float64Array(this.#count);
    const all = 2 ** this.#count - 1;
    this.#timeMasks = bounds.slowClocks === 0 ? [all] : Array.from({ length: all }, (_, at) => all - at);
  }

  /** Returns the initial state, in which all nodes have just started with initialized stores. */
  initial(): Int32Array {
    const vector = new Int32Array(this.size);
    const none = this.messageSets.id([]);
    for (let peer = 0; peer < this.#count; peer++) {
      vector[2 * peer] = this.locals.id(this.cores.first(peer));
      vector[2 * peer + 1] = none * 4 + this.#bounds.slowClocks;
    }
    const { wipes, crashes, transfers, stands } = this.#bounds;
    vector[this.size - 1] = wipes * A_WIPE + crashes * A_CRASH + transfers * A_TRANSFER + stands;
    return vector;
  }

  local(vector: Int32Array, peer: number): Local {
    return this.locals.all[vector[2 * peer] as number] as Local;
  }

  /** Returns the state of each node in `vector`. */
  peers(vector: Int32Array): readonly Local[] {
    return Array.from({ length: this.#count }, (_, peer) => this.local(vector, peer));
  }

  get asked(): number {
    return this.locals.asked;
  }

  readable(moves: readonly number[]): readonly string[] {
    return readable(this, moves);
  }

  /** Tries every move from the state `vector`. */
  moves(vector: Int32Array, visit: Visit): void {
    for (let peer = 0; peer < this.#count; peer++) this.#movesOf(vector, peer, visit);
    for (const mask of this.#timeMasks) if (this.#pass(vector, mask)) visit(TIME + mask, this.#violated());
  }

  /** Replays a recorded move, in order to print a counterexample. */
  repeat(vector: Int32Array, move: number): void {
    if (move >= TIME) this.#pass(vector, move - TIME);
    else this.#applyInput(vector, Math.floor(move / INPUTS), move % INPUTS);
  }

  /**
   * If `move` advances time, returns a bit mask of the affected nodes. Returns null if `move` is an input to
   * a single node.
   */
  clocksOf(move: number): number | null {
    return move >= TIME ? move - TIME : null;
  }

  /** Symmetry reduction: renames the nodes in `next` to a canonical order, and returns the permutation. */
  canonical(): number {
    const { next } = this;
    const signatures = this.#signatures;
    for (let peer = 0; peer < this.#count; peer++) {
      const local = next[2 * peer] as number;
      const messageSet = next[2 * peer + 1] as number;
      const signature = (this.locals.signatures[local] as number) * 2 ** 26;
      signatures[peer] =
        signature + (this.messageSets.signatures[messageSet >> 2] as number) * 4 + (messageSet & 3);
    }
    const only = this.#onlySorted();
    if (only !== -1) {
      this.#rename(only, this.#best);
      next.set(this.#best);
      return only;
    }
    let chosen = -1;
    for (let renaming = 0; renaming < this.renamings.length; renaming++) {
      if (!this.#isSorted(this.#from[renaming] as readonly number[])) continue;
      const vector = chosen === -1 ? this.#best : this.#trial;
      this.#rename(renaming, vector);
      if (chosen === -1) chosen = renaming;
      else if (isLess(this.#trial, this.#best)) {
        this.#best.set(this.#trial);
        chosen = renaming;
      }
    }
    next.set(this.#best);
    return chosen;
  }

  /**
   * Returns the permutation that sorts the nodes by signature. Returns -1 if that permutation is not unique,
   * because two nodes have the same signature.
   */
  #onlySorted(): number {
    const signatures = this.#signatures;
    let key = 0;
    for (let at = 0; at < this.#count; at++) {
      let place = this.#firstAlike[at] as number;
      for (let other = 0; other < this.#count; other++) {
        if (other === at || this.#firstAlike[other] !== this.#firstAlike[at]) continue;
        if (signatures[other] === signatures[at]) return -1;
        if ((signatures[other] as number) < (signatures[at] as number)) place++;
      }
      key = key * 8 + place;
    }
    return this.#byPlaces.get(key) as number;
  }

  #isSorted(from: readonly number[]): boolean {
    for (let at = 1; at < from.length; at++) {
      if (this.#firstAlike[at] !== this.#firstAlike[at - 1]) continue;
      if (
        (this.#signatures[from[at - 1] as number] as number) >
        (this.#signatures[from[at] as number] as number)
      )
        return false;
    }
    return true;
  }

  #rename(renaming: number, vector: Int32Array): void {
    const to = this.renamings[renaming] as readonly number[];
    const { next } = this;
    for (let peer = 0; peer < this.#count; peer++) {
      const at = 2 * (to[peer] as number);
      const messageSet = next[2 * peer + 1] as number;
      vector[at] =
        renaming === 0 ? (next[2 * peer] as number) : this.locals.renamed(next[2 * peer] as number, renaming);
      vector[at + 1] =
        renaming === 0
          ? messageSet
          : this.messageSets.renamed(messageSet >> 2, renaming) * 4 + (messageSet & 3);
    }
    vector[this.size - 1] = next[this.size - 1] as number;
  }

  #movesOf(vector: Int32Array, peer: number, visit: Visit): void {
    const { wipes, crashes, transfers } = this.#left(vector);
    const local = this.local(vector, peer);
    const attempt = (input: number): void => {
      const violation = this.#applyInput(vector, peer, input);
      if (violation !== UNCHANGED) visit(peer * INPUTS + input, violation);
    };
    if (crashes > 0) attempt(CRASH);
    if (this.cores.isListed(peer, local.list + 1)) attempt(RELIST);
    if (wipes > 0 && this.#mayBeWiped(vector, peer)) attempt(WIPE);
    if (local.pendingTerm !== NONE) {
      if (crashes > 0) attempt(CRASH_SAVED);
      attempt(SAVED);
      return;
    }
    attempt(TICK);
    let known = 0;
    for (let from = 0; from < this.#count; from++) {
      if (from === peer) continue;
      known = Math.max(known, this.local(vector, from).savedTerm);
      const messageSet = this.messageSets.all[(vector[2 * from + 1] as number) >> 2] as readonly number[];
      for (const code of messageSet)
        if (reaches(code, from, peer) && !this.messageSets.hasExpired(code)) attempt(deliver(from, code));
    }
    for (let term = local.term + 1; term <= known; term++) attempt(LEARN + term);
    if (transfers === 0 || local.state !== LEADER) return;
    for (let to = 0; to < this.#bounds.voters; to++) if (to !== peer) attempt(RESIGN + to);
  }

  /** Applies an input to `peer`, and writes the resulting state to `next`. */
  #applyInput(vector: Int32Array, peer: number, input: number): string | null {
    const before = vector[2 * peer] as number;
    const done = this.locals.transition(before, input);
    if (done.isOutOfBounds) return UNCHANGED;
    if (done.violation !== null) return done.violation;
    const { next } = this;
    next.set(vector);
    next[2 * peer] = done.local;
    if (done.ends !== 0) this.#end(peer, done.ends);
    if (input < TICK && kindOf(input % CODES) === ACK) this.#dropOvertaken(peer, Math.floor(input / CODES));
    const messageSet = next[2 * peer + 1] as number;
    next[2 * peer + 1] = this.#withEmits(messageSet >> 2, done, peer) * 4 + (messageSet & 3);
    const cost = done.isCrash ? A_CRASH : input === WIPE ? A_WIPE : input >= RESIGN ? A_TRANSFER : 0;
    if (cost > 0) next[this.size - 1] = (next[this.size - 1] as number) - cost;
    else if (done.local === before && !isLess(vector, next) && !isLess(next, vector)) return UNCHANGED;
    return this.#violatedBy(peer, this.locals.all[before] as Local, vector, done.isCrash);
  }

  #end(peer: number, what: number): void {
    const { next } = this;
    for (let owner = 0; owner < this.#count; owner++) {
      const messageSet = next[2 * owner + 1] as number;
      next[2 * owner + 1] = this.messageSets.ended(messageSet >> 2, owner, peer, what) * 4 + (messageSet & 3);
    }
  }

  /**
   * Drops a follower's redundant in-flight acknowledgements. An acknowledgement is redundant if the leader
   * has already received one from the same follower that is at least as recent.
   */
  #dropOvertaken(leader: number, from: number): void {
    const age = this.local(this.next, leader).sent[from] as number;
    if (age === NONE || this.#bounds.keepDead) return;
    const messageSet = this.next[2 * from + 1] as number;
    this.next[2 * from + 1] =
      this.messageSets.withoutAcks(messageSet >> 2, leader, age) * 4 + (messageSet & 3);
  }

  /** Adds outgoing messages, except for obsolete replies. */
  #withEmits(messageSet: number, { emits, emitsId }: Transition, from: number): number {
    if (emits.length === 0) return messageSet;
    const last = emits[emits.length - 1] as number;
    if (this.#bounds.keepDead || !this.#isObsolete(last, from))
      return this.messageSets.with(messageSet, emits, emitsId);
    if (emits.length === 1) return this.messageSets.with(messageSet, [], this.#noEmits);
    const rest = emits.slice(0, -1);
    return this.messageSets.with(messageSet, rest, this.locals.emitsId(rest));
  }

  #isObsolete(code: number, from: number): boolean {
    if (kindOf(code) === ACK && ageOf(code) === this.cores.oldAge) return true;
    const to = toOf(code);
    return to < this.#count && isObsolete(this.local(this.next, to), code, from);
  }

  /** Advances the clocks of the nodes in `mask` by one time unit. */
  #pass(vector: Int32Array, mask: number): boolean {
    const { slowClocks } = this.#bounds;
    const { next } = this;
    next.set(vector);
    let stood = 0;
    for (let peer = 0; peer < this.#count; peer++) {
      const went = (vector[2 * peer + 1] as number) & 3;
      const messageSet = (vector[2 * peer + 1] as number) >> 2;
      const goes = (mask & (1 << peer)) !== 0;
      if (!goes && went < slowClocks) return false;
      if (!goes) stood++;
      if (goes) next[2 * peer] = this.locals.transition(vector[2 * peer] as number, PASS).local;
      const count = goes ? Math.min(slowClocks, went + 1) : 0;
      next[2 * peer + 1] = this.messageSets.aged(messageSet, peer, mask) * 4 + count;
    }
    if (stood > this.#left(vector).stands) return false;
    if (this.#bounds.stands < 15) next[this.size - 1] = (next[this.size - 1] as number) - stood;
    return isLess(vector, next) || isLess(next, vector);
  }

  #left(vector: Int32Array) {
    const left = vector[this.size - 1] as number;
    return {
      wipes: Math.floor(left / A_WIPE),
      crashes: Math.floor(left / A_CRASH) & 15,
      transfers: Math.floor(left / A_TRANSFER) & 15,
      stands: left & 15,
    };
  }

  /** Whether `peer` may lose its store, given that a quorum of stores must remain intact. */
  #mayBeWiped(vector: Int32Array, peer: number): boolean {
    const { voters } = this.#bounds;
    let empty = 0;
    for (let other = 0; other < voters; other++)
      if (other !== peer && this.local(vector, other).rejoin !== NONE) empty++;
    return peer < voters && empty < Math.floor(voters / 2);
  }

  #violatedBy(peer: number, before: Local, vector: Int32Array, isCrash: boolean): string | null {
    const { next, messageSets } = this;
    const messageSet = (next[2 * peer + 1] as number) >> 2;
    const after = this.local(next, peer);
    if (messageSets.votesTwice[messageSet] === true && after.wiped === 0)
      return 'S4: a peer votes twice in one term';
    if (isCrash && after.wiped === 0 && after.term < (messageSets.maxTerm[messageSet] as number))
      return `S3: a node that sent term ${messageSets.maxTerm[messageSet]} restarts in term ${after.term}`;
    const led = messageSets.beatTerms[(vector[2 * peer + 1] as number) >> 2] as number;
    if (before.state !== LEADER && after.state === LEADER && (led & (1 << after.term)) !== 0)
      return `S1: a peer leads term ${after.term} a second time`;
    return this.#violated();
  }

  /** Checks the cluster-wide invariants, and returns the violation or null. */
  #violated(): string | null {
    const { next } = this;
    let leaders = 0;
    let terms = 0;
    for (let peer = 0; peer < this.#count; peer++) {
      if (this.locals.leads[next[2 * peer] as number] === true) leaders++;
      const led = this.messageSets.beatTerms[(next[2 * peer + 1] as number) >> 2] as number;
      if ((terms & led) !== 0) return 'S1: two peers win one term';
      terms |= led;
    }
    return leaders > 1 ? 'S2: two peers lead at one instant' : null;
  }
}

/**
 * One integer packs three counters: the remaining transfers, crashes and wipes. Subtract the matching
 * constant to decrement a counter.
 */
const A_TRANSFER = 16;
const A_CRASH = 256;
const A_WIPE = 4096;

/** A sentinel for a move with no effect. */
const UNCHANGED = 'unchanged';

function isLess(a: Int32Array, b: Int32Array): boolean {
  for (let at = 0; at < a.length; at++) {
    const difference = (a[at] as number) - (b[at] as number);
    if (difference !== 0) return difference < 0;
  }
  return false;
}

/**
 * Returns the index of the first node in a node's symmetry class. The observers form their own class, and so
 * does a voter with a longer timeout. A class also ends where the next voter is not in the same member lists.
 */
function firstAlike(at: number, bounds: Bounds): number {
  const { voters, longer, lists } = bounds;
  if (at >= voters) return voters;
  if (at === 0 || (at === 1 && longer > 0)) return at;
  const [previous, own] = [String.fromCharCode(96 + at), String.fromCharCode(97 + at)];
  const isAlike = lists.every((list) => list.includes(previous) === list.includes(own));
  return isAlike ? firstAlike(at - 1, bounds) : at;
}

/**
 * Returns every permutation of the node indexes that exchanges only interchangeable nodes, that is, nodes in
 * the same symmetry class. The identity permutation comes first.
 */
function renamingsOf(firstAlike: readonly number[]): readonly (readonly number[])[] {
  return permutations(firstAlike.length).filter((to) =>
    to.every((place, at) => firstAlike[place] === firstAlike[at]),
  );
}

function permutations(count: number): readonly (readonly number[])[] {
  if (count === 0) return [[]];
  return permutations(count - 1).flatMap((rest) =>
    Array.from({ length: count }, (_, at) => rest.toSpliced(rest.length - at, 0, count - 1)),
  );
}
