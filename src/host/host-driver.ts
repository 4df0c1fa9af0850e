import { RaftCore } from '../core/core.js';
import { type ErrorReply, RaftError } from '../core/errors.js';
import type { Member } from '../core/membership.js';
import type { GroupRequest, RaftRequest } from '../core/messages.js';
import type { Output, StoredState } from '../core/outputs.js';
import { leaseMs } from '../core/timing.js';
import { errorReply } from '../node/controller.js';
import { newHostTime } from '../runtime/clock.js';
import { Alarm } from '../runtime/deadline-timer.js';
import { createDebug } from '../runtime/debug/debug.js';
import { failureOf, notRunning } from '../runtime/errors.js';
import type { Counts } from '../runtime/health/counters.js';
import type { Input } from '../runtime/mailbox.js';
import { RpcClient } from '../runtime/rpc-client.js';
import { decodeRequest } from '../wire/decode.js';
import type { HostMetrics } from '../wire/metrics-reply.js';
import type { GroupReplies, RaftReply } from '../wire/replies.js';
import { movesOf } from './balance.js';
import { Deadlines } from './deadline-heap.js';
import type { RaftGroup } from './group.js';
import { GroupPeers, type RunningHost, Seat } from './group-replica.js';
import { HostBeats } from './heartbeats/coalesced-heartbeats.js';
import { Resting } from './heartbeats/idle-groups.js';
import type { ResolvedHostOptions } from './host-options.js';
import { Outbox } from './outbox.js';
import { Saver } from './save-batcher.js';
import { specimens } from './specimens.js';

const debug = createDebug('raftbeat:host');

/** How many groups to handle before waiting messages are read. */
const MAX_AT_ONCE = 250;

type GroupReply = GroupReplies['replies'][number];

/**
 * Runs a host from its start to its stop: all its groups, with one timer, one queue of messages and one store. `RaftHost` makes
 * a new one for each start.
 */
export class HostDriver implements RunningHost {
  readonly options: ResolvedHostOptions;
  readonly requests: RpcClient;
  readonly saver: Saver;
  readonly beats: HostBeats;
  readonly seats: Map<string, Seat> = new Map();
  /** Reads the clock. */
  readonly now: () => number;
  /** Nobody reads them: they only have to stay alive. */
  readonly specimens: readonly object[] = specimens();
  aheadMs = 0;
  isRunning = true;
  readonly #counts: Counts;
  readonly #metrics: () => HostMetrics;
  readonly #failed: (error: RaftError) => void;
  readonly #outboxes: ReadonlyMap<string, Outbox>;
  /** The deadlines of leading groups, and of all others: expired leases must end before an answer is processed. */
  readonly #leases = new Deadlines<Seat>();
  readonly #elections = new Deadlines<Seat>();
  readonly #resting: Resting;
  #awaitingAnswers: (() => void)[] = [];
  #beatDue: number;
  #balanceDue: number;
  /** How many groups had a leader at the last check. */
  #ledBefore = 0;
  readonly #alarm: Alarm;
  #isStarted = false;
  #isStopping = false;

