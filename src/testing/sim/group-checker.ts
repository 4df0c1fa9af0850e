import type { Beats, RaftRequest, Vote, VoteReply } from '../../core/messages.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { RaftReply } from '../../wire/replies.ts';
import type { Report } from './checks.ts';
import { ElectionChecker } from './election-checker.ts';
import type { FaultTrigger } from './faults.ts';
import type { Arrival } from './network.ts';
import { PromiseChecker } from './promise-checker.ts';
import type { GroupMember, SimState } from './state.ts';
import { type TermAndVote, TermChecker } from './term-checker.ts';

/** Checks the election invariants of one group. */
export class GroupChecker {
  /** The group's name, which is empty for a cluster of nodes. */
  readonly group: string;
  readonly elections: ElectionChecker;
  readonly terms: TermChecker;
  readonly promises: PromiseChecker;
  readonly #state: SimState;

  constructor(group: string, state: SimState) {
    this.group = group;
    this.#state = state;
    this.elections = new ElectionChecker(this.report, ({ process }) => state.votersOf(process));
    this.terms = new TermChecker(this.report);
    this.promises = new PromiseChecker(this.report, state.options.clockDrift);
  }

  readonly report: Report = (check, ip, what) =>
    this.#state.report(check, ip, this.group === '' ? what : `in ${this.group} ${what}`);

