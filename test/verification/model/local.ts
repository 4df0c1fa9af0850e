import { RaftCore } from '../../../src/core/core.ts';
import type { Rejoin, RejoinState } from '../../../src/core/joining/rejoin.ts';
import type { LeaseState } from '../../../src/core/lease.ts';
import { Lease } from '../../../src/core/lease.ts';
import type { Member } from '../../../src/core/membership.ts';
import type { Beat, PeerReply, Vote } from '../../../src/core/messages.ts';
import type { StoredState } from '../../../src/core/outputs.ts';
import { type PeerSnapshot, type PeerState, RaftPeer } from '../../../src/core/peer.ts';
import type { LeaderState } from '../../../src/core/peer-set.ts';
import { RaftPeerSet } from '../../../src/core/peer-set.ts';
import type { CoreState } from '../../../src/core/state.ts';
import { leaseMs, type Timing } from '../../../src/core/timing.ts';
import type { Bounds } from './bounds.ts';

/** One unit of time, in ms. */
export const UNIT = 1_000;
/** The time at which the model runs every input. All times in a `Local` are relative to it. */
export const NOW = 1_000 * UNIT;

export const FOLLOWER = 0;
export const CANDIDATE = 1;
export const LEADER = 2;
const STATES: readonly PeerState[] = ['FOLLOWER', 'CANDIDATE', 'LEADER'];

/** Marks an absent value, such as no node, no pre-vote round or no pending save. */
export const NONE = -1;

/**
 * The abstract state of one node: its core, and the output that waits for a save. Nodes are indexes, node
 * sets are bit masks, and times are relative to the node's own clock.
 *
 * This state cannot represent a registry or learners, and `Cores.local` rejects a core
 * that has any of them. The registry model uses `RegistryNode` instead.
 *
 * The election deadline, the heartbeat deadline and the backoff after resigning are omitted. These timers can
 * therefore fire at any time, so the model allows more than can happen in reality. Peer views and events are
 * omitted because they do not affect safety.
 */
export interface Local {
  owner: number;
  /** The index of this node's member list in `Bounds.lists`. */
  list: number;
  state: number;
  term: number;
  voteFor: number;
  /** The known leader of the current term. */
  lastLeader: number;
  votes: number;
  holder: number;
  promise: number;
  /** How much longer this node yields to an unlisted leader. */
  yields: number;
  /** The nodes that granted this node's latest pre-vote request, as a bit mask. */
  round: number;
  /** 1 if this leader has gained a lease, even if the lease has since expired. */
  gained: number;
  /** 1 if this leader's lease has expired. */
  over: number;
  /** The time left on the lease, in milliseconds. */
  leaseLeft: number;
  electedAge: number;
  /** The age of the latest heartbeat that each peer acknowledged. */
  sent: number[];
  /**
   * How much longer a node that started with an empty store must wait before it may vote. NONE if the node is
   * not recovering from an empty store.
   */
  rejoin: number;
  /**
   * Each peer's reply while this node recovers from an empty store. A reply is encoded as twice the peer's
   * term, plus 1 if the peer's store was also empty.
   */
  answers: number[];
  /** The highest term that this node has seen while recovering from an empty store. */
  seenTerm: number;
  /**
   * 1 if this node has ever lost its store. Such a node is exempt from the checks on its earlier terms and
   * votes.
   */
  wiped: number;
  savedTerm: number;
  /**
   * The longest time for which the node has promised not to elect another leader, as recorded in its store,
   * in time units.
   */
  savedPromise: number;
  savedVote: number;
  /** The term that is being saved to the store. */
  pendingTerm: number;
  /** The vote that is being saved to the store. */
  pendingVote: number;
  /** The messages that are held back until the save completes. */
  held: number[];
  /** The result of `isLeader(now)`. */
  leads: number;
}

/** Which node a core is, and which member list it has. */
type Place = Pick<Local, 'owner' | 'list'>;

