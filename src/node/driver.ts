import type { RaftCore } from '../core/core.ts';
import { RaftError } from '../core/errors.ts';
import type { RaftEvents } from '../core/events.ts';
import type { HoldRequest, RaftRequest } from '../core/messages.ts';
import type { NacosDatumOutput, Output, SaveOutput } from '../core/outputs.ts';
import type { PeerSnapshot } from '../core/peer.ts';
import type { DatumChange } from '../core/registry/datums.ts';
import type { Founder, ReadReply, WriteReply } from '../core/registry/messages.ts';
import type { MembersWrite, Write } from '../core/registry/writes.ts';
import { leaseMs } from '../core/timing.ts';
import { suspendAwareNow } from '../runtime/clock.ts';
import { CoreElection } from '../runtime/core-election.ts';
import { DeadlineTimer } from '../runtime/driving/deadline-timer.ts';
import { Dispatcher } from '../runtime/driving/dispatcher.ts';
import { type DurableOutput, type Input, Mailbox } from '../runtime/driving/mailbox.ts';
import { RpcClient } from '../runtime/driving/rpc-client.ts';
import { notRunning, stored, toRaftError } from '../runtime/errors.ts';
import type { Sender } from '../runtime/gate/send-check.ts';
import { MessageChecker } from '../runtime/health/message-checker.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import type { JobRunner } from '../runtime/jobs/job-runner.ts';
import type { Election } from '../runtime/jobs/types.ts';
import { detached } from '../runtime/process/async-context.ts';
import type { Counters } from '../runtime/reporting/counters.ts';
import type { SuccessorChoice } from '../runtime/successor-choice.ts';
import type { HoldReply } from '../wire/replies.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import { DisconnectWatch } from './disconnect-watch.ts';
import type { NacosChange } from './nacos/data.ts';
import { NacosRegistry } from './nacos/registry.ts';
import type { ResolvedOptions } from './options.ts';
import { PendingCalls } from './registry/pending-calls.ts';
import { departingLeaderOf } from './registry/removals.ts';
import { SuccessorWait } from './successor-wait.ts';

const debug = createDebug('raftbeat:node');

export interface DriverHooks {
  /**
   * Emits a core event. It is called after the related state has been saved and the related requests have
   * been sent.
   */
  readonly emit: <Name extends keyof RaftEvents>(name: Name, event: Parameters<RaftEvents[Name]>[0]) => void;
  readonly changed: (changes: readonly DatumChange[]) => void;
  /** Called with each local change to the Nacos data. */
  readonly nacosChanged: (change: NacosChange) => void;
  /** Called under the Nacos rules when some of the leader's data cannot be fetched. */
  readonly nacosLacks: (message: string) => void;
  /** Called when the node finds that it has lost its data and cannot vote (`RaftCore.isLearner`). */
  readonly becameLearner: () => void;
  /** Called when `NodeDriver.isLeaderDeparting` has changed. */
  readonly departureChanged: () => void;
  readonly warn: (warning: RaftWarning) => void;
  /** Called when a save begins. */
  readonly saving: () => void;
  /** The node's jobs. A leadership transfer waits for them to end. */
  readonly jobs: JobRunner;
  /** Called after a failed save or assertion has stopped the driver. */
  readonly failed: (error: RaftError) => void;
}

/**
 * Connects a node's core to its clock, store and transport. `RaftNode` creates a new driver on each start.
 *
 * The path of a heartbeat over HTTP:
 * - leader: `DeadlineTimer`, `Mailbox.deliver`, `RaftCore.tick`, `Dispatcher.send`, `RpcClient.begin`,
 *   `HttpTransport.request`
 * - follower: `HttpHandler.serve`, `RaftController.receive`, `Mailbox.submit`, `RaftCore.receivedBeat`
 * - leader: `RpcClient`, `Dispatcher`, `Mailbox.deliver`, `RaftCore.receivedBeatReply`
 */
export class NodeDriver extends Mailbox {
  readonly election: Election = new CoreElection(this);
  /** Handles writes under the Nacos rules. */
  readonly nacos: NacosRegistry;
  /** Null under the Nacos rules, whose peers may be Nacos servers. */
  readonly messages: MessageChecker | null;
  protected override readonly now: () => number;
  readonly options: ResolvedOptions;
  readonly #hooks: DriverHooks;
  readonly #counters: Counters;
  readonly #requests: RpcClient;
  readonly #dispatcher: Dispatcher;
  readonly calls: PendingCalls = new PendingCalls((input) => this.post(input));
  readonly successorWait: SuccessorWait;
  readonly #disconnectWatch: DisconnectWatch;
  readonly #timer: DeadlineTimer;
  /** Whether the leader's removal is pending; see `departingLeaderOf`. Read-only outside this class. */
  isLeaderDeparting = false;
  /** Whether this node has been the only member since it started. Read-only outside this class. */
  hasBeenAlone = true;
  /** Where registry calls go while the core knows no leader. Only a `WaitingNode` sets it. */
  foundLeader: Pick<PeerSnapshot, 'ip' | 'term'> | null = null;

