import type { RaftCore } from '../../../src/core/core.ts';
import type { Output } from '../../../src/core/outputs.ts';
import { SharedLease } from '../../../src/core/shared-lease.ts';
import type { Bounds } from './bounds.ts';
import { CANDIDATE, type Cores, FOLLOWER, ID, LEADER, type Local, NONE, NOW, UNIT } from './local.ts';
import {
  ACK,
  ALL,
  ANSWER,
  ageOf,
  BEAT,
  CODES,
  EMPTY_ANSWER,
  GRANT,
  kindOf,
  message,
  PRE_GRANT,
  PRE_VOTE,
  QUESTION,
  TRANSFER,
  TRANSFER_VOTE,
  termOf,
  textOfMessage,
  VOTE,
} from './message.ts';

/**
 * An input below this value is the arrival of a message, encoded as `from * CODES + code`. The other inputs
 * are listed below.
 */
const SPECIAL = 8 * CODES;
export const TICK = SPECIAL;
export const PASS = SPECIAL + 1;
/**
 * The node crashes and restarts. During a save, `CRASH` loses the data being saved and `CRASH_SAVED` keeps
 * it.
 */
export const CRASH = SPECIAL + 2;
export const CRASH_SAVED = SPECIAL + 3;
export const SAVED = SPECIAL + 4;
/** The node crashes, loses its store and restarts. */
export const WIPE = SPECIAL + 5;
/** The node restarts with the next member list. */
export const RELIST = SPECIAL + 6;
/** `LEARN + term` tells the node that a peer is in that term. */
export const LEARN = SPECIAL + 8;
export const RESIGN = SPECIAL + 16;
export const INPUTS = SPECIAL + 24;

export const deliver = (from: number, code: number): number => from * CODES + code;

/** The effect of an input on a peer. */
export interface Step {
  readonly next: Local;
  /** Outgoing messages. */
  readonly emits: readonly number[];
  /**
   * Whether the node's pre-vote round ended, which makes the round's messages obsolete.
   */
  readonly endsRound: boolean;
  /** Whether the node's leadership ended, which makes the related messages obsolete. */
  readonly endsLeadership: boolean;
  /** Whether the node's candidacy ended, which makes the votes for it obsolete. */
  readonly endsCandidacy: boolean;
  /** Whether the node's recovery from an empty store has finished or started over. */
  readonly endsRejoin: boolean;
  /** Whether the step exceeds the bounds of the run. */
  readonly isOutOfBounds: boolean;
  readonly violation: string | null;
}

/** Builds a real `RaftCore` in the state `local`, and passes it one input. */
export function step(cores: Cores, bounds: Bounds, local: Local, input: number): Step {
  if ([CRASH, CRASH_SAVED, WIPE, RELIST].includes(input)) return restarted(cores, bounds, local, input);
  const core = cores.core(local);
  if (input === PASS) {
    const { wiped } = local;
    const held = aged(local.held, cores.oldAge);
    return { ...QUIET, next: { ...cores.local(core, local, NOW + UNIT), wiped, held } };
  }
  const run = new Run(cores, bounds, core, local);
  run.take(input);
  const next = { ...cores.local(core, local), wiped: local.wiped, held: run.held };
  return {
    next,
    emits: run.emits,
    endsRound: cores.openedRound(core) || (!bounds.keepDead && local.round !== NONE && next.round === NONE),
    endsLeadership: local.state === LEADER && next.state !== LEADER,
    endsCandidacy: local.state === CANDIDATE && (next.state !== CANDIDATE || next.term > local.term),
    endsRejoin: local.rejoin !== NONE && next.rejoin === NONE,
    isOutOfBounds:
      [...run.emits, ...run.held].some((code) => termOf(code) > bounds.terms) || next.term > bounds.terms,
    violation: run.violation ?? changed(local, next),
  };
}

/** Adds one time unit to the age of the acknowledgements that are waiting for a save. */
function aged(held: readonly number[], oldAge: number): number[] {
  return held.map((code) => {
    return kindOf(code) === ACK && ageOf(code) < oldAge ? code + 1 : code;
  });
}

function restarted(cores: Cores, bounds: Bounds, local: Local, input: number): Step {
  const { owner, pendingTerm, pendingVote, savedTerm, savedVote, savedPromise } = local;
  const isSaved = input === CRASH_SAVED && pendingTerm !== NONE;
  const isEmpty = input === WIPE || local.rejoin !== NONE;
  const place = { owner, list: local.list + (input === RELIST ? 1 : 0) };
  const started = isSaved
    ? cores.started(place, pendingTerm, pendingVote, savedPromise)
    : cores.started(place, savedTerm, savedVote, savedPromise, isEmpty);
  const next = { ...started, wiped: input === WIPE ? 1 : local.wiped };
  const isForgetful =
    !isEmpty && pendingTerm === NONE && (next.savedTerm !== local.term || next.savedVote !== local.voteFor);
  const violation = isForgetful ? `S3, S4: a restart forgets the vote of term ${local.term}` : null;
  return {
    next,
    emits: [],
    endsRound: true,
    endsLeadership: true,
    endsCandidacy: true,
    endsRejoin: true,
    // The only voter can campaign as soon as it starts.
    isOutOfBounds: next.term > bounds.terms,
    violation,
  };
}

