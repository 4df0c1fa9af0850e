import type { MemberChange } from '../../../../src/core/registry/members.ts';
import { type Outcome, Search, type Space, type Visit } from '../search.ts';
import { type Call, type MembershipBounds, priorityOf } from './bounds.ts';
import { Liveness } from './liveness.ts';
import { losesQuorum } from './lost-quorum.ts';
import type { Input, Origin } from './process.ts';
import { Interner, type ProcessState, ProcessTable, type Transition } from './process-table.ts';
import { NODES } from './setting.ts';

const NONE = -1;

// These constants are indexes into a state vector. Elements 0 to 2 are the processes of nodes A, B and C. A
// wipe can leave the wiped node's old process running beside the new process, and element 3 is that old
// process.
const SURVIVOR = 3;
const DELAYED = 4;
/** If the delayed message is a reply, the value at this index is the process that awaits the reply. */
const DELAYED_FOR = 5;
/** A bit mask of the terms that have had a winner. */
const WON = 6;
/** The longest committed log. */
const COMMITTED = 7;
/** The term in which the longest committed log was committed. */
const COMMIT_TERM = 8;
/** The indexes of the counters for events that `MembershipBounds` limits, such as wipes and restarts. */
const SPENT = { wipes: 9, writes: 10, delays: 11, tornSaves: 12, restarts: 13 } as const;
/**
 * The index of a bit mask: the cluster's original members that still have their stores. The mask is set at
 * the first election, unless membership calls can change a running cluster.
 */
const FOUNDERS = 14;
/** The value at this index is 1 after a wipe has left fewer than a quorum of intact stores. */
const QUORUM_LOST = 15;
const SIZE = 16;

/** Added to the store id of an empty node when it restarts, because each start draws a new id. */
const NEXT_START = 100;

type Budget = Exclude<keyof typeof SPENT, 'wipes' | 'restarts'>;
type Fate = 'answered' | 'reply lost' | 'reply delayed' | 'request delayed' | 'torn save';

interface Move {
  readonly text: string;
  /** Applies the move to the state vector `next`. Returns false if the move is not possible. */
  readonly apply: () => boolean;
}

export interface MembershipOutcome extends Outcome {
  /**
   * How many of the wiped nodes became voters again in some state. Tests check this to make sure that the
   * search covered readmission.
   */
  readonly readmitted: number;
  /**
   * The most voters that any node had in a committed member list. Tests check this to make sure that the
   * search covered promotions.
   */
  readonly mostVoters: number;
  /** How many states were exempt from the liveness check, because wipes had destroyed a quorum. */
  readonly excused: number;
}

export function exploreMembership(
  bounds: MembershipBounds,
  progress?: (text: string) => void,
): MembershipOutcome {
  const space = new MembershipSpace(bounds);
  const outcome = new Search(space, { depth: Infinity, states: bounds.states, waypoints: [] }).run(progress);
  return { ...outcome, readmitted: space.readmitted, mostVoters: space.mostVoters, excused: space.excused };
}

function firstOrigin(ip: string, { start }: MembershipBounds): Origin {
  const at = NODES.indexOf(ip);
  if (start === 'running') return { ip, members: NODES, store: 0 };
  if (start === 'empty') return { ip, members: NODES, store: at + 1 };
  if (at === 0) return { ip, members: [ip], store: 0 };
  return { ip, members: start === 'growing' ? NODES : [], store: at };
}

/**
 * The states of a cluster whose nodes join, leave and lose their stores. A request and its reply form a
 * single move, unless either message is lost or delayed.
 */
class MembershipSpace implements Space {
  readonly size = SIZE;
  readonly next = new Int32Array(SIZE);
  excused = 0;
  readonly #bounds: MembershipBounds;
  readonly #table: ProcessTable;
  readonly #liveness: Liveness;
  readonly #logs = new Interner<string>();
  readonly #replacements: readonly number[];
  readonly #moves: readonly Move[];
  #violation: string | null = null;
  #isOutOfBounds = false;

