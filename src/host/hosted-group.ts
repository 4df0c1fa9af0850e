import type { RaftError } from '../core/errors.ts';
import type { MakeLeaderEvent, RaftEvents } from '../core/events.ts';
import type { PeerSnapshot } from '../core/peer.ts';
import { CoreElection } from '../runtime/core-election.ts';
import { notRunning } from '../runtime/errors.ts';
import { describeHandover } from '../runtime/health/waits.ts';
import { listJobs } from '../runtime/jobs/job-list.ts';
import { type JobOwner, JobRunner, type JobRunnerOptions } from '../runtime/jobs/job-runner.ts';
import { RunCalls } from '../runtime/jobs/run-calls.ts';
import type { ScheduleHost, Scheduling } from '../runtime/jobs/schedule-host.ts';
import { LeaderView, type ViewOwner } from '../runtime/leader-view.ts';
import type { MemberSurvey } from '../runtime/operations/member-survey.ts';
import type { InstanceView } from '../runtime/operations/report.ts';
import { detached } from '../runtime/process/async-context.ts';
import type { RejectionThrottle } from '../runtime/rejection-throttle.ts';
import type { SuccessorChoice } from '../runtime/successor-choice.ts';
import type { Waiters } from '../runtime/waiters.ts';
import type { JobFault, JobStatus } from '../wire/metrics-reply.ts';
import { handoverHeadline } from '../wire/phrases.ts';
import type { MembersReport } from '../wire/schedules.ts';
import { type GroupBackend, RaftGroup } from './group.ts';
import type { GroupCallbacks, GroupDriver } from './group-driver.ts';

/** What a group needs from its `RaftHost`. */
export interface GroupHost {
  readonly ip: string;
  readonly options: JobRunnerOptions;
  /** Whether the host is shutting down and handing over its groups. */
  readonly isStopping: () => boolean;
  /** Returns the failure that stopped the host, or null. The next start clears the failure. */
  readonly failure: () => RaftError | null;
  readonly throttle: RejectionThrottle;
  readonly schedules: ScheduleHost;
  readonly scheduleLog: Scheduling['log'];
  readonly survey: MemberSurvey;
  readonly pendingStart: (group: HostedGroup) => Waiters<void> | null;
  readonly isStarted: () => boolean;
  /** Whether the host has begun to stop, or has left the group. */
  readonly hasStopped: (group: HostedGroup) => boolean;
  readonly onJobFault: (group: HostedGroup) => void;
  readonly peerHasFailedJob: (group: HostedGroup, ip: string) => boolean;
  readonly leave: (group: HostedGroup) => Promise<void>;
  /** Called with each event, before the listeners of the group. */
  readonly onEvent: (group: HostedGroup, name: keyof RaftEvents, event: unknown) => void;
  readonly warn: JobOwner['warn'];
}

/**
 * The internal state of one open group: its driver, its jobs and its leader. This object survives restarts of
 * the host. The application sees only the public `RaftGroup` in `facade`.
 */
export class HostedGroup implements GroupBackend, GroupCallbacks, ViewOwner {
  readonly name: string;
  /** Whether a quorum of hosts with no stored state may start this group. */
  readonly bootstrap: boolean;
  readonly facade: RaftGroup;
  readonly view: LeaderView;
  lastLeader: PeerSnapshot | null = null;
  readonly #host: GroupHost;
  #driver: GroupDriver | null = null;
  /**
   * The job runner. It is created only when the group gets a job or a call that waits for a leader, because
   * most groups of a large host never need a runner.
   */
  #jobs: JobRunner | null = null;
  #listenerDepth = 0;

  constructor(name: string, bootstrap: boolean, host: GroupHost) {
    this.name = name;
    this.bootstrap = bootstrap;
    this.#host = host;
    this.view = new LeaderView(host.options, this);
    this.facade = new RaftGroup(this);
  }

  // ---- Called by the facade

  get driver(): GroupDriver | null {
    return this.#driver;
  }

  get throttle(): RejectionThrottle {
    return this.#host.throttle;
  }

