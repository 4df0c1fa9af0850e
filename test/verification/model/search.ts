import { HashSet } from './hash-set.ts';
import { Int32List } from './int32-list.ts';

/**
 * Receives each move that changes something. The new state is in `Space.next`, unless the move violates an
 * invariant.
 */
export type Visit = (move: number, violation: string | null) => void;

/** A state space: the states, each encoded as a vector of `size` integers, and the moves between them. */
export interface Space {
  readonly size: number;
  /** The state after the latest move. `canonical` rewrites it in place. */
  readonly next: Int32Array;
  /** The number of distinct transitions that the core computed. */
  readonly asked: number;
  initial(): Int32Array;
  moves(vector: Int32Array, visit: Visit): void;
  /** Symmetry reduction: renames the nodes in `next` to a canonical order, and returns the permutation. */
  canonical(): number;
  /**
   * Checks the state in `next`. Called only the first time that the search reaches a state. Returns a
   * violation or null.
   */
  check?(): string | null;
  /** Returns the moves in a readable form. */
  readable(moves: readonly number[]): readonly string[];
}

/** The limits of a search. */
export interface Limits {
  readonly depth: number;
  readonly states: number;
  /** For a directed run: conditions that the states have to meet, one after the other. */
  readonly waypoints: readonly ((vector: Int32Array) => boolean)[];
}

/** The result of a run. */
export interface Outcome {
  readonly states: number;
  /** The depth up to which every state was seen, or the depth of the violation. */
  readonly depth: number;
  readonly ms: number;
  /** Whether every reachable state within the bounds was seen. */
  readonly isExhausted: boolean;
  /** The number of distinct transitions that the core computed. */
  readonly asked: number;
  readonly violation: string | null;
  /** The shortest counterexample, one move per line. */
  readonly trace: readonly string[];
}

const NO_MOVE = -1;

/**
 * A breadth-first search. It keeps full state vectors for only two layers. For every other state, it keeps a
 * hash, the parent and the move that led there.
 */
export class Search {
  readonly #space: Space;
  readonly #limits: Limits;
  readonly #waypoints: ((vector: Int32Array) => boolean)[];
  readonly #parents = new Int32List();
  readonly #moves = new Int32List();
  #seen = new HashSet();
  #next = new Int32List();
  /** The index, among all visited states, of the first state in `#next`. */
  #nextFirst = 0;
  #parent = 0;
  #depth = 0;
  #hasArrived = false;
  #violation: string | null = null;
  #lastMove = NO_MOVE;

  constructor(space: Space, limits: Limits) {
    this.#space = space;
    this.#limits = limits;
    this.#waypoints = [...limits.waypoints];
  }

  run(progress?: (text: string) => void): Outcome {
    const start = performance.now();
    this.#space.next.set(this.#space.initial());
    this.#visit(NO_MOVE, null);
    let isWhole = true;
    while (isWhole && this.#next.length > 0 && this.#violation === null) {
      isWhole = this.#depth < this.#limits.depth && this.#layer();
      if (isWhole) this.#depth++;
      progress?.(`depth ${this.#depth}: ${this.#moves.length} states`);
    }
    const path = this.#path();
    return {
      states: this.#moves.length,
      depth: this.#violation === null ? this.#depth : path.length,
      ms: performance.now() - start,
      isExhausted: this.#violation === null && isWhole && this.#limits.waypoints.length === 0,
      asked: this.#space.asked,
      violation: this.#violation,
      trace: this.#space.readable(path),
    };
  }

  /**
   * Visits the successors of all states at the current depth. Returns false if the state limit is reached.
   */
  #layer(): boolean {
    const layer = this.#next;
    const first = this.#nextFirst;
    const vector = new Int32Array(this.#space.size);
    const visit = (move: number, violation: string | null): void => this.#visit(move, violation);
    this.#next = new Int32List();
    this.#nextFirst = this.#moves.length;
    this.#hasArrived = false;
    for (let at = 0; at < layer.length && !this.#hasArrived; at += vector.length) {
      if (this.#moves.length >= this.#limits.states) return false;
      layer.read(at, vector);
      layer.forget(at);
      this.#parent = first + at / vector.length;
      this.#space.moves(vector, visit);
      if (this.#violation !== null) return true;
    }
    return true;
  }

  #visit(move: number, violation: string | null): void {
    if (this.#violation !== null || this.#hasArrived) return;
    const space = this.#space;
    if (violation === null) {
      space.canonical();
      if (!this.#seen.add(space.next)) return;
    }
    this.#violation = violation ?? space.check?.() ?? null;
    if (this.#violation !== null) {
      this.#lastMove = move;
      return;
    }
    if (this.#waypoints[0]?.(space.next) === true) this.#arrive();
    this.#next.pushAll(space.next);
    this.#parents.push(this.#parent);
    this.#moves.push(move);
  }

  /** Restarts the search from the current state, which has reached a waypoint. */
  #arrive(): void {
    this.#hasArrived = true;
    this.#waypoints.shift();
    this.#seen = new HashSet();
    this.#next = new Int32List();
    this.#nextFirst = this.#moves.length;
  }

  /** Returns the moves that lead to the violation. */
  #path(): readonly number[] {
    if (this.#lastMove === NO_MOVE) return [];
    const path = [this.#lastMove];
    for (let at = this.#parent; this.#moves.at(at) !== NO_MOVE; at = this.#parents.at(at))
      path.push(this.#moves.at(at));
    return path.reverse();
  }
}
