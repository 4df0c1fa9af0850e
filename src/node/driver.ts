import type { RaftCore } from '../core/core.js';
import { RaftError } from '../core/errors.js';
import type { RaftEvents } from '../core/events.js';
import type { HoldRequest, RaftRequest } from '../core/messages.js';
import type { NacosDatumOutput, Output, SaveOutput } from '../core/outputs.js';
import type { DatumChange } from '../core/registry/datums.js';
import type { ReadReply, WriteReply } from '../core/registry/messages.js';
import type { MembersWrite, Write } from '../core/registry/writes.js';
import { leaseMs } from '../core/timing.js';
import { detached } from '../runtime/async-context.js';
import { suspendAwareNow } from '../runtime/clock.js';
import { DeadlineTimer } from '../runtime/deadline-timer.js';
import { createDebug } from '../runtime/debug/debug.js';
import { Dispatcher } from '../runtime/dispatcher.js';
import { notRunning, stored, toRaftError } from '../runtime/errors.js';
import type { Counters } from '../runtime/health/counters.js';
import type { JobRunner } from '../runtime/jobs/job-runner.js';
import { type DurableOutput, Mailbox } from '../runtime/mailbox.js';
import { RpcClient } from '../runtime/rpc-client.js';
import type { HoldReply } from '../wire/replies.js';
import { DisconnectWatch } from './disconnect-watch.js';
import type { NacosChange } from './nacos/data.js';
import { NacosRegistry } from './nacos/registry.js';
import type { ResolvedOptions } from './options.js';
import { PendingCalls } from './registry/pending-calls.js';

const debug = createDebug('raftbeat:node');

export interface DriverHooks {
  /** Called with an event of the core, when everything that it depends on is done. */
  readonly emit: <Name extends keyof RaftEvents>(name: Name, event: Parameters<RaftEvents[Name]>[0]) => void;
  readonly changed: (changes: readonly DatumChange[]) => void;
  /** The same for data of original peers. */
  readonly nacosChanged: (change: NacosChange) => void;
  /** Called when this peer cannot get some data of its leader, under the rules of Nacos. */
  readonly nacosLacks: (message: string) => void;
  /** Called when this peer turns out to have lost its data, so that it no longer votes (`RaftCore.isLearner`). */
  readonly becameLearner: () => void;
  /** The jobs of this leader, which end before it hands over. */
  readonly jobs: JobRunner;
  /** Called when a save or an assertion failed. The driver takes no more input. */
  readonly failed: (error: RaftError) => void;
}

/**
 * Runs the core of a node from its start to its stop: its clock, store and transport. `RaftNode` makes a new one for each start.
 *
 * A beat takes this way, here over http, and its answer the same way back:
 * - in the leader: `Alarm`, `Mailbox.deliver`, `RaftCore.tick`, `Dispatcher.send`, `RpcClient.begin`, `HttpTransport.request`, `RawHttpClient.send`
 * - in the follower: `HttpHandler.serve`, `RaftController.receive`, `Mailbox.submit`, `RaftCore.receivedBeat`
 * - in the leader again: `RpcClient`, `Dispatcher`, `Mailbox.deliver`, `RaftCore.receivedBeatReply`
 */
export class Driver extends Mailbox {
  /** Publishes and removes under the rules of Nacos. */
  readonly nacos: NacosRegistry;
  protected override readonly now: () => number;
  readonly options: ResolvedOptions;
  readonly #hooks: DriverHooks;
  readonly #counters: Counters;
  readonly #requests: RpcClient;
  readonly #dispatcher: Dispatcher;
  readonly calls: PendingCalls = new PendingCalls((input) => this.post(input));
  readonly #disconnectWatch: DisconnectWatch;
  readonly #timer: DeadlineTimer;

