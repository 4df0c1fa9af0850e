/** @module raftbeat/host */

import type { EventEmitter } from 'eventemitter3';
import { Emitter } from '../core/emitter.ts';
import { checkOption, RaftError } from '../core/errors.ts';
import type { LeaderLostEvent, MakeLeaderEvent, RaftEvents } from '../core/events.ts';
import type { StoredState } from '../core/outputs.ts';
import { notRunning } from '../runtime/errors.ts';
import { DeployGate } from '../runtime/gate/gate.ts';
import { HealthMonitor } from '../runtime/health/monitor.ts';
import { describeStopWait } from '../runtime/health/waits.ts';
import { emptyStoreText, noMembersText, type RaftWarning } from '../runtime/health/warnings.ts';
import { listJobs } from '../runtime/jobs/job-list.ts';
import { waitsForRun } from '../runtime/jobs/run-calls.ts';
import { ScheduleHost } from '../runtime/jobs/schedule-host.ts';
import { Lifecycle } from '../runtime/lifecycle.ts';
import { withSchedulesCommand } from '../runtime/operations/command.ts';
import { MemberSurvey } from '../runtime/operations/member-survey.ts';
import { createOperations, type Operations } from '../runtime/operations/operations.ts';
import { viewOf } from '../runtime/operations/report.ts';
import type { StopOptions } from '../runtime/options/stop-options.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { detached } from '../runtime/process/async-context.ts';
import { ExitSignals } from '../runtime/process/exit-signals.ts';
import { RejectionThrottle } from '../runtime/rejection-throttle.ts';
import { Counters } from '../runtime/reporting/counters.ts';
import { isHandled } from '../runtime/reporting/listeners.ts';
import { Reporter } from '../runtime/reporting/reporter.ts';
import { Resources } from '../runtime/resources.ts';
import { Waiters } from '../runtime/waiters.ts';
import { GROUP_NAME, isGroupName } from '../wire/limits.ts';
import type { HostMetrics } from '../wire/metrics-reply.ts';
import type { RaftGroup } from './group.ts';
import type { RemoteFollower } from './heartbeats/remote-follower.ts';
import { HostDriver } from './host-driver.ts';
import { type RaftHostOptions, type ResolvedHostOptions, resolveHostOptions } from './host-options.ts';
import { type GroupHost, HostedGroup } from './hosted-group.ts';
import { awaitedVotersOf, type HostState, hostHealthOf, hostMetricsOf } from './metrics.ts';

export type { RaftGroup } from './group.ts';
export type { RaftHostOptions } from './host-options.ts';
export { recoverGroups } from './recover-groups.ts';

/** The events of a `RaftHost`. */
export interface RaftHostEvents {
  /** A group has a new leader. */
  makeLeader: (group: RaftGroup, event: MakeLeaderEvent) => void;
  /** A group has lost its leader. */
  leaderLost: (group: RaftGroup, event: LeaderLostEvent) => void;
  /** A condition that needs an operator's attention, although no call has failed. */
  warning: (warning: RaftWarning) => void;
  /** An error in the host or one of its groups. `STORE_FAILED` and `INTERNAL` stop the host. */
  error: (error: RaftError) => void;
}

/** A `leave()` in progress. */
interface Departure {
  readonly left: Waiters<void>;
  /**
   * Set if the group was opened again while the host was leaving it. Calls on the group then wait here until
   * the host has rejoined the group.
   */
  rejoined: Waiters<void> | null;
  /** Whether `group()` has returned the group since the last `leave()`. */
  wasLookedUp: boolean;
}

/** Options for `RaftHost.group`. */
export interface GroupOptions {
  /**
   * Declares that the group is new, so a quorum of hosts with no stored state for it can elect a leader.
   *
   * @default the host's `bootstrap` option
   */
  readonly bootstrap?: boolean;
}