/** Every core field must be modeled in `Local` or listed here as deliberately omitted. */
export const FIELDS: {
  readonly core: readonly (keyof CoreState)[];
  readonly leaders: readonly (keyof LeaderState)[];
  readonly lease: readonly (keyof LeaseState)[];
  readonly rejoin: readonly (keyof RejoinState)[];
} = {
  core: [
    ...([
      'saving',
      'durable',
      'learnerId',
      'now',
      'promise',
      'unlistedLeader',
      'round',
      'roundNumber',
      'rejoin',
      'lease',
    ] as const),
    // Timers may fire at any time.
    ...(['electionDue', 'heartbeatDue', 'campaignBackoffUntil', 'ineligibleUntil'] as const),
    // In a new cluster, each node waits for all voters before its first campaign. The model omits this wait,
    // because it only delays the campaign, and the model lets a campaign begin at any time.
    'founding',
    // `openSaves` only matters for inputs that arrive during a save, and this model defers those inputs.
    'openSaves',
    // These are only used for bootstrap, the registry, machine suspension or releaseOnDisconnect.
    ...(['bootstrapPeerIds', 'bootstrapTerm', 'membersValue', 'aheadMs', 'lastSentAt'] as const),
  ],
  leaders: [
    ...(['leader', 'lastLeader', 'votes'] as const),
    // These only affect events and the recorded state of other peers.
    ...(['announced', 'isLeaderFresh', 'leaderCount', 'fetching'] as const),
    // This is set only with a registry.
    'isInterim',
    // This is always true in a core.
    'hasCore',
  ],
  lease: [
    ...(['others', 'voters', 'requiredAcks', 'sentAt', 'electedAt', 'end', 'isGained', 'isOver'] as const),
    ...(['aheadMs', 'lostAt', 'majoritySentAt'] as const),
    // These only affect the default successor, and the model tries every successor.
    'failing',
    'jobFaults',
  ],
  // The model omits `existingClusterReply`, which is set only with a registry, and `unlistedBy`, which matters
  // only with `bootstrap`.
  rejoin: ['answers', 'startedAt', 'askDue', 'seenTerm', 'existingClusterReply', 'unlistedBy'],
};

/** One pre-vote round number suffices, because messages from older rounds are dropped. */
const ROUND = 1;
/**
 * The id in the queries of a node that is recovering from an empty store. One id suffices, because messages
 * from earlier processes are dropped.
 */
export const ID = 0;

/** Converts between the abstract state of a node (`Local`) and a real core. */
export class Cores {
  readonly names: readonly string[];
  readonly count: number;
  /** The age, in units, at which a heartbeat can no longer extend a lease. */
  readonly oldAge: number;
  readonly #bounds: Bounds;
  readonly #timings: readonly Timing[];
  /** The members of each list. */
  readonly #lists: readonly (readonly Member[])[];

