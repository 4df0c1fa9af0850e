import type { RaftCore } from '../../../../src/core/core.ts';
import { RaftError } from '../../../../src/core/errors.ts';
import type { Output } from '../../../../src/core/outputs.ts';
import { type Batch, type DataChanges, datumAfter, floorAfter } from '../../../../src/core/registry/datum.ts';
import type {
  BeatData,
  BeatDataReply,
  ListedKey,
  WriteReply,
} from '../../../../src/core/registry/messages.ts';
import type { Revision } from '../../../../src/core/revision.ts';
import type { RegistryBounds } from './bounds.ts';
import type { Content, Message } from './message.ts';
import type { ModelBase, RegistryNode } from './node.ts';
import { NOW, type RegistryNodes, ROUND, registryOf } from './nodes.ts';

// These constants encode the inputs that a node can receive. The arrival of a message is encoded as `DELIVER`
// plus the message's id.
/** The node campaigns. A leader loses its lease first. */
export const CAMPAIGN = 0;
/** The node's lease ends, and nothing else happens. */
export const EXPIRE = 1;
/** The leader releases the unused snapshot that it kept for lagging followers, and sends a heartbeat. */
export const RELEASE = 3;
/** The node's catch-up requests time out. */
export const TIMEOUT = 4;
/**
 * The node crashes and restarts. With `CRASH`, the stored snapshot includes every committed batch. With
 * `CRASH_LAGGING`, the snapshot may lack some committed batches.
 */
export const CRASH = 5;
export const CRASH_LAGGING = 6;
/** `LEARN + term` tells the node that a peer is in that term. */
export const LEARN = 8;
export const WRITE = 16;
export const DELIVER = 32;

/** The outcome of a write. */
export interface Answer {
  readonly id: number;
  /** The code of an error, or the reply. */
  readonly result: WriteReply | string;
}

/** The effect of an input on a peer. */
export interface Step {
  readonly next: RegistryNode;
  /** Outgoing messages. */
  readonly emits: readonly Message[];
  readonly answers: readonly Answer[];
  readonly isCrash: boolean;
  readonly violation: string | null;
}

export interface Model {
  readonly nodes: RegistryNodes;
  readonly bounds: RegistryBounds;
}

/**
 * Runs an input on a real core built from `node`.
 *
 * @param crashAt The save during which the node crashes, losing that save. 0 means no crash.
 * @returns null if the input never reaches save `crashAt`, or if the node sends nothing before that save. A
 *   crash with nothing sent is equivalent to a crash before the input.
 */
export function step(
  model: Model,
  node: RegistryNode,
  input: number,
  message: Message | null,
  crashAt: number,
): Step | null {
  if (input === CRASH || input === CRASH_LAGGING) return restarted(model, node, input === CRASH);
  const run = new Run(model, node, crashAt);
  run.take(input, message);
  if (crashAt > 0 && (!run.hasCrashed || run.emits.length === 0)) return null;
  if (!run.hasCrashed) return settled(model, node, run);
  const { emits, answers, violation } = run;
  const next = model.nodes.started(node.owner, run.term, run.voteFor, run.stored);
  return { next, emits, answers, isCrash: true, violation };
}

/**
 * Returns the node's state after `run`. If the node is a leader, it immediately sends both possible
 * heartbeats: one with batches and one without. Later heartbeats need no moves of their own, because late
 * delivery is equivalent to late sending.
 */
function settled(model: Model, node: RegistryNode, run: Run): Step {
  const { emits, answers } = run;
  let next = run.after();
  let violation = run.violation ?? changed(node, next);
  if (next.state !== 'LEADER') return { next, emits, answers, isCrash: false, violation };
  for (const isBusy of [true, false]) {
    const beat = new Run(model, next, 0);
    beat.beat(isBusy);
    emits.push(...beat.emits);
    next = beat.after();
    violation ??= beat.violation;
  }
  return { next, emits, answers, isCrash: false, violation };
}

function restarted(
  { nodes }: Model,
  { owner, term, voteFor, stored, base }: RegistryNode,
  folds: boolean,
): Step {
  const kept = folds ? folded(stored, base.revision.seq) : stored;
  const next = nodes.started(owner, term, voteFor, kept);
  return { next, emits: [], answers: [], isCrash: true, violation: null };
}

/** Checks the invariants that concern a single node, and returns the violation or null. */
function changed(before: RegistryNode, after: RegistryNode): string | null {
  if (after.term < before.term) return `S3: term ${before.term} becomes ${after.term}`;
  if (after.term === before.term && before.voteFor >= 0 && after.voteFor !== before.voteFor)
    return `S4: the vote of term ${after.term} changes`;
  if (after.base.revision.seq < before.base.revision.seq) return 'the snapshot rolls back';
  return null;
}