  /** @param failed called when a save or an assertion failed; the driver has stopped */
  constructor(
    options: ResolvedHostOptions,
    counts: Counts,
    metrics: () => HostMetrics,
    failed: (error: RaftError) => void,
  ) {
    this.options = options;
    this.#counts = counts;
    this.#metrics = metrics;
    this.#failed = failed;
    const { clock, transport, store, timing, ip, members } = options;
    this.now = newHostTime(clock, (ms) => this.#gained(ms));
    this.requests = new RpcClient(transport, clock, Math.floor(leaseMs(timing)), counts.traffic);
    this.saver = new Saver({ save: (states) => counts.saving(() => store.save(states)) });
    const others = members.ips.filter((one) => one !== ip);
    this.#outboxes = new Map(others.map((other) => [other, new Outbox(other, this)]));
    this.beats = new HostBeats(this, others);
    this.#resting = new Resting(this, this.beats.followers);
    this.#alarm = new Alarm(clock, this.now, () => this.#lookAtAll());
    const now = this.now();
    this.#beatDue = now + timing.heartbeatMs;
    this.#balanceDue = now + 2 * timing.leaderTimeoutMs;
  }

  /** @param stored the state in the store; null if it has none for this group */
  open(group: RaftGroup, stored: StoredState | null): Seat {
    const { ip, members, random, timing, rejoin } = this.options;
    const { name, bootstrap } = group;
    const peers = new GroupPeers({ local: ip, members });
    const core = new RaftCore({ peers, random, timing, stored, bootstrap, rejoin, group: name });
    const seat = new Seat(core, this, group);
    peers.seat = seat;
    // Leases of all groups go by the same time, which beats are stamped with.
    if (this.aheadMs > 0) core.wallClockGained(this.aheadMs);
    this.seats.set(name, seat);
    this.#schedule(seat);
    this.#setAlarm();
    return seat;
  }

  /** Reads the clock for the first time. */
  start(): void {
    this.#isStarted = true;
    this.#setAlarm();
  }

  /** Leaves a group, after it has given up leadership. Returns its durable state, if there is any. */
  async leave(group: string): Promise<StoredState | null> {
    const seat = this.seats.get(group);
    if (seat === undefined) return null;
    seat.deliver(resignTo());
    // What waits for its save may depend on it; so may what the group begins with when it is opened again.
    do await seat.post(nothing).catch(nothing);
    while (seat.isSaving && seat.isRunning);
    this.#close(seat);
    return seat.core.stored;
  }

  /**
   * Hands over all groups that are led here, before a stop. Resolves when each was accepted or refused. From now on no group
   * stands for election here, because requests that nobody answers could go on for ever.
   */
  async resignAll(): Promise<void> {
    this.#isStopping = true;
    const mayLead = (ip: string): boolean => this.#able.some((member) => member.ip === ip);
    const able = this.beats.followers.filter(({ ip, upSince }) => upSince < Infinity && mayLead(ip));
    const seats = [...this.beats.led];
    for (let from = 0; from < seats.length; from += MAX_AT_ONCE) {
      const now = seats.slice(from, from + MAX_AT_ONCE);
      for (const [at, seat] of now.entries()) seat.deliver(resignTo(able[at % able.length]?.ip));
      await this.#untilAnswered();
    }
  }

  /**
   * Answers any request. Never rejects: a refusal is an `ErrorReply`.
   */
  async receive(raw: unknown): Promise<RaftReply> {
    let type: RaftRequest['type'] | 'unknown' = 'unknown';
    try {
      if (!this.isRunning) throw notRunning('host');
      const request = decodeRequest(raw);
      type = request.type;
      const reply = await this.#answer(request);
      this.#counts.traffic.received(type, false);
      return reply;
    } catch (error) {
      this.#counts.traffic.received(type, true);
      return errorReply(error);
    }
  }

  stop(): void {
    if (!this.isRunning) return;
    this.isRunning = false;
    this.#alarm.stop();
    for (const seat of [...this.seats.values()]) this.#close(seat);
    this.saver.stop(notRunning('host'));
    this.requests.abortAll(notRunning('host'));
    for (const resolve of this.#awaitingAnswers.splice(0)) resolve();
  }

  #close(seat: Seat): void {
    this.seats.delete(seat.name);
    this.beats.drop(seat);
    seat.deadlines?.delete(seat);
    seat.stop();
  }

  /** The machine seems to have been suspended. Pass on the acknowledgements from before, and only then shorten the leases. */
  #gained(ms: number): void {
    for (const seat of this.seats.values()) {
      if (!seat.isSaving) this.beats.tell(seat);
      seat.core.wallClockGained(ms);
      this.#schedule(seat);
    }
    this.aheadMs += ms;
  }

