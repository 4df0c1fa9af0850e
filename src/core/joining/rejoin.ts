import type { PeerReply } from '../messages.ts';
import type { PeerSnapshot } from '../peer.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { Timing } from '../timing.ts';
import type { AwaitedVoter } from './founding.ts';

export interface RejoinRules {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  readonly random: () => number;
  readonly rejoin?: 'majority' | 'strict';
  /** Whether the operator has declared this a new cluster. */
  readonly bootstrap?: boolean;
  /**
   * Set if the cluster has a registry. The node then recovers as a learner, unless it cannot have lost any
   * data.
   */
  readonly registry?: unknown;
}

export interface RejoinState {
  /** The latest valid reply from each voter whose member list includes this node. */
  readonly answers: Map<string, PeerReply>;
  /**
   * The voters that do not list this node in its configured role, according to their latest reply.
   */
  unlistedBy: readonly string[];
  /** The highest term seen from a member, either in a reply or in a request that this node rejected. */
  seenTerm: number;
  /**
   * A reply that proves that the cluster is not new. Such a reply makes this node a learner. Set only with a
   * registry.
   */
  existingClusterReply: PeerReply | null;
  startedAt: number;
  askDue: number;
}

/**
 * Collects peers' state until a node with an empty store can safely participate again (section 3, empty
 * store).
 *
 * The node waits one election timeout before its first query, so that messages in flight can drain.
 *
 * Without this wait, two nodes could win the same term. Suppose that node C campaigns in term 5. Node A votes
 * for C, and then loses its store. Node A queries node B before C's vote request reaches B, so A does not
 * learn of term 5. Node A can now vote for B, and both B and C win term 5.
 */
export class Rejoin {
  /**
   * The recovery id. It is random for each start, so that replies meant for an earlier process are ignored.
   */
  readonly id: number;
  readonly #rules: RejoinRules;
  readonly state: RejoinState = {
    answers: new Map(),
    unlistedBy: [],
    seenTerm: 0,
    existingClusterReply: null,
    startedAt: -Infinity,
    askDue: -Infinity,
  };

  constructor(rules: RejoinRules) {
    this.id = drawProcessId(rules.random);
    this.#rules = rules;
  }

  start(now: number): void {
    const { peers, timing } = this.#rules;
    this.state.startedAt = now;
    this.state.askDue = peers.isAlone ? now : now + timing.leaderTimeoutMs;
  }

  /** The time of the next query or, if enough peers have replied, the time at which recovery can finish. */
  get due(): number {
    return this.#suffices() ? this.#recoverDue() : this.state.askDue;
  }

  /**
   * Returns the voters to query at `now`. A voter is queried repeatedly until it reports a non-empty store.
   */
  peersToQuery(now: number): readonly string[] {
    if (now < this.due) return [];
    this.state.askDue = now + this.#rules.timing.requestTimeoutMs;
    return this.#rules.peers.otherVoters.filter((ip) => this.state.answers.get(ip)?.empty !== false);
  }

