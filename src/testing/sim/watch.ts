import type { Beats, RaftRequest, Vote, VoteReply } from '../../core/messages.js';
import type { StoredState } from '../../core/outputs.js';
import type { RaftReply } from '../../wire/replies.js';
import { Ballots } from './ballots.js';
import type { Report } from './checks.js';
import type { FaultTrigger } from './faults.js';
import type { Arrival } from './network.js';
import { Promises } from './promises.js';
import { Records, type Told } from './records.js';
import type { Part, Scene } from './scene.js';

/** Checks the election invariants of one group. */
export class Watch {
  /** Empty for a cluster of nodes. */
  readonly group: string;
  readonly ballots: Ballots;
  readonly records: Records;
  readonly promises: Promises;
  readonly #scene: Scene;

  constructor(group: string, scene: Scene) {
    this.group = group;
    this.#scene = scene;
    this.ballots = new Ballots(this.report, ({ process }) => scene.votersOf(process));
    this.records = new Records(this.report);
    this.promises = new Promises(this.report, scene.options.clockDrift);
  }

  readonly report: Report = (check, ip, what) =>
    this.#scene.report(check, ip, this.group === '' ? what : `in ${this.group} ${what}`);

  get #now(): number {
    return this.#scene.scheduler.now;
  }

  saved(ip: string, former: StoredState | null, state: StoredState): void {
    this.records.compare(ip, 'saved', former, state);
    if (state.voteFor === ip) this.ballots.existed(state.term);
  }

  // ---- Outgoing requests

  sends(from: Part, request: RaftRequest): void {
    if (request.type === 'vote') this.#asks(from, request);
    else if (request.type === 'beat') this.beats(from, request.peer);
    else if (request.type === 'transfer') this.#orders(from);
  }

  #asks(from: Part, { peer, preVote = false, round = 0, transfer = false }: Vote): void {
    const { ip, name, process } = from;
    const term = preVote ? peer.term - 1 : peer.term;
    this.records.told(name, { term, voteFor: peer.voteFor }, from.stored);
    if (preVote) {
      this.ballots.asks(from, round, peer.term, this.#now);
      if (process.host.hasUnreadMail)
        this.report('L2', ip, 'requests pre-votes before processing its queued messages');
      return;
    }
    this.ballots.campaigns(from, peer.term, transfer);
    if (!transfer) this.promises.granted(ip, ip, 'campaigns for', this.#now);
    this.#trigger(from, 'campaigns');
  }

  beats(from: Part, { term, voteFor }: Told): void {
    this.records.told(from.name, { term, voteFor }, from.stored);
    this.ballots.won(from, term);
    if (this.#scene.mayAsk && from.ledTerm === term && !from.peer.isLeader()) this.#mustHoldLease(from);
  }

  #orders(from: Part): void {
    if (from.peer.isLeader())
      this.report('S2', from.ip, 'sends a transfer request while it is still the leader');
    if (from.isAtWork) this.report('JOB', from.ip, 'transfers leadership while a job step is running');
    this.#trigger(from, 'resigns');
  }

  // ---- Incoming requests and their replies

  /** May return a check to run after the request has been handled. */
  gets({ ip, peer, orders }: Part, request: RaftRequest): (() => void) | null {
    if (request.type === 'transfer') orders.add(request.peer.term);
    const isLeader =
      request.type === 'vote' && peer.state === 'LEADER' && this.#scene.mayAsk && peer.isLeader();
    if (!isLeader) return null;
    // A leader holds promises from a quorum, so a vote request must not depose it.
    return () => {
      if (peer.state !== 'LEADER')
        this.report(
          'L2',
          ip,
          `is deposed by a vote request from ${request.peer.ip} while it holds the lease`,
        );
    };
  }

  /** Checks the sender's term and vote, which a successful reply carries. */
  answers(from: Part, request: RaftRequest, reply: RaftReply & Told, arrival: Arrival): void {
    const { ip, name } = from;
    const { told } = arrival;
    const before = told?.has(this.group) ? told.get(this.group) : this.records.toldBy(name);
    // A node recovering from an empty store relays the highest term it has seen, without having entered it.
    const isRelayed = request.type === 'peer' && 'rejoinId' in reply && reply.voteFor === null;
    const term = isRelayed ? 0 : reply.term;
    this.records.told(name, { term, voteFor: reply.voteFor }, from.stored, before);
    this.ballots.isIn(name, reply.term);
    if (request.type === 'beat') {
      const { peer, leaderTimeoutMs } = request;
      if (!('learner' in reply)) this.#acknowledges(ip, peer.ip, leaderTimeoutMs, arrival);
      this.#follows(from, peer.term, reply.term, arrival);
    } else if (request.type === 'vote') this.#votes(from, request, reply as VoteReply, arrival);
  }

  /** `from` accepted a coalesced heartbeat that covers this group in `term`. */
  accepts(from: Part, { ip, leaderTimeoutMs }: Beats, term: number, arrival: Arrival): void {
    const { name, peer, process } = from;
    const before = arrival.told?.get(this.group) ?? null;
    // The reply carries no vote.
    const voteFor = before?.term === term ? before.voteFor : null;
    this.records.told(name, { term, voteFor }, from.stored, before);
    this.ballots.isIn(name, term);
    this.#acknowledges(from.ip, ip, leaderTimeoutMs, arrival);
    // The term may have advanced while the batched reply waited for other groups.
    const isShown = from.isOpen && !process.isEnding;
    this.#follows(from, term, isShown ? Math.min(peer.term, term) : term, arrival);
  }

  #acknowledges(ip: string, leader: string, leaderTimeoutMs: number = 0, arrival: Arrival): void {
    const promisedMs = Math.max(this.#scene.place(ip).leaderTimeoutMs, leaderTimeoutMs);
    this.promises.acknowledged(ip, leader, arrival, promisedMs);
  }

  /** Checks that accepting a heartbeat moved the node to the leader's term. */
  #follows(from: Part, beatTerm: number, term: number, arrival: Arrival): void {
    this.#closesRound(from, arrival);
    if (term !== beatTerm)
      this.report('S3', from.ip, `accepts a heartbeat from term ${beatTerm}, but stays in term ${term}`);
    this.#trigger(from, 'acknowledges');
  }

  #votes(from: Part, vote: Vote, { granted }: VoteReply, arrival: Arrival): void {
    const { peer, preVote = false, transfer = false } = vote;
    if (!granted) return;
    const what = preVote ? 'grants its pre-vote to' : 'votes for';
    if (!transfer) this.promises.granted(from.ip, peer.ip, what, this.#now, arrival.order);
    if (preVote) return;
    this.#closesRound(from, arrival);
    this.#trigger(from, 'votes');
  }

  /** Group replies are batched, so the vote may have been cast as early as the request arrived. */
  #closesRound(from: Part, { at }: Arrival): void {
    this.ballots.closes(from, this.group === '' ? this.#now : at);
  }

  // ---- Leadership and jobs

  /** Called at the start of each job step. */
  works(part: Part, term: number): void {
    if (part.isAtWork) this.report('JOB', part.ip, 'begins a step while another one runs');
    if (!part.peer.isLeader() || part.peer.term !== term)
      this.report('JOB', part.ip, `begins a step as the leader of term ${term} without the lease`);
    part.isAtWork = true;
  }

  /** Returns whether `part` claims leadership, and checks the claim. */
  leads(part: Part): boolean {
    const { peer, ip } = part;
    if (peer.state !== 'LEADER') return false;
    const { term } = peer;
    if (!peer.isLeader()) {
      if (part.ledTerm === term) part.overTerm = term;
      return false;
    }
    if (part.overTerm === term)
      this.report('S2', ip, `leads again in term ${term} after losing leadership in that term`);
    part.ledTerm = term;
    this.#mustHoldLease(part);
    return true;
  }

  /** Called when `part` emits `makeLeader` for itself. */
  isMade(part: Part, term: number): void {
    if (!part.peer.isLeader() && part.overTerm !== term) this.#mustHoldLease(part);
    part.ledTerm = term;
  }

  /** Called when `part` emits `leaderElectFinished`. */
  wins(part: Part, term: number): void {
    this.ballots.won(part, term);
    if (part.wonTerm === term) this.report('S1', part.name, `won term ${term} twice`);
    part.wonTerm = term;
  }

  /** Also applies during a handover, when `isLeader()` is false but heartbeats continue until the job ends. */
  #mustHoldLease({ ip, process }: Part): void {
    this.promises.leads(ip, this.#scene.votersOf(process), this.#now);
  }

  #trigger({ ip }: Part, trigger: FaultTrigger): void {
    this.#scene.onTrigger(this.#scene.place(ip), trigger, this.group);
  }
}