/**
 * Handles an input in the same order as the real driver: first the save, then the outputs that depend on the
 * save, then the reply.
 */
class Run {
  readonly emits: Message[] = [];
  readonly answers: Answer[] = [];
  /** The contents of the store. */
  stored: RegistryNode['stored'];
  term: number;
  voteFor: number;
  hasCrashed = false;
  violation: string | null = null;
  readonly #model: Model;
  readonly #core: RaftCore;
  readonly #node: RegistryNode;
  readonly #crashAt: number;
  #saves = 0;

  constructor(model: Model, node: RegistryNode, crashAt: number) {
    this.#model = model;
    this.#node = node;
    this.#core = model.nodes.core(node);
    this.#crashAt = crashAt;
    this.stored = node.stored;
    this.term = node.term;
    this.voteFor = node.voteFor;
  }

  take(input: number, message: Message | null): void {
    const reply = this.#attempt(() => this.#applyInput(input, message));
    this.#attempt(() => this.#runOutputsAll());
    if (this.#core.peers.self.state === 'LEADER') this.#answerReads();
    if (reply !== undefined && message !== null && !this.hasCrashed) this.#emit(message.from, reply);
  }

  /** Answers reads without waiting for a lease, because leaders never gain one in this model. */
  #answerReads(): void {
    const registry = registryOf(this.#core);
    registry.answerReads(Number.POSITIVE_INFINITY);
    if (!this.hasCrashed) for (const output of registry.takeAfterSave()) this.#runOutputs(output);
  }

  /**
   * Sends a heartbeat. If `isBusy`, earlier batches count as still in flight, so the heartbeat carries no
   * batches. The leader keeps its snapshot for lagging followers, because releasing it is a separate input
   * (`RELEASE`).
   */
  beat(isBusy: boolean): void {
    const { state } = registryOf(this.#core);
    if (isBusy) for (const progress of state.progress.values()) progress.busyUntil = Number.POSITIVE_INFINITY;
    const { pinned } = state;
    state.pinned = null;
    this.#core.tick(NOW);
    state.pinned = pinned;
    this.#attempt(() => this.#runOutputsAll());
  }

  /** Returns the node's current state. A state that the model cannot represent counts as a violation. */
  after(): RegistryNode {
    return (
      this.#attempt(() => this.#model.nodes.node(this.#core, this.#node.owner, this.stored)) ?? this.#node
    );
  }

  #attempt<T>(call: () => T): T | undefined {
    try {
      return call();
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      if (code === undefined || code === 'INTERNAL') this.violation ??= message;
      return undefined;
    }
  }

  /** Passes an input to the core, and returns the reply if the model tracks it. */
  #applyInput(input: number, message: Message | null): Content | undefined {
    if (message !== null) return this.#deliver(message);
    const core = this.#core;
    if (input >= WRITE) this.#write(input - WRITE);
    else if (input >= LEARN) {
      const from = this.#node.owner === 0 ? 1 : 0;
      const peer = this.#model.nodes.snapshot(from, 'FOLLOWER', input - LEARN, -1);
      core.receivedVoteReply(peer.ip, { ...peer, granted: false }, NOW);
    } else if (input === TIMEOUT) this.#timeOut();
    else if (input === RELEASE) {
      registryOf(core).state.pinnedAskedAt = Number.NEGATIVE_INFINITY;
      core.tick(NOW);
    } else {
      core.state.lease.state.electedAt = Number.NEGATIVE_INFINITY;
      core.tick(NOW);
      if (input === CAMPAIGN) this.#campaign();
    }
    return undefined;
  }