  constructor(core: RaftCore, options: ResolvedOptions, hooks: DriverHooks, counts: Counters) {
    super(core);
    this.options = options;
    this.#hooks = hooks;
    this.#counters = counts;
    const { transport, clock } = options;
    this.now = suspendAwareNow(clock, (ms) => core.wallClockGained(ms));
    // A later answer would give no lease.
    const deadlineMs = Math.floor(leaseMs(core.timing));
    this.#requests = new RpcClient(transport, clock, deadlineMs, counts.rpcStats, () => core.peers.ips);
    this.#dispatcher = new Dispatcher(this, this.#requests);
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
    // During a save the process may be paused. So set the alarm again afterwards, to read the mail first.
    this.#timer = new DeadlineTimer(clock, this.now, () => {
      if (!this.isSaving) this.deliver(tick);
    });
    this.#listen();
  }

  /** Reads the clock for the first time. */
  start(): void {
    this.changed();
  }

  /** Whether the core leads now, computed from the clock at the call. */
  override isLeader(): boolean {
    return this.isRunning && this.core.isLeader(this.now());
  }

  leaseLeftMs(): number {
    return this.core.leaseLeftMs(this.now());
  }

  /** Returns what `see` reads from the core, at once and out of turn. It must not change anything. */
  inspect<T>(select: (core: RaftCore, now: number) => T): T {
    return select(this.core, this.now());
  }

  /** Writes on this peer, which must lead. @throws RaftError, see `Calls.write` */
  write(writes: readonly Omit<Write, 'id'>[]): readonly Promise<WriteReply>[] {
    return this.calls.write(writes);
  }

  /** Reads on this peer, which must lead. @throws RaftError, see `Calls.read` */
  read(key: string): Promise<ReadReply> {
    return this.calls.read(key);
  }

  /**
   * Changes the members on this peer, which must lead the requested term. If a leader removes itself, it hands over, after its jobs have ended.
   *
   * @throws RaftError, see `Calls.changeMembers`
   */
  changeMembers(asked: Omit<MembersWrite, 'id'>): Promise<WriteReply> {
    const { action, ip } = asked.change;
    const removesItself = action === 'remove' && this.core.peers.spelled(ip) === this.core.peers.self.ip;
    return removesItself ? this.#removeSelf(asked) : this.calls.changeMembers(asked);
  }

  #removeSelf(asked: Omit<MembersWrite, 'id'>): Promise<WriteReply> {
    const { core } = this;
    const isAcceptable = (): boolean =>
      asked.term === core.peers.self.term && core.mayChangeMembers(asked.change);
    if (!isAcceptable())
      // The core gives the reason. But an input queued ahead may clear the obstacle, and the removal must not bypass the jobs then.
      return this.calls.changeMembers(asked, () => {
        if (isAcceptable())
          throw new RaftError('BUSY', 'another membership change was in progress; try again');
      });
    return new Promise((resolve, reject) => {
      // The caller is answered at the commit. The handover lasts until the transfer has settled, so that `stop()` waits for it.
      const transfer = async (): Promise<void> => {
        resolve(await this.calls.changeMembers(asked));
        await this.transferSettled();
      };
      this.#hooks.jobs.handOver(this, transfer).catch(reject);
    });
  }

  /**
   * Keeps the request of a follower open. If it breaks off, each of the two knows that the other one is gone.
   *
   * @throws RaftError `UNSUPPORTED`, `UNKNOWN_PEER`, `NOT_LEADER`, `NOT_RUNNING`
   */
  async hold(request: HoldRequest, gone: AbortSignal | undefined): Promise<HoldReply> {
    const { peers } = this.core;
    if (!this.isRunning) throw this.notRunning();
    if (!this.options.releaseOnDisconnect)
      throw new RaftError('UNSUPPORTED', 'releaseOnDisconnect is not enabled on this node');
    if (!peers.contains(request.ip)) throw new RaftError('UNKNOWN_PEER', `can not find peer: ${request.ip}`);
    if (peers.self.state !== 'LEADER')
      throw new RaftError('NOT_LEADER', 'only the leader accepts hold requests');
    return this.#disconnectWatch.received({ ...request, ip: peers.spelled(request.ip) }, gone);
  }

  /**
   * Asks the peer `to`, outside of the protocol, and waits for 2 L and `longerMs`; resolves with its unchecked answer.
   *
   * @throws RaftError, see `RpcClient.ask`
   */
  ask(to: string, request: RaftRequest, longerMs = 0): Promise<unknown> {
    // The transport may open a connection that outlives the caller's async context.
    return detached(() => this.#requests.ask(to, request, 2 * this.core.timing.leaderTimeoutMs + longerMs));
  }

  /**
   * Gives up leadership after the jobs of this peer have ended; resolves with the ip of the peer that accepted to take over.
   *
   * @throws as `RaftCore.resign`. If the order failed, throws its error, and leadership is given up all the same
   */
  async resign(to?: string): Promise<string> {
    this.core.successor(to);
    return this.#hooks.jobs.handOver(this, () => this.transferLeadership(to));
  }

  /**
   * Takes no more input, and ends everything that is open. Safe to call again. Of the waiting events, the loss of a leader and committed
   * changes are still reported.
   */
  stop(): void {
    const error = this.notRunning();
    this.#timer.stop();
    this.close();
    this.calls.abortAll(error);
    this.#disconnectWatch.stop(error);
    this.#requests.abortAll(error);
    this.nacos.abortAll(error);
    this.emitFinalEvents();
  }

  protected override lastTransfer(): Promise<RaftError | null> {
    return this.#dispatcher.transfer;
  }

  protected override notRunning(): RaftError {
    return notRunning('node');
  }

  protected override changed(): void {
    if (!this.isSaving) this.#timer.set(this.core.nextDeadline());
  }

  protected override persist(output: DurableOutput): Promise<void> {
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
    // At once, before anything is saved or sent.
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
