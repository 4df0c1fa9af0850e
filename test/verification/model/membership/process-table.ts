import type { MembershipBounds } from './bounds.js';
import { type Input, type Message, type Origin, Process } from './process.js';

/** Numbers values by key, so that a cluster state fits into a few integers. */
export class Interner<Value> {
  readonly values: Value[] = [];
  readonly #ids = new Map<string, number>();

  id(value: Value, key: string = JSON.stringify(value)): number {
    const id = this.#ids.get(key) ?? this.values.push(value) - 1;
    this.#ids.set(key, id);
    return id;
  }

  at(id: number): Value {
    return this.values[id] as Value;
  }
}

/** One state of one process. */
export interface ProcessState {
  readonly origin: Origin;
  /** Inputs that lead to this state. Cores cannot be copied, so they are rebuilt by replay. */
  readonly history: readonly Input[];
  readonly term: number;
  readonly heardTerm: number;
  readonly isLeader: boolean;
  readonly votes: boolean;
  /** One character per batch: its term. With one leader per term, that identifies the batch. */
  readonly log: string;
  readonly committed: string;
  readonly transitions: Map<number, Transition>;
}

export interface Transition {
  readonly next: number;
  readonly messages: readonly number[];
  readonly renewsLease: boolean;
}

/** Every process state found so far, with the cached effect of each input on it. */
export class ProcessTable {
  readonly states = new Interner<ProcessState>();
  readonly inputs = new Interner<Input>();
  computed = 0;
  readonly #bounds: MembershipBounds;

  constructor(bounds: MembershipBounds) {
    this.#bounds = bounds;
  }

  start(origin: Origin): number {
    return this.#intern(new Process(origin, this.#bounds), origin, []);
  }

  message(id: number): Message {
    return this.inputs.at(id) as Message;
  }

  transition(state: number, inputId: number): Transition {
    const { origin, history, transitions } = this.states.at(state);
    const known = transitions.get(inputId);
    if (known !== undefined) return known;
    const process = new Process(origin, this.#bounds);
    for (const earlier of history) process.apply(earlier);
    const input = this.inputs.at(inputId);
    const messages = process
      .apply(input)
      .map((each) => this.inputs.id(each, JSON.stringify(each, omitTimers)));
    const next = this.#intern(process, origin, [...history, input]);
    const transition = { next, messages, renewsLease: process.hasRenewedLease };
    transitions.set(inputId, transition);
    this.computed++;
    return transition;
  }

  #intern(process: Process, origin: Origin, history: readonly Input[]): number {
    const { core, heardTerm } = process;
    const log = process.log.map(({ revision }) => revision.term).join('');
    const state: ProcessState = {
      origin,
      history,
      term: core.self.term,
      heardTerm,
      isLeader: core.self.state === 'LEADER',
      votes: core.votes && !core.rejoining,
      log,
      committed: log.slice(0, core.datums?.base.seq),
      transitions: new Map(),
    };
    return this.states.id(state, process.fingerprint);
  }
}

function omitTimers(key: string, value: unknown): unknown {
  return key.endsWith('DueMs') ? undefined : value;
}