  constructor(core: RaftCore, options: ResolvedOptions, hooks: DriverHooks, counts: Counters) {
    super(core);
    this.options = options;
    this.#hooks = hooks;
    this.#counters = counts;
    const { transport, clock } = options;
    this.now = suspendAwareNow(clock, (ms) => core.wallClockGained(ms));
    // Requests time out after one lease, because a later reply could not renew the lease.
    const deadlineMs = Math.floor(leaseMs(core.timing));
    const { rpcStats } = counts;
    const members = (): readonly string[] => core.peers.ips;
    this.#requests = new RpcClient(transport, clock, deadlineMs, rpcStats, members);
    this.messages = core.peers.isNacos
      ? null
      : new MessageChecker(options, { rpcStats, members, warn: hooks.warn });
    if (this.messages !== null) this.#requests.watchSizeLimit(this.messages.onOversized);
    this.#dispatcher = new Dispatcher(this, this.#requests, this.messages);
    this.successorWait = new SuccessorWait(this, this.calls, clock);
    this.nacos = new NacosRegistry(
      core,
      (input) => this.submit(input),
      (to, request) => this.#requests.ask(to, request),
    );
    this.#disconnectWatch = new DisconnectWatch({
      ip: core.peers.self.ip,
      clock,
      heartbeatMs: core.timing.heartbeatMs,
      ask: (to, request, deadlineMs) => this.#requests.ask(to, request, deadlineMs),
      lost: (ip) => {
        debug('lost the connection to %s', ip);
        this.deliver((core, now) => core.disconnected(ip, now));
      },
    });
    // While a save is in progress, a follower skips the core's deadline check (`tick`). After a process pause,
    // a queued check would run before the node has read the heartbeats that arrived during the pause. The
    // timer is re-armed when the save completes. A leader must queue the check: under continuous writes it
    // is always saving, and a follower that needs a snapshot is sent nothing but scheduled heartbeats.
    this.#timer = new DeadlineTimer(clock, this.now, () => this.deliver(this.isSaving ? tickIfLeader : tick));
    this.#listen();
  }

  /** Arms the timer, and begins the time in which the application may register its jobs. */
  start(): void {
    this.#hooks.jobs.idlePolicy.restartGrace();
    this.changed();
  }

  override isLeader(): boolean {
    return this.isRunning && this.core.isLeader(this.now());
  }

  leaseLeftMs(): number {
    return this.core.leaseLeftMs(this.now());
  }

  /** Reads from the core synchronously, bypassing the queue. `select` must not modify the core. */
  inspect<T>(select: (core: RaftCore, now: number) => T): T {
    return select(this.core, this.now());
  }

  /**
   * Returns the `founder` field for a call that is forwarded to `leader`. The field identifies this cluster,
   * so that a leader of another cluster rejects the call.
   */
  founderField(leader: string): { readonly founder?: Founder } {
    const founder = this.core.registry?.soleFounder.expectedOf(leader);
    return founder === undefined ? {} : { founder };
  }

  /**
   * Checks that a forwarded call is meant for this node's current cluster.
   * @throws RaftError `NOT_LEADER` if the call is meant for the cluster that this node led before it lost its
   *   store
   */
  checkFounder(founder: Founder): void {
    if (this.core.registry?.soleFounder.isOriginalCluster(founder))
      throw new RaftError('NOT_LEADER', `${this.options.ip} lost its store and founded a second cluster`);
  }

  /**
   * Whether a peer has reported a failed job. Nacos servers cannot report job failures, so under the Nacos
   * rules this method always returns true. A peer that has tried a failing job therefore never appears to
   * have recovered, and the job is handed to each peer only once.
   */
  peerHasFailedJob(ip: string): boolean {
    return this.core.peers.isNacos || this.#dispatcher.peersWithFailedJob.has(ip);
  }

  override peerHasJobs(ip: string): boolean | undefined {
    return this.#dispatcher.peerHasJobs.get(ip);
  }

  override onPeerWithJobs(): void {
    this.#hooks.jobs.onPeerWithJobs();
  }

  /** Unless the caller has chosen, passes over the peers without jobs, which would only hand over again. */
  override transferLeadership(choice: SuccessorChoice = {}): Promise<string> {
    const { election } = this;
    const isOpen = choice.to === undefined && choice.suggested === undefined;
    const hasIdlePeer = this.core.peers.otherVoters.some((ip) => election.peerLacksJobs(ip));
    if (!isOpen || !hasIdlePeer) return super.transferLeadership(choice);
    const suggested = election.successorWithJobs(() => true);
    return super.transferLeadership({ suggested, isCandidate: (ip) => ip === suggested });
  }

  /** Returns what the deploy gate needs to know about this node. */
  asSender(): Sender {
    const { peers } = this.core;
    return {
      isHost: false,
      members: () => peers.members,
      follows: (ip) => peers.leader?.ip === ip,
      hasAnswered: (ip) => this.messages?.hasAnswered(ip) === true,
      warn: this.#hooks.warn,
    };
  }

  /** See `Dispatcher.onQuery`. */
  onQuery(sender: string, id: number): void {
    this.#dispatcher.onQuery(sender, id);
  }

  /** Performs writes as the leader. @throws any RaftError that `PendingCalls.write` throws */
  write(writes: readonly Omit<Write, 'id'>[]): readonly Promise<WriteReply>[] {
    return this.calls.write(writes);
  }

  /** Performs a linearizable read as the leader. @throws any RaftError that `PendingCalls.read` throws */
  read(key: string): Promise<ReadReply> {
    return this.calls.read(key);
  }

  /**
   * Changes the membership. This node must be the leader in the requested term. A leader that removes itself
   * waits for its jobs first and then transfers leadership.
   *
   * @throws any RaftError that `PendingCalls.changeMembers` throws
   */
  changeMembers(asked: Omit<MembersWrite, 'id'>): Promise<WriteReply> {
    const { action, ip } = asked.change;
    const removesItself = action === 'remove' && this.core.peers.spelled(ip) === this.core.peers.self.ip;
    return removesItself ? this.#removeSelf(asked) : this.calls.changeMembers(asked);
  }

  async #removeSelf(asked: Omit<MembersWrite, 'id'>): Promise<WriteReply> {
    const { core } = this;
    // If the removal may be rejected, do a dry run first, so that a rejection does not interrupt the jobs.
    if (asked.term !== core.peers.self.term || !core.mayChangeMembers(asked.change))
      await this.calls.changeMembers({ ...asked, isDryRun: true });
    return new Promise((resolve, reject) => {
      // Resolve the caller's promise as soon as the removal is committed. The handover continues until the
      // leadership transfer has settled, so that `stop()` waits for the transfer.
      const transfer = async (): Promise<void> => {
        resolve(await this.calls.changeMembers(asked));
        await this.transferSettled();
      };
      this.#hooks.jobs.handOver(this.election, transfer).catch(reject);
    });
  }

  /**
   * Keeps a follower's long-poll request open, so that a dropped connection reveals a crash; see
   * `DisconnectWatch`.
   *
   * @throws RaftError `UNSUPPORTED`, `UNKNOWN_PEER`, `NOT_LEADER`, `NOT_RUNNING`
   */
  async hold(request: HoldRequest, gone: AbortSignal | undefined): Promise<HoldReply> {
    const { peers } = this.core;
    if (!this.isRunning) throw this.notRunning();
    if (!this.options.releaseOnDisconnect)
      throw new RaftError('UNSUPPORTED', 'releaseOnDisconnect is not enabled on this node');
    if (!peers.contains(request.ip)) throw new RaftError('UNKNOWN_PEER', `can not find peer: ${request.ip}`);
    if (!peers.isApplicationLeader)
      throw new RaftError('NOT_LEADER', 'only the leader accepts releaseOnDisconnect requests');
    return this.#disconnectWatch.received({ ...request, ip: peers.spelled(request.ip) }, gone);
  }

  /**
   * Sends a request without involving the core, and resolves with the unvalidated reply. The deadline is two
   * election timeouts plus `longerMs`.
   *
   * @throws any RaftError that `RpcClient.ask` throws
   */
  ask(to: string, request: RaftRequest, longerMs = 0): Promise<unknown> {
    // Leave the caller's async context, because the transport may open a connection that outlives the call.
    return detached(() => this.#requests.ask(to, request, 2 * this.core.timing.leaderTimeoutMs + longerMs));
  }

  /**
   * Waits for the jobs to end, transfers leadership, and resolves with the successor's id.
   *
   * @throws any RaftError that `RaftCore.resign` throws, or the error of the transfer request. The node steps
   *   down even if the transfer request fails
   */
  async resign(to?: string): Promise<string> {
    this.core.successor(to);
    return this.#hooks.jobs.handOver(this.election, () => this.transferLeadership({ to }));
  }

  /**
   * Stops accepting input and aborts pending work. Queued `leaderLost` events and committed changes are still
   * emitted. Idempotent.
   */
  stop(): void {
    const error = this.notRunning();
    this.#timer.stop();
    this.close();
    this.successorWait.close();
    // The node keeps reporting the role of its stopped core.
    if (this.core.peers.isProtocolLeader) this.core.peers.become('FOLLOWER');
    this.calls.abortAll(error);
    this.#disconnectWatch.stop(error);
    this.#requests.abortAll(error);
    this.nacos.abortAll(error);
    this.emitFinalEvents();
  }

  override postResignation<T>(choice: SuccessorChoice, resign: Input<T>): Promise<T> {
    return this.successorWait.post(choice, resign);
  }

  override lastTransfer(): Promise<RaftError | null> {
    return this.#dispatcher.transfer;
  }

  protected override notRunning(): RaftError {
    return notRunning('node');
  }

  protected override changed(): void {
    if (!this.isSaving) this.#timer.set(this.core.nextDeadline());
    this.successorWait.update();
    this.hasBeenAlone &&= this.core.votes && this.core.peers.ips.length === 1;
    const isLeaderDeparting = departingLeaderOf(this.core) !== undefined;
    if (isLeaderDeparting === this.isLeaderDeparting) return;
    this.isLeaderDeparting = isLeaderDeparting;
    this.deferEvent(() => this.#hooks.departureChanged());
  }

  protected override persist(output: DurableOutput): Promise<void> {
    this.#hooks.saving();
    return output.type === 'save' ? this.#save(output) : this.#saveDatum(output);
  }

  protected override committed(changes: readonly DatumChange[]): void {
    this.deferEvent(() => this.#hooks.changed(changes), true);
  }

  protected override execute(output: Exclude<Output, DurableOutput>): void {
    switch (output.type) {
      case 'send':
        this.#dispatcher.send(output);
        break;
      case 'fetchPeer':
        this.#dispatcher.fetchPeer(output);
        break;
      case 'answer':
        this.calls.ended(output);
        break;
      case 'nacosWritten':
        this.nacos.ended(output);
        break;
      case 'nacosLacks':
        this.#hooks.nacosLacks(output.message);
        break;
      case 'fold':
        this.options.store.fold?.(output.seq);
        break;
    }
  }

  protected override failed(cause: unknown): void {
    const error = toRaftError(cause);
    debug('stopped after a fatal error: %s %s', error.code, error.message);
    this.stop();
    this.#hooks.failed(error);
  }

  #listen(): void {
    const { peers } = this.core;
    if (this.options.releaseOnDisconnect) {
      peers.on('makeLeader', ({ leader }) => this.#disconnectWatch.follow(leader.ip));
      peers.on('leaderLost', () => this.#disconnectWatch.follow(null));
    }
    for (const name of ['stateChange', 'leaderLost', 'leaderElectFinished', 'makeLeader', 'error'] as const)
      peers.on(name, (event: unknown) =>
        this.deferEvent(() => this.#hooks.emit(name, event as never), name === 'leaderLost'),
      );
    // Abort the jobs immediately. Events are normally deferred until after the save, but a slow save must not
    // delay the abort.
    peers.on('leaderLost', () => this.#hooks.jobs.onLeadershipLost());
  }

  async #save({ state, data }: SaveOutput): Promise<void> {
    const wasLearner = this.core.stored?.learner !== undefined;
    await this.#counters.timeSave(() => stored(() => this.options.store.save(state, data)));
    if (state.learner !== undefined && !wasLearner) this.deferEvent(() => this.#hooks.becameLearner(), true);
  }

  async #saveDatum({ key, datum, isStored }: NacosDatumOutput): Promise<void> {
    const { nacosDatums } = this.options;
    if (nacosDatums !== null && isStored)
      await this.#counters.timeSave(() =>
        stored(() => (datum === null ? nacosDatums.remove(key) : nacosDatums.write(datum))),
      );
    if (datum !== null || isStored) this.deferEvent(() => this.#hooks.nacosChanged({ key, datum }), true);
  }
}

const tick = (core: RaftCore, now: number): void => core.tick(now);

function tickIfLeader(core: RaftCore, now: number): void {
  if (core.peers.isProtocolLeader) core.tick(now);
}
