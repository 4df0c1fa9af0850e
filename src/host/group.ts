import type { EventEmitter } from 'eventemitter3';
import { Emitter } from '../core/emitter.js';
import type { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import type { PeerSnapshot, PeerState } from '../core/peer.js';
import { detached } from '../runtime/async-context.js';
import { notRunning } from '../runtime/errors.js';
import { LeaderView } from '../runtime/health/leader-view.js';
import {
  type JobOptions,
  type JobOwner,
  JobRunner,
  type JobRunnerOptions,
  type LeaderContext,
  type WaitOptions,
} from '../runtime/jobs/job-runner.js';
import type { ScheduleHost, Scheduling } from '../runtime/jobs/schedule-host.js';
import type { Waiters } from '../runtime/waiters.js';
import type { JobFault } from '../wire/metrics-reply.js';
import type { GroupReplica } from './group-replica.js';

export interface GroupHost {
  readonly ip: string;
  readonly options: JobRunnerOptions;
  /** Whether the host is stopping, and hands over everything that it leads. */
  readonly isStopping: () => boolean;
  /** The failure that stopped the host, if there was one and it was not started again. */
  readonly failure: () => RaftError | null;
  readonly schedules: ScheduleHost;
  readonly pendingStart: (group: RaftGroup) => Waiters<void> | null;
  readonly onJobFault: (group: RaftGroup) => void;
  readonly peerHasJobFault: (group: RaftGroup, ip: string) => boolean;
  readonly leave: (group: RaftGroup) => Promise<void>;
  /** Called with each event, before the listeners of the group. */
  readonly onEvent: (group: RaftGroup, name: keyof RaftEvents, event: unknown) => void;
  readonly warn: JobOwner['warn'];
}

/**
 * One group of a `RaftHost`, as this host sees it. At most one host leads it at a time, with the same guarantees as `RaftNode`.
 */
export class RaftGroup extends Emitter<RaftEvents> {
  /** The name, the same on all hosts. */
  readonly name: string;
  /** @internal Whether this is a new group, which a majority of hosts with no state for it may begin. */
  readonly bootstrap: boolean;
  readonly #host: GroupHost;
  #replica: GroupReplica | null = null;
  readonly #view: LeaderView;
  /** Created when somebody waits. */
  #jobs: JobRunner | null = null;
  #listenerDepth = 0;

  /** @internal */
  constructor(name: string, bootstrap: boolean, host: GroupHost) {
    super();
    this.name = name;
    this.bootstrap = bootstrap;
    this.#host = host;
    this.#view = new LeaderView(host.ip, host.isStopping);
  }

  /** @internal */
  get scheduling(): Scheduling {
    return { host: this.#host.schedules, namePrefix: `${this.name}/` };
  }

  /** This peer's state. `LEADER` alone does not mean that it may act as the leader: ask `isLeader()`. `FOLLOWER` while the host is stopped. */
  get state(): PeerState {
    return this.#replica?.core.peers.self.state ?? 'FOLLOWER';
  }

  /** This peer's term; 0 while the host is stopped. */
  get term(): number {
    return this.#replica?.core.peers.self.term ?? 0;
  }

  /** The leader of the last `makeLeader` event, or null if it is lost. */
  get leader(): PeerSnapshot | null {
    return this.#view.leader;
  }

  /**
   * The term of this host's leadership while it leads the group, else null. Send it with each write, so that the receiver can refuse writes of an
   * older leader. It never repeats or decreases, unless all stores are lost.
   */
  get fencingToken(): number | null {
    return this.isLeader() ? this.term : null;
  }

  /** Whether this host leads the group, computed from its lease at the call, like `RaftNode.isLeader`. */
  isLeader(): boolean {
    return this.#view.isLeader();
  }

  /** How long this host remains the leader if no more heartbeats are acknowledged: 0 on a follower, infinity for a single voter. */
  get leaseLeftMs(): number {
    return this.#view.leaseLeftMs;
  }

  /**
   * Resolves with the leader, as soon as one is known.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the host is stopped, or leaves the group, meanwhile
   */
  async waitForLeader({ signal }: WaitOptions = {}): Promise<PeerSnapshot> {
    return this.leader ?? this.#runner.nextLeader(signal);
  }

  /**
   * Runs `job` each time this host becomes leader of the group, never twice at once. Its signal is aborted the moment this leadership ends.
   * Resolves when the host is stopped or leaves the group, or when `signal` is aborted.
   *
   * @throws as `RaftNode.whileLeader`
   */
  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    return this.#runner.whileLeader(job, options);
  }

  /**
   * Resolves as soon as this host leads the group: `const { signal, fencingToken } = await group.elect()`. The signal is aborted the moment this
   * leadership ends. To lead again, call `elect` again.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the host is stopped, or leaves the group, meanwhile
   */
  async elect({ signal }: WaitOptions = {}): Promise<LeaderContext> {
    return this.#runner.elect(signal);
  }

  /**
   * Transfers leadership to another voter: `to`, or the one that acknowledged the latest heartbeat. The jobs' signals are aborted at
   * once, and the transfer begins when the jobs have ended, or after `handoverMs`.
   *
   * @returns the id of the host that accepted
   * @throws RaftError `NOT_LEADER`, `NOT_RUNNING`, or `BAD_TARGET` if the target is not another voter with priority > 0: nothing has
   * changed. After any other code, such as `UNREACHABLE`, this host has stepped down and an election follows
   */
  async resign(to?: string): Promise<string> {
    const replica = this.#replica;
    if (replica === null) throw notRunning('host');
    const transfer = (): Promise<string> => replica.transferLeadership(to);
    if (this.#jobs === null) return transfer();
    replica.core.successor(to);
    return this.#jobs.handOver(replica, transfer);
  }

  /**
   * Hands over leadership and leaves the group on this host. The store keeps the group's state, so `RaftHost.group` can rejoin it. If
   * that is called while the host is still leaving, it rejoins as soon as it has left. A mere lookup by the group's own jobs or
   * listeners does not rejoin. Idempotent.
   */
  leave(): Promise<void> {
    return this.#runner.exemptCaller(detached(() => this.#host.leave(this)));
  }

  /** @internal Called by the host with the replica of this group, or null when it no longer takes part. */
  attach(replica: GroupReplica | null): void {
    this.#replica = replica;
    this.#view.attach(replica);
  }

  /** @internal Called when the host starts. */
  started(): void {
    this.#jobs?.onStarted();
  }

  /** @internal See `JobRunner.beginStop`. */
  async beginStop(): Promise<void> {
    await this.#callListeners(() => this.#jobs?.beginStop());
  }

  /** @internal See `JobRunner.exemptCaller`. */
  exemptCaller(call: Promise<void>): Promise<void> {
    return this.#jobs?.exemptCaller(call) ?? call;
  }

  /** @internal */
  jobFaults(): readonly JobFault[] {
    return this.#jobs?.faults() ?? [];
  }

  /** @internal See `JobRunner.shouldAvoidLeadership`. */
  get shouldAvoidLeadership(): boolean {
    return this.#jobs?.shouldAvoidLeadership === true;
  }

  /** @internal Whether the calling code is one of this group's jobs or listeners. */
  get includesCaller(): boolean {
    return this.#listenerDepth > 0 || this.#jobs?.includesCaller === true;
  }

  /** @internal Called when the host leaves the group or stops, because of `error` if there is one. Ends everything that waits. */
  stopped(error: RaftError | null = null): void {
    this.#jobs?.onStopped(error);
  }

  /** @internal Called when the core gives up leadership, perhaps before that is saved. */
  onLeaderLost(): void {
    this.#jobs?.onLeadershipLost();
  }

  /** @internal Hands this leadership over to another host, for balance. Does nothing while a handover is under way. */
  rebalanceTo(to: string): void {
    if (this.isLeader()) this.resign(to).catch(() => {});
  }

  /** Passes each event to the host first; see the base class. */
  override emit<Name extends EventEmitter.EventNames<RaftEvents>>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<RaftEvents, Name>>
  ): boolean {
    return this.#callListeners(() => {
      this.#host.onEvent(this, name, args[0]);
      return super.emit(name, ...args);
    });
  }

  /** @internal Called with an event when everything that it depends on is saved and sent. */
  dispatch(name: keyof RaftEvents, event: unknown): void {
    this.#view.onEvent(name, event);
    (this.emit as (name: string, event: unknown) => boolean).call(this, name, event);
  }

  /** Runs `work`, which calls event or abort listeners. */
  #callListeners<T>(work: () => T): T {
    this.#listenerDepth++;
    try {
      return detached(work);
    } finally {
      this.#listenerDepth--;
    }
  }

  get #runner(): JobRunner {
    if (this.#jobs !== null) return this.#jobs;
    this.#jobs = new JobRunner(this.#newJobOwner(), this.#host.options);
    this.#view.jobs = this.#jobs;
    const failure = this.#host.failure();
    if (failure !== null) this.#jobs.onStopped(failure);
    // This leadership may have begun before anybody waited for it.
    const { leader } = this;
    if (leader?.ip === this.#host.ip) this.#jobs.onLeader(leader);
    return this.#jobs;
  }

  #newJobOwner(): JobOwner {
    return {
      isLeader: () => this.isLeader(),
      leaseLeftMs: () => this.leaseLeftMs,
      mailbox: () => this.#replica,
      pendingStart: () => this.#host.pendingStart(this),
      peerHasFault: (ip) => this.#host.peerHasJobFault(this, ip),
      onFault: () => this.#host.onJobFault(this),
      emitError: (error) => this.emit('error', error),
      warn: (code, message) => this.#host.warn(code, `${this.name}: ${message}`),
    };
  }
}