  #campaign(): void {
    const { state } = this.#core;
    if (this.#node.state === 'LEADER') {
      state.electionDue = NOW;
      state.campaignBackoffUntil = Number.NEGATIVE_INFINITY;
      this.#core.tick(NOW);
    }
    this.#winPreVotes();
  }

  #write(id: number): void {
    const { key, removes = false, ifTimestamp } = this.#model.bounds.writes[id] ?? { key: '' };
    this.#core.write([{ id, key, value: removes ? null : `"${id}"`, ifTimestamp }], NOW);
  }

  /**
   * Makes every peer grant this node's pre-vote. The model can leave out denied pre-votes, because a denial
   * would only keep the node from campaigning.
   */
  #winPreVotes(): void {
    const { owner } = this.#node;
    for (const [at, ip] of this.#model.nodes.names.entries()) {
      if (at === owner || this.#core.state.round === null) continue;
      const peer = this.#model.nodes.snapshot(at, 'FOLLOWER', 0, -1);
      this.#core.receivedVoteReply(ip, { ...peer, granted: true, round: ROUND }, NOW);
    }
  }

  #timeOut(): void {
    const { catchUp } = registryOf(this.#core).state;
    if (catchUp === null) return;
    const error = new RaftError('TIMEOUT', 'no answer');
    const at = { term: 0, seq: 0 };
    for (const keys of [...catchUp.open])
      this.#core.requestFailed(catchUp.leader, { type: 'datums', at, keys }, error, NOW);
    if (catchUp.isListing) this.#core.requestFailed(catchUp.leader, { type: 'keys', from: 0 }, error, NOW);
  }

  #deliver({ from, content }: Message): Content | undefined {
    const { nodes } = this.#model;
    const core = this.#core;
    const { owner } = this.#node;
    const name = nodes.names[from] as string;
    switch (content.kind) {
      case 'vote': {
        const { term, revision } = content;
        const reply = core.receivedVote(
          { peer: nodes.snapshot(from, 'CANDIDATE', term, from), revision },
          NOW,
        );
        return reply.granted ? { kind: 'grant', term: reply.term } : undefined;
      }
      case 'grant':
        core.receivedVoteReply(
          name,
          { ...nodes.snapshot(from, 'FOLLOWER', content.term, owner), granted: true },
          NOW,
        );
        return undefined;
      case 'beat': {
        const peer = nodes.snapshot(from, 'LEADER', content.term, from);
        const { requestTerm, data } = core.receivedBeat(
          { peer, datums: [], leaderTimeoutMs: 1, data: content.data },
          NOW,
        );
        return data === undefined
          ? undefined
          : { kind: 'ack', term: requestTerm, data: normalizedReply(data) };
      }
      case 'ack': {
        const { term, data } = content;
        const peer = nodes.snapshot(from, 'FOLLOWER', term, owner);
        core.receivedBeatReply(name, { ...peer, requestTerm: term, data }, NOW);
        return undefined;
      }
      default:
        return this.#deliverCatchUp(name, content);
    }
  }

  #deliverCatchUp(name: string, content: Exclude<Content, { term: number }>): Content | undefined {
    const core = this.#core;
    switch (content.kind) {
      case 'keys': {
        const { at, place } = content;
        return this.#orGone(null, () => {
          return { kind: 'keyList', place, reply: core.listKeys(at ?? undefined, place, NOW) };
        });
      }
      case 'datums': {
        const { at, keys } = content;
        return this.#orGone(keys, () => {
          return { kind: 'values', asked: keys, reply: core.listDatums(at, keys, NOW) };
        });
      }
      case 'keyList':
        core.receivedKeys(name, content.place, content.reply, NOW);
        return undefined;
      case 'values':
        core.receivedDatums(name, this.#asked(content.asked), content.reply, NOW);
        return undefined;
      case 'gone': {
        const { asked } = content;
        const error = new RaftError('GONE', 'gone');
        const at = { term: 0, seq: 0 };
        core.requestFailed(
          name,
          asked === null ? { type: 'keys', from: 0 } : { type: 'datums', at, keys: asked },
          error,
          NOW,
        );
        return undefined;
      }
    }
  }

  #orGone(asked: readonly ListedKey[] | null, answer: () => Content): Content | undefined {
    try {
      return answer();
    } catch (error) {
      if ((error as RaftError).code === 'GONE') return { kind: 'gone', asked };
      throw error;
    }
  }

  /**
   * Finds the open catch-up request whose key list equals `keys`, and returns that request's own list.
   * Returns `keys` if there is no such request. The catch-up compares key lists by identity, so a copy would
   * not match.
   */
  #asked(keys: readonly ListedKey[]): readonly ListedKey[] {
    const { catchUp } = registryOf(this.#core).state;
    const text = JSON.stringify(keys);
    return [...(catchUp?.open ?? [])].find((open) => JSON.stringify(open) === text) ?? keys;
  }

  #runOutputsAll(): void {
    for (let outputs = this.#core.takeOutputs(); outputs.length > 0; outputs = this.#core.takeOutputs())
      for (const output of outputs) {
        if (this.hasCrashed) return;
        this.#runOutputs(output);
      }
  }

  #runOutputs(output: Output): void {
    switch (output.type) {
      case 'save':
        this.#save(output);
        break;
      case 'fold':
        if (!this.#model.bounds.lag) this.stored = folded(this.stored, output.seq);
        break;
      case 'answer':
        this.answers.push(answerOf(output));
        break;
      case 'send':
        for (const ip of output.to) this.#send(this.#model.nodes.names.indexOf(ip), output.request);
        break;
    }
  }

  #save({ state, data }: Output & { type: 'save' }): void {
    this.#saves++;
    this.hasCrashed = this.#saves === this.#crashAt;
    if (this.hasCrashed) return;
    this.term = state.term;
    this.voteFor = state.voteFor === null ? -1 : this.#model.nodes.names.indexOf(state.voteFor);
    if (data !== undefined) this.stored = saved(this.stored, data);
    this.#core.saved(state, NOW, data);
  }

  #send(to: number, request: (Output & { type: 'send' })['request']): void {
    if (request.type === 'vote') {
      const { peer, preVote = false, revision = NO_REVISION } = request;
      if (!preVote) this.#emit(to, { kind: 'vote', term: peer.term, revision });
    } else if (request.type === 'beat' && request.data !== undefined)
      this.#emit(to, { kind: 'beat', term: request.peer.term, data: sent(request.data) });
    else if (request.type === 'keys')
      this.#emit(to, { kind: 'keys', at: request.at ?? null, place: request.from });
    else if (request.type === 'datums')
      this.#emit(to, { kind: 'datums', at: request.at, keys: request.keys });
    else throw new Error(`unexpected ${request.type} request in the registry model`);
  }

  /** Sends a message, and checks that its term and vote have been saved (rule D4 in the specification). */
  #emit(to: number, content: Content): void {
    const from = this.#node.owner;
    if ('term' in content && content.term > this.term)
      this.violation ??= 'S3: a message is sent before its term is saved';
    const voteFor = content.kind === 'vote' ? from : content.kind === 'grant' ? to : null;
    if (voteFor !== null && (this.term !== (content as { term: number }).term || this.voteFor !== voteFor))
      this.violation ??= 'S4: a vote is sent before it is saved';
    this.emits.push({ from, to, content });
  }
}

