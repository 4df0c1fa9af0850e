import { RaftCore } from '../core/core.ts';
import { type ErrorReply, RaftError } from '../core/errors.ts';
import type { Beats, GroupRequest, RaftRequest } from '../core/messages.ts';
import type { Output, StoredState } from '../core/outputs.ts';
import { RaftPeerSet } from '../core/peer-set.ts';
import { SharedLease } from '../core/shared-lease.ts';
import { preferredSuccessors } from '../core/successors.ts';
import { leaseMs } from '../core/timing.ts';
import { suspendAwareNow } from '../runtime/clock.ts';
import { DeadlineTimer } from '../runtime/driving/deadline-timer.ts';
import type { Input } from '../runtime/driving/mailbox.ts';
import { RpcClient } from '../runtime/driving/rpc-client.ts';
import { notRunning, toRaftError } from '../runtime/errors.ts';
import type { Sender } from '../runtime/gate/send-check.ts';
import { redactJobErrors } from '../runtime/health/health.ts';
import { MessageChecker } from '../runtime/health/message-checker.ts';
import type { HealthMonitor } from '../runtime/health/monitor.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import type { Counters } from '../runtime/reporting/counters.ts';
import { decodeRequest } from '../wire/decode.ts';
import { errorReply } from '../wire/error-reply.ts';
import type { HostMetrics } from '../wire/metrics-reply.ts';
import type { BeatsReply, GroupReplies, RaftReply } from '../wire/replies.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import { Balancer } from './balance.ts';
import { DeadlineHeap } from './deadline-heap.ts';
import { FaultyGroups } from './faulty-groups.ts';
import { GroupDriver, GroupPeers, type RunningHost } from './group-driver.ts';
import { CoalescedHeartbeats } from './heartbeats/coalesced-heartbeats.ts';
import { fitReply } from './heartbeats/fit-reply.ts';
import { IdleGroups } from './heartbeats/idle-groups.ts';
import type { ResolvedHostOptions } from './host-options.ts';
import type { HostedGroup } from './hosted-group.ts';
import { hostStateReplyOf } from './metrics.ts';
import { Outbox } from './outbox.ts';
import { SaveBatcher } from './save-batcher.ts';

const debug = createDebug('raftbeat:host');

/** How many groups to process before yielding to I/O. */
const MAX_AT_ONCE = 250;

type GroupReply = GroupReplies['replies'][number];

/**
 * Drives all groups of a host with one timer, one store and one outbox per peer. `RaftHost` creates a new
 * driver on each start.
 */
export class HostDriver implements RunningHost {
  readonly options: ResolvedHostOptions;
  readonly requests: RpcClient;
  readonly messages: MessageChecker;
  readonly saveBatcher: SaveBatcher;
  readonly heartbeats: CoalescedHeartbeats;
  readonly groupDrivers: Map<string, GroupDriver> = new Map();
  readonly now: () => number;
  readonly lease: SharedLease;
  readonly faultyGroups: FaultyGroups = new FaultyGroups();
  isRunning = true;
  readonly monitor: HealthMonitor;
  /** The last time at which this host went from leading no groups to leading at least one. */
  leadingSince = 0;
  /** Whether the host started with an empty durable store, and has opened no group since. */
  hasEmptyStore = false;
  readonly #counters: Counters;
  readonly #metrics: () => HostMetrics;
  readonly #failed: (error: RaftError) => void;
  readonly #warn: (warning: RaftWarning) => void;
  readonly #outboxes: ReadonlyMap<string, Outbox>;
  /**
   * The deadlines of the groups that this host leads. They have their own heap, because expired leases must
   * be handled before any reply.
   */
  readonly #leases = new DeadlineHeap<GroupDriver>();
  readonly #elections = new DeadlineHeap<GroupDriver>();
  readonly #idleGroups: IdleGroups;
  readonly #balancer: Balancer;
  /** The leadership transfers that await a reply. */
  readonly #transfers = new Set<Promise<unknown>>();
  #replyWaiters: (() => void)[] = [];
  #heartbeatDue: number;
  readonly #timer: DeadlineTimer;
  #isStarted = false;
  #isStopping = false;