  /**
   * Records a reply, unless it is meant for another process. After a voter has reported a non-empty store,
   * that report is kept. Only a reply with a non-empty store and a higher term can replace it.
   */
  answered(from: string, reply: PeerReply): void {
    if (reply.id !== this.id) return;
    const { state } = this;
    const isListed = this.isListedIn(reply);
    const isCofounder = reply.founder === true && isListed;
    if (this.#rules.registry !== undefined && mayHoldData(reply) && !isCofounder)
      state.existingClusterReply = reply;
    if (!this.#rules.peers.otherVoters.includes(from)) return;
    state.seenTerm = Math.max(state.seenTerm, reply.term);
    state.unlistedBy = state.unlistedBy.filter((ip) => ip !== from).concat(isListed ? [] : from);
    const known = state.answers.get(from);
    if (!isListed) state.answers.delete(from);
    else if (known?.empty !== false || (reply.empty === false && reply.term > known.term))
      state.answers.set(from, reply);
  }

  /**
   * Whether the peer that sent `reply` includes this node in its quorums. Only replies from such peers count.
   *
   * Counterexample: a cluster grows from node A alone to nodes A, B and C, and the new nodes start first. If
   * A's reply counted, B and C could elect a leader while A still leads alone.
   */
  isListedIn({ senderRole }: PeerReply): boolean {
    const { peers } = this.#rules;
    return senderRole === 'observer' ? !peers.isVoter(peers.self.ip) : senderRole !== 'unlisted';
  }

  /**
   * Remembers the term of a request that this node rejected while recovering from an empty store. The sender
   * may later lose its own store and forget that term. Remembering the term here ensures that fencing tokens
   * keep rising even then.
   */
  noteTerm({ ip, term }: PeerSnapshot): void {
    if (this.#rules.peers.isListed(ip)) this.state.seenTerm = Math.max(this.state.seenTerm, term);
  }

  canFinish(now: number): boolean {
    return this.state.existingClusterReply !== null || (this.#suffices() && now >= this.#recoverDue());
  }

  get highestTerm(): number {
    return Math.max(this.state.seenTerm, this.state.existingClusterReply?.term ?? 0);
  }

  /** Whether every recorded reply came from an empty store. */
  get areAllEmpty(): boolean {
    return this.#replies().every(({ empty }) => empty !== false);
  }

  /** The voters from which no reply is recorded. */
  get silentVoters(): readonly string[] {
    return this.#rules.peers.otherVoters.filter((ip) => !this.state.answers.has(ip));
  }

  /**
   * The voters that have not replied. The list is empty if any peer has shown that the cluster is not new, or
   * has reported a different member list.
   */
  get awaitedVoters(): readonly AwaitedVoter[] {
    return this.#mayBeNew() ? this.silentVoters.map((ip) => ({ ip, isRunning: false })) : [];
  }

  get longestPromiseMs(): number {
    return Math.max(0, ...this.#replies().map((reply) => reply.promisedMs ?? 0));
  }

  /**
   * Whether this node must become a learner because it may have lost data (section 4, members). Data loss is
   * ruled out only if no peer holds any data, or if the peers founded the cluster with this process.
   */
  get mustBecomeLearner(): boolean {
    const { peers, registry } = this.#rules;
    return registry !== undefined && (this.state.existingClusterReply !== null || peers.voters.length === 0);
  }

  /** The random process ids of the peers that reported that they too are recovering from an empty store. */
  get emptyPeerIds(): readonly number[] {
    return this.#replies().flatMap(({ rejoinId }) => rejoinId ?? []);
  }

  /**
   * Returns the earliest time at which recovery can finish. Before losing its store, this node may have
   * promised a leader not to elect another node, and that promise may last longer than this node's election
   * timeout. At least one of the peers that replied made the same promise. It is therefore safe to wait for
   * the longest promise that any peer reported.
   */
  #recoverDue(): number {
    const { peers, timing } = this.#rules;
    if (peers.isAlone) return this.state.startedAt;
    const due = this.state.startedAt + Math.max(timing.leaderTimeoutMs, this.longestPromiseMs);
    return this.#areEnough() ? due : Math.max(due, this.state.askDue);
  }

  #suffices(): boolean {
    return this.#areEnough() || this.#canBootstrap();
  }

  /** Whether the peers that have replied overlap every quorum that this node may have been part of. */
  #areEnough(): boolean {
    const { peers, rejoin, registry } = this.#rules;
    if (this.state.answers.size === peers.otherVoters.length) return true;
    const needed = peers.voters.length - peers.majorityCount() + 1;
    // With a registry, count only the peers that created the cluster together with this process. Any other
    // voter's reply is not enough, even if that voter has no data, because data may still exist elsewhere.
    // For example, before this node lost its store, a leader may have committed a write that reached only
    // this node and a third node.
    const counts = ({ empty, founder: isCofounder }: PeerReply): boolean =>
      empty === false && (registry === undefined || isCofounder === true);
    return rejoin !== 'strict' && this.#replies().filter(counts).length >= needed;
  }

  /**
   * Whether `bootstrap` applies. The option may have been left on by mistake, so it is ignored if any peer
   * reports a store that is in use, or a different member list.
   */
  #canBootstrap(): boolean {
    const { peers, rejoin, bootstrap } = this.#rules;
    const mayBootstrap = bootstrap === true && rejoin !== 'strict' && this.#mayBeNew();
    return mayBootstrap && this.state.answers.size + 1 >= peers.majorityCount();
  }

  #mayBeNew(): boolean {
    return this.state.unlistedBy.length === 0 && this.#replies().every(isUnused);
  }

  #replies(): readonly PeerReply[] {
    return [...this.state.answers.values()];
  }
}

export function drawProcessId(random: () => number): number {
  return Math.floor(random() * 2 ** 48);
}

/**
 * Whether `state` is what a node of a new cluster saves before the first election: term 0, with its vote
 * marked as used.
 */
export function isFoundingRecord({ term, voteFor }: Pick<PeerSnapshot, 'term' | 'voteFor'>): boolean {
  return term === 0 && voteFor !== null;
}

/**
 * Whether the responder has never seen an election. Before the first election, each node of a new cluster
 * saves term 0 with its vote marked as used. This saved state does not count as having seen an election. If
 * it did, restarting one of those nodes would make the new cluster look like an established cluster.
 */
function isUnused(reply: PeerReply): boolean {
  return reply.empty !== false || isFoundingRecord(reply);
}

/**
 * Whether the responder may hold registry data, or may know that such data exists. A learner omits
 * `blank`, so the term is checked too: a node at term 0 holds no data.
 */
function mayHoldData({ empty, blank, term }: PeerReply): boolean {
  return empty === false && blank !== true && term > 0;
}