/**
 * Runs many independent elections in one process, such as one group per shard, tenant or job. The groups
 * share a transport, a timer and a store. Heartbeats between two hosts are coalesced into one message, so
 * idle groups use almost no CPU.
 *
 * @example
 * ```ts
 * import { FileGroupStore } from 'raftbeat/file';
 * import { RaftHost } from 'raftbeat/host';
 * import { HttpTransport } from 'raftbeat/http';
 *
 * const host = new RaftHost({
 *   ip: 'app-1:7001',
 *   members: ['app-1:7001', 'app-2:7001', 'app-3:7001'],
 *   transport: new HttpTransport({ secret: process.env.RAFTBEAT_SECRET! }),
 *   store: new FileGroupStore('/var/lib/billing'),
 *   preset: 'service',
 *   stopOnSignals: true,
 * });
 * await host.start();
 * await host.group('eu').whileLeader(() => console.log('this host leads eu'));
 * ```
 */
export class RaftHost extends Emitter<RaftHostEvents> {
  readonly #options: ResolvedHostOptions;
  readonly #counters: Counters;
  readonly #groupHost: GroupHost;
  readonly #groups = new Map<string, HostedGroup>();
  readonly #departures = new Map<HostedGroup, Departure>();
  /** Stored states of groups that were not opened yet, or that this host has left. */
  #stored = new Map<string, StoredState>();
  #driver: HostDriver | null = null;
  #isStopping = false;
  #failure: RaftError | null = null;
  readonly #reporter: Reporter;
  readonly #lifecycle: Lifecycle;
  readonly #resources: Resources<ReadonlyMap<string, StoredState>>;
  readonly #gate: DeployGate;

  /** @throws RaftError `BAD_OPTION` naming the invalid option */
  constructor(options: RaftHostOptions) {
    super();
    this.#options = resolveHostOptions(options);
    this.#lifecycle = new Lifecycle(
      new ExitSignals(
        this.#options.stopOnSignals,
        () => this.stop(),
        (error) => this.emit('error', error),
        { clock: this.#options.clock, label: () => this.ip, awaited: () => this.#describeStopWait() },
      ),
    );
    const { ip, clock } = this.#options;
    this.#counters = new Counters(ip, clock);
    this.#reporter = new Reporter(this.#options);
    this.#groupHost = {
      ip,
      options: this.#options,
      isStopping: () => this.#isStopping,
      failure: () => this.#failure,
      throttle: new RejectionThrottle(this.#options.clock),
      schedules: new ScheduleHost(this.#options, (warning) => this.emit('warning', warning)),
      scheduleLog: this.#reporter.scheduleLog,
      survey: new MemberSurvey(this.#options, () => this.metrics()),
      isStarted: () => this.#lifecycle.isStarted,
      hasStopped: (group) => this.#lifecycle.hasStopped || this.#groups.get(group.name) !== group,
      pendingStart: (group) => {
        const rejoined = this.#rejoinIfLookedUp(group);
        return this.#lifecycle.pendingStart ?? rejoined;
      },
      onJobFault: (group) => this.#driver?.faultyGroups.add(group),
      peerHasFailedJob: ({ name }, peer) => this.#follower(peer)?.hasFailedJob(name) === true,
      leave: (group) => this.#leave(group),
      onEvent: (group, name, event) => this.#onGroupEvent(group, name, event),
      warn: (code, message) => this.emit('warning', { code, message }),
    };
    this.#resources = new Resources(this.#options, this.#counters.store, {
      warn: (warning) => this.emit('warning', warning),
      emitError: (error) => this.emit('error', error),
      failed: (error) => this.#failed(error),
    });
    this.#gate = new DeployGate(this.#options);
  }

