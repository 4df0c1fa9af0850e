import { type Outcome, Search, type Space, type Visit } from '../search.js';
import type { MembershipBounds } from './bounds.js';
import type { Input } from './process.js';
import { Interner, type ProcessState, ProcessTable, type Transition } from './process-table.js';

const NODES = ['a', 'b', 'c'];
const NONE = -1;

// The words of a state. The first four are processes: a, b, c and the survivor of a wipe.
const SURVIVOR = 3;
const DELAYED = 4;
/** The process that awaits the delayed message, if that is a reply. */
const DELAYED_FOR = 5;
/** The terms that were won, as bits. */
const WON = 6;
/** The longest committed log, and the term in which it was committed. */
const COMMITTED = 7;
const COMMIT_TERM = 8;
/** How much of each budget is spent. */
const SPENT = { wipes: 9, writes: 10, delays: 11, tornSaves: 12, removals: 13 } as const;
const SIZE = 14;

type Budget = Exclude<keyof typeof SPENT, 'wipes'>;
type Fate = 'answered' | 'reply lost' | 'reply delayed' | 'request delayed' | 'torn save';

interface Move {
  readonly text: string;
  /** Changes `next`; returns false if the move is not possible. */
  readonly apply: () => boolean;
}

export interface MembershipOutcome extends Outcome {
  /** How many of the replacement stores gained a vote in some state. Guards against a vacuous result. */
  readonly readmitted: number;
}

export function exploreMembership(
  bounds: MembershipBounds,
  progress?: (text: string) => void,
): MembershipOutcome {
  const space = new MembershipSpace(bounds);
  const outcome = new Search(space, { depth: Infinity, states: bounds.states, waypoints: [] }).run(progress);
  return { ...outcome, readmitted: space.readmitted };
}

/** The states of a cluster whose nodes lose their stores. A request and its reply are one move, unless one is lost or delayed. */
class MembershipSpace implements Space {
  readonly size = SIZE;
  readonly next = new Int32Array(SIZE);
  readonly #bounds: MembershipBounds;
  readonly #table: ProcessTable;
  readonly #logs = new Interner<string>();
  readonly #replacements: readonly number[];
  readonly #moves: readonly Move[];
  #violation: string | null = null;
  #isOutOfBounds = false;

  constructor(bounds: MembershipBounds) {
    this.#bounds = bounds;
    this.#table = new ProcessTable(bounds);
    this.#replacements = bounds.wipes.map((ip, at) =>
      this.#table.start({ ip, members: NODES, store: 10 + at }),
    );
    const names = bounds.survivor ? [...NODES, `the old ${bounds.wipes[0]}`] : NODES;
    this.#moves = [
      { text: 'the next store is wiped', apply: () => this.#wipe() },
      ...names.flatMap((_, at) => [...this.#localMoves(at, names), ...this.#networkMoves(at, names)]),
    ];
  }

  get asked(): number {
    return this.#table.computed;
  }

  get readmitted(): number {
    const voting = this.#table.states.values.filter(({ votes, origin }) => votes && origin.store > 0);
    return new Set(voting.map(({ origin }) => origin.store)).size;
  }

  initial(): Int32Array {
    const { growing } = this.#bounds;
    const { next } = this;
    next.fill(NONE, SURVIVOR, WON);
    next[COMMITTED] = this.#logs.id('');
    for (const [at, ip] of NODES.entries())
      next[at] = this.#table.start({
        ip,
        members: growing && at === 0 ? [ip] : NODES,
        store: growing ? at : 0,
      });
    // A single node campaigns as soon as it starts.
    if (!growing) this.#step(0, this.#input({ type: 'campaign' }));
    for (const to of [1, 1, 2, 1]) this.#exchange(0, to, this.#input({ type: 'send' }), 'answered');
    if (!this.#process(0).isLeader) throw new Error('a did not win the first election');
    return next.slice();
  }

