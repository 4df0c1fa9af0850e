import { checkOption, RaftError, unknownPeerText } from './errors.ts';
import { LeaderElectFinishedEvent, LeaderLostEvent, MakeLeaderEvent, StateChangeEvent } from './events.ts';
import {
  demote,
  endFetch,
  type FormerLeaders,
  outdateFetch,
  recount,
  setPeerState,
  startFetches,
} from './former-leaders.ts';
import { checkIp, type Member, Membership, type Standpoint } from './membership.ts';
import { isSameNodeId } from './node-id.ts';
import { OutputBuffer } from './output-buffer.ts';
import { type PeerSnapshot, type PeerState, RaftPeer, reportedBy } from './peer.ts';
import { type Dues, PeerTable } from './peer-table.ts';
import { RULES, type Rules, type RulesName } from './rules.ts';
import { castVote, clearVote, enterTerm, raiseTerm, withNumericTerm } from './term.ts';

/** Options of `RaftPeerSet`. */
export interface RaftPeerSetOptions {
  /** This node's id. */
  readonly local: string;
  /** All members, including this node. Pass a `Membership` to share it between many sets. */
  readonly members: Membership | readonly (string | Member)[];
  /** The protocol rules. Use `nacos` in a cluster that includes Nacos servers. @default 'raftbeat' */
  readonly rules?: RulesName;
  /**
   * Supplies initial values of `leaderDueMs` and `heartbeatDueMs`, as Nacos does. They apply to a member that
   * has not reported its state yet.
   * @default both are 0
   */
  readonly freshDues?: () => Dues;
}

/** The volatile leader and vote state of a `RaftPeerSet`. */
export interface LeaderState extends FormerLeaders {
  leader: PeerSnapshot | null;
  /**
   * True from a leader change until the new leader's last known state is next updated. During that time,
   * Nacos uses the same object in its `leader` field and in its map of peers, so a change to either affects
   * both.
   */
  isLeaderFresh: boolean;
  /** The leader named in the latest `makeLeader` event; null after `leaderLost`. */
  announced: PeerSnapshot | null;
  lastLeader: PeerSnapshot | null;
  /** Whether this node started its latest election in order to become an interim leader. */
  isInterim: boolean;
  /**
   * The voters that have voted for this candidate in its current term. This is a set, so that a duplicate
   * reply counts once (D2).
   */
  votes: Set<string> | null;
  /** Whether a `RaftCore` drives the set. If so, `makeLeader` must not change the local role or term. */
  hasCore: boolean;
}

/**
 * One node's view of the cluster: the members, the leader and the votes received. `RaftCore` drives it, but
 * it also works on its own. It never sends or stores anything.
 *
 * Emits `RaftEvents`. A listener that throws only causes an `error` event. Listeners may call back into the
 * set: they see a consistent state, and any events they cause are emitted after those already queued.
 *
 * Rules such as D8 are listed under "Differences from Nacos" in the package's `src/docs/protocol.md`.
 *
 * @example
 * ```ts
 * import { RaftPeerSet } from 'raftbeat';
 *
 * const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b', 'c'] });
 * peers.on('makeLeader', ({ leader }) => console.log('leader:', leader.ip));
 * ```
 */
export class RaftPeerSet extends OutputBuffer {
  /** The local node, whether or not it is a member. */
  readonly self: RaftPeer;
  /** The rules in force. */
  readonly rules: Rules;
  /** @internal Whether the Nacos rules apply. */
  readonly isNacos: boolean;
  /** @internal */
  readonly state: LeaderState = {
    leader: null,
    isLeaderFresh: false,
    announced: null,
    lastLeader: null,
    isInterim: false,
    votes: null,
    hasCore: false,
    leaderCount: 0,
    fetching: null,
  };
  readonly #table: PeerTable;
  #standpoint: Standpoint;
  /**
   * Whether this node counts as a member. This is true if its own member list includes it. It also becomes
   * true when `admit` accepts a peer whose newer member list may include this node.
   */
  #isMember = false;
  #isFixed = false;

