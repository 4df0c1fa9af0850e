import type { EventEmitter } from 'eventemitter3';
import { Emitter } from '../core/emitter.js';
import type { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import type { PeerSnapshot, PeerState } from '../core/peer.js';
import { detached } from '../runtime/async-context.js';
import { CoreElection } from '../runtime/core-election.js';
import type { Elector } from '../runtime/elector.js';
import { notRunning } from '../runtime/errors.js';
import {
  type JobOptions,
  type JobOwner,
  JobRunner,
  type JobRunnerOptions,
  type LeaderContext,
  type WaitOptions,
} from '../runtime/jobs/job-runner.js';
import type { ScheduleHost, Scheduling } from '../runtime/jobs/schedule-host.js';
import { SCHEDULING } from '../runtime/jobs/schedule-host.js';
import { LeaderView } from '../runtime/leader-view.js';
import type { Waiters } from '../runtime/waiters.js';
import type { JobFault } from '../wire/metrics-reply.js';
import type { GroupDriver } from './group-driver.js';

export interface GroupHost {
  readonly ip: string;
  readonly options: JobRunnerOptions;
  /** Whether the host is shutting down and handing over its groups. */
  readonly isStopping: () => boolean;
  /** The failure that stopped the host, until the next start. */
  readonly failure: () => RaftError | null;
  readonly schedules: ScheduleHost;
  readonly scheduleLog: Scheduling['log'];
  readonly pendingStart: (group: RaftGroup) => Waiters<void> | null;
  readonly onJobFault: (group: RaftGroup) => void;
  readonly peerHasJobFault: (group: RaftGroup, ip: string) => boolean;
  readonly peerHasFailedJob: (group: RaftGroup, ip: string) => boolean;
  readonly leave: (group: RaftGroup) => Promise<void>;
  /** Called with each event, before the listeners of the group. */
  readonly onEvent: (group: RaftGroup, name: keyof RaftEvents, event: unknown) => void;
  readonly warn: JobOwner['warn'];
}

/** One election group on a `RaftHost`. At most one host leads it at a time, with the same guarantees as `RaftNode`. */
export class RaftGroup extends Emitter<RaftEvents> implements Elector {
  /** The name that identifies this group on every host. */
  readonly name: string;
  /** @internal Whether a quorum of hosts with no stored state may start this group. */
  readonly bootstrap: boolean;
  readonly #host: GroupHost;
  #groupDriver: GroupDriver | null = null;
  readonly #view: LeaderView;
  /** Created on first use. */
  #jobs: JobRunner | null = null;
  #listenerDepth = 0;

  /** @internal */
  constructor(name: string, bootstrap: boolean, host: GroupHost) {
    super();
    this.name = name;
    this.bootstrap = bootstrap;
    this.#host = host;
    this.#view = new LeaderView(host.ip, host.isStopping);
    SCHEDULING.define(this, () => this.#scheduling());
  }

  #scheduling(): Scheduling {
    return {
      host: this.#host.schedules,
      runTask: (signal, create) => this.#runner.runTask(signal, create),
      generation: () => this.#runner.generation,
      log: this.#host.scheduleLog,
      namePrefix: `${this.name}/`,
    };
  }

  /**
   * This host's Raft state in the group; `FOLLOWER` while the host is stopped. `LEADER` does not imply a valid lease,
   * so guard leader-only work with `isLeader()`.
   */
  get state(): PeerState {
    return this.#groupDriver?.core.peers.self.state ?? 'FOLLOWER';
  }

  /** The group's current term on this host; 0 while the host is stopped. */
  get term(): number {
    return this.#groupDriver?.core.peers.self.term ?? 0;
  }

  get leader(): PeerSnapshot | null {
    return this.#view.leader;
  }

  get fencingToken(): number | null {
    return this.isLeader() ? this.term : null;
  }

  isLeader(): boolean {
    return this.#view.isLeader();
  }

  get leaseLeftMs(): number {
    return this.#view.leaseLeftMs;
  }

  async waitForLeader({ signal }: WaitOptions = {}): Promise<PeerSnapshot> {
    return this.leader ?? this.#runner.nextLeader(signal);
  }

  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    return this.#runner.whileLeader(job, options);
  }

  async elect({ signal }: WaitOptions = {}): Promise<LeaderContext> {
    return this.#runner.elect(signal);
  }

  /**
   * Transfers leadership to another voter: `to`, or the one that acknowledged the latest heartbeat. The jobs' signals are aborted at
   * once, and the transfer begins when the jobs have ended, or after `handoverMs`.
   *
   * The handover does not wait for a job that makes this call, awaited or not, so make it the job's last step.
   *
   * @returns the id of the host that accepted
   * @throws RaftError `NOT_LEADER`, `NOT_RUNNING`, or `BAD_TARGET` if the target is not another voter with priority > 0: nothing has
   * changed. After any other code, such as `UNREACHABLE`, this host has stepped down and an election follows
   */
  async resign(to?: string): Promise<string> {
    const groupDriver = this.#groupDriver;
    if (groupDriver === null) throw notRunning('host');
    const transfer = (): Promise<string> => groupDriver.transferLeadership(to);
    if (this.#jobs === null) return transfer();
    groupDriver.core.successor(to);
    return this.#jobs.handOver(new CoreElection(groupDriver), transfer);
  }

  /**
   * Hands over leadership and leaves the group on this host. The store keeps the group's state, so `RaftHost.group` can rejoin it. If
   * that is called while the host is still leaving, it rejoins as soon as it has left. A mere lookup by the group's own jobs or
   * listeners does not rejoin. Idempotent.
   *
   * The handover does not wait for a job that makes this call, awaited or not, so make it the job's last step.
   */
  leave(): Promise<void> {
    this.#runner.cancelPending();
    return this.#runner.exemptCaller(detached(() => this.#host.leave(this)));
  }

  /** @internal Sets the running group driver, or null when the host stops or leaves the group. */
  attach(groupDriver: GroupDriver | null): void {
    this.#groupDriver = groupDriver;
    this.#view.attach(groupDriver);
  }

  /** @internal Called when the host starts. */
  started(): void {
    this.#jobs?.onStarted();
  }

  /** @internal See `JobRunner.drainsOnStop`. */
  get drainsOnStop(): boolean {
    return this.#jobs?.drainsOnStop === true;
  }

  /** @internal See `JobRunner.beginStop`. */
  async beginStop(drains?: boolean): Promise<void> {
    await this.#callListeners(() => this.#jobs?.beginStop(drains));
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

  /** @internal See `JobRunner.hasFailedJob`. */
  get hasFailedJob(): boolean {
    return this.#jobs?.hasFailedJob === true;
  }

  /** @internal Whether the calling code is one of this group's jobs or listeners. */
  get includesCaller(): boolean {
    return this.#listenerDepth > 0 || this.#jobs?.includesCaller === true;
  }

  /** @internal Settles pending calls when the host stops or leaves the group. `error` is the cause, if any. */
  stopped(error: RaftError | null = null): void {
    this.#jobs?.onStopped(error);
  }

  /** @internal Called as soon as the core steps down, without waiting for a save. */
  onLeaderLost(): void {
    this.#jobs?.onLeadershipLost();
  }

  /** @internal Transfers leadership for load balancing, unless a handover is already in progress. */
  rebalanceTo(to: string): void {
    if (this.isLeader()) this.resign(to).catch(() => {});
  }

  /** Passes each event to the host before the group's listeners run. */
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
    // The group may have been elected before the runner existed.
    const { leader } = this;
    if (leader?.ip === this.#host.ip) this.#jobs.onLeader(leader);
    return this.#jobs;
  }

  #newJobOwner(): JobOwner {
    return {
      isLeader: () => this.isLeader(),
      leaseLeftMs: () => this.leaseLeftMs,
      election: () => this.#groupDriver && new CoreElection(this.#groupDriver),
      pendingStart: () => this.#host.pendingStart(this),
      peerHasFault: (ip) => this.#host.peerHasJobFault(this, ip),
      peerHasFailedJob: (ip) => this.#host.peerHasFailedJob(this, ip),
      onFault: () => this.#host.onJobFault(this),
      emitError: (error) => this.emit('error', error),
      warn: (code, message) => this.#host.warn(code, `${this.name}: ${message}`),
    };
  }
}