  /** @param failed a callback that runs after a save error or an assertion failure has stopped the driver */
  constructor(
    options: ResolvedHostOptions,
    counts: Counters,
    monitor: HealthMonitor,
    metrics: () => HostMetrics,
    failed: (error: RaftError) => void,
    warn: (warning: RaftWarning) => void,
  ) {
    this.options = options;
    this.#counters = counts;
    this.monitor = monitor;
    this.#metrics = metrics;
    this.#failed = failed;
    this.#warn = warn;
    const { clock, transport, store, timing, ip, members } = options;
    this.lease = new SharedLease(new RaftPeerSet({ local: ip, members }), timing);
    this.now = suspendAwareNow(clock, (ms) => this.#onClockJump(ms));
    this.requests = new RpcClient(
      transport,
      clock,
      Math.floor(leaseMs(timing)),
      counts.rpcStats,
      () => members.ips,
    );
    this.messages = new MessageChecker(options, {
      rpcStats: counts.rpcStats,
      members: () => members.ips,
      warn,
    });
    this.requests.watchSizeLimit(this.messages.onOversized);
    this.saveBatcher = new SaveBatcher({ save: (states) => counts.timeSave(() => store.save(states)) });
    const others = members.ips.filter((one) => one !== ip);
    this.#outboxes = new Map(others.map((other) => [other, new Outbox(other, this)]));
    this.heartbeats = new CoalescedHeartbeats(this, others);
    this.#idleGroups = new IdleGroups(this, this.heartbeats.followers);
    this.#timer = new DeadlineTimer(clock, this.now, () => this.#onTimer());
    const now = this.now();
    this.#heartbeatDue = now + timing.heartbeatMs;
    this.#balancer = new Balancer(this, now);
  }

  /** @param stored the state in the store; null if it has none for this group */
  open(group: HostedGroup, stored: StoredState | null): GroupDriver {
    const { ip, members, random, timing, rejoin } = this.options;
    const { name, bootstrap } = group;
    const peers = new GroupPeers({ local: ip, members });
    const core = new RaftCore({ peers, random, timing, stored, bootstrap, rejoin, group: name });
    const groupDriver = new GroupDriver(core, this, group);
    peers.groupDriver = groupDriver;
    // Tell the new core about past clock jumps. Every group must measure its lease on the same adjusted clock
    // as the host's heartbeats.
    core.wallClockGained(this.lease.aheadMs);
    this.groupDrivers.set(name, groupDriver);
    this.hasEmptyStore = false;
    this.monitor.setLeaderless(true, name);
    this.#schedule(groupDriver);
    this.#armTimer();
    return groupDriver;
  }

  /** Starts the timer. */
  start(wasStoreEmpty: boolean): void {
    this.hasEmptyStore = wasStoreEmpty && this.options.store.durable && this.groupDrivers.size === 0;
    this.#isStarted = true;
    this.#armTimer();
  }

  /** Returns what the deploy gate needs to know about this host. */
  asSender(): Sender {
    return {
      isHost: true,
      members: () => this.options.members.members,
      follows: (ip) => [...this.groupDrivers.values()].some(({ core }) => core.peers.leader?.ip === ip),
      hasAnswered: (ip) => this.messages.hasAnswered(ip),
      warn: this.#warn,
    };
  }

  /** Leaves a group, and first resigns if `mayResign` is true. Returns its durable state, if any. */
  async leave(group: string, mayResign: boolean): Promise<StoredState | null> {
    const groupDriver = this.groupDrivers.get(group);
    if (groupDriver === undefined) return null;
    if (mayResign) groupDriver.deliver(resignInTurn(0));
    // Wait for pending saves before closing the group, for two reasons. The group's queued inputs cannot run
    // until the saves finish. Also, if the group is opened again later, it starts from the saved state.
    do await groupDriver.post(nothing).catch(nothing);
    while (groupDriver.isSaving && groupDriver.isRunning);
    this.#close(groupDriver);
    return groupDriver.core.stored;
  }

  /**
   * Hands over every group that this host leads, before a shutdown. Resolves when every transfer is accepted
   * or rejected. The host also stops campaigning in all groups, because unanswered election requests could
   * delay the shutdown indefinitely.
   *
   * @param mayResign false for a group whose lease must expire instead
   * @param onFailure called for each group whose transfer has failed
   */
  async resignAll(
    mayResign: (name: string) => boolean,
    onFailure: (error: RaftError, name: string) => void,
  ): Promise<void> {
    this.#isStopping = true;
    const resigned: GroupDriver[] = [];
    const groupDrivers = [...this.heartbeats.led].filter(({ name }) => mayResign(name));
    for (let from = 0; from < groupDrivers.length; from += MAX_AT_ONCE) {
      const now = groupDrivers.slice(from, from + MAX_AT_ONCE);
      for (const [at, groupDriver] of now.entries())
        groupDriver.deliver(resignInTurn(at), () => resigned.push(groupDriver));
      await this.#drainOutboxes();
    }
    // A group that has just resigned or left may still have its transfer in flight.
    await Promise.all(this.#transfers);
    for (const groupDriver of resigned) {
      const error = await groupDriver.lastTransfer();
      if (error !== null) onFailure(error, groupDriver.name);
    }
  }

  /** Handles a request. Never rejects: errors are returned as an `ErrorReply`. */
  async receive(raw: unknown, from?: string): Promise<RaftReply> {
    let type: RaftRequest['type'] | 'unknown' = 'unknown';
    try {
      if (!this.isRunning) throw notRunning('host');
      const request = decodeRequest(raw);
      type = request.type;
      this.monitor.checkSender(request, raw);
      this.messages.checkRequest(request);
      const reply = await this.#answer(request);
      this.#counters.rpcStats.received(type, false);
      return reply;
    } catch (error) {
      this.#counters.rpcStats.received(type, true);
      if (type === 'unknown') this.messages.onUndecodable(raw, from, error);
      return errorReply(error);
    }
  }

  stop(): void {
    if (!this.isRunning) return;
    this.isRunning = false;
    this.#timer.stop();
    this.monitor.stop();
    for (const groupDriver of [...this.groupDrivers.values()]) this.#close(groupDriver);
    this.saveBatcher.stop(notRunning('host'));
    this.requests.abortAll(notRunning('host'));
    for (const outbox of this.#outboxes.values()) outbox.stop(notRunning('host'));
    for (const resolve of this.#replyWaiters.splice(0)) resolve();
  }

  #close(groupDriver: GroupDriver): void {
    this.groupDrivers.delete(groupDriver.name);
    this.monitor.setLeaderless(false, groupDriver.name);
    this.heartbeats.drop(groupDriver);
    groupDriver.deadlines?.delete(groupDriver);
    groupDriver.stop();
  }

  /**
   * Handles a jump of the wall clock, which probably means that the machine was suspended. Each core first
   * receives the acknowledgements from before the jump, and then the leases are shortened.
   */
  #onClockJump(ms: number): void {
    for (const groupDriver of this.groupDrivers.values()) {
      if (!groupDriver.isSaving) this.heartbeats.sync(groupDriver);
      groupDriver.core.wallClockGained(ms);
      this.#schedule(groupDriver);
    }
    this.lease.wallClockGained(ms);
  }

  #answer(request: RaftRequest): Promise<RaftReply> | RaftReply {
    switch (request.type) {
      case 'beats':
        return this.#answerHeartbeats(request);
      case 'groups':
        return this.#answerAll(request.requests);
      case 'state':
        return redactJobErrors(hostStateReplyOf(this));
      case 'metrics':
        return redactJobErrors(this.#metrics());
      default:
        throw new RaftError('UNSUPPORTED', `a RaftHost does not support ${request.type} requests`);
    }
  }

  async #answerHeartbeats(request: Beats): Promise<BeatsReply> {
    const reply = await this.heartbeats.receive(request);
    const { maxRequestBytes } = this.options.transport;
    const hinted = this.faultyGroups.isEmpty
      ? reply
      : { ...reply, ...this.faultyGroups.hints(maxRequestBytes) };
    return fitReply(hinted, maxRequestBytes);
  }

  async #answerAll(
    requests: readonly { readonly group: string; readonly request: GroupRequest }[],
  ): Promise<GroupReplies> {
    const replies = requests.map(({ group, request }) => this.#answerOne(group, request));
    return { replies: await Promise.all(replies) };
  }

  #answerOne(group: string, request: GroupRequest): GroupReply | Promise<GroupReply> {
    const groupDriver = this.groupDrivers.get(group);
    if (groupDriver !== undefined) return groupDriver.submit(inputOf(request)).catch(errorReply);
    this.monitor.onUnknownGroup(group);
    return { code: 'UNKNOWN_GROUP', message: `group ${group} is not open on this host` };
  }