const QUIET = {
  emits: [],
  endsRound: false,
  endsLeadership: false,
  endsCandidacy: false,
  endsRejoin: false,
  isOutOfBounds: false,
  violation: null,
} as const;

/** Checks the invariants that concern a single node, and returns the violation or null. */
function changed(before: Local, after: Local): string | null {
  if (after.term < before.term) return `S3: term ${before.term} becomes ${after.term}`;
  if (after.term > before.term || before.voteFor === NONE || after.voteFor === before.voteFor) return null;
  return `S4: the vote of term ${after.term} changes`;
}

/**
 * Handles an input in the same order as the real driver: first the save, then the outputs that depend on the
 * save, then the reply.
 */
class Run {
  readonly emits: number[] = [];
  held: number[] = [];
  violation: string | null = null;
  readonly #cores: Cores;
  readonly #lateSaves: boolean;
  readonly #idleGroups: boolean;
  readonly #core: RaftCore;
  readonly #local: Local;
  #waits = false;

  constructor(cores: Cores, { lateSaves, idleGroups }: Bounds, core: RaftCore, local: Local) {
    this.#cores = cores;
    this.#lateSaves = lateSaves;
    this.#idleGroups = idleGroups;
    this.#core = core;
    this.#local = local;
  }

  take(input: number): void {
    const reply = this.#attempt(() => this.#applyInput(input));
    this.#attempt(() => this.#runOutputs(this.#core.takeOutputs()));
    if (reply !== undefined) this.#emit(reply);
    if (input === SAVED) for (const code of this.#local.held) this.#emit(code);
  }

  #attempt<T>(call: () => T): T | undefined {
    try {
      return call();
    } catch (error) {
      const { code, message: text } = error as { code?: string; message: string };
      if (code === undefined || code === 'INTERNAL') this.violation = text;
      return undefined;
    }
  }

