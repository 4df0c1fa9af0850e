import type { PeerReply } from './messages.js';
import type { PeerSnapshot } from './peer.js';
import type { RaftPeerSet } from './peer-set.js';
import type { Timing } from './timing.js';

export interface RejoinRules {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  readonly random: () => number;
  readonly rejoin?: 'majority' | 'strict';
  /** Whether the operator says that this is a new cluster. */
  readonly bootstrap?: boolean;
  /** Present if the cluster may hold data. Then this peer may only learn, unless it is sure that there was none to lose. */
  readonly registry?: unknown;
}

export interface RejoinState {
  /** The answers that count, by voter. */
  readonly answers: Map<string, PeerReply>;
  /** The voters whose latest answer does not list this node in its configured role. */
  unlistedBy: readonly string[];
  /** The highest term seen from a member, in an answer or in a rejected request. */
  seenTerm: number;
  /** An answer that shows that the cluster is not new. With a registry, this peer can then only learn. */
  witness: PeerReply | null;
  startedAt: number;
  askDue: number;
}

/**
 * The recovery of a peer with an empty store. It cannot know how it voted or what it promised, so it takes part in nothing
 * until it has heard enough of the others (section 3, empty store).
 *
 * It first waits for L, until no old message is on its way. Otherwise: c asks a and b for their votes in term 5, a votes for c
 * and loses its store. b answers a's question before c's request arrives, so a does not learn of term 5, and votes for b in it.
 * Now b and c both win term 5.
 */
export class Rejoin {
  /** A random id of this start. Answers to an earlier process of this ip do not count. */
  readonly id: number;
  readonly #rules: RejoinRules;
  readonly state: RejoinState = {
    answers: new Map(),
    unlistedBy: [],
    seenTerm: 0,
    witness: null,
    startedAt: -Infinity,
    askDue: -Infinity,
  };

  constructor(rules: RejoinRules) {
    this.id = Math.floor(rules.random() * 2 ** 48);
    this.#rules = rules;
  }

  start(now: number): void {
    const { peers, timing } = this.#rules;
    this.state.startedAt = now;
    this.state.askDue = peers.isAlone ? now : now + timing.leaderTimeoutMs;
  }

  /** When to ask, or to recover, next. */
  get due(): number {
    return this.#suffices() ? this.#recoverDue() : this.state.askDue;
  }

  /** The peers to ask at `now`: all that have not yet answered from a store that holds something. */
  questions(now: number): readonly string[] {
    if (now < this.due) return [];
    this.state.askDue = now + this.#rules.timing.requestTimeoutMs;
    return this.#rules.peers.otherVoters.filter((ip) => this.state.answers.get(ip)?.empty !== false);
  }

  /** Records an answer, unless it is meant for another process. A non-empty answer is never replaced by an empty or older one. */
  answered(from: string, reply: PeerReply): void {
    if (reply.id !== this.id) return;
    const { state } = this;
    const isListed = this.isListedIn(reply);
    const isCofounder = reply.founder === true && isListed;
    if (this.#rules.registry !== undefined && reply.empty === false && !isCofounder) state.witness = reply;
    if (!this.#rules.peers.otherVoters.includes(from)) return;
    state.seenTerm = Math.max(state.seenTerm, reply.term);
    state.unlistedBy = state.unlistedBy.filter((ip) => ip !== from).concat(isListed ? [] : from);
    const known = state.answers.get(from);
    if (!isListed) state.answers.delete(from);
    else if (known?.empty !== false || (reply.empty === false && reply.term > known.term))
      state.answers.set(from, reply);
  }

  /**
   * Whether the peer that sent `reply` includes this node in its quorums. If other answers counted, growing `[a]` to `[a, b, c]`
   * with the new nodes first would let b and c elect a leader while a still leads alone.
   */
  isListedIn({ senderRole }: PeerReply): boolean {
    const { peers } = this.#rules;
    return senderRole === 'observer' ? !peers.isVoter(peers.self.ip) : senderRole !== 'unlisted';
  }

  /** Remembers the term of a rejected request, so that fencing tokens keep rising if its sender loses its store next. */
  noteTerm({ ip, term }: PeerSnapshot): void {
    if (this.#rules.peers.isListed(ip)) this.state.seenTerm = Math.max(this.state.seenTerm, term);
  }

  recovers(now: number): boolean {
    return this.state.witness !== null || (this.#suffices() && now >= this.#recoverDue());
  }

  get highestTerm(): number {
    return Math.max(this.state.seenTerm, this.state.witness?.term ?? 0);
  }

  /** Whether every answer that counts came from an empty store. */
  get areAllEmpty(): boolean {
    return this.#replies().every(({ empty }) => empty !== false);
  }

  get longestPromiseMs(): number {
    return Math.max(0, ...this.#replies().map((reply) => reply.promisedMs ?? 0));
  }

  /**
   * Whether this peer may only learn after its recovery, because its cluster may hold data that it lost (section 4, members).
   * It is sure that there was none if all others were empty as well, or if they began the cluster together with this very
   * process.
   */
  get learnsOnly(): boolean {
    const { peers, registry } = this.#rules;
    return registry !== undefined && (this.state.witness !== null || peers.voters.length === 0);
  }

  /** The ids of the others that were empty as well. */
  get founders(): readonly number[] {
    return this.#replies().flatMap(({ rejoinId }) => rejoinId ?? []);
  }

  /**
   * The wait after a start is normally read from the store, which is empty. A leader with a larger L may rely on a promise that
   * this peer has forgotten. At least one of the peers that answered made the same promise, and so knows how long it is.
   */
  #recoverDue(): number {
    const { peers, timing } = this.#rules;
    if (peers.isAlone) return this.state.startedAt;
    const due = this.state.startedAt + Math.max(timing.leaderTimeoutMs, this.longestPromiseMs);
    return this.#areEnough() ? due : Math.max(due, this.state.askDue);
  }

  #suffices(): boolean {
    return this.#areEnough() || this.#isNew();
  }

  /** Whether the peers that answered know everything that this peer may have forgotten. */
  #areEnough(): boolean {
    const { peers, rejoin } = this.#rules;
    if (this.state.answers.size === peers.otherVoters.length) return true;
    const needed = peers.voters.length - peers.majorityCount() + 1;
    return rejoin !== 'strict' && this.#replies().filter(({ empty }) => empty === false).length >= needed;
  }

  /**
   * Whether to begin a new cluster, as the operator says. That may be outdated, for example after a restart with the same
   * options, so one answer from a store that holds something is enough to refute it. So is one from a peer with another
   * member list.
   */
  #isNew(): boolean {
    const { peers, rejoin, bootstrap } = this.#rules;
    const isTaken =
      bootstrap === true && rejoin !== 'strict' && this.areAllEmpty && this.state.unlistedBy.length === 0;
    return isTaken && this.state.answers.size + 1 >= peers.majorityCount();
  }

  #replies(): readonly PeerReply[] {
    return [...this.state.answers.values()];
  }
}