  #answer(request: RaftRequest): Promise<RaftReply> | RaftReply {
    switch (request.type) {
      case 'beats':
        return this.beats.received(request);
      case 'groups':
        return this.#answerAll(request.requests);
      case 'state':
        return { ip: this.options.ip, groups: this.seats.size, leads: this.beats.led.size };
      case 'metrics':
        return this.#metrics();
      default:
        throw new RaftError('UNSUPPORTED', `this peer is a host of groups, and takes no ${request.type}`);
    }
  }

  async #answerAll(
    requests: readonly { readonly group: string; readonly request: GroupRequest }[],
  ): Promise<GroupReplies> {
    const replies = requests.map(({ group, request }) => this.#answerOne(group, request));
    return { replies: await Promise.all(replies) };
  }

  #answerOne(group: string, request: GroupRequest): GroupReply | Promise<GroupReply> {
    const seat = this.seats.get(group);
    if (seat !== undefined) return seat.submit(inputOf(request)).catch(errorReply);
    return { code: 'UNKNOWN_GROUP', message: `this host does not take part in ${group}` };
  }

  async #untilAnswered(): Promise<void> {
    while (this.isRunning && [...this.#outboxes.values()].some(({ isEmpty }) => !isEmpty))
      await new Promise<void>((resolve) => this.#awaitingAnswers.push(resolve));
  }

  answersCame(): void {
    for (const resolve of this.#awaitingAnswers.splice(0)) resolve();
    this.#setAlarm();
  }

  wake(seat: Seat): void {
    if (!seat.isResting) return;
    this.beats.tell(seat);
    this.#schedule(seat);
  }

  endLeases(now: number): void {
    this.#resting.wake(now);
    this.#look(this.#leases, now);
  }

  /**
   * How many more groups may stand for election: enough other hosts for a majority must have room for their requests. None while
   * this host is stopping.
   */
  #electionsAt(now: number): number {
    if (this.#isStopping) return 0;
    const { voters } = this.options.members;
    const needed = Math.floor(voters.length / 2);
    const all = voters.flatMap(({ ip }) => this.#outboxes.get(ip) ?? []);
    const answering = all.filter(({ isAnswering }) => isAnswering);
    // A dead host always has room. Groups that asked only that one would lose their election, and try again up to L later.
    const rooms = (answering.length < needed ? all : answering).map((outbox) => outbox.roomAt(now));
    return rooms.sort((a, b) => b - a)[needed - 1] ?? Infinity;
  }

  /** Sends requests of a core. Its first beat makes it one of the groups that this host leads. */
  send(seat: Seat, output: Output): void {
    if (output.type === 'fetchPeer') {
      const { from, id } = output;
      this.#outboxes.get(from)?.put(seat, id === undefined ? { type: 'peer' } : { type: 'peer', id });
    } else if (output.type === 'send') {
      const { request, to } = output;
      if (request.type === 'beat') this.beats.lead(seat);
      else for (const ip of to) this.#outboxes.get(ip)?.put(seat, request as GroupRequest);
    }
  }

  changed(seat: Seat): void {
    this.beats.changed(seat);
    this.#schedule(seat);
    if (seat.place === 0 && seat.due < this.#alarm.at) this.#setAlarm();
  }

  /** Notes when the core is due. While it waits for a save or for answers, that is when the wait is over. */
  #schedule(seat: Seat): void {
    const deadlines = seat.core.peers.self.state === 'LEADER' ? this.#leases : this.#elections;
    if (seat.deadlines !== deadlines) seat.deadlines?.delete(seat);
    seat.deadlines = deadlines;
    seat.isResting = false;
    const due = seat.core.nextDeadline();
    if (seat.isSaving || due === Infinity) deadlines.delete(seat);
    else deadlines.set(seat, due + this.#patienceMs(seat));
  }

  /** How long a group that is due waits for answers. It may get none, if a host that it asks is gone. */
  #patienceMs(seat: Seat): number {
    const waits = seat.letters > 0 && seat.deadlines === this.#elections;
    return waits ? this.options.timing.leaderTimeoutMs : 0;
  }

  // ---- The alarm

  #setAlarm(): void {
    if (!this.isRunning || !this.#isStarted) return;
    const due = Math.min(this.#leases.first, this.#electionDue(), this.#beatDue, this.#balanceDue);
    this.#alarm.set(Math.min(due, this.#resting.due));
  }

  /** Without room, groups wait for answers, or for the next beat. The clock is read only if that may matter. */
  #electionDue(): number {
    const due = this.#elections.first;
    return due < this.#alarm.at && this.#electionsAt(this.now()) > 0 ? due : Infinity;
  }

  #lookAtAll(): void {
    if (!this.isRunning) return;
    const now = this.now();
    this.endLeases(now);
    if (now >= this.#beatDue) {
      this.#beatDue = now + this.options.timing.heartbeatMs;
      this.beats.beat();
      for (const outbox of this.#outboxes.values()) outbox.atBeat();
    }
    const isMore = this.#look(this.#elections, now, Math.min(MAX_AT_ONCE, this.#electionsAt(now)));
    if (isMore && this.#electionsAt(now) > 0) this.options.clock.afterMail(() => this.#lookAtAll());
    if (now >= this.#balanceDue) this.#balance(now);
    this.#setAlarm();
  }

  /** Checks the groups that are due. Returns whether some are left. */
  #look(deadlines: Deadlines<Seat>, now: number, max: number = Infinity): boolean {
    for (let count = 0; count < max; count++) {
      const seat = deadlines.take(now);
      if (seat === null) return false;
      this.#lookAt(seat, now);
    }
    return deadlines.first <= now;
  }

  /** If there is news that the core has not got yet, it is due later than it knows. */
  #lookAt(seat: Seat, now: number): void {
    this.beats.tell(seat);
    if (!seat.isSaving && seat.core.nextDeadline() <= now) seat.deliver(tick);
    else if (!this.#resting.takes(seat, now)) this.#schedule(seat);
  }

  // ---- Balance

  /** Hands over the groups that this host leads beyond its share. */
  #balance(now: number): void {
    const { balance, ip, timing } = this.options;
    this.#balanceDue = now + timing.leaderTimeoutMs;
    if (!balance || this.beats.led.size === 0) return;
    const counts = this.#leaderships();
    if (!this.#isCalm(counts)) return;
    const steady = this.beats.followers.filter((host) => host.isSteady(now, timing.leaderTimeoutMs));
    const moves = movesOf({ ip, able: this.#able, steady, counts, led: this.beats.led });
    if (moves.length > 0) this.#balanceDue = now + timing.heartbeatMs;
    for (const { seat, to } of moves) {
      debug('%s goes to %s', seat.name, to);
      seat.move(to);
    }
  }

  /** The hosts that may lead. */
  get #able(): readonly Required<Member>[] {
    return this.options.members.voters.filter(({ priority }) => priority > 0);
  }

  #leaderships(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { core } of this.seats.values()) {
      const leader = core.peers.leader?.ip;
      if (leader !== undefined) counts.set(leader, (counts.get(leader) ?? 0) + 1);
    }
    return counts;
  }

  /** Whether no more groups have a leader than at the last check. While the number rises, elections are under way. */
  #isCalm(counts: ReadonlyMap<string, number>): boolean {
    const before = this.#ledBefore;
    this.#ledBefore = [...counts.values()].reduce((sum, count) => sum + count, 0);
    return this.#ledBefore === before;
  }

  fail(cause: unknown): void {
    if (!this.isRunning) return;
    const error = failureOf(cause);
    debug('stopped: %s %s; see to the cause, then start it again', error.code, error.message);
    this.stop();
    this.#failed(error);
  }
}

const tick: Input<void> = (core, now) => core.tick(now);

function nothing(): void {}

function resignTo(to?: string): Input<void> {
  return (core, now) => {
    core.resign(now, to);
  };
}

/** Returns the input of the core for a request. */
function inputOf(request: GroupRequest): Input<Exclude<GroupReply, ErrorReply>> {
  switch (request.type) {
    case 'vote':
      return (core, now) => core.receivedVote(request, now);
    case 'transfer':
      return (core, now) => core.receivedTransfer(request, now);
    case 'peer':
      return (core, now) => core.getPeer(now, request.id);
  }
}