  /** Passes an input to the core, and returns the reply if the model tracks it. */
  #applyInput(input: number): number | undefined {
    if (input < SPECIAL) return this.#deliver(Math.floor(input / CODES), input % CODES);
    if (input === TICK) this.#core.tick(NOW);
    else if (input === SAVED) {
      const { pendingTerm: term, pendingVote } = this.#local;
      const { voteFor } = this.#cores.snapshot(this.#local.owner, FOLLOWER, term, pendingVote);
      const promisedMs = this.#core.peers.isAlone ? 0 : (this.#core.getPeer(NOW).promisedMs ?? 0);
      this.#core.saved({ term, voteFor, promisedMs }, NOW);
    } else if (input >= RESIGN) this.#core.resign(NOW, this.#cores.names[input - RESIGN]);
    else {
      const from = this.#cores.names.indexOf(this.#core.peers.others[0] ?? '');
      if (from === NONE) return undefined;
      const peer = this.#cores.snapshot(from, FOLLOWER, input - LEARN, NONE);
      this.#core.receivedVoteReply(peer.ip, { ...peer, granted: false }, NOW);
    }
    return undefined;
  }

  #deliver(from: number, code: number): number | undefined {
    const cores = this.#cores;
    const core = this.#core;
    const { owner } = this.#local;
    const term = termOf(code);
    const name = cores.names[from] as string;
    switch (kindOf(code)) {
      case VOTE:
      case TRANSFER_VOTE: {
        const transfer = kindOf(code) === TRANSFER_VOTE;
        const reply = core.receivedVote(cores.vote(from, term, transfer ? { transfer } : {}), NOW);
        return reply.granted ? message(GRANT, reply.term, from) : undefined;
      }
      case PRE_VOTE: {
        const { round } = cores;
        const reply = core.receivedVote(cores.vote(from, term, { preVote: true, round }), NOW);
        return reply.granted ? message(PRE_GRANT, 0, from) : undefined;
      }
      case BEAT: {
        const reply = core.receivedBeat(cores.beat(from, term, ageOf(code)), NOW);
        return message(ACK, reply.requestTerm, from, ageOf(code));
      }
      case QUESTION: {
        const { term: own, empty, senderRole } = core.getPeer(NOW, ID, name);
        // The recovering node would ignore this reply. The membership model checks that.
        if (senderRole === 'unlisted') return undefined;
        return message(empty === true ? EMPTY_ANSWER : ANSWER, own, from);
      }
      case ANSWER:
      case EMPTY_ANSWER:
        core.receivedPeer(name, cores.answer(from, term, kindOf(code) === EMPTY_ANSWER), NOW);
        return undefined;
      case TRANSFER:
        core.receivedTransfer({ peer: cores.snapshot(from, LEADER, term, from) }, NOW);
        return undefined;
      case GRANT:
        core.receivedVoteReply(name, { ...cores.snapshot(from, FOLLOWER, term, owner), granted: true }, NOW);
        return undefined;
      case PRE_GRANT: {
        // Use term 0 as the voter's term. The real value cannot matter, because a voter that grants a
        // pre-vote never has a higher term than the candidate.
        const peer = cores.snapshot(from, FOLLOWER, 0, NONE);
        core.receivedVoteReply(name, { ...peer, granted: true, round: cores.round }, NOW);
        return undefined;
      }
      default: {
        const { sentAt } = cores.beat(from, term, ageOf(code));
        const answer = { ...cores.snapshot(from, FOLLOWER, term, owner), requestTerm: term };
        if (this.#idleGroups && sentAt !== undefined && term === this.#local.term)
          this.#extendLease(name, sentAt);
        core.receivedBeatReply(name, sentAt === undefined ? answer : { ...answer, sentAt }, NOW);
        return undefined;
      }
    }
  }

  /**
   * On a `RaftHost`, the core of an idle group does not see every heartbeat reply, so the host extends the
   * group's lease for it. This method models that extension under two worst-case assumptions. First, the
   * acknowledgement reached the host at once. Second, an expired lease ran out only just now, before anything
   * observed the expiry. Every late acknowledgement can therefore extend the lease.
   */
  #extendLease(from: string, sentAt: number): void {
    const { peers, timing, state } = this.#core;
    if (this.#local.over === 1) Object.assign(state.lease.state, { isOver: false, end: NOW });
    const shared = new SharedLease(peers, timing);
    shared.acknowledged(from, sentAt, sentAt);
    this.#core.extendLease(shared);
  }

  #runOutputs(outputs: readonly Output[]): void {
    for (const output of outputs) {
      if (output.type === 'save') {
        if (this.#lateSaves) this.#waits = true;
        else {
          this.#core.saved(output.state, NOW);
          this.#runOutputs(this.#core.takeOutputs());
        }
      } else if (output.type === 'send') this.#emit(this.#coded(output.request, output.to));
      else if (output.type !== 'fetchPeer')
        throw new Error(`unexpected ${output.type} output in the election model`);
      else if (output.id !== undefined) this.#emit(message(QUESTION, 0));
    }
  }

  #coded(request: Extract<Output, { type: 'send' }>['request'], to: readonly string[]): number {
    if (request.type === 'beat') return message(BEAT, request.peer.term);
    if (request.type === 'transfer') {
      return message(TRANSFER, request.peer.term, this.#cores.names.indexOf(to[0] ?? ''));
    }
    if (request.type !== 'vote') throw new Error(`unexpected ${request.type} request in the election model`);
    const kind = request.preVote === true ? PRE_VOTE : request.transfer === true ? TRANSFER_VOTE : VOTE;
    return message(kind, request.peer.term);
  }

  #emit(code: number): void {
    if (this.#waits) this.held.push(code);
    else this.emits.push(code);
  }
}

export function textOfInput(input: number, peer: number, names: readonly string[]): string {
  const name = names[peer];
  if (input < SPECIAL) {
    const code = input % CODES;
    const kind = kindOf(code);
    const text = textOfMessage(code, names).replace(/ to \w+$/, '');
    return `${name} receives ${text} from ${names[Math.floor(input / CODES)]}${kind === BEAT ? ' and acknowledges it' : ''}`;
  }
  if (input === TICK) return `${name} runs its timers`;
  if (input === CRASH) return `${name} crashes and restarts`;
  if (input === CRASH_SAVED) return `${name} crashes and restarts after its save completed`;
  if (input === WIPE) return `${name} crashes, loses its store and restarts`;
  if (input === RELIST) return `${name} restarts with the next member list`;
  if (input === SAVED) return `${name} completes its save`;
  if (input >= RESIGN) return `${name} transfers leadership to ${names[input - RESIGN]}`;
  return `${name} learns of term ${input - LEARN}`;
}

/** Whether the message, whose sender is `from`, is addressed to the node `to`. */
export function reaches(code: number, from: number, to: number): boolean {
  const addressee = (code >> 3) & 7;
  return addressee === ALL ? to !== from : to === addressee;
}
