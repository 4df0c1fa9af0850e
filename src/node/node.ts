import type { EventEmitter } from 'eventemitter3';
import { RaftCore } from '../core/core.js';
import { Emitter } from '../core/emitter.js';
import { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import type { Dues } from '../core/heard.js';
import { type Member, Membership } from '../core/membership.js';
import { NacosDatums } from '../core/nacos/datums.js';
import type { PeerSnapshot, PeerState } from '../core/peer.js';
import { RaftPeerSet } from '../core/peer-set.js';
import type { Datums } from '../core/registry/datums.js';
import { Registry } from '../core/registry/registry.js';
import { detached } from '../runtime/async-context.js';
import { createDebug } from '../runtime/debug/debug.js';
import { notRunning } from '../runtime/errors.js';
import { ExitSignals } from '../runtime/exit-signals.js';
import { Counters } from '../runtime/health/counters.js';
import { redactJobErrors } from '../runtime/health/health.js';
import { LeaderView } from '../runtime/health/leader-view.js';
import { HealthMonitor } from '../runtime/health/monitor.js';
import { Reporter } from '../runtime/health/reporter.js';
import {
  emptyStoreText,
  largeRegistryText,
  learningText,
  NACOS_RULES,
  noMembersText,
  type RaftWarning,
} from '../runtime/health/warnings.js';
import {
  type JobOptions,
  type JobOwner,
  JobRunner,
  type LeaderContext,
  type WaitOptions,
} from '../runtime/jobs/job-runner.js';
import { ScheduleHost, type Scheduling } from '../runtime/jobs/schedule-host.js';
import { closeAll, Lifecycle } from '../runtime/lifecycle.js';
import { copyIncrementally } from '../runtime/store/registry-state.js';
import type { Stored } from '../runtime/store/store.js';
import type { Receive } from '../runtime/transport.js';
import type { RaftMetrics } from '../wire/metrics-reply.js';
import { RaftController, type Watch } from './controller.js';
import { Driver, type DriverHooks } from './driver.js';
import { metricsOf } from './metrics.js';
import { type NacosChange, NacosData } from './nacos/data.js';
import { type RaftNodeOptions, type ResolvedOptions, resolveOptions } from './options.js';
import { type AddPeerOptions, type Published, RegistryClient, type WriteOptions } from './registry/client.js';
import { ignoredMembersWarning, volatileRegistryWarning } from './registry/warnings.js';
import {
  type Datum,
  type DatumListener,
  type KeyPattern,
  matches,
  toDatum,
  Watchers,
} from './registry/watchers.js';

const debug = createDebug('raftbeat:node');

/** A registry of this many characters takes more than a GiB of memory. A smaller one may have no limit in the options. */
const LARGE_DATA_SIZE = 2 ** 29;

/** The events of a `RaftNode`, and their listeners. For their order see `RaftEvents`. */
export interface RaftNodeEvents extends RaftEvents {
  warning: (warning: RaftWarning) => void;
  /** With `rules: 'nacos'`: a datum of `node.nacos` has changed, perhaps before a majority has it. */
  nacosDatum: (change: NacosChange) => void;
}

/**
 * One peer of a cluster, inside your service.
 *
 * At most one peer leads at a time: `isLeader()` is never true in two processes at once, as long as no clock runs faster or slower than
 * real time by more than `clockDrift` (protocol, section 3, lease).
 */
export class RaftNode extends Emitter<RaftNodeEvents> {
  /** The data that is shared with original Nacos peers; only with `rules: 'nacos'`. */
  readonly nacos: NacosData = new NacosData(() => {
    if (this.#driver === null) throw notRunning('node');
    return this.#driver.nacos;
  });
  /** @internal */
  readonly scheduling: Scheduling;
  readonly #options: ResolvedOptions;
  readonly #counters: Counters;
  readonly #jobs: JobRunner;
  readonly #reporter: Reporter;
  #peers: RaftPeerSet;
  readonly #watchers = new Watchers((error) => this.emit('error', error));
  #driver: Driver | null = null;
  #registry: RegistryClient | null = null;
  #monitor: HealthMonitor | null = null;
  /** The data of this peer. It can be read while the node is stopped. */
  #datums: Datums | null = null;
  /** The size of the data at the last warning about it. */
  #warnedSize = 0;
  #hasComparedMembers = false;
  #sendBeatOnly: boolean;
  readonly #view: LeaderView;
  readonly #lifecycle: Lifecycle;

  /** @throws RaftError `BAD_OPTION` naming the option, what was expected and what came */
  constructor(options: RaftNodeOptions) {
    super();
    this.#options = resolveOptions(options);
    this.#counters = new Counters(this.#options.ip, this.#options.clock);
    this.#reporter = new Reporter(this.#options);
    this.scheduling = {
      host: new ScheduleHost(this.#options, (warning) => this.emit('warning', warning)),
      hasRegistry: this.#options.registry !== undefined,
    };
    this.#sendBeatOnly = this.#options.sendBeatOnly;
    this.#peers = this.#newPeers();
    this.#jobs = new JobRunner(this.#newJobOwner(), this.#options);
    this.#view = new LeaderView(this.#options.ip);
    this.#view.jobs = this.#jobs;
    this.#lifecycle = new Lifecycle(new ExitSignals(this.#options.stopOnSignals, () => this.stop()));
  }

  /** This peer's ip. */
  get ip(): string {
    return this.#options.ip;
  }

  /** This peer's state. `LEADER` alone does not mean that it may act as the leader: ask `isLeader()`. */
  get state(): PeerState {
    return this.#peers.self.state;
  }

  /** This peer's term. */
  get term(): number {
    return this.#peers.self.term;
  }

  /** The leader that was announced last, or null if it is lost. */
  get leader(): PeerSnapshot | null {
    return this.#view.leader;
  }

  /** All members, as this peer last heard of them. */
  get peers(): readonly PeerSnapshot[] {
    return this.#peers.allPeers().map((peer) => peer.snapshot());
  }

  /** All members, with their priorities and whether they observe. */
  get members(): readonly Required<Member>[] {
    return this.#peers.members;
  }

  /**
   * The term of this leadership while this peer leads, else null. Send it with each write, so that the receiver can refuse writes of
   * an older leader. It never repeats or decreases, unless all stores are lost.
   */
  get fencingToken(): number | null {
    return this.isLeader() ? this.term : null;
  }

  /**
   * Whether this peer leads, computed from its lease at the call. So a process that was paused gets false at once, and the signal of
   * `whileLeader` is aborted then. Also false from the moment a planned handover begins. It costs little: ask before each step that only
   * a leader may do.
   */
  isLeader(): boolean {
    return this.#view.isLeader();
  }

  /**
   * For how many more ms this peer leads if it hears from nobody, computed at the call. 0 if it does not lead; infinity for a single
   * voter, and under the rules of Nacos. Each beat that a majority acknowledges extends it.
   */
  get leaseLeftMs(): number {
    return this.#view.leaseLeftMs;
  }

  /**
   * Opens the store, serves requests, and takes part in elections. Safe to call again while the node runs.
   *
   * @throws RaftError of the store or the transport, after both are closed again
   */
  start(): Promise<void> {
    return this.#lifecycle.start(() => this.#start());
  }

  /**
   * Stops the node. A leader hands over first: the signal of its job is aborted at once, and the job may finish its step, for at most
   * `handoverMs`, before another process leads. Then `whileLeader` and `waitForLeader` end, and everything is closed. Safe to call again,
   * before the start, and from within the job. The node can be started again, even while it stops.
   *
   * @throws the first error of the transport or the store, after both are closed
   */
  stop(): Promise<void> {
    return this.#jobs.exemptCaller(this.#lifecycle.stop((started) => this.#stop(started)));
  }

  /** Stops the node at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Resolves with the leader, as soon as one is known.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the node is stopped meanwhile
   */
  async waitForLeader({ signal }: WaitOptions = {}): Promise<PeerSnapshot> {
    return this.leader ?? this.#jobs.nextLeader(signal);
  }

  /**
   * Starts the node if it does not run, and resolves as soon as this peer leads: `const { signal, fencingToken } = await raft.elect()`.
   * The signal is aborted the moment this leadership ends. To lead again, call `elect` again. To give leadership up, call `resign` or
   * `stop`.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, `NOT_RUNNING` if the node is stopped meanwhile, or as `start`
   */
  async elect({ signal }: WaitOptions = {}): Promise<LeaderContext> {
    await this.start();
    return this.#jobs.elect(signal);
  }

  /**
   * Hands leadership over to another voter: `to`, or the one with the newest data. The signal of a job is aborted at once. The other voter
   * is asked to take over when the job has ended, or after `handoverMs`.
   *
   * @returns the ip of the peer that accepted; it leads about two round trips later
   * @throws RaftError `NOT_LEADER`, `BAD_TARGET` (this peer, an unknown one, an observer, one of priority 0, or nobody else is there),
   * `UNSUPPORTED` (rules of Nacos), `NOT_RUNNING`: nothing has changed. After any other code this peer has given leadership up, and
   * another one is elected after the timeout
   */
  async resign(to?: string): Promise<string> {
    if (this.#driver === null) throw notRunning('node');
    return this.#driver.resign(to);
  }

  /**
   * Publishes `value` under `key`; resolves when a majority has stored it, so that it survives the loss of any minority. A follower
   * forwards it to the leader. Safe to repeat only with `ifTimestamp`.
   *
   * @param value anything that can be written as JSON
   * @throws RaftError `NO_LEADER`, `NOT_LEADER`, `BUSY`, `TOO_LARGE`, `CONFLICT` (the condition was false), `BAD_REQUEST`,
   * `NOT_RUNNING`, `UNSUPPORTED` (no registry): nothing was written. `OUTCOME_UNKNOWN`: it may still be written, completely
   */
  async publish(key: string, value: unknown, options: WriteOptions = {}): Promise<Published> {
    return this.#counters.writes.track(this.#requireRegistry().publish(key, value, options));
  }

  /**
   * Removes `key`; resolves when a majority has stored that. Returns whether the key existed.
   *
   * @throws RaftError as `publish`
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

  /** Returns the committed datum under `key` from this peer's own data, which may be out of date; null if there is none. */
  getDatum(key: string): Datum | null {
    const datum = this.#watchers.visible.get(key);
    return datum === undefined ? null : toDatum(datum);
  }

  /** Returns the keys that this peer knows, in order: all, or those that begin with `prefix`. */
  keys(prefix = ''): readonly string[] {
    return [...this.#watchers.visible.keys()].filter((key) => matches(prefix, key)).sort();
  }

  /**
   * Calls `listener` at once with the present data, then with each committed change, once and in order; null means that the key was
   * removed. Listeners stay when the node stops. If one throws or rejects, an `error` event reports it.
   */
  listen(pattern: KeyPattern, listener: DatumListener): void {
    detached(() => this.#watchers.add(pattern, listener));
  }

  /** Removes a listener; returns whether there was one. */
  unlisten(pattern: KeyPattern, listener: DatumListener): boolean {
    return this.#watchers.remove(pattern, listener);
  }

  /**
   * Whether beats carry no data while this peer leads, as in Nacos. Followers still receive each write when it is made, but one that
   * missed something does not get it before the next write.
   */
  get sendBeatOnly(): boolean {
    return this.#sendBeatOnly;
  }

  set sendBeatOnly(value: boolean) {
    this.#sendBeatOnly = value;
    if (this.#driver !== null) this.#driver.core.sendBeatOnly = value;
  }

  /**
   * Adds `ip` as an observer; resolves when that is committed. Start that peer first, with `members: []`. To give it a vote, call
   * `promote` afterwards.
   *
   * @throws RaftError `BAD_TARGET` (it is a member), `BUSY` (another change is under way), `UNREACHABLE`, `TIMEOUT` (it
   * does not run), or as `publish`
   */
  async addPeer(ip: string, options: AddPeerOptions = {}): Promise<void> {
    return this.#requireRegistry().addPeer(ip, options);
  }

  /**
   * Gives the observer `ip` a vote; resolves when that is committed.
   *
   * @throws RaftError `BAD_TARGET` (it is no observer), `BUSY` (another change is under way, or it is still catching up), or as
   * `publish`
   */
  async promote(ip: string): Promise<void> {
    return this.#requireRegistry().promote(ip);
  }

  /**
   * Removes the member `ip`; resolves when that is committed. A leader that removes itself hands over then.
   *
   * @throws RaftError `BAD_TARGET` (it is no member, or the last voter), `BUSY` (another change is under way), or as
   * `publish`
   */
  async removePeer(ip: string): Promise<void> {
    return this.#requireRegistry().removePeer(ip);
  }

  #requireRegistry(): RegistryClient {
    if (this.#registry !== null) return this.#registry;
    if (this.#driver === null) throw notRunning('node');
    throw new RaftError(
      'UNSUPPORTED',
      "this node has no registry: set `registry: true` on all members, or use `node.nacos` with `rules: 'nacos'`",
    );
  }

  /**
   * Runs `job` each time this peer becomes leader, never twice at once. Its signal is aborted the moment this leadership ends. Resolves
   * when the node is stopped, or when `signal` is aborted.
   *
   * @throws what `job` throws while this peer leads, after another process was asked to take over. With `retry` an `error` event reports
   * it instead, and the job runs again. If the job throws after its leadership, an `error` event reports that, unless it is the reason of
   * the signal. RaftError `STORE_FAILED` or `INTERNAL` if the node stops because of a failure
   */
  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    return this.#jobs.whileLeader(job, options);
  }

  /**
   * Returns the state of this peer, and its counters since the node was created. The result can be written as JSON. It costs little:
   * only counters are kept for it.
   */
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
    return { ...metrics, ...this.scheduling.host.metrics() };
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
    const { ip, store, transport, clock, rules, registry } = this.#options;
    this.#jobs.onStarted();
    const opened = await store.open(ip, (error) => this.#failed(error));
    // The core keeps the stored state, and would hold the data in memory twice.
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
          registry &&
          ((host) => new Registry(host, { ...own, limits: registry, readmit: this.#options.readmit })),
        nacosDatums: rules === 'nacos' ? (host) => new NacosDatums(host, keptDatums) : undefined,
      });
      core.sendBeatOnly = this.#sendBeatOnly;
      const driver = new Driver(core, this.#options, this.#newHooks(), this.#counters);
      stopDriver = () => driver.stop();
      // Do this before the first request can come, so that listeners get the stored data before anything newer.
      this.#datums = core.datums;
      this.#watchers.attach(core.datums, () => stored === null && !core.isLearner);
      const client = registry === undefined ? null : new RegistryClient(driver, registry);
      const monitor = this.#newMonitor();
      const { rpcStats } = this.#counters;
      const watch: Watch = {
        received: rpcStats.received.bind(rpcStats),
        metrics: () => redactJobErrors(this.metrics()),
        isUnknown: (raw, request) => monitor.checkSender(request, raw),
        asked: (id) => monitor.onPeerRequest(id),
        startupWaitMs: () => monitor.startupWaitMs,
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
    if (stored?.learner !== undefined) this.#warnLearner();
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

  /** Warns when the data is half as large as it may become, and again when it has doubled. */
  #checkSize(): void {
    const { maxDataSize = Number.MAX_SAFE_INTEGER } = this.#options.registry ?? {};
    const size = this.#datums?.size ?? 0;
    const large = 2 * this.#warnedSize || Math.min(maxDataSize, LARGE_DATA_SIZE) / 2;
    if (size === 0 || size < large) return;
    this.#warnedSize = size;
    this.#warn('LARGE_REGISTRY', largeRegistryText(size, maxDataSize));
  }

  async #stop(started: Promise<void> | null): Promise<void> {
    // Before the first `await`: from here on this peer begins nothing that only a leader may do.
    void this.#jobs.beginStop();
    await started?.catch(() => {});
    // Again, because that start may have begun a new run.
    await this.#jobs.beginStop();
    if (this.#driver?.isLeader() === true) await this.#driver.transferLeadership().catch(() => {});
    await this.#shutDown();
  }

  /** Ends everything at once, without handing over; `error` is the failure that stops the node, if there was one. */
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

  /** A save or an assertion failed. The peer stops, because it may have forgotten a vote or a promise (D4). */
  #failed(error: RaftError): void {
    this.#lifecycle.fail(() => this.#shutDown(error));
    this.emit('error', error);
  }

  #onCoreEvent<Name extends keyof RaftEvents>(name: Name, event: Parameters<RaftEvents[Name]>[0]): void {
    if (name === 'makeLeader' || name === 'leaderLost') this.#monitor?.setLeaderless(name === 'leaderLost');
    this.#view.onEvent(name, event);
    (this.emit as (name: Name, event: unknown) => boolean).call(this, name, event);
  }

  /** No warning if this peer was configured to join or to observe: it is not expected to vote. */
  #warnLearner(): void {
    const { ip, members, readmit } = this.#options;
    if (Membership.of(members).member(ip)?.observer === false)
      this.#warn('LEARNING', learningText(ip, readmit));
  }

  #warn(code: RaftWarning['code'], message: string): void {
    this.emit('warning', { code, message });
  }

  #newMonitor(): HealthMonitor {
    return new HealthMonitor(this.#options, {
      kind: this.#options.rules === 'nacos' ? 'nacos' : 'node',
      members: () => this.#peers.members,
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
      mailbox: () => this.#driver,
      pendingStart: () => this.#lifecycle.pendingStart,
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