const NO_REVISION: Revision = { term: 0, seq: 0 };

/**
 * Normalizes a heartbeat's data by omitting the member list's revision, because the members never change in
 * this model.
 */
function sent({ prev, batches, committed, catchUp }: BeatData): BeatData {
  return {
    prev,
    batches,
    committed,
    membersRevision: NO_REVISION,
    ...(catchUp === undefined ? {} : { catchUp }),
  };
}

/**
 * Reduces a reply to the fields that the leader reads: `match` on success, and otherwise `base` and `last`.
 */
function normalizedReply({ ok, match, base, last }: BeatDataReply): BeatDataReply {
  return ok ? { ok, match, base: NO_REVISION, last: NO_REVISION } : { ok, match: NO_REVISION, base, last };
}

function answerOf({ id, result }: Output & { type: 'answer' }): Answer {
  if ('code' in result) return { id, result: result.code };
  if ('datum' in result) throw new Error('unexpected read result');
  return { id, result };
}

/** Returns the contents of a store after a save. */
function saved(
  { base, tail }: RegistryNode['stored'],
  { base: taken, cutFrom, append = [] }: DataChanges,
): RegistryNode['stored'] {
  if (taken !== undefined) {
    const datums = [...taken.datums.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    return { base: { ...taken, datums }, tail: append };
  }
  const kept = cutFrom === undefined ? tail : tail.filter(({ revision }) => revision.seq < cutFrom);
  return { base, tail: [...kept, ...append] };
}

/** Returns the store contents after applying the log up to `seq`. */
function folded({ base, tail }: RegistryNode['stored'], seq: number): RegistryNode['stored'] {
  const count = tail.filter(({ revision }) => revision.seq <= seq).length;
  return { base: tail.slice(0, count).reduce(withBatch, base), tail: tail.slice(count) };
}

/** Returns `base` with one more batch. */
export function withBatch(base: ModelBase, { revision, ops }: Batch): ModelBase {
  const datums = new Map(base.datums.map((datum) => [datum.key, datum]));
  let { stampFloor } = base;
  for (const op of ops) {
    const datum = datumAfter(op, revision);
    if (datum === null) datums.delete(op.key);
    else datums.set(op.key, datum);
    stampFloor = floorAfter(stampFloor, op);
  }
  return { revision, stampFloor, datums: [...datums.values()].sort((a, b) => (a.key < b.key ? -1 : 1)) };
}