  /** @internal What the dashboard and the `schedules` command can do. */
  get internalOperations(): Operations {
    const { schedules, scheduleLog, survey } = this.#groupHost;
    return createOperations(
      { host: schedules, log: scheduleLog },
      () => viewOf('host', this.metrics()),
      () => survey.report([...this.#groups.values()].map(({ view }) => view.leader)),
    );
  }

  /** @internal See `checkVoters`. */
  get internalGate(): DeployGate {
    return this.#gate;
  }

  /** This host's id. */
  get ip(): string {
    return this.#options.ip;
  }

  /** The groups that are open on this host. */
  get groups(): readonly RaftGroup[] {
    return [...this.#groups.values()].map(({ facade }) => facade);
  }

  /**
   * Opens the group `name` and joins its elections, as soon as the host is running. Repeated calls return the
   * same object until the host leaves the group.
   *
   * @param name 1 to 256 characters, without control characters; use the same name on every host
   * @throws RaftError `BAD_OPTION`
   */
  group(name: string, options: GroupOptions = {}): RaftGroup {
    checkUnknownOptions('group', options, ['bootstrap']);
    const known = this.#groups.get(name);
    if (known !== undefined) {
      const departure = this.#departures.get(known);
      if (departure !== undefined) departure.wasLookedUp = true;
      // A lookup from the group's own job or listener does not rejoin the group. Otherwise a job that polls
      // `host.group(name).isLeader()` would undo a `leave()` in progress.
      if (!known.includesCaller) this.#rejoinIfLookedUp(known);
      return known.facade;
    }
    checkOption('name', isGroupName(name), GROUP_NAME, name);
    const { bootstrap = this.#options.bootstrap } = options;
    checkOption('bootstrap', typeof bootstrap === 'boolean', 'true or false', bootstrap);
    const group = new HostedGroup(name, bootstrap, this.#groupHost);
    this.#groups.set(name, group);
    if (this.#driver !== null) this.#open(this.#driver, group);
    return group.facade;
  }

  /**
   * Opens the store, starts the transport and joins the elections of all open groups. Idempotent.
   *
   * @throws RaftError if the store or the transport fails to start; both are then left closed
   */
  start(): Promise<void> {
    if (this.#lifecycle.isStopping && this.#groupHost.schedules.awaitsCaller)
      return Promise.reject(waitsForRun());
    return this.#lifecycle.start(() => this.#start());
  }

  /**
   * Shuts down gracefully. The host aborts its jobs' signals, waits up to `handoverMs` for the jobs to end,
   * and transfers every group that it leads. Pending `whileLeader` and `waitForLeader` calls then settle, and
   * the transport and store are closed.
   *
   * It then waits for any scheduled run that has a run lease (`runLeaseMs`), and for its stored result.
   *
   * Idempotent, and safe to call before `start`. If you call `start` during the shutdown, it waits for the
   * shutdown to finish.
   *
   * If a job calls this method, the handover does not wait for that job, even if the job does not await the
   * call. The call should therefore be the job's last step.
   *
   * After an uncaught error, pass `{ crashed: true }`. Each group then hands over or not by itself.
   *
   * @throws the first error from closing the transport or the store; an error in one does not prevent closing
   *   the other
   */
  stop(options?: StopOptions): Promise<void> {
    const { leasedRuns } = this.#groupHost.schedules;
    if (options?.crashed === true) {
      for (const group of this.#groups.values()) group.onCrash();
      leasedRuns.onCrash();
    }
    const stopped = leasedRuns.exemptCaller(this.#lifecycle.stop((started) => this.#stop(started)));
    leasedRuns.warnOnExit(this.ip, stopped);
    return [...this.#groups.values()].reduce((call, group) => group.exemptCaller(call), stopped);
  }

  /** Stops the host at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Returns this host's current state, health and counters as a JSON-serializable object, aggregated over all
   * groups.
   */
  metrics(): HostMetrics {
    return {
      ...hostMetricsOf(this.#state),
      ...listJobs(this.#groups.values()),
      ...this.#groupHost.schedules.metrics(),
    };
  }

  get #state(): HostState {
    return {
      options: this.#options,
      counts: this.#counters,
      driver: this.#driver,
      groups: this.#groups.size,
      jobFaults: this.#driver?.faultyGroups.faults() ?? [],
      handovers: [...(this.#driver?.heartbeats.led ?? [])].flatMap(({ name }) => {
        const awaited = this.#groups.get(name)?.awaited ?? null;
        return awaited === null ? [] : [awaited];
      }),
    };
  }

  /** Counts and logs the host's own errors and warnings before their listeners run. */
  override emit<Name extends EventEmitter.EventNames<RaftHostEvents>>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<RaftHostEvents, Name>>
  ): boolean {
    if (name === 'error') this.#counters.onEvent('error', args[0]);
    if (name === 'error' || name === 'warning')
      this.#reporter.report(name, args[0], isHandled(this.listeners(name)));
    return detached(() => super.emit(name, ...args));
  }

  #follower(ip: string): RemoteFollower | undefined {
    return this.#driver?.heartbeats.followers.find((host) => host.ip === ip);
  }

  #open(driver: HostDriver, group: HostedGroup): void {
    const stored = this.#stored.get(group.name) ?? null;
    this.#stored.delete(group.name);
    group.attach(driver.open(group, stored));
  }

  async #leave(group: HostedGroup): Promise<void> {
    if (this.#groups.get(group.name) !== group) return;
    const departure = this.#departures.get(group) ?? {
      left: new Waiters<void>(),
      rejoined: null,
      wasLookedUp: false,
    };
    // An earlier `leave()` may still be in progress, and the application may have asked to rejoin the group
    // since then. Cancel that rejoin, because the application is now leaving again.
    departure.rejoined?.rejectAll(notRunning('group'));
    departure.rejoined = null;
    departure.wasLookedUp = false;
    const left = departure.left.next();
    if (!this.#departures.has(group)) void this.#depart(group, departure);
    await left;
  }

  /**
   * Schedules a rejoin if the application has looked up this group with `group()` since it called `leave()`.
   * Returns the waiters for the rejoin, or null if there was no such lookup.
   */
  #rejoinIfLookedUp(group: HostedGroup): Waiters<void> | null {
    const departure = this.#departures.get(group);
    if (departure?.wasLookedUp !== true) return null;
    departure.rejoined ??= new Waiters();
    return departure.rejoined;
  }

  async #depart(group: HostedGroup, departure: Departure): Promise<void> {
    this.#departures.set(group, departure);
    // Check after each `await` that this `leave()` is still pending, because a shutdown completes every
    // pending `leave()` itself.
    const isPending = (): boolean => this.#departures.get(group) === departure;
    await group.beginStop();
    const driver = this.#driver;
    const { mayTransfer, hasCrashed } = group.runner;
    // After a crash, leave it to the shutdown unless that has already finished.
    if (!isPending() || (driver !== null && hasCrashed && !mayTransfer)) return;
    const stored = driver === null ? null : await driver.leave(group.name, mayTransfer);
    if (!isPending()) return;
    if (stored !== null && driver === this.#driver) this.#stored.set(group.name, stored);
    group.detach();
    group.stopped();
    this.#completeDeparture(group, departure);
  }

  #completeDeparture(group: HostedGroup, { left, rejoined }: Departure): void {
    this.#departures.delete(group);
    this.#driver?.faultyGroups.delete(group);
    if (rejoined === null) this.#groups.delete(group.name);
    else if (this.#driver !== null) this.#open(this.#driver, group);
    // Settle the calls that are waiting for the rejoin. On a graceful stop, reject them here. If a failure
    // stopped the host, let them resume, and they will reject with that failure.
    if (this.#isStopping) rejoined?.rejectAll(notRunning('host'));
    else rejoined?.resolveAll();
    left.resolveAll();
  }

  #onGroupEvent(group: HostedGroup, name: keyof RaftEvents, event: unknown): void {
    this.#counters.onEvent(name, event);
    if ((name === 'makeLeader' || name === 'leaderLost') && this.#driver?.groupDrivers.has(group.name))
      this.#driver.monitor.setLeaderless(name === 'leaderLost', group.name);
    const hasErrorListener = isHandled(group.facade.listeners('error')) || isHandled(this.listeners('error'));
    this.#reporter.report(name, event, hasErrorListener, group.name);
    if (name === 'makeLeader') this.emit('makeLeader', group.facade, event as MakeLeaderEvent);
    else if (name === 'leaderLost') this.emit('leaderLost', group.facade, event as LeaderLostEvent);
    else if (name === 'error') super.emit('error', event as RaftError);
  }

  async #start(): Promise<void> {
    const { ip, store, members } = this.#options;
    this.#failure = null;
    for (const group of this.#groups.values()) group.started();
    this.#stored = await this.#resources.openStore(
      { members, hasRegistry: false },
      (opened) => new Map(opened),
    );
    const isEmpty = this.#stored.size === 0;
    const promisedMs = [...this.#stored.values()].reduce((max, state) => Math.max(max, state.promisedMs), 0);
    const metrics = (): HostMetrics => this.metrics();
    const driver = new HostDriver(
      this.#options,
      this.#counters,
      this.#newMonitor(),
      metrics,
      (error) => this.#failed(error),
      (warning) => this.emit('warning', warning),
    );
    this.#driver = driver;
    try {
      for (const group of this.#groups.values()) this.#open(driver, group);
      const receive = withSchedulesCommand(
        (request, from) => driver.receive(request, from),
        this.internalOperations,
      );
      const busLink = await this.#resources.startTransport(this.#gate.wrap(receive));
      if (!driver.isRunning) throw new RaftError('NOT_RUNNING', 'this host is not running');
      this.#gate.start(receive, driver.asSender(), busLink);
      driver.start(isEmpty);
      driver.monitor.start(promisedMs, busLink);
    } catch (error) {
      this.#end(driver);
      await this.#resources.close().catch(() => {});
      throw error;
    }
    if (isEmpty) this.#reporter.logFirstWait(driver.monitor.startupWaitMs);
    if (isEmpty && store.durable)
      this.emit('warning', { code: 'EMPTY_STORE', message: emptyStoreText(ip, false) });
    for (const warning of this.#options.warnings) this.emit('warning', warning);
    if (this.#options.isMemberListMissing)
      this.emit('warning', { code: 'NO_MEMBERS', message: noMembersText(ip) });
  }

  #newMonitor(): HealthMonitor {
    return new HealthMonitor(this.#options, {
      kind: 'host',
      members: () => this.#options.members.members,
      awaited: () => (this.#driver === null ? [] : awaitedVotersOf(this.#driver)),
      health: () => hostHealthOf(this.#state),
      warn: (warning) => this.emit('warning', warning),
      error: (error) => this.emit('error', error),
    });
  }

  async #stop(started: Promise<void> | null): Promise<void> {
    // Stop the jobs before the first `await`, so that no leader-only work starts after `stop()` has been
    // called.
    void this.#stopJobs();
    this.#gate.stop();
    this.#resources.onStopping();
    await started?.catch(() => {});
    // Stop the jobs again, because a `start()` that was still in progress may have started new jobs.
    await this.#stopJobs();
    await this.#driver?.resignAll(
      (name) => this.#groups.get(name)?.mayTransfer !== false,
      (error, name) => this.#reporter.logFailedTransfer(error, name),
    );
    await this.#shutDown();
  }

  async #stopJobs(): Promise<void> {
    this.#isStopping = true;
    // If one group has to wait for its jobs to end, make every group wait for its jobs. During that wait, the
    // host could be elected in a group that it does not lead now. A job from an earlier term may still be
    // running in that group, and must also end before the host gives up leadership.
    const groups = [...this.#groups.values()];
    const drains = groups.some((group) => group.drainsOnStop);
    await Promise.all(groups.map((group) => group.beginStop(drains)));
  }

  /** Shuts down immediately, without a handover. `error` is the failure that caused the shutdown, if any. */
  async #shutDown(error: RaftError | null = null): Promise<void> {
    this.#gate.stop();
    if (this.#driver !== null) this.#end(this.#driver, error);
    this.#failure = error;
    for (const group of this.#groups.values()) group.stopped(error);
    for (const [group, departure] of this.#departures) this.#completeDeparture(group, departure);
    this.#isStopping = false;
    await this.#resources
      .close()
      .finally(() => this.#groupHost.schedules.leasedRuns.drain())
      .finally(() => this.#reporter.flush());
  }

  #end(driver: HostDriver, failure: RaftError | null = null): void {
    driver.stop();
    if (this.#driver !== driver) return;
    this.#driver = null;
    for (const group of this.#groups.values()) group.detach(failure);
  }

  #describeStopWait(): string {
    const jobs = [...this.#groups.values()].flatMap(({ awaited }) => awaited ?? []);
    const awaited = [...jobs, ...this.#groupHost.schedules.leasedRuns.awaited];
    return describeStopWait(awaited, this.#counters.store.pendingMs !== null);
  }

  /**
   * Stops after a failed save or assertion. Continuing could cause split brain, because a vote, or an
   * agreement with the leader not to vote for another node, may not have been saved (protocol rule D4).
   */
  #failed(error: RaftError): void {
    this.#lifecycle.fail(() => {
      this.#resources.onStopping();
      return this.#shutDown(error);
    });
    // A shutdown in progress may still be waiting for jobs, but nothing renews the leases any more.
    if (this.#driver?.isRunning === false)
      for (const { view } of this.#groups.values()) view.onStopped(error);
    this.emit('error', error);
  }
}
