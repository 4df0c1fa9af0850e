import type { EventEmitter } from 'eventemitter3';
import { RaftCore } from '../core/core.js';
import { Emitter } from '../core/emitter.js';
import { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import { type Member, Membership } from '../core/membership.js';
import { NacosDatums } from '../core/nacos/datums.js';
import type { PeerSnapshot, PeerState } from '../core/peer.js';
import { RaftPeerSet } from '../core/peer-set.js';
import type { Dues } from '../core/peer-table.js';
import type { Datums } from '../core/registry/datums.js';
import { Registry } from '../core/registry/registry.js';
import { detached } from '../runtime/async-context.js';
import { createDebug } from '../runtime/debug/debug.js';
import type { Elector } from '../runtime/elector.js';
import { notRunning } from '../runtime/errors.js';
import { ExitSignals } from '../runtime/exit-signals.js';
import { Counters } from '../runtime/health/counters.js';
import { redactJobErrors } from '../runtime/health/health.js';
import type { WithAnyLogger } from '../runtime/health/logger.js';
import { HealthMonitor } from '../runtime/health/monitor.js';
import { Reporter } from '../runtime/health/reporter.js';
import {
  emptyStoreText,
  largeRegistryText,
  learningText,
  NACOS_RULES,
  noMembersText,
  type RaftWarning,
  staleObserverText,
  supersededText,
} from '../runtime/health/warnings.js';
import { HAS_FAILED_JOB } from '../runtime/jobs/failed-jobs.js';
import {
  type JobOptions,
  type JobOwner,
  JobRunner,
  type LeaderContext,
  type WaitOptions,
} from '../runtime/jobs/job-runner.js';
import { SCHEDULING, ScheduleHost, type Scheduling } from '../runtime/jobs/schedule-host.js';
import { LeaderView } from '../runtime/leader-view.js';
import { closeAll, Lifecycle } from '../runtime/lifecycle.js';
import { copyIncrementally } from '../runtime/store/registry-state.js';
import type { Stored } from '../runtime/store/store.js';
import type { Receive } from '../runtime/transport.js';
import type { RaftMetrics } from '../wire/metrics-reply.js';
import { RaftController, type Watch } from './controller.js';
import { type DriverHooks, NodeDriver } from './driver.js';
import { metricsOf } from './metrics.js';
import { type NacosChange, NacosData } from './nacos/data.js';
import { type RaftNodeOptions, type ResolvedOptions, resolveOptions } from './options.js';
import { type AddPeerOptions, type Published, RegistryClient, type WriteOptions } from './registry/client.js';
import { ignoredMembersWarning, unelectableWarning, volatileRegistryWarning } from './registry/warnings.js';
import {
  type Datum,
  type DatumListener,
  type KeyPattern,
  matches,
  toDatum,
  Watchers,
} from './registry/watchers.js';

const debug = createDebug('raftbeat:node');

/** A registry of this many characters needs over 1 GiB of memory, which deserves a warning whatever the limit. */
const LARGE_DATA_SIZE = 2 ** 29;

/** The events of a `RaftNode`. See `RaftEvents` for their order. */
export interface RaftNodeEvents extends RaftEvents {
  warning: (warning: RaftWarning) => void;
  /** With `rules: 'nacos'`, a datum in `node.nacos` has changed. A quorum may not have the change yet. */
  nacosDatum: (change: NacosChange) => void;
}

/**
 * A cluster node that runs inside your service.
 *
 * `isLeader()` is never true on two nodes at once, provided that every clock runs within `clockDrift` of real time
 * (protocol, section 3, lease).
 */
export class RaftNode extends Emitter<RaftNodeEvents> implements Elector {
  /** The data shared with Nacos servers. Requires `rules: 'nacos'`. */
  readonly nacos: NacosData = new NacosData(() => {
    if (this.#driver === null) throw notRunning('node');
    return this.#driver.nacos;
  });
  readonly #options: ResolvedOptions;
  readonly #counters: Counters;
  readonly #jobs: JobRunner;
  readonly #reporter: Reporter;
  #peers: RaftPeerSet;
  readonly #watchers = new Watchers((error) => this.emit('error', error));
  #driver: NodeDriver | null = null;
  #registry: RegistryClient | null = null;
  #monitor: HealthMonitor | null = null;
  /** The local registry data, which stays readable after a stop. */
  #datums: Datums | null = null;
  /** The registry size at the last `LARGE_REGISTRY` warning. */
  #warnedSize = 0;
  #hasComparedMembers = false;
  #isDataStale = false;
  #sendBeatOnly: boolean;
  readonly #view: LeaderView;
  readonly #lifecycle: Lifecycle;

  /** @throws RaftError `BAD_OPTION` naming the invalid option */
  constructor(options: WithAnyLogger<RaftNodeOptions>) {
    super();
    this.#options = resolveOptions(options);
    this.#counters = new Counters(this.#options.ip, this.#options.clock);
    this.#reporter = new Reporter(this.#options);
    const scheduling: Scheduling = {
      host: new ScheduleHost(this.#options, (warning) => this.emit('warning', warning)),
      runTask: (signal, create) => this.#jobs.runTask(signal, create),
      generation: () => this.#jobs.generation,
      log: this.#reporter.scheduleLog,
      hasRegistry: this.#options.registry !== undefined,
    };
    SCHEDULING.define(this, () => scheduling);
    HAS_FAILED_JOB.define(this, () => this.#jobs.hasFailedJob);
    this.#sendBeatOnly = this.#options.sendBeatOnly;
    this.#peers = this.#newPeers();
    this.#jobs = new JobRunner(this.#newJobOwner(), this.#options);
    this.#view = new LeaderView(this.#options.ip);
    this.#view.jobs = this.#jobs;
    this.#lifecycle = new Lifecycle(
      new ExitSignals(
        this.#options.stopOnSignals,
        () => this.stop(),
        (error) => this.emit('error', error),
      ),
    );
  }

  /** This node's id. */
  get ip(): string {
    return this.#options.ip;
  }

  get state(): PeerState {
    return this.#peers.self.state;
  }

  get term(): number {
    return this.#peers.self.term;
  }

  get leader(): PeerSnapshot | null {
    return this.#view.leader;
  }

  /** The last known state of every member. */
  get peers(): readonly PeerSnapshot[] {
    return this.#peers.allPeers().map((peer) => peer.snapshot());
  }

  /** The current members, with their priorities and observer flags. */
  get members(): readonly Required<Member>[] {
    return this.#peers.members;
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

  /**
   * Opens the store, starts the transport and joins elections. It does not wait for a leader. Idempotent.
   *
   * @throws RaftError from the store or the transport; both are left closed
   */
  start(): Promise<void> {
    return this.#lifecycle.start(() => this.#start());
  }

  /**
   * Shuts down gracefully. A leader aborts its jobs' signals, waits up to `handoverMs` for the jobs to end, and
   * transfers leadership. Pending `whileLeader` and `waitForLeader` calls then settle, and the transport and store are
   * closed.
   *
   * Idempotent, and safe to call before `start` or from inside a job. A `start` during the shutdown waits for it to
   * finish.
   *
   * The handover does not wait for a job that makes this call, awaited or not, so make it the job's last step.
   *
   * @throws the first error from closing the transport and the store; both are always attempted
   */
  stop(): Promise<void> {
    return this.#jobs.exemptCaller(this.#lifecycle.stop((started) => this.#stop(started)));
  }

  /** Stops the node at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async waitForLeader({ signal }: WaitOptions = {}): Promise<PeerSnapshot> {
    return this.leader ?? this.#jobs.nextLeader(signal);
  }

  async elect({ signal }: WaitOptions = {}): Promise<LeaderContext> {
    await this.start();
    return this.#jobs.elect(signal);
  }

  /**
   * Transfers leadership to `to`, or by default to the voter with the newest data. The jobs' signals are aborted
   * immediately, and the transfer begins when the jobs have ended, or after `handoverMs`.
   *
   * The handover does not wait for a job that makes this call, awaited or not, so make it the job's last step.
   *
   * @returns the id of the successor, which becomes the leader about two round trips later
   * @throws RaftError `NOT_LEADER`, `NOT_RUNNING`, `UNSUPPORTED` (Nacos rules), or `BAD_TARGET` if the target is not
   *   another voter with priority > 0: nothing has changed. After any other code, this node has stepped down and an
   *   election follows
   */
  async resign(to?: string): Promise<string> {
    if (this.#driver === null) throw notRunning('node');
    return this.#driver.resign(to);
  }

  /**
   * Writes `value` to the registry under `key`, and resolves once a quorum has stored it. A follower forwards the write
   * to the leader. Use `ifTimestamp` to make retries safe.
   *
   * @param value any JSON-serializable value
   * @throws RaftError `OUTCOME_UNKNOWN` if the write may have been committed, or may still be. Nothing was written
   *   after `NO_LEADER`, `NOT_LEADER`, `BUSY`, `TOO_LARGE`, `CONFLICT` (`ifTimestamp` did not match), `BAD_REQUEST`,
   *   `NOT_RUNNING` or `UNSUPPORTED` (no registry)
   */
  async publish(key: string, value: unknown, options: WriteOptions = {}): Promise<Published> {
    return this.#counters.writes.track(this.#requireRegistry().publish(key, value, options));
  }

  /**
   * Removes `key`, and resolves once a quorum has stored the removal.
   *
   * @returns whether the key existed
   * @throws RaftError like `publish`
   */
  async remove(key: string, options: WriteOptions = {}): Promise<boolean> {
    return this.#counters.writes.track(this.#requireRegistry().remove(key, options));
  }

  /**
   * Reads `key` from the leader. The result includes every write that was acknowledged before the call (linearizable).
   *
   * @returns null if there is no such key
   * @throws RaftError `NO_LEADER`, `NOT_LEADER`, `NOT_RUNNING`, `UNSUPPORTED`, `TIMEOUT`, `UNREACHABLE`
   */
  async readDatum(key: string): Promise<Datum | null> {
    return this.#counters.reads.track(this.#requireRegistry().read(key));
  }

  /** Returns the committed datum for `key` from the local copy, or null. It may be stale; see `readDatum`. */
  getDatum(key: string): Datum | null {
    const datum = this.#watchers.visible.get(key);
    return datum === undefined ? null : toDatum(datum);
  }

  /** Returns the sorted keys in the local copy, optionally filtered by `prefix`. */
  keys(prefix = ''): readonly string[] {
    return [...this.#watchers.visible.keys()].filter((key) => matches(prefix, key)).sort();
  }

  /**
   * Watches a key or a prefix. `listener` is called synchronously with the current data, then once for each committed
   * change, in order, with null for a removal. It stays registered across `stop` and `start`. If it throws or rejects,
   * the node emits `error`.
   */
  listen(pattern: KeyPattern, listener: DatumListener): void {
    detached(() => this.#watchers.add(pattern, listener));
  }

  /** Removes a listener added with `listen`. Returns whether it was registered. */
  unlisten(pattern: KeyPattern, listener: DatumListener): boolean {
    return this.#watchers.remove(pattern, listener);
  }

  /**
   * Whether this node's heartbeats omit data, as in Nacos. New writes are still replicated immediately, but a follower
   * that misses a few does not catch up until the next write.
   */
  get sendBeatOnly(): boolean {
    return this.#sendBeatOnly;
  }

  set sendBeatOnly(value: boolean) {
    this.#sendBeatOnly = value;
    if (this.#driver !== null) this.#driver.core.sendBeatOnly = value;
  }

  /**
   * Adds `ip` as an observer, and resolves once the change is committed. Start the new node first, with `members: []`.
   * Call `promote` afterwards to make it a voter.
   *
   * @throws RaftError `BAD_TARGET` (already a member), `BUSY` (another change is in progress), `UNREACHABLE` or
   *   `TIMEOUT` (the new node does not respond), or the same errors as `publish`
   */
  async addPeer(ip: string, options: AddPeerOptions = {}): Promise<void> {
    return this.#requireRegistry().addPeer(ip, options);
  }

  /**
   * Makes the observer `ip` a voter, and resolves once the change is committed.
   *
   * @throws RaftError `BAD_TARGET` (not an observer), `BUSY` (it is still catching up, another change is in progress, or
   *   a quorum of the new voters did not respond within one election timeout), or the same errors as `publish`
   */
  async promote(ip: string): Promise<void> {
    return this.#requireRegistry().promote(ip);
  }

  /**
   * Removes the member `ip`, and resolves once the change is committed. A leader that is removed waits for its jobs and
   * transfers leadership. Removing the last voter with a priority above 0 leaves the cluster without a leader, and emits a
   * `NO_LEADER` warning; set `requireElectable` to have it rejected instead.
   *
   * @throws RaftError `BAD_TARGET` (not a member, or the last voter), `BUSY` (another change is in
   *   progress, or a quorum of the remaining voters did not respond within one election timeout), or the same errors as `publish`
   */
  async removePeer(ip: string): Promise<void> {
    await this.#requireRegistry().removePeer(ip);
    const warning = unelectableWarning(this.members, ip);
    if (warning !== null) this.emit('warning', warning);
  }

  #requireRegistry(): RegistryClient {
    if (this.#registry !== null) return this.#registry;
    if (this.#driver === null) throw notRunning('node');
    throw new RaftError(
      'UNSUPPORTED',
      "this node has no registry: set `registry: true` on all members, or use `node.nacos` with `rules: 'nacos'`",
    );
  }

  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    return this.#jobs.whileLeader(job, options);
  }

  /** Returns a JSON-serializable snapshot of this node's state, health and counters. It performs no I/O. */
  metrics(): RaftMetrics {
    const metrics = metricsOf({
      options: this.#options,
      counts: this.#counters,
      peers: this.#peers,
      driver: this.#driver,
      monitor: this.#monitor,
      jobFaults: this.#jobs.faults(),
      datums: this.#datums,
      isLeader: this.isLeader(),
      leader: this.leader?.ip ?? null,
    });
    return { ...metrics, ...SCHEDULING.of(this).host.metrics() };
  }

  /** Counts and logs each event before its listeners run. */
  override emit<Name extends EventEmitter.EventNames<RaftNodeEvents>>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<RaftNodeEvents, Name>>
  ): boolean {
    this.#counters.onEvent(name, args[0]);
    this.#reporter.report(name, args[0], this.listenerCount(name) > 0);
    return detached(() => super.emit(name, ...args));
  }

  async #start(): Promise<void> {
    const { ip, store, transport, clock, rules, registry, readmit, requireElectable } = this.#options;
    this.#jobs.onStarted();
    const opened = await store.open(ip, (error) => this.#failed(error));
    // Split off the data, or the core would retain a second copy along with the stored state.
    const { data, ...state } = opened ?? ({} as Stored);
    const stored = opened === null ? null : state;
    let stopDriver = (): void => {};
    try {
      const own =
        data && (await copyIncrementally(data, () => new Promise<void>((run) => clock.afterMail(run))));
      this.#peers = this.#newPeers();
      const keptDatums = (await this.#options.nacosDatums?.open()) ?? [];
      const core = new RaftCore({
        ...this.#options,
        peers: this.#peers,
        stored,
        registry:
          registry && ((host) => new Registry(host, { ...own, limits: registry, readmit, requireElectable })),
        nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host, keptDatums) : undefined,
      });
      core.sendBeatOnly = this.#sendBeatOnly;
      const driver = new NodeDriver(core, this.#options, this.#newHooks(), this.#counters);
      stopDriver = () => driver.stop();
      // Attach before the transport starts, so that listeners receive the stored data before any newer change.
      this.#datums = core.datums;
      this.#watchers.attach(core.datums, () => stored === null && !core.isLearner);
      const client = registry === undefined ? null : new RegistryClient(driver, registry);
      const monitor = this.#newMonitor();
      const { rpcStats } = this.#counters;
      const watch: Watch = {
        received: (type, isRefused) => {
          rpcStats.received(type, isRefused);
          this.#warnIfDataIsStale(core.followsWithoutData);
        },
        metrics: () => redactJobErrors(this.metrics()),
        isUnknown: (raw, request) => {
          if (core.supersededBy === undefined) monitor.checkSender(request, raw);
        },
        asked: (id, sender) => {
          monitor.onPeerRequest(id);
          if (id !== undefined && sender !== undefined) driver.onQuery(sender, id);
        },
        startupWaitMs: () => monitor.startupWaitMs,
        hasFailedJob: () => rules !== 'nacos' && this.#jobs.hasFailedJob,
      };
      const submit = driver.submit.bind(driver);
      const controller = new RaftController(submit, driver, driver.nacos, watch, client);
      const receive: Receive = (request, from, gone) => {
        debug('request from %s', from);
        return detached(() => controller.receive(request, gone));
      };
      await transport.start(
        ip,
        receive,
        (error) => this.emit('error', error),
        (warning) => this.emit('warning', warning),
      );
      if (!driver.isRunning) throw notRunning('node');
      this.#driver = driver;
      this.#view.attach(driver);
      this.#registry = client;
      driver.start();
      // A transport may carry a whole election before its `start` resolves.
      const { leader } = this;
      if (leader?.ip === ip) this.#jobs.onLeader(leader);
      this.#monitor = monitor;
      monitor.setLeaderless(this.leader === null);
      monitor.start(stored?.promisedMs ?? 0);
    } catch (error) {
      stopDriver();
      await this.#close().catch(() => {});
      throw error;
    }
    if (stored === null && store.durable)
      this.#warn('EMPTY_STORE', emptyStoreText(ip, registry !== undefined && !this.#options.readmit));
    if (this.#driver?.core.isLearner && stored?.learner !== undefined) this.#warnLearner();
    this.#warnIfSuperseded();
    if (rules === 'nacos') this.#warn('NACOS_RULES', NACOS_RULES);
    this.#checkSize();
    const volatile = volatileRegistryWarning(this.#options);
    if (volatile !== null) this.emit('warning', volatile);
    this.#hasComparedMembers = false;
    this.#compareMembers();
    for (const warning of this.#options.warnings) this.emit('warning', warning);
    const isAlone = this.#options.isMemberListMissing && (this.#datums?.members ?? null) === null;
    if (isAlone) this.#warn('NO_MEMBERS', noMembersText(ip));
  }

  /** Compares the `members` option with the stored list once per start. A learner waits, because it replays outdated lists. */
  #compareMembers(): void {
    const core = this.#driver?.core;
    if (this.#hasComparedMembers || !core?.datums?.members || core.isLearner) return;
    this.#hasComparedMembers = true;
    const warning = ignoredMembersWarning(this.#options, core.datums.memberList);
    if (warning !== null) this.emit('warning', warning);
  }

  /** Warns at half the size limit, and again each time the size doubles. */
  #checkSize(): void {
    const { maxDataSize = Number.MAX_SAFE_INTEGER } = this.#options.registry ?? {};
    const size = this.#datums?.size ?? 0;
    const large = 2 * this.#warnedSize || Math.min(maxDataSize, LARGE_DATA_SIZE) / 2;
    if (size === 0 || size < large) return;
    this.#warnedSize = size;
    this.#warn('LARGE_REGISTRY', largeRegistryText(size, maxDataSize));
  }

  async #stop(started: Promise<void> | null): Promise<void> {
    // Before the first `await`, so that no leader-only work starts once `stop()` has been called.
    void this.#jobs.beginStop();
    await started?.catch(() => {});
    // Repeated, because the awaited start may have begun a new run.
    await this.#jobs.beginStop();
    if (this.#driver?.isLeader() === true) await this.#driver.transferLeadership().catch(() => {});
    await this.#shutDown();
  }

  /** Shuts down immediately, without a handover. `error` is the failure that caused the shutdown, if any. */
  async #shutDown(error: RaftError | null = null): Promise<void> {
    this.#driver?.stop();
    this.#driver = null;
    this.#registry = null;
    this.#view.attach(null);
    this.#monitor?.stop();
    this.#monitor = null;
    this.#jobs.onStopped(error);
    await this.#close();
  }

  async #close(): Promise<void> {
    const { transport, store, nacosDatums } = this.#options;
    await closeAll(
      () => transport.stop(),
      () => store.close(),
      () => nacosDatums?.close(),
    );
  }

  /** Stops after a failed save or assertion. Continuing with a lost vote or promise could cause split brain (D4). */
  #failed(error: RaftError): void {
    this.#lifecycle.fail(() => this.#shutDown(error));
    this.emit('error', error);
  }

  #onCoreEvent<Name extends keyof RaftEvents>(name: Name, event: Parameters<RaftEvents[Name]>[0]): void {
    if (name === 'makeLeader' || name === 'leaderLost') this.#monitor?.setLeaderless(name === 'leaderLost');
    this.#view.onEvent(name, event);
    (this.emit as (name: Name, event: unknown) => boolean).call(this, name, event);
  }

  /** Joining nodes and observers are not expected to vote, so they do not warn. */
  #warnLearner(): void {
    const { ip, members, readmit } = this.#options;
    if (Membership.of(members).member(ip)?.observer === false)
      this.#warn('LEARNING', learningText(ip, readmit));
  }

  /** Yielding is the last change to a superseded node's data, so this warns once per start. */
  #warnIfSuperseded(): void {
    const leader = this.#driver?.core.supersededBy;
    if (leader !== undefined) this.#warn('SECOND_CLUSTER', supersededText(this.ip, leader));
  }

  #warnIfDataIsStale(voter: string | undefined): void {
    if (voter !== undefined && !this.#isDataStale)
      this.#warn('SECOND_CLUSTER', staleObserverText(this.ip, voter));
    this.#isDataStale = voter !== undefined;
  }

  #warn(code: RaftWarning['code'], message: string): void {
    this.emit('warning', { code, message });
  }

  #newMonitor(): HealthMonitor {
    return new HealthMonitor(this.#options, {
      kind: this.#options.rules === 'nacos' ? 'nacos' : 'node',
      members: () => this.#peers.members,
      hasRegistry: this.#options.registry !== undefined,
      awaited: () => this.#driver?.core.awaitedVoters ?? [],
      health: () => this.metrics().health,
      warn: (warning) => this.emit('warning', warning),
      error: (error) => this.emit('error', error),
    });
  }

  #newHooks(): DriverHooks {
    return {
      emit: (name, event) => this.#onCoreEvent(name, event),
      changed: (changes) => {
        this.#watchers.changed(changes);
        this.#checkSize();
        this.#warnIfSuperseded();
        // Until it votes, a node that started empty sees lists from before or during its own admission.
        if (this.#driver?.core.votes) this.#compareMembers();
      },
      nacosChanged: (change) => this.emit('nacosDatum', change),
      nacosLacks: (message) => this.#warn('NACOS_LACKS', message),
      becameLearner: () => this.#warnLearner(),
      jobs: this.#jobs,
      failed: (error) => this.#failed(error),
    };
  }

  #newJobOwner(): JobOwner {
    return {
      isLeader: () => this.isLeader(),
      leaseLeftMs: () => this.leaseLeftMs,
      election: () => this.#driver?.election ?? null,
      pendingStart: () => this.#lifecycle.pendingStart,
      peerHasFailedJob: (ip) => this.#driver?.peerHasFailedJob(ip) === true,
      emitError: (error) => this.emit('error', error),
      warn: (code, message) => this.#warn(code, message),
    };
  }

  #newPeers(): RaftPeerSet {
    const { ip, members, rules, random, timing } = this.#options;
    if (rules === 'raftbeat') return new RaftPeerSet({ local: ip, members, rules });
    const freshDues = (): Dues => ({
      leaderDueMs: random() * timing.leaderTimeoutMs,
      heartbeatDueMs: random() * timing.heartbeatMs,
    });
    return new RaftPeerSet({ local: ip, members, rules, freshDues });
  }
}