  async #drainOutboxes(): Promise<void> {
    while (this.isRunning && [...this.#outboxes.values()].some(({ isEmpty }) => !isEmpty))
      await new Promise<void>((resolve) => this.#replyWaiters.push(resolve));
  }

  onReplies(): void {
    for (const resolve of this.#replyWaiters.splice(0)) resolve();
    this.#armTimer();
  }

  wake(groupDriver: GroupDriver): void {
    if (!groupDriver.isIdle) return;
    this.heartbeats.sync(groupDriver);
    this.#schedule(groupDriver);
  }

  expireLeases(now: number): void {
    this.#idleGroups.wake(now);
    this.#processDue(this.#leases, now);
  }

  /**
   * Returns how many more groups may start an election. An election needs room in the outboxes of enough
   * peers to form a quorum. This method picks that many outboxes, preferring those with the most room, and
   * returns the smallest free capacity among them. The result is 0 during a shutdown.
   */
  #electionCapacity(now: number): number {
    if (this.#isStopping) return 0;
    const { voters } = this.options.members;
    const needed = Math.floor(voters.length / 2);
    const all = voters.flatMap(({ ip }) => this.#outboxes.get(ip) ?? []);
    const answering = all.filter(({ isResponsive }) => isResponsive);
    // Ignore unresponsive hosts. Their outboxes look free, but an election that depends on them will fail.
    const capacities = (answering.length < needed ? all : answering).map((outbox) => outbox.capacityAt(now));
    return capacities.sort((a, b) => b - a)[needed - 1] ?? Infinity;
  }

  /**
   * Sends a core's requests. A new leader's first heartbeat is not sent as a separate message. Instead, the
   * group is added to the host's coalesced heartbeats.
   */
  send(groupDriver: GroupDriver, output: Output): void {
    if (output.type === 'fetchPeer') {
      const { from, id } = output;
      this.#outboxes
        .get(from)
        ?.put(
          groupDriver,
          id === undefined ? { type: 'peer' } : { type: 'peer', id, sender: this.options.ip },
        );
    } else if (output.type === 'send') {
      const { request, to } = output;
      if (request.type === 'beat' && this.heartbeats.led.size === 0)
        this.leadingSince = this.options.clock.now();
      if (request.type === 'beat') this.heartbeats.addLed(groupDriver);
      else if (request.type === 'transfer') for (const ip of to) this.#sendTransfer(groupDriver, ip, request);
      else for (const ip of to) this.#outboxes.get(ip)?.put(groupDriver, request as GroupRequest);
    }
  }

  #sendTransfer(groupDriver: GroupDriver, to: string, request: GroupRequest): void {
    const outcome = new Promise<RaftError | null>((settle) =>
      this.#outboxes.get(to)?.put(groupDriver, request, settle),
    );
    groupDriver.transfer = { to, outcome, wasElected: false };
    this.#transfers.add(outcome);
    void outcome.then(() => this.#transfers.delete(outcome));
  }

  changed(groupDriver: GroupDriver): void {
    // A group is normally added to `heartbeats.led` when its core sends the first heartbeat. A host without
    // peers sends no heartbeats, so add the group here.
    if (this.heartbeats.followers.length === 0) this.heartbeats.addLed(groupDriver);
    this.heartbeats.changed(groupDriver);
    this.#schedule(groupDriver);
    if (groupDriver.heapIndex === 0 && groupDriver.due < this.#timer.at) this.#armTimer();
  }

  /** Schedules the core's next deadline. A group that is saving is rescheduled when the save completes. */
  #schedule(groupDriver: GroupDriver): void {
    const deadlines = groupDriver.core.peers.isProtocolLeader ? this.#leases : this.#elections;
    if (groupDriver.deadlines !== deadlines) groupDriver.deadlines?.delete(groupDriver);
    groupDriver.deadlines = deadlines;
    groupDriver.isIdle = false;
    const due = groupDriver.core.nextDeadline();
    if (groupDriver.isSaving || due === Infinity) deadlines.delete(groupDriver);
    else deadlines.set(groupDriver, due + this.#replyGraceMs(groupDriver));
  }

  /**
   * Returns how long a group keeps waiting for outstanding replies after its election deadline. The wait is
   * bounded, because a host that is down never replies.
   */
  #replyGraceMs(groupDriver: GroupDriver): number {
    const waits = groupDriver.pendingRequests > 0 && groupDriver.deadlines === this.#elections;
    return waits ? this.options.timing.leaderTimeoutMs : 0;
  }

  // ---- Timer

  #armTimer(): void {
    if (!this.isRunning || !this.#isStarted) return;
    const due = Math.min(this.#leases.first, this.#electionDue(), this.#heartbeatDue, this.#balancer.due);
    this.#timer.set(Math.min(due, this.#idleGroups.due));
  }

  /**
   * Returns when the next election is due. While the outboxes are full, elections are postponed. The host
   * checks again when it receives a reply or sends its next heartbeat.
   */
  #electionDue(): number {
    const due = this.#elections.first;
    return due < this.#timer.at && this.#electionCapacity(this.now()) > 0 ? due : Infinity;
  }

  #onTimer(): void {
    if (!this.isRunning) return;
    const now = this.now();
    this.expireLeases(now);
    if (now >= this.#heartbeatDue) {
      this.#heartbeatDue = now + this.options.timing.heartbeatMs;
      this.heartbeats.beat();
      for (const outbox of this.#outboxes.values()) outbox.onHeartbeat();
    }
    const isMore = this.#processDue(this.#elections, now, Math.min(MAX_AT_ONCE, this.#electionCapacity(now)));
    if (isMore && this.#electionCapacity(now) > 0) this.options.clock.afterMail(() => this.#onTimer());
    if (now >= this.#balancer.due) this.#balancer.check(now);
    this.#armTimer();
  }

  /** Processes up to `max` due groups. Returns whether more are due. */
  #processDue(deadlines: DeadlineHeap<GroupDriver>, now: number, max: number = Infinity): boolean {
    for (let count = 0; count < max; count++) {
      const groupDriver = deadlines.take(now);
      if (groupDriver === null) return false;
      this.#processGroup(groupDriver, now);
    }
    return deadlines.first <= now;
  }

  /**
   * Handles a group's deadline. The group's core first receives the heartbeats and replies that it has
   * skipped, because they may postpone the deadline.
   */
  #processGroup(groupDriver: GroupDriver, now: number): void {
    this.heartbeats.sync(groupDriver);
    if (!groupDriver.isSaving && groupDriver.core.nextDeadline() <= now) groupDriver.deliver(tick);
    else if (!this.#idleGroups.tryAdd(groupDriver, now)) this.#schedule(groupDriver);
  }

  fail(cause: unknown): void {
    if (!this.isRunning) return;
    const error = toRaftError(cause);
    debug('stopped after a fatal error: %s %s', error.code, error.message);
    this.stop();
    this.#failed(error);
  }
}

const tick: Input<void> = (core, now) => core.tick(now);

function nothing(): void {}

/** Resigns. Successive values of `turn` spread the groups over the hosts that are equally preferred. */
function resignInTurn(turn: number): Input<void> {
  return (core, now) => {
    const successors = preferredSuccessors(core);
    core.resign(now, successors[turn % successors.length]);
  };
}

/** Converts a request into an input for the core. */
function inputOf(request: GroupRequest): Input<Exclude<GroupReply, ErrorReply>> {
  switch (request.type) {
    case 'vote':
      return (core, now) => core.receivedVote(request, now);
    case 'transfer':
      return (core, now) => core.receivedTransfer(request, now);
    case 'peer':
      return (core, now) => core.getPeer(now, request.id, request.sender);
  }
}