  /** @throws RaftError `BAD_OPTION` */
  constructor({ local, members, rules = 'raftbeat', freshDues }: RaftPeerSetOptions) {
    super();
    checkOption('rules', Object.hasOwn(RULES, rules), "'raftbeat' or 'nacos'", rules);
    this.rules = RULES[rules];
    this.isNacos = rules === 'nacos';
    this.self = new RaftPeer(checkIp('local', local));
    this.#table = new PeerTable(this.self, freshDues);
    this.#standpoint = this.#table.membership.seenBy(local);
    this.#setMembers(members instanceof Membership ? members : Membership.of(members));
  }

  /**
   * Returns the local node.
   *
   * @throws RaftError `UNKNOWN_PEER` if the local node is not a member
   * @group Main methods
   */
  local(): RaftPeer {
    if (this.#isMember) return this.self;
    const message = `unable to find local peer: ${this.self.ip}, all peers: [${this.ips}]`;
    throw new RaftError('UNKNOWN_PEER', message);
  }

  /**
   * The leader's state at the time it became leader, or null. An election winner appears here even before its
   * first lease.
   */
  get leader(): PeerSnapshot | null {
    return this.state.leader;
  }

  /**
   * The leader, if it is another node and its last known state has not been updated since the leader change.
   * Otherwise null. The returned term includes any update made by `noteLeaderTerm`.
   */
  get freshLeader(): PeerSnapshot | null {
    return this.state.isLeaderFresh && this.state.leader !== this.self ? this.state.leader : null;
  }

  /** The most recent leader, even if it has since been lost. */
  get lastLeader(): PeerSnapshot | null {
    return this.state.lastLeader;
  }

  /** @internal Whether this node is in the leader role, even as an interim leader or without a lease. */
  get isProtocolLeader(): boolean {
    return this.self.state === 'LEADER';
  }

  /** @internal Like `isProtocolLeader`, but false for an interim leader, which serves no application calls. */
  get isApplicationLeader(): boolean {
    return this.role === 'LEADER';
  }

  /** @internal Whether this node is an interim leader (section 4, interim leader). */
  get isInterimLeader(): boolean {
    return this.state.isInterim && this.isProtocolLeader;
  }

  /** @internal This node's role as the application sees it. An interim leader appears as a candidate. */
  get role(): PeerState {
    return this.isInterimLeader ? 'CANDIDATE' : this.self.state;
  }

  /** Whether this node is the only voter. */
  get isAlone(): boolean {
    return this.#standpoint.otherVoters.length === 0 && this.isVoter(this.self.ip);
  }

  /**
   * Returns the member whose id is `ip`, or null.
   *
   * @group Main methods
   */
  get(ip: string): RaftPeer | null {
    return this.#table.find(ip) ?? null;
  }

  /**
   * Whether messages from `ip` are accepted. They are accepted if `ip` is a member, or was admitted ahead of
   * a membership change.
   */
  contains(ip: string): boolean {
    return this.#table.contains(ip);
  }

  /** Whether `ip` is in the current list of members. */
  isListed(ip: string): boolean {
    return this.#table.membership.placeOf(ip) !== undefined;
  }

  /** Whether this node is in the current member list. */
  get isSelfListed(): boolean {
    return this.#standpoint.self !== null;
  }

  /**
   * Whether `ip` is the leader.
   *
   * @group Main methods
   */
  isLeader(ip: string): boolean {
    const { leader } = this.state;
    return leader !== null && leader.ip === this.spelled(ip);
  }

  /**
   * Returns all members.
   *
   * @group Main methods
   */
  allPeers(): readonly RaftPeer[] {
    return this.ips.map((ip) => this.#known(ip));
  }

  /** All members, with the defaults filled in. */
  get members(): readonly Required<Member>[] {
    return this.#table.membership.members;
  }

  /** The ids of all members. */
  get ips(): readonly string[] {
    return this.#table.membership.ips;
  }

  /** The ids of all other members, which receive heartbeats. */
  get others(): readonly string[] {
    return this.#standpoint.others;
  }

  /** The ids of all other voters, which receive vote requests. */
  get otherVoters(): readonly string[] {
    return this.#standpoint.otherVoters;
  }

  /** All members that vote. */
  get voters(): readonly Required<Member>[] {
    return this.#table.membership.voters;
  }

  /** Whether `ip` is a member that votes. */
  isVoter(ip: string): boolean {
    return this.member(ip)?.observer === false;
  }

  /** Returns the configuration of the member `ip`, or null if it is not a member. */
  member(ip: string): Required<Member> | null {
    return ip === this.self.ip ? this.#standpoint.self : this.#table.membership.member(ip);
  }

  /**
   * Returns the quorum size for n voters: `floor(n / 2) + 1`.
   *
   * @group Main methods
   */
  majorityCount(): number {
    return Math.floor(this.voters.length / 2) + 1;
  }

  /**
   * Replaces the member list; remaining members keep their state. This call is allowed only before the core
   * starts, because nodes with different lists could each elect a leader.
   *
   * @throws RaftError `BAD_OPTION`, or `UNSUPPORTED` if the core has already started. After an error, the
   *   list is unchanged
   */
  changePeers(ips: readonly (string | Member)[]): void {
    if (this.#isFixed)
      throw new RaftError('UNSUPPORTED', 'cannot call changePeers after the core has started');
    this.#setMembers(Membership.of(ips));
    if (this.state.leader !== null && !this.contains(this.state.leader.ip)) this.loseLeader();
  }

  /**
   * Applies a member list from the registry (section 4, members). A removed leader keeps leading until its
   * removal is committed.
   *
   * @internal
   */
  replaceMembers(members: readonly Required<Member>[]): void {
    this.#setMembers(new Membership(members));
    if (this.state.leader !== null) this.#table.admit(this.state.leader.ip);
  }

  /**
   * Accepts messages from `ip` because that peer has a newer member list. This applies even if the local list
   * omits `ip`, or omits this node.
   *
   * @internal
   */
  admit(ip: string): void {
    this.#table.admit(ip);
    this.#isMember = true;
  }

  /**
   * Normalizes a node id to the spelling that this node uses for that id. An unknown id is returned
   * unchanged.
   */
  spelled(ip: string): string {
    return this.#table.idOf(ip) ?? (isSameNodeId(ip, this.self.ip) ? this.self.ip : ip);
  }

  /** @internal Returns `message` with its sender's id and term normalized. */
  normalized<Message extends { readonly peer: PeerSnapshot }>(message: Message): Message {
    if (message.peer === undefined || message.peer === null) {
      const remedy = 'pass the whole request, with its sender in the peer field';
      throw new TypeError(`peer: expected { ip, state, term }, got ${message.peer}; ${remedy}`);
    }
    const peer = withNumericTerm(message.peer, 0); // Nacos reads a missing term as 0 too.
    const ip = this.spelled(peer.ip);
    return ip === peer.ip && peer === message.peer ? message : { ...message, peer: { ...peer, ip } };
  }

  /**
   * Replaces the member list. A node that is already known keeps the spelling of its id, because the recorded
   * leader, the vote and `promise.holder` may contain that exact string.
   */
  #setMembers(given: Membership): void {
    const self = this.self;
    const isKnown = given.ips.every((ip) => this.spelled(ip) === ip);
    const membership = isKnown
      ? given
      : new Membership(given.members.map((member) => ({ ...member, ip: this.spelled(member.ip) })));
    this.#table.setMembers(membership);
    this.#standpoint = membership.seenBy(self.ip);
    this.#isMember = this.#standpoint.self !== null;
    recount(this.state, this.#table);
    for (const ip of this.state.votes ?? []) if (!this.contains(ip)) this.state.votes?.delete(ip);
  }

  /** Makes `changePeers` fail from now on. */
  fixMembers(): void {
    this.#isFixed = true;
  }

  /**
   * Records another member's state. Does nothing if the state describes the local node or comes from an older
   * term.
   *
   * @throws RaftError `UNKNOWN_PEER` for an unknown peer, because a message never adds a member (D6)
   * @group Main methods
   */
  update(peer: PeerSnapshot): RaftPeer {
    const known = this.#known(peer.ip);
    if (known === this.self || (!this.isNacos && peer.term < known.term)) return known;
    outdateFetch(this.state, known.ip);
    if (known.state !== peer.state) setPeerState(this.state, known, peer.state);
    if (this.state.isLeaderFresh && this.state.leader?.ip === known.ip) this.state.isLeaderFresh = false;
    return known.assign(peer);
  }

  /**
   * Sets the leader and emits `makeLeader` if the leader's id or term is new (D8). Then fetches the state of
   * former leaders, and updates the last known state of the new leader. These are the steps of
   * `RaftPeerSet.makeLeader` in Nacos.
   *
   * The core calls this method for a received heartbeat. The winner of an election does not call it, and emits
   * the same event through `announceLeader` when it gains its first lease.
   *
   * Without a core, the caller decides who leads, and any term is accepted. Naming the local node gives it the
   * candidate's state and term, and naming another member makes a local leader a follower. With a core, only
   * an election changes the local role and term.
   *
   * @throws RaftError `UNKNOWN_PEER`, in which case nothing has changed
   * @group Main methods
   */
  makeLeader(candidate: PeerSnapshot): RaftPeer {
    const known = this.#known(candidate.ip);
    // A core announces its own node only with a lease. The Nacos rules have none, and record any candidate.
    if (known === this.self && this.state.hasCore && !this.isNacos) return known;
    const isChange = this.#isNewLeader(known.ip, candidate.term);
    if (isChange) this.local(); // Throws if this node is not a member.
    this.hold();
    if (!this.state.hasCore) this.#takeRoles(known, candidate);
    if (isChange) {
      recount(this.state, this.#table);
      this.loseLeader();
      this.state.leader = known === this.self ? this.self : reportedBy(known.ip, candidate);
      this.announceLeader(); // Emits MakeLeaderEvent.
    }
    this.#fetchFormerLeaders(known);
    this.update(candidate);
    if (isChange) this.state.isLeaderFresh = true;
    this.release();
    return known;
  }

  /** Applies the roles and the term that the caller of `makeLeader` has chosen. Only for a set without a core. */
  #takeRoles(leader: RaftPeer, candidate: PeerSnapshot): void {
    const self = this.self;
    // A JavaScript caller may omit fields, and later elections compute with the local term.
    const given = withNumericTerm({ ...leader, ...candidate });
    leader.term = given.term; // Otherwise `update` would ignore a lower term.
    if (leader === self) {
      this.state.votes = null;
      if (self.state !== given.state) this.become(given.state);
      self.assign(given);
    } else if (this.isProtocolLeader) this.become('FOLLOWER');
  }

  /** @internal Records the sender of a heartbeat as an interim leader, which is never announced. */
  followInterim(peer: PeerSnapshot): void {
    this.state.lastLeader = peer;
  }

  /** Requests the state of every peer other than `leader` that is still recorded as LEADER (D14). */
  #fetchFormerLeaders(leader: RaftPeer): void {
    const isMarked = leader !== this.self && leader.state === 'LEADER';
    if (this.state.leaderCount <= (isMarked ? 1 : 0)) return;
    for (const from of startFetches(this.state, this.#table, leader.ip))
      this.output({ type: 'fetchPeer', from });
  }

  /**
   * Counts a vote reply. On reaching a quorum, this node becomes the leader and emits `leaderElectFinished`.
   * A vote counts only if this node is a candidate, and the vote is for this node in its current term. Each
   * voter counts once, including the candidate (D2).
   *
   * @returns the leader, or null
   * @throws RaftError `UNKNOWN_PEER`
   * @group Main methods
   */
  decideLeader(reply: PeerSnapshot): PeerSnapshot | null {
    const self = this.self;
    const voter = this.spelled(reply.ip);
    if (voter !== self.ip) this.update(reply);
    const isFor = this.spelled(reply.voteFor ?? '') === self.ip;
    if (self.state !== 'CANDIDATE' || reply.term !== self.term || !isFor) return this.state.leader;
    this.state.votes ??= new Set();
    if (this.isVoter(voter)) this.state.votes.add(voter);
    const hasOwn = this.state.votes.has(self.ip) || !this.isVoter(self.ip);
    if (hasOwn && this.state.votes.size >= this.majorityCount()) this.#win();
    return this.state.leader;
  }

  /** Forgets the leader and all votes. */
  reset(): void {
    this.hold();
    this.loseLeader();
    this.state.votes = null;
    for (const peer of this.#table.all()) clearVote(peer);
    this.release();
  }

  /** Enters the next term as a candidate that votes for itself. */
  campaign(): void {
    this.hold();
    // Raising the term does not clear the previous vote. The `reset` call below clears that vote before this
    // node votes for itself.
    raiseTerm(this.self, this.self.term + 1);
    this.become('CANDIDATE');
    this.reset();
    castVote(this.self, this.self.ip);
    this.release();
  }

  /** Enters a higher term as a follower, with no vote cast and no known leader (D1). */
  adopt(term: number): void {
    this.hold();
    this.state.votes = null;
    enterTerm(this.self, term);
    this.become('FOLLOWER');
    this.loseLeader();
    this.release();
  }

  /**
   * Changes the local role and emits `stateChange`. If the role is unchanged, no event is emitted, except
   * when a candidate starts another election.
   */
  become(state: PeerState): void {
    const from = this.role;
    if (from === state && state !== 'CANDIDATE') return;
    this.self.state = state;
    if (this.isInterimLeader) return;
    const event = new StateChangeEvent(from, state, this.self.term);
    this.queue(() => this.emit('stateChange', event));
  }

  /**
   * Emits `makeLeader` for the current leader. If this node won the election, call this method when the node
   * gains its first lease (D8).
   *
   * @group Main methods
   */
  announceLeader(): void {
    const { leader: known } = this.state;
    if (known === null) return;
    const leader = known === this.self ? this.self.snapshot() : known;
    this.state.announced = this.state.lastLeader = leader;
    this.queue(() => this.emit('makeLeader', new MakeLeaderEvent(leader, this.self.snapshot())));
  }

  /** Forgets the leader, and emits `leaderLost` if it had been announced (D9). */
  loseLeader(): void {
    this.state.leader = null;
    const leader = this.state.announced;
    if (leader === null) return;
    this.state.announced = null;
    this.queue(() => this.emit('leaderLost', new LeaderLostEvent(leader, this.self.snapshot())));
  }

  /**
   * Records the leader's new term. Under the Nacos rules, every write raises the leader's term. Returns false
   * if there is no leader.
   */
  noteLeaderTerm(term: number): boolean {
    const leader = this.state.leader;
    if (leader === null) return false;
    if (leader === this.self) return true;
    this.state.leader = { ...leader, term };
    if (this.state.isLeaderFresh) this.#known(leader.ip).term = term;
    return true;
  }

  /**
   * Records the state that a former leader returned when this node fetched it (D14). The reply is ignored if
   * newer state for that peer arrived while the fetch was in flight.
   */
  receivedPeer(from: string, peer: PeerSnapshot): void {
    if (endFetch(this.state, this.spelled(from))) this.update(reportedBy(from, peer));
  }

  /**
   * Marks an unresponsive former leader as a follower, so that its state is not fetched again on every
   * heartbeat (D14).
   */
  fetchFailed(from: string): void {
    const peer = this.#table.find(from);
    if (endFetch(this.state, this.spelled(from)) && peer !== undefined)
      setPeerState(this.state, peer, 'FOLLOWER');
  }

  #isNewLeader(ip: string, term: number): boolean {
    const leader = this.state.leader;
    if (leader === null || leader.ip !== ip) return true;
    return !this.isNacos && leader.term !== term;
  }

  #win(): void {
    this.hold();
    this.state.votes = null;
    this.loseLeader();
    this.become('LEADER');
    recount(this.state, this.#table);
    // A winner receives no heartbeats, so it would never ask a crashed leader for its state (D14).
    if (!this.isNacos) for (const peer of this.#table.others()) demote(this.state, peer);
    const winner = this.self.snapshot();
    this.state.lastLeader = winner;
    if (!this.state.isInterim) {
      this.state.leader = this.self;
      this.queue(() => this.emit('leaderElectFinished', new LeaderElectFinishedEvent(winner, winner)));
    }
    this.release();
  }

  #known(ip: string): RaftPeer {
    const known = this.#table.find(ip);
    if (known === undefined) throw new RaftError('UNKNOWN_PEER', unknownPeerText(ip), { ip });
    return known;
  }
}