  get runner(): JobRunner {
    if (this.#jobs !== null) return this.#jobs;
    this.#jobs = new JobRunner(this.#newJobOwner(), this.#host.options);
    this.view.jobs = this.#jobs;
    const failure = this.#host.failure();
    if (failure !== null) this.#jobs.onStopped(failure);
    // This host may have become the group's leader before the runner was created.
    const { leader } = this.view;
    if (leader?.ip === this.#host.ip) this.#jobs.onLeader(leader);
    return this.#jobs;
  }

  get runCalls(): RunCalls {
    const host = this.#host;
    return new RunCalls(host.schedules, () => host.hasStopped(this));
  }

  scheduling(): Scheduling {
    return {
      host: this.#host.schedules,
      runTask: (signal, create) => this.runCalls.register(() => this.runner.runTask(signal, create)),
      generation: () => this.runner.generation,
      isStarted: this.#host.isStarted,
      log: this.#host.scheduleLog,
      instance: this.#host.ip,
      namePrefix: `${this.name}/`,
    };
  }

  instanceView(): InstanceView {
    const { ip, handoverMs } = this.#host.options;
    const awaited = this.#driver?.isLeader() === true ? this.#jobs?.awaited : null;
    return {
      ...(awaited && { handover: `${handoverHeadline(ip)}. ${describeHandover({ awaited, handoverMs })}` }),
      instance: this.#host.ip,
      kind: 'group',
      isRunning: this.#driver !== null,
      leader: this.view.leader?.ip ?? null,
      jobFaults: this.jobFaults().map((fault) => ({ ...fault, group: this.name })),
      ...listJobs([this]),
    };
  }

  members(): Promise<MembersReport> {
    return this.#host.survey.report([this.view.leader]);
  }

  resign(to?: string): Promise<string> {
    return this.#handOver({ to });
  }

  #handOver(choice: SuccessorChoice): Promise<string> {
    const driver = this.#driver;
    if (driver === null) throw notRunning('host');
    const transfer = (): Promise<string> => driver.transferLeadership(choice);
    if (this.#jobs === null) return transfer();
    // This throws for an invalid target, before any job is aborted.
    driver.core.successor(choice.to);
    return this.#jobs.handOver(new CoreElection(driver), transfer);
  }

  leave(): Promise<void> {
    this.runner.cancelPending();
    return this.runner.exemptCaller(detached(() => this.#host.leave(this)));
  }

  deliverEvent(name: keyof RaftEvents, event: unknown, callListeners: () => boolean): boolean {
    return this.#callListeners(() => {
      this.#host.onEvent(this, name, event);
      return callListeners();
    });
  }

  // ---- Called by the host

  attach(driver: GroupDriver): void {
    this.#driver = driver;
    this.view.attach(driver);
  }

  /** Called when the host stops or leaves the group. `failure` is the cause, if any. */
  detach(failure: RaftError | null = null): void {
    this.#driver = null;
    this.view.detach(failure);
  }

  /** Called when the host starts. */
  started(): void {
    this.#jobs?.onStarted();
  }

  /** See `JobRunner.drainsOnStop`. */
  get drainsOnStop(): boolean {
    return this.#jobs?.drainsOnStop === true;
  }

  /** See `JobRunner.awaited`. */
  get awaited(): readonly string[] | null {
    return this.#jobs?.awaited?.map((job) => `${job} in group ${this.name}`) ?? null;
  }

  /** See `JobRunner.onCrash`. */
  onCrash(): void {
    detached(() => this.runner.onCrash(this.view.ledMs));
  }

  /** See `JobRunner.mayTransfer`. */
  get mayTransfer(): boolean {
    return this.#jobs?.mayTransfer !== false;
  }

  /** See `JobRunner.beginStop`. */
  async beginStop(drains?: boolean): Promise<void> {
    await this.#callListeners(() => this.#jobs?.beginStop(drains));
  }

  /** See `JobRunner.exemptCaller`. */
  exemptCaller(call: Promise<void>): Promise<void> {
    return this.#jobs?.exemptCaller(call) ?? call;
  }

  /** See `JobRunner.jobStatuses`. */
  jobStatuses(): readonly JobStatus[] {
    return this.#jobs?.jobStatuses().map((job) => ({ ...job, group: this.name })) ?? [];
  }

  /** See `JobRunner.faults`. */
  jobFaults(): readonly JobFault[] {
    return this.#jobs?.faults() ?? [];
  }

  /** See `JobRunner.shouldAvoidLeadership`. */
  get shouldAvoidLeadership(): boolean {
    return this.#jobs?.shouldAvoidLeadership === true;
  }

  /** See `JobRunner.hasFailedJob`. */
  get hasFailedJob(): boolean {
    return this.#jobs?.hasFailedJob === true;
  }

  /** Whether the calling code is one of this group's jobs or listeners. */
  get includesCaller(): boolean {
    return this.#listenerDepth > 0 || this.#jobs?.includesCaller === true;
  }

  /** Settles pending calls when the host stops or leaves the group. `error` is the cause, if any. */
  stopped(error: RaftError | null = null): void {
    this.#jobs?.onStopped(error);
  }

  // ---- Called by the driver

  /** Called as soon as the core steps down, without waiting for a save. */
  onLeaderLost(): void {
    this.#jobs?.onLeadershipLost();
  }

  onSave(): void {
    this.view.onSave();
  }

  /** Transfers leadership for load balancing, unless a handover is already in progress. */
  rebalanceTo(to: string): boolean {
    if (!this.view.isLeader()) return false;
    this.#handOver({ suggested: to }).catch(() => {});
    return true;
  }

  /**
   * Emits an event of the core. The driver calls this after the related state has been saved and the related
   * requests have been sent.
   */
  dispatch(name: keyof RaftEvents, event: unknown): void {
    this.view.onEvent(name, event);
  }

  // ---- Called by the view

  isStopping(): boolean {
    return this.#host.isStopping();
  }

  emitEvent(name: keyof RaftEvents, event: unknown): void {
    if (name === 'makeLeader') this.lastLeader = (event as MakeLeaderEvent).leader;
    (this.facade.emit as (name: string, event: unknown) => boolean).call(this.facade, name, event);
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

  #newJobOwner(): JobOwner {
    return {
      isLeader: () => this.view.isLeader(),
      leaseLeftMs: () => this.view.leaseLeftMs,
      election: () => this.#driver && new CoreElection(this.#driver),
      pendingStart: () => this.#host.pendingStart(this),
      peerHasFailedJob: (ip) => this.#host.peerHasFailedJob(this, ip),
      onFault: () => this.#host.onJobFault(this),
      emitError: (error) => this.facade.emit('error', error),
      warn: (code, message) => this.#host.warn(code, `${this.name}: ${message}`),
    };
  }
}