  constructor(bounds: MembershipBounds) {
    this.#bounds = bounds;
    this.#table = new ProcessTable(bounds);
    this.#liveness = new Liveness(this.#table);
    this.#replacements = bounds.wipes.map((ip, at) =>
      this.#table.start({ ...firstOrigin(ip, bounds), store: 10 + at }),
    );
    const names = bounds.survivor ? [...NODES, `the old ${bounds.wipes[0]}`] : NODES;
    this.#moves = [
      { text: 'the next store is wiped', apply: () => this.#wipe() },
      ...NODES.map((ip, at) => ({ text: `${ip}: restart`, apply: () => this.#restart(at) })),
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

  get mostVoters(): number {
    return this.#table.states.values.reduce((most, { memberLists, committed }) => {
      const list = memberLists.findLast(({ seq }) => seq > 0 && seq <= committed.length);
      return Math.max(most, list?.members.filter(({ observer }) => !observer).length ?? 0);
    }, 0);
  }

  initial(): Int32Array {
    const { start } = this.#bounds;
    const { next } = this;
    next.fill(NONE, SURVIVOR, WON);
    next[COMMITTED] = this.#logs.id('');
    for (const [at, ip] of NODES.entries()) next[at] = this.#table.start(firstOrigin(ip, this.#bounds));
    if (start === 'empty') return next.slice();
    if (start === 'running' && this.#bounds.calls.length === 0) this.#recordFounders();
    // A single node campaigns as soon as it starts.
    if (start === 'running') this.#step(0, this.#input({ type: 'campaign' }));
    for (const to of [1, 1, 2, 1]) this.#exchange(0, to, this.#input({ type: 'send' }), 'answered');
    if (!this.#process(0).isLeader) throw new Error('a did not win the first election');
    return next.slice();
  }

  moves(vector: Int32Array, visit: Visit): void {
    for (const [at, move] of this.#moves.entries()) {
      this.next.set(vector);
      this.#violation = null;
      this.#isOutOfBounds = false;
      if (move.apply() && !this.#isOutOfBounds) visit(at, this.#violation);
    }
  }

  /**
   * Checks that a leader is elected after the faults end. For this check, the delayed message is dropped, and
   * any old process that survived a wipe is stopped.
   */
  check(): string | null {
    if (this.#entry(QUORUM_LOST) === 1) {
      this.excused++;
      return null;
    }
    const all = NODES.map((_, at) => at);
    const stuck = this.#liveness.stranded(all.map((at) => this.#entry(at)));
    if (stuck !== null) return `L1: no leader is elected with all nodes running: ${stuck}`;
    for (const down of all) {
      const others = all.filter((at) => at !== down);
      if (others.some((at) => (this.#entry(FOUNDERS) & (1 << at)) === 0)) continue;
      if (!others.some((at) => priorityOf(NODES[at] as string, this.#bounds) > 0)) continue;
      const stuck = this.#liveness.stranded(others.map((at) => this.#entry(at)));
      if (stuck !== null) return `L1: the other founders elect no leader with ${NODES[down]} down: ${stuck}`;
    }
    return null;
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
      move(
        { type: 'campaign' },
        ({ term, origin }) => term < this.#bounds.terms && this.#bounds.candidates.includes(origin.ip),
      ),
      move({ type: 'write' }, ({ isLeader }) => isLeader && this.#spend('writes')),
      move({ type: 'stop waiting' }, ({ queuedChange }) => this.#bounds.bootstrap || queuedChange !== null),
      ...this.#bounds.calls.map((call) => ({
        text: `${names[at]}: ${call}`,
        apply: () => this.#call(at, call),
      })),
      { text: `${names[at]} receives the delayed message`, apply: () => this.#release(at) },
    ];
  }

  #call(at: number, call: Call): boolean {
    if (this.next[at] === NONE || !this.#process(at).isLeader) return false;
    const [action, ip] = call.split(' ') as [MemberChange['action'], string];
    const learner = action === 'add' ? this.#process(NODES.indexOf(ip)).storeId : undefined;
    const priority = priorityOf(ip, this.#bounds);
    const change = learner === undefined ? { action, ip, priority } : { action, ip, priority, learner };
    const wasQueued = this.#process(at).queuedChange !== null;
    this.#step(at, this.#input({ type: 'call', change }));
    // The delayed message was sent before this membership call, so give it an earlier send time. Otherwise
    // the leader would mistake the message for a fresh acknowledgement.
    if (!wasQueued && this.#process(at).queuedChange !== null && this.next[DELAYED] !== NONE)
      this.next[DELAYED] = this.#table.aged(this.#entry(DELAYED));
    return true;
  }

  #restart(at: number): boolean {
    const count = this.#entry(SPENT.restarts);
    if (this.#bounds.restarts[count] !== NODES[at]) return false;
    this.next[SPENT.restarts] = count + 1;
    const { isEmpty, origin } = this.#process(at);
    if (isEmpty) this.next[at] = this.#table.start({ ...origin, store: origin.store + NEXT_START });
    else this.#step(at, this.#input({ type: 'restart' }));
    // Drop any delayed reply to the restarted node. A reply uses the same connection as its request, and the
    // restart closes that connection.
    if (this.next[DELAYED_FOR] === at) this.next.set([NONE, NONE], DELAYED);
    return true;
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

  /**
   * Sends the request that fits the sender's role. A leader sends a heartbeat, a candidate sends a vote
   * request, and a node with an empty store asks for the current term.
   */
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

  /**
   * Delivers the delayed message. If the message is a request, its reply becomes the next delayed message.
   */
  #release(at: number): boolean {
    const id = this.#entry(DELAYED);
    if (id === NONE || this.next[at] === NONE) return false;
    const { from, to } = this.#table.message(id);
    const recipient = this.#entry(DELAYED_FOR);
    if (recipient === NONE ? to !== this.#process(at).origin.ip : recipient !== at) return false;
    const [reply] = this.#step(at, id).messages;
    this.next.set(reply === undefined ? [NONE, NONE] : [reply, NODES.indexOf(from)], DELAYED);
    return true;
  }

  #wipe(): boolean {
    const { wipes, survivor, registry } = this.#bounds;
    const count = this.#entry(SPENT.wipes);
    const at = NODES.indexOf(wipes[count] ?? '');
    // Without a registry, the model may wipe any number of stores. However, each wipe is allowed only if
    // another running process has heard from the last leader, and therefore still knows that leader's term.
    const isTermKnown = NODES.some(
      (_, other) => other !== at && this.#process(other).heardTerm >= this.#lastWonTerm,
    );
    if (at === NONE || !(registry || isTermKnown)) return false;
    if (survivor && count === 0) {
      this.next[SURVIVOR] = this.#entry(at);
      if (this.next[DELAYED_FOR] === at) this.next[DELAYED_FOR] = SURVIVOR;
    }
    const before = this.#processes;
    this.next[at] = this.#replacements[count] as number;
    this.next[SPENT.wipes] = count + 1;
    this.next[FOUNDERS] = this.#entry(FOUNDERS) & ~(1 << at);
    const committed = this.#logs.at(this.#entry(COMMITTED));
    // Without a registry there is no data to lose, so running nodes recover from any number of wipes.
    if (registry && losesQuorum({ before, after: this.#processes, wiped: this.#wiped, committed }))
      this.next[QUORUM_LOST] = 1;
    return true;
  }

  #step(at: number, input: number): Transition {
    const before = this.#process(at);
    const transition = this.#table.transition(this.#entry(at), input);
    this.next[at] = transition.next;
    const after = this.#process(at);
    this.#isOutOfBounds ||= after.log.length > this.#bounds.batches;
    if (after.isLeader && !(before.isLeader && before.term === after.term))
      this.#violation ??= this.#recordWin(after);
    if (after.committed !== before.committed) this.#violation ??= this.#recordCommit(after);
    return transition;
  }

  #recordWin({ term, log, origin }: ProcessState): string | null {
    if (this.#bounds.start === 'growing' && origin.ip !== 'a')
      return 'S2: a new node leads beside the running cluster';
    if ((this.#entry(WON) & (1 << term)) !== 0) return 'S1: a term is won twice';
    // Check that terms increase only if no message has been delayed. A delayed vote can complete an election
    // for an outdated term, but the winner of that election never gains a lease.
    if (term < this.#lastWonTerm && this.next[SPENT.delays] === 0) return 'the fencing token decreases';
    if (this.#bounds.start === 'empty' && this.#entry(WON) === 0) this.#recordFounders();
    this.next[WON] = this.#entry(WON) | (1 << term);
    const isComplete =
      term < this.#entry(COMMIT_TERM) || log.startsWith(this.#logs.at(this.#entry(COMMITTED)));
    return isComplete ? null : 'a new leader lacks a committed batch';
  }

  /**
   * Records the cluster's original members at its first election. Every node whose store is not empty counts.
   * A node with an empty store also counts, unless the node was wiped, or the run uses `bootstrap`, which
   * lets the cluster form without that node.
   */
  #recordFounders(): void {
    for (const [at, ip] of NODES.entries()) {
      const mayBeLeftOut = this.#bounds.bootstrap || this.#wiped.includes(ip);
      if (!(mayBeLeftOut && this.#process(at).isEmpty))
        this.next[FOUNDERS] = this.#entry(FOUNDERS) | (1 << at);
    }
  }

  #recordCommit({ committed, term }: ProcessState): string | null {
    const known = this.#logs.at(this.#entry(COMMITTED));
    if (known.startsWith(committed)) return null;
    if (!committed.startsWith(known)) return 'two different batches are committed at one position';
    this.next.set([this.#logs.id(committed), term], COMMITTED);
    const isLost = this.#processes.some(
      (other) => other.isLeader && other.term > term && !other.log.startsWith(committed),
    );
    return isLost ? 'a deposed leader commits a batch that its successor lacks' : null;
  }

  #spend(budget: Budget): boolean {
    const spent = this.#entry(SPENT[budget]);
    this.next[SPENT[budget]] = spent + 1;
    return spent < this.#bounds[budget];
  }

  get #lastWonTerm(): number {
    return 31 - Math.clz32(this.#entry(WON));
  }

  get #wiped(): readonly string[] {
    return this.#bounds.wipes.slice(0, this.#entry(SPENT.wipes));
  }

  get #processes(): readonly ProcessState[] {
    return [...this.next.subarray(0, DELAYED)]
      .filter((id) => id !== NONE)
      .map((id) => this.#table.states.at(id));
  }

  #input(input: Input): number {
    return this.#table.inputs.id(input);
  }

  #process(at: number): ProcessState {
    return this.#table.states.at(this.#entry(at));
  }

  #entry(at: number): number {
    return this.next[at] as number;
  }
}