  moves(words: Int32Array, visit: Visit): void {
    for (const [at, move] of this.#moves.entries()) {
      this.next.set(words);
      this.#violation = null;
      this.#isOutOfBounds = false;
      if (move.apply() && !this.#isOutOfBounds) visit(at, this.#violation);
    }
  }

  /** The nodes have different roles, so there is no symmetry to exploit. */
  canonical(): number {
    return 0;
  }

  readable(moves: readonly number[]): readonly string[] {
    return moves.map((move, at) => `${at + 1}. ${this.#moves[move]?.text}`);
  }

  #localMoves(at: number, names: readonly string[]): readonly Move[] {
    const move = (input: Input, isAllowed: (process: ProcessState) => boolean): Move => {
      const id = this.#input(input);
      const apply = (): boolean => {
        if (this.next[at] === NONE || !isAllowed(this.#process(at))) return false;
        this.#step(at, id);
        return true;
      };
      return { text: `${names[at]}: ${input.type}`, apply };
    };
    return [
      move({ type: 'campaign' }, ({ term }) => term < this.#bounds.terms),
      move({ type: 'write' }, ({ isLeader }) => isLeader && this.#spend('writes')),
      move({ type: 'remove c' }, ({ isLeader }) => isLeader && this.#spend('removals')),
      { text: `${names[at]} receives the delayed message`, apply: () => this.#release(at) },
    ];
  }

  #networkMoves(from: number, names: readonly string[]): readonly Move[] {
    const fates: Fate[] = ['answered', 'reply lost'];
    if (this.#bounds.delays > 0) fates.push('reply delayed', 'request delayed');
    if (this.#bounds.tornSaves > 0) fates.push('torn save');
    return (['send', 'send without batches'] as const).flatMap((type) => {
      const send = this.#input({ type });
      return names.flatMap((name, to) =>
        (to === from ? [] : fates).map((fate) => ({
          text: `${names[from]}: ${type} to ${name}, ${fate}`,
          apply: () => this.#exchange(from, to, send, fate),
        })),
      );
    });
  }

  /** Sends whatever the sender's role calls for: a heartbeat, a vote request, or an empty node's request for the term. */
  #exchange(from: number, to: number, send: number, fate: Fate): boolean {
    if (this.next[from] === NONE || this.next[to] === NONE) return false;
    const { ip } = this.#process(to).origin;
    const request = this.#step(from, send).messages.find((id) => this.#table.message(id).to === ip);
    if (request === undefined) return false;
    if (fate === 'request delayed') return this.#delay(request, NONE);
    if (fate === 'torn save') {
      if (!this.#spend('tornSaves')) return false;
      this.#step(to, this.#input({ type: 'torn save', message: this.#table.message(request) }));
      return true;
    }
    const [reply] = this.#step(to, request).messages;
    if (reply === undefined || fate === 'reply lost') return true;
    if (fate === 'reply delayed') return this.#delay(reply, from);
    if (this.#step(from, reply).renewsLease && this.#process(from).term < this.#lastWonTerm)
      this.#violation ??= 'S2: a deposed leader renews its lease';
    return true;
  }

  #delay(message: number, recipient: number): boolean {
    if (this.next[DELAYED] !== NONE) return false;
    this.next.set([message, recipient], DELAYED);
    return this.#spend('delays');
  }

  /** Delivers the delayed message. The reply to a delayed request is delayed in turn. */
  #release(at: number): boolean {
    const id = this.#word(DELAYED);
    if (id === NONE || this.next[at] === NONE) return false;
    const { from, to } = this.#table.message(id);
    const recipient = this.#word(DELAYED_FOR);
    if (recipient === NONE ? to !== this.#process(at).origin.ip : recipient !== at) return false;
    const [reply] = this.#step(at, id).messages;
    this.next.set(reply === undefined ? [NONE, NONE] : [reply, NODES.indexOf(from)], DELAYED);
    return true;
  }

  #wipe(): boolean {
    const { wipes, survivor, registry } = this.#bounds;
    const count = this.#word(SPENT.wipes);
    const at = NODES.indexOf(wipes[count] ?? '');
    // Without a registry any number of stores may be empty, provided that a running process has heard from the last leader.
    const isTermKnown = NODES.some(
      (_, other) => other !== at && this.#process(other).heardTerm >= this.#lastWonTerm,
    );
    if (at === NONE || !(registry || isTermKnown)) return false;
    if (survivor && count === 0) {
      this.next[SURVIVOR] = this.#word(at);
      if (this.next[DELAYED_FOR] === at) this.next[DELAYED_FOR] = SURVIVOR;
    }
    this.next[at] = this.#replacements[count] as number;
    this.next[SPENT.wipes] = count + 1;
    return true;
  }

  #step(at: number, input: number): Transition {
    const before = this.#process(at);
    const transition = this.#table.transition(this.#word(at), input);
    this.next[at] = transition.next;
    const after = this.#process(at);
    this.#isOutOfBounds ||= after.log.length > this.#bounds.batches;
    if (after.isLeader && !(before.isLeader && before.term === after.term))
      this.#violation ??= this.#recordWin(after);
    if (after.committed !== before.committed) this.#violation ??= this.#recordCommit(after);
    return transition;
  }

  #recordWin({ term, log, origin }: ProcessState): string | null {
    if (this.#bounds.growing && origin.ip !== 'a') return 'S2: a new node leads beside the running cluster';
    if ((this.#word(WON) & (1 << term)) !== 0) return 'S1: a term is won twice';
    // A delayed vote can complete an outdated election, whose winner never gains a lease.
    if (term < this.#lastWonTerm && this.next[SPENT.delays] === 0) return 'the fencing token decreases';
    this.next[WON] = this.#word(WON) | (1 << term);
    const isComplete = term < this.#word(COMMIT_TERM) || log.startsWith(this.#logs.at(this.#word(COMMITTED)));
    return isComplete ? null : 'a new leader lacks a committed batch';
  }

  #recordCommit({ committed, term }: ProcessState): string | null {
    const known = this.#logs.at(this.#word(COMMITTED));
    if (known.startsWith(committed)) return null;
    if (!committed.startsWith(known)) return 'two different batches are committed at one position';
    this.next.set([this.#logs.id(committed), term], COMMITTED);
    const processes = [...this.next.subarray(0, DELAYED)]
      .filter((id) => id !== NONE)
      .map((id) => this.#table.states.at(id));
    const isLost = processes.some(
      (other) => other.isLeader && other.term > term && !other.log.startsWith(committed),
    );
    return isLost ? 'a deposed leader commits a batch that its successor lacks' : null;
  }

  #spend(budget: Budget): boolean {
    const spent = this.#word(SPENT[budget]);
    this.next[SPENT[budget]] = spent + 1;
    return spent < this.#bounds[budget];
  }

  get #lastWonTerm(): number {
    return 31 - Math.clz32(this.#word(WON));
  }

  #input(input: Input): number {
    return this.#table.inputs.id(input);
  }

  #process(at: number): ProcessState {
    return this.#table.states.at(this.#word(at));
  }

  #word(at: number): number {
    return this.next[at] as number;
  }
}