  get #now(): number {
    return this.#state.scheduler.now;
  }

  onSaved(ip: string, former: StoredState | null, state: StoredState): void {
    this.terms.checkTransition(ip, 'saved', former, state);
    if (state.voteFor === ip) this.elections.recordTerm(state.term);
  }

  // ---- Outgoing requests

  onRequestSent(from: GroupMember, request: RaftRequest): void {
    if (request.type === 'vote') this.#onVoteRequestSent(from, request);
    else if (request.type === 'beat') this.onHeartbeatSent(from, request.peer);
    else if (request.type === 'transfer') this.#onTransferSent(from);
  }

  #onVoteRequestSent(from: GroupMember, { peer, preVote = false, round = 0, transfer = false }: Vote): void {
    const { ip, name, process } = from;
    const term = preVote ? peer.term - 1 : peer.term;
    this.terms.onSent(name, { term, voteFor: peer.voteFor }, from.stored);
    if (preVote) {
      this.elections.onPreVoteRequest(from, round, peer, this.#now);
      if (process.runtime.hasQueuedMessages)
        this.report('L2', ip, 'requests pre-votes before processing its queued messages');
      return;
    }
    this.elections.onCampaign(from, peer.term, transfer);
    if (!transfer) this.promises.checkVote(ip, ip, 'campaigns for', this.#now);
    this.#trigger(from, 'campaigns');
  }

  onHeartbeatSent(from: GroupMember, { term, voteFor }: TermAndVote): void {
    this.terms.onSent(from.name, { term, voteFor }, from.stored);
    this.elections.onWin(from, term);
    if (this.#state.mayCallIsLeader && from.ledTerm === term && !from.peer.isLeader()) this.#checkLease(from);
  }

  #onTransferSent(from: GroupMember): void {
    if (from.peer.isLeader())
      this.report('S2', from.ip, 'sends a transfer request while it is still the leader');
    if (from.isInJobStep) this.report('JOB', from.ip, 'transfers leadership while a job step is running');
    this.#trigger(from, 'resigns');
  }

  // ---- Incoming requests and their replies

  /** Called when a request arrives. May return a check, which runs after the request has been handled. */
  onRequestReceived({ ip, peer, transferTerms }: GroupMember, request: RaftRequest): (() => void) | null {
    if (request.type === 'transfer') transferTerms.add(request.peer.term);
    const isLeader =
      request.type === 'vote' && peer.state === 'LEADER' && this.#state.mayCallIsLeader && peer.isLeader();
    if (!isLeader) return null;
    // A quorum has promised not to replace this leader, so a vote request must not depose the leader.
    return () => {
      if (peer.state !== 'LEADER')
        this.report(
          'L2',
          ip,
          `is deposed by a vote request from ${request.peer.ip} while it holds the lease`,
        );
    };
  }

  /** Checks the term and vote that a node reports in a successful reply. */
  onReplySent(
    from: GroupMember,
    request: RaftRequest,
    reply: RaftReply & TermAndVote,
    arrival: Arrival,
  ): void {
    const { ip, name } = from;
    const { lastSent } = arrival;
    const before = lastSent?.has(this.group) ? lastSent.get(this.group) : this.terms.lastSentBy(name);
    // A node that is recovering from an empty store reports the highest term that it has seen, without having
    // entered or saved that term.
    const isRelayed = request.type === 'peer' && 'rejoinId' in reply && reply.voteFor === null;
    const term = isRelayed ? 0 : reply.term;
    this.terms.onSent(name, { term, voteFor: reply.voteFor }, from.stored, before);
    this.elections.checkTermExists(name, reply.term);
    if (request.type === 'beat') {
      const { peer, leaderTimeoutMs } = request;
      if (!('learner' in reply)) this.#recordPromise(ip, peer.ip, leaderTimeoutMs, arrival);
      this.#checkFollowsTerm(from, peer.term, reply.term, arrival);
    } else if (request.type === 'vote') this.#onVoteReplySent(from, request, reply as VoteReply, arrival);
  }

  /** Called when the member `from` accepts a coalesced heartbeat that covers this group in `term`. */
  onCoalescedHeartbeatAccepted(
    from: GroupMember,
    { ip, leaderTimeoutMs }: Beats,
    term: number,
    arrival: Arrival,
  ): void {
    const { name, peer, process } = from;
    const before = arrival.lastSent?.get(this.group) ?? null;
    // The reply to a coalesced heartbeat carries no vote, so assume that the vote is unchanged.
    const voteFor = before?.term === term ? before.voteFor : null;
    this.terms.onSent(name, { term, voteFor }, from.stored, before);
    this.elections.checkTermExists(name, term);
    this.#recordPromise(from.ip, ip, leaderTimeoutMs, arrival);
    // Allow the member's current term to be higher than the heartbeat's term. A host sends one reply for all
    // groups, so this group's term may have advanced while the reply was waiting for the other groups.
    const isShown = from.isOpen && !process.isStopping;
    this.#checkFollowsTerm(from, term, isShown ? Math.min(peer.term, term) : term, arrival);
  }

  #recordPromise(ip: string, leader: string, leaderTimeoutMs: number = 0, arrival: Arrival): void {
    const promisedMs = Math.max(this.#state.machine(ip).leaderTimeoutMs, leaderTimeoutMs);
    this.promises.onAcknowledged(ip, leader, arrival, promisedMs);
  }

  /** Checks that accepting a heartbeat moved the node to the leader's term. */
  #checkFollowsTerm(from: GroupMember, beatTerm: number, term: number, arrival: Arrival): void {
    this.#cancelPreVoteRound(from, arrival);
    if (term !== beatTerm)
      this.report('S3', from.ip, `accepts a heartbeat from term ${beatTerm}, but stays in term ${term}`);
    this.#trigger(from, 'acknowledges');
  }

  #onVoteReplySent(from: GroupMember, vote: Vote, { granted }: VoteReply, arrival: Arrival): void {
    const { peer, preVote = false, transfer = false } = vote;
    if (!granted) return;
    const what = preVote ? 'grants its pre-vote to' : 'votes for';
    if (!transfer) this.promises.checkVote(from.ip, peer.ip, what, this.#now, arrival.order);
    if (preVote) return;
    const isRepeat = from.round?.term === peer.term + 1 && from.round.voteFor === peer.ip;
    if (!isRepeat) this.#cancelPreVoteRound(from, arrival);
    this.#trigger(from, 'votes');
  }

  /**
   * Cancels the node's pre-vote round after the node has accepted a heartbeat or granted a vote. On a
   * `RaftHost`, only a round that began before that request arrived is canceled. A host batches its replies,
   * so it may handle the request and then start a new round before it sends the reply.
   */
  #cancelPreVoteRound(from: GroupMember, { at }: Arrival): void {
    this.elections.cancelPreVoteRound(from, this.group === '' ? this.#now : at);
  }

  // ---- Leadership and jobs

  /** Called at the start of each job step. */
  onJobStep(member: GroupMember, term: number): void {
    if (member.isInJobStep) this.report('JOB', member.ip, 'begins a step while another one runs');
    if (!member.peer.isLeader() || member.peer.term !== term)
      this.report('JOB', member.ip, `begins a step as the leader of term ${term} without the lease`);
    if (this.#state.machine(member.ip).member.priority === 0)
      this.report('JOB', member.ip, 'begins a step although it has priority 0');
    member.isInJobStep = true;
  }

  /** Returns whether `member` claims leadership, and checks the claim. */
  checkLeadershipClaim(member: GroupMember): boolean {
    const { peer, ip } = member;
    if (peer.state !== 'LEADER') return false;
    const { term } = peer;
    if (!peer.isLeader()) {
      if (member.ledTerm === term) member.lostTerm = term;
      return false;
    }
    if (member.lostTerm === term)
      this.report('S2', ip, `leads again in term ${term} after losing leadership in that term`);
    member.ledTerm = term;
    this.#checkLease(member);
    return true;
  }

  /** Called when `member` emits `makeLeader` for itself. */
  onMakeLeader(member: GroupMember, term: number): void {
    if (!member.peer.isLeader() && member.lostTerm !== term) this.#checkLease(member);
    member.ledTerm = term;
    member.leadership = { since: this.#now, until: Infinity };
  }

  /** Called when `member` emits `leaderElectFinished`. */
  onElectionWon(member: GroupMember, term: number): void {
    this.elections.onWin(member, term);
    if (member.wonTerm === term) this.report('S1', member.name, `won term ${term} twice`);
    member.wonTerm = term;
    member.leadership = null;
  }

  /**
   * Checks that a quorum has promised not to replace the leader. This also applies during a handover:
   * `isLeader()` is already false, but the leader keeps sending heartbeats until its job ends.
   */
  #checkLease({ ip, process }: GroupMember): void {
    this.promises.checkLease(ip, this.#state.votersOf(process), this.#now);
  }

  #trigger({ ip }: GroupMember, trigger: FaultTrigger): void {
    this.#state.onTrigger(this.#state.machine(ip), trigger, this.group);
  }
}