  constructor(bounds: Bounds) {
    const { voters, observers, timeout, longer, slowClocks } = bounds;
    this.#bounds = bounds;
    this.count = voters + observers;
    this.names = Array.from({ length: this.count }, (_, at) => String.fromCharCode(97 + at));
    const members = this.names.map((ip, at) => ({ ip, observer: at >= voters }));
    const lists = bounds.lists.length === 0 ? [this.names.join('')] : bounds.lists;
    this.#lists = lists.map((list) => members.filter(({ ip }) => list.includes(ip)));
    // The epsilon makes the lease expire on a unit boundary instead of just after it.
    const clockDrift = slowClocks === 0 ? 0 : 1 / (2 * timeout - 1) + 1e-4;
    const least = { heartbeatMs: 1, requestTimeoutMs: 1, staggerMs: 0, randomMs: 0 };
    this.#timings = this.names.map((_, at) => {
      const leaderTimeoutMs = (at === 0 ? timeout + longer : timeout) * UNIT;
      return { ...least, leaderTimeoutMs, clockDrift };
    });
    this.oldAge = Math.ceil(Math.max(...this.#timings.map(leaseMs)) / UNIT);
  }

  /** Whether the member list with the index `list` exists, and names the node `at`. */
  isListed(at: number, list: number): boolean {
    return this.#lists[list]?.some(({ ip }) => ip === this.names[at]) === true;
  }

  /** Returns a node after its first start. */
  first(owner: number): Local {
    const { timeout, emptyNewcomers } = this.#bounds;
    const list = this.#lists.findIndex((_, at) => this.isListed(owner, at));
    return this.started({ owner, list }, 0, NONE, timeout, list > 0 && emptyNewcomers);
  }

  /** Returns a freshly started node with the given store contents. */
  started(place: Place, term: number, voteFor: number, promise: number, isEmpty = false): Local {
    const core = this.#newCore(place, isEmpty ? null : this.#stored(term, voteFor, promise));
    core.tick(NOW);
    return this.local(core, place);
  }

  /** Builds a real core from `local` at `NOW`, with its election and heartbeat timers due. */
  core(local: Local): RaftCore {
    const { owner, savedTerm, savedVote, savedPromise, round, held, pendingTerm } = local;
    const isEmpty = local.rejoin !== NONE;
    const core = this.#newCore(local, isEmpty ? null : this.#stored(savedTerm, savedVote, savedPromise));
    const { peers, state } = core;
    const { self } = peers;
    peers.fixMembers();
    self.state = STATES[local.state] as PeerState;
    self.term = local.term;
    self.voteFor = this.#ip(local.voteFor);
    state.now = state.electionDue = state.heartbeatDue = NOW;
    state.promise.holder = this.#ip(local.holder);
    state.promise.until = NOW + local.promise * UNIT;
    // The leader's id appears only in health.
    if (local.yields > 0) state.unlistedLeader = { ip: '', until: NOW + local.yields * UNIT };
    state.roundNumber = ROUND;
    if (round !== NONE) state.round = { number: ROUND, grants: this.#ips(round) };
    if (pendingTerm !== NONE) state.saving = this.#stored(pendingTerm, local.pendingVote, savedPromise);
    peers.state.votes = this.#ips(local.votes);
    if (local.lastLeader !== NONE) {
      const leader = new RaftPeer(this.names[local.lastLeader] as string).assign({
        ...self,
        term: local.term,
      });
      peers.state.lastLeader = leader;
      // Set a follower's current leader for as long as the follower must not vote for another node. This lets
      // the model cover the core's fast path for repeated heartbeats from the same leader.
      if (local.state === FOLLOWER && local.promise > 0 && local.lastLeader !== owner)
        peers.state.leader = leader;
    }
    if (local.state === LEADER) peers.state.leader = self;
    if (state.rejoin !== null) this.#loadRejoin(state.rejoin, local);
    if (local.state === LEADER || this.#bounds.keepDead) state.lease = this.#newLease(peers, local);
    if (held.length > 0 && pendingTerm === NONE) throw new Error('output is held without a pending save');
    return core;
  }

  /** Returns the abstract state of `core` at `now`. */
  local(core: RaftCore, { owner, list }: Place, now: number = NOW): Local {
    const { peers, state: known } = core;
    if (core.datums !== null || known.learnerId !== undefined)
      throw new Error('the election model supports neither registry data nor learners');
    const { self, lastLeader } = peers;
    const state = STATES.indexOf(self.state);
    const leads = core.isLeader(now) ? 1 : 0;
    const promise = unitsIn(known.promise.until - now);
    const { saving, durable } = known;
    const isPending = saving.term !== durable.term || saving.voteFor !== durable.voteFor;
    const keepsVotes = this.#bounds.keepDead || state === CANDIDATE;
    const leader = lastLeader !== null && lastLeader.term === self.term ? lastLeader.ip : null;
    return {
      owner,
      list,
      state,
      term: self.term,
      voteFor: this.#at(self.voteFor),
      lastLeader: this.#at(leader),
      votes: keepsVotes ? this.#bits(peers.state.votes ?? []) : 0,
      holder: promise === 0 ? NONE : this.#at(known.promise.holder),
      promise,
      yields: unitsIn((known.unlistedLeader?.until ?? now) - now),
      round: known.round === null ? NONE : this.#bits(known.round.grants),
      ...this.#leaseOf(core, owner, state, now),
      ...this.#rejoinOf(known.rejoin, owner, now),
      wiped: 0,
      savedTerm: durable.term,
      savedPromise: durable.promisedMs / UNIT,
      savedVote: this.#at(durable.voteFor),
      pendingTerm: isPending ? saving.term : NONE,
      pendingVote: isPending ? this.#at(saving.voteFor) : NONE,
      held: [],
      leads,
    };
  }

  /** Whether `core` has started a new pre-vote round since it was built from a `Local`. */
  openedRound(core: RaftCore): boolean {
    return core.state.roundNumber !== ROUND;
  }

  /** The pre-vote round number of every core that is built from a `Local`. */
  get round(): number {
    return ROUND;
  }

  snapshot(at: number, state: number, term: number, voteFor: number): PeerSnapshot {
    const ip = this.names[at] as string;
    const peerState = STATES[state] as PeerState;
    return { ip, state: peerState, term, voteFor: this.#ip(voteFor), leaderDueMs: 0, heartbeatDueMs: 0 };
  }

  vote(from: number, term: number, more: Partial<Vote> = {}): Vote {
    return { peer: this.snapshot(from, CANDIDATE, term, from), ...more };
  }

  beat(from: number, term: number, age: number): Beat {
    const { leaderTimeoutMs } = this.#timingOf(from);
    return {
      peer: this.snapshot(from, LEADER, term, from),
      datums: [],
      leaderTimeoutMs,
      sentAt: NOW - age * UNIT,
    };
  }

  /** Returns the reply that the node `from` sends to a recovering node. */
  answer(from: number, term: number, empty: boolean): PeerReply {
    const promisedMs = this.#timingOf(from).leaderTimeoutMs;
    return { ...this.snapshot(from, FOLLOWER, term, NONE), empty, promisedMs, id: ID };
  }

  #timingOf(owner: number): Timing {
    return this.#timings[owner] as Timing;
  }

  #newCore({ owner, list }: Place, stored: StoredState | null): RaftCore {
    const members = this.#lists[list] as readonly Member[];
    const peers = new RaftPeerSet({ local: this.names[owner] as string, members });
    return new RaftCore({ peers, random: () => 0, timing: this.#timingOf(owner), stored });
  }

  #stored(term: number, voteFor: number, promise: number): StoredState {
    return { term, voteFor: this.#ip(voteFor), promisedMs: promise * UNIT };
  }

  #loadRejoin({ state }: Rejoin, { owner, rejoin: left, answers, seenTerm }: Local): void {
    state.seenTerm = seenTerm;
    state.startedAt = NOW + left * UNIT - this.#timingOf(owner).leaderTimeoutMs;
    state.askDue = NOW + left * UNIT;
    for (const [from, answer] of answers.entries()) {
      if (answer === NONE) continue;
      state.answers.set(this.names[from] as string, this.answer(from, answer >> 1, (answer & 1) === 1));
    }
  }

  #rejoinOf(
    rejoin: Rejoin | null,
    owner: number,
    now: number,
  ): Pick<Local, 'rejoin' | 'answers' | 'seenTerm'> {
    if (rejoin === null) return { rejoin: NONE, answers: this.names.map(() => NONE), seenTerm: 0 };
    const { answers: known, startedAt, seenTerm } = rejoin.state;
    const answers = this.names.map((ip) => {
      const answer = known.get(ip);
      return answer === undefined ? NONE : 2 * answer.term + (answer.empty === false ? 0 : 1);
    });
    return { rejoin: unitsIn(startedAt + this.#timingOf(owner).leaderTimeoutMs - now), answers, seenTerm };
  }

  #newLease(peers: RaftPeerSet, local: Local): Lease {
    const { others, otherVoters } = peers;
    const lease = new Lease(this.#timingOf(local.owner));
    const { state } = lease;
    state.others = others;
    state.voters = otherVoters.map((ip) => others.indexOf(ip));
    state.requiredAcks = peers.majorityCount() - (peers.isVoter(peers.self.ip) ? 1 : 0);
    state.sentAt = others.map((ip) => {
      const age = local.sent[this.#at(ip)] ?? NONE;
      return age === NONE ? Number.NEGATIVE_INFINITY : NOW - age * UNIT;
    });
    state.electedAt = NOW - local.electedAge * UNIT;
    state.end = local.leaseLeft === 0 ? Number.NEGATIVE_INFINITY : NOW + local.leaseLeft;
    state.isGained = local.gained === 1;
    state.isOver = local.over === 1;
    return lease;
  }

  /**
   * Returns the lease fields of a `Local`. The result omits acknowledgements from observers, because they
   * count toward neither a lease nor the choice of a successor.
   */
  #leaseOf({ peers, state: { lease } }: RaftCore, owner: number, state: number, now: number) {
    const { others, sentAt, electedAt, end, isGained, isOver: wasOver } = lease.state;
    const sent = this.names.map(() => NONE);
    if (state !== LEADER && !this.#bounds.keepDead)
      return { gained: 0, over: 0, leaseLeft: 0, electedAge: 0, sent };
    const isOver = wasOver || (isGained && end <= now);
    if (!isOver || this.#bounds.keepDead) {
      for (const [at, ip] of others.entries()) {
        const age = unitsIn(now - (sentAt[at] as number));
        if (age < this.oldAge && peers.isVoter(ip)) sent[this.#at(ip)] = age;
      }
    }
    const timeout = this.#timingOf(owner).leaderTimeoutMs / UNIT;
    return {
      gained: isGained ? 1 : 0,
      over: isOver ? 1 : 0,
      leaseLeft: isOver ? 0 : Math.max(0, Math.round((end - now) * 10) / 10),
      electedAge: isGained ? 0 : Math.min(timeout, unitsIn(now - electedAt)),
      sent,
    };
  }

  #ip(at: number): string | null {
    return at === NONE ? null : (this.names[at] as string);
  }

  #at(ip: string | null): number {
    return ip === null ? NONE : ip.charCodeAt(0) - 97;
  }

  #bits(ips: Iterable<string>): number {
    let bits = 0;
    for (const ip of ips) bits |= 1 << this.#at(ip);
    return bits;
  }

  #ips(bits: number): Set<string> {
    return new Set(this.names.filter((_, at) => (bits & (1 << at)) !== 0));
  }
}

/** Converts `ms` to whole time units. Returns 0 if `ms` is negative. */
function unitsIn(ms: number): number {
  if (ms <= 0) return 0;
  if (ms !== Number.POSITIVE_INFINITY && ms % UNIT !== 0)
    throw new Error(`${ms} ms is not a whole number of units`);
  return ms / UNIT;
}
