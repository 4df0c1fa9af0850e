import { ORIGINAL_STORE } from '../../../../src/core/joining/store-binding.ts';
import type { Batch } from '../../../../src/core/registry/datum.ts';
import {
  decodeMembers,
  MEMBERS_KEY,
  type MemberChange,
  type StoredMember,
} from '../../../../src/core/registry/members.ts';
import type { MembershipBounds } from './bounds.ts';
import { leaderState, queuedChange } from './fingerprint.ts';
import { type Input, type Message, type Origin, Process } from './process.ts';
import { NOW } from './setting.ts';

/** Assigns an integer id to each distinct key, so that a cluster state fits into a few integers. */
export class Interner<Value> {
  readonly values: Value[] = [];
  readonly #ids = new Map<string, number>();

  id(value: Value, key: string = JSON.stringify(value)): number {
    const id = this.#ids.get(key) ?? this.values.push(value) - 1;
    this.#ids.set(key, id);
    return id;
  }

  find(key: string): number | undefined {
    return this.#ids.get(key);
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
  readonly isEmpty: boolean;
  /** The store id that `addPeer` would obtain from this process. */
  readonly storeId: number | undefined;
  /** The member lists in the process's log, oldest first. The configured list is at position 0. */
  readonly memberLists: readonly MemberList[];
  readonly queuedChange: MemberChange | null;
  /**
   * An id for this state that ignores everything a leader forgets when it steps down. States with the same id
   * therefore behave identically once any lease has expired.
   */
  readonly afterLease: number;
  /**
   * The log, encoded as the term of each batch. Each term has only one leader, so the term and position
   * identify a batch.
   */
  readonly log: string;
  readonly committed: string;
  readonly transitions: Map<number, Transition>;
}

export interface MemberList {
  readonly seq: number;
  readonly members: readonly StoredMember[];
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
  readonly #fingerprints = new Interner<null>();

  constructor(bounds: MembershipBounds) {
    this.#bounds = bounds;
  }

  start(origin: Origin): number {
    return this.#intern(new Process(origin, this.#bounds), origin, []);
  }

  message(id: number): Message {
    return this.inputs.at(id) as Message;
  }

  /**
   * Returns a copy of a heartbeat or acknowledgement with a send time before `NOW`. Other messages carry no
   * send time, and are returned unchanged.
   */
  aged(id: number): number {
    const message = this.message(id);
    if (message.type !== 'heartbeat' && message.type !== 'ack') return id;
    return this.#messageId({ ...message, body: { ...message.body, sentAt: NOW - 1 } } as Message);
  }

  rebuild(state: number): Process {
    const { origin, history } = this.states.at(state);
    const process = new Process(origin, this.#bounds);
    for (const input of history) process.apply(input);
    return process;
  }

  transition(state: number, inputId: number): Transition {
    const { origin, history, transitions } = this.states.at(state);
    const known = transitions.get(inputId);
    if (known !== undefined) return known;
    const process = this.rebuild(state);
    const input = this.inputs.at(inputId);
    const messages = process.apply(input).map((each) => this.#messageId(each));
    const next = this.#intern(process, origin, [...history, input]);
    const transition = { next, messages, renewsLease: process.hasRenewedLease };
    transitions.set(inputId, transition);
    this.computed++;
    return transition;
  }

  #messageId(message: Message): number {
    return this.inputs.id(message, JSON.stringify(message, omitTimers));
  }

  #intern(process: Process, origin: Origin, history: readonly Input[]): number {
    const { core, heardTerm } = process;
    const afterLease = this.#fingerprints.id(null, process.fingerprint);
    const key = `${afterLease} ${JSON.stringify(leaderState(core))}`;
    const known = this.states.find(key);
    if (known !== undefined) return known;
    const { learner, rejoinId, store } = core.getPeer(NOW);
    const log = process.log.map(({ revision }) => revision.term).join('');
    const state: ProcessState = {
      origin,
      history,
      term: core.self.term,
      heardTerm,
      isLeader: core.self.state === 'LEADER',
      votes: core.votes && !core.rejoining,
      isEmpty: core.rejoining,
      storeId: learner ?? rejoinId ?? (store === ORIGINAL_STORE ? undefined : store),
      memberLists: memberLists(origin, process.log),
      queuedChange: queuedChange(core),
      afterLease,
      log,
      committed: log.slice(0, core.datums?.base.seq),
      transitions: new Map(),
    };
    return this.states.id(state, key);
  }
}

function memberLists(origin: Origin, log: readonly Batch[]): readonly MemberList[] {
  const configured = origin.members.map((ip) => ({ ip, priority: 1, observer: false }));
  const stored = log.flatMap(({ revision: { seq }, ops }) =>
    ops
      .filter(({ key }) => key === MEMBERS_KEY)
      .map(({ value }) => ({ seq, members: decodeMembers(value ?? '[]') })),
  );
  return [{ seq: 0, members: configured }, ...stored];
}

function omitTimers(key: string, value: unknown): unknown {
  return key.endsWith('DueMs') ? undefined : value;
}
