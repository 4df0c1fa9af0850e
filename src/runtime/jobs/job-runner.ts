/*
 * The job runner of a node or group. Jobs start only in `leading`, and leaving it aborts their signals.
 *
 *                   elected              handOver()              jobs ended, or handoverMs
 *   ┌─► following ◄─────────► leading ─────────────► draining ───────────────────────────► transferring
 *   │              lease lost    ▲                                                            │    │
 *   │                            └──────────────── elected in a later term ───────────────────┘    │
 *   ├───────────────────────────────────────────── transfer accepted or failed ────────────────────┘
 *   │     stopped
 *   ├───────────── stopping ◄── beginStop(), from any state; drains, and lets a transfer finish
 *   │     started
 *   └───────────── failed ◄──── stopped by an error, from any state
 *
 * Each `whileLeader` call is a `Job`. It ends when its caller aborts it, the runner stops, or it throws without `retry`.
 *
 *                leading             returns                 leadership ends
 *   ┌─► waiting ────────► running ─┬────────────► returned ────────────────────┐
 *   │                              │ throws                  2 to 20 timeouts  │
 *   │                              ├────────────► backoff ─────────────────────┤
 *   │                              │ leadership              function ends     │
 *   │                              └─ ends ─────► aborted ─────────────────────┤
 *   │                                                └─ handoverMs ─► hung ────┤
 *   └──────────────────────────────────────────────────────────────────────────┘
 *
 * The runner makes three promises:
 * 1. No overlap. While it drains, the core keeps its lease, so no other node can start a job.
 * 2. No idle leader in silence. A leader starts each job, hands over, or reports a fault (`#supervise`).
 * 3. A failing job does not take the cluster down. The job backs off, not the node (`Job`, `JobFailover`).
 */

import { RaftError } from '../../core/errors.js';
import type { PeerSnapshot } from '../../core/peer.js';
import type { JobFault } from '../../wire/metrics-reply.js';
import { detached } from '../async-context.js';
import { notRunning } from '../errors.js';
import type { Mailbox } from '../mailbox.js';
import { Waiters } from '../waiters.js';
import { FailedJobs } from './failed-jobs.js';
import { Handover } from './handover.js';
import { Job } from './job.js';
import { JobFailover } from './job-failover.js';
import { Leadership } from './lease-signal.js';
import { RunningJobs } from './running-jobs.js';
import type { JobFunction, JobOptions, JobOwner, JobRunnerOptions, LeaderContext } from './types.js';

export type { JobOptions, JobOwner, JobRunnerOptions, LeaderContext, WaitOptions } from './types.js';

type State =
  | { readonly name: 'following' }
  | { readonly name: 'leading'; readonly leadership: Leadership; readonly reported: WeakSet<JobFault> }
  | { readonly name: 'draining'; readonly handover: Handover }
  | { readonly name: 'transferring'; readonly handover: Handover; readonly term: number }
  | { readonly name: 'stopping'; readonly handover: Handover | null; readonly finished: Promise<void> }
  | { readonly name: 'failed'; readonly error: RaftError };

/** A pending `whileLeader` call. */
interface Call {
  readonly job: Job;
  /** Settles the call without waiting for the job any longer. */
  readonly abandon: () => void;
  /** The error that stopped the node during this call. */
  stoppedBy: RaftError | null;
}

/** Runs jobs while its owner is the leader, and serves the calls that wait for a leader. */
export class JobRunner {
  readonly #owner: JobOwner;
  readonly #options: JobRunnerOptions;
  readonly #running: RunningJobs;
  readonly #failover: JobFailover;
  readonly #failed = new FailedJobs();
  readonly #calls = new Set<Call>();
  readonly #leaderWaiters = new Waiters<PeerSnapshot>();
  readonly #leadershipWaiters = new Waiters<void>();
  #state: State = { name: 'following' };
  #cancelTimer: () => void = () => {};

  constructor(owner: JobOwner, options: JobRunnerOptions) {
    this.#owner = owner;
    this.#options = options;
    this.#running = new RunningJobs(options.clock);
    this.#failover = new JobFailover(owner, options);
  }

  /** Whether a handover or stop is in progress. The owner must not act as the leader then, even though it holds the lease. */
  get isHandingOver(): boolean {
    return 'handover' in this.#state;
  }

  /** The jobs that this node should run as the leader, but cannot. */
  faults(): readonly JobFault[] {
    const faults = this.#failed.all.map(({ fault }) => fault);
    for (const { job } of this.#calls) {
      const fault = job.fault(this.#state.name === 'leading');
      if (fault !== null) faults.push(fault);
    }
    return faults;
  }

  /** Whether a fault makes this node a poor choice as the leader. */
  get shouldAvoidLeadership(): boolean {
    const isLeader = this.#state.name === 'leading';
    return this.#failed.needsFailover || [...this.#calls].some(({ job }) => job.fault(isLeader) !== null);
  }

  /** Whether the calling code belongs to one of the running jobs. */
  get includesCaller(): boolean {
    return this.#running.includesCaller;
  }

  // ---- Transitions

  onStarted(): void {
    if (this.#state.name === 'failed') this.#enter({ name: 'following' });
  }

  /** A leader has been elected: the owner or a peer. */
  onLeader(leader: PeerSnapshot): void {
    this.#failover.onLeader(leader.ip);
    if (leader.ip === this.#options.ip) this.#onElected(leader.term);
    this.#leaderWaiters.resolveAll(leader);
  }

  /** Idempotent. */
  onLeadershipLost(): void {
    if (this.#state.name === 'leading') this.#enter({ name: 'following' });
  }

  /** Aborts the jobs at once, waits for them, and calls `transfer`. The core gives up leadership even if `transfer` fails. */
  handOver<T>(mailbox: Mailbox, transfer: () => Promise<T>): Promise<T> {
    return this.exemptCaller(detached(() => this.#handOver(mailbox, transfer)));
  }

  /** Whether a stop would wait for the jobs, because the owner holds the lease or is already handing it over. */
  get drainsOnStop(): boolean {
    return this.#handover !== null || this.#owner.mailbox()?.isLeader() === true;
  }

  /** Aborts the jobs at once. Resolves when the owner may give up its lease and close its transport. */
  beginStop(drains: boolean = this.drainsOnStop): Promise<void> {
    if (this.#state.name === 'stopping') return this.#state.finished;
    const handover = this.#handover ?? (drains ? this.#newHandover() : null);
    const finished = handover?.finished() ?? Promise.resolve();
    this.#enter({ name: 'stopping', handover, finished });
    return finished;
  }

  /** Ends all pending calls. `error` is the failure that stopped the owner, if any. */
  onStopped(error: RaftError | null = null): void {
    const calls = [...this.#calls];
    this.#calls.clear();
    this.#failed.clear();
    this.#enter(error === null ? { name: 'following' } : { name: 'failed', error });
    const reason = error ?? notRunning('node');
    this.#leadershipWaiters.rejectAll(reason);
    this.#leaderWaiters.rejectAll(reason);
    for (const call of calls) {
      call.stoppedBy = error;
      call.job.close();
    }
    if (error === null) return;
    // Many programs exit as soon as `whileLeader` rejects, so a job gets time to finish its step.
    void this.#running.drain(this.#options.handoverMs).then(() => {
      for (const call of calls) call.abandon();
    });
  }

  #onElected(term: number): void {
    // Leadership can return before the reply to the transfer does. While draining, the transfer is still to come and applies to the new term.
    if (this.#state.name === 'transferring' && term > this.#state.term) this.#enter({ name: 'following' });
    if (!this.#owner.isLeader()) return;
    const leadership = new Leadership(term, () => this.#owner.isLeader());
    this.#enter({ name: 'leading', leadership, reported: new WeakSet() });
    this.#leadershipWaiters.resolveAll();
    this.#supervise();
  }

  async #handOver<T>(mailbox: Mailbox, transfer: () => Promise<T>): Promise<T> {
    const handover = this.#handover ?? this.#newHandover();
    const isCurrent = (): boolean => this.#handover === handover && this.#state.name !== 'stopping';
    handover.beginTransfer();
    if (this.#state.name !== 'stopping') this.#enter({ name: 'draining', handover });
    await handover.drained;
    if (isCurrent()) this.#enter({ name: 'transferring', handover, term: mailbox.core.peers.self.term });
    try {
      return await transfer();
    } finally {
      // The jobs have been aborted, so a core that still leads would be idle. Only the last call decides, as an earlier one may succeed.
      if (isCurrent() && handover.transfers === 1) await stepDown(mailbox, isCurrent);
      handover.endTransfer();
      if (isCurrent() && handover.transfers === 0) this.#enter({ name: 'following' });
    }
  }

  #enter(state: State): void {
    const previous = this.#state;
    this.#state = state;
    this.#cancelTimer();
    // Abort listeners may call back into the runner, so the new state is set first.
    if (previous.name === 'leading') previous.leadership.end();
    if (previous.name === 'leading' || state.name === 'leading')
      for (const { job } of this.#calls) job.update();
  }

  get #handover(): Handover | null {
    return 'handover' in this.#state ? this.#state.handover : null;
  }

  #newHandover(): Handover {
    return new Handover(this.#running, this.#owner, this.#options);
  }

  // ---- Calls of the application

  /** Wraps a call that waits for the jobs, so that a job that makes it does not wait for itself. */
  exemptCaller<T>(call: Promise<T>): Promise<T> {
    return this.#running.exemptCaller(call);
  }

  /** Resolves with the next leader. @throws RaftError `ABORTED`, `NOT_RUNNING`, or the failure that stopped the owner */
  async nextLeader(signal?: AbortSignal): Promise<PeerSnapshot> {
    const start = this.#owner.pendingStart();
    if (start !== null) await start.next(signal);
    this.#throwIfFailed();
    return this.#leaderWaiters.next(signal);
  }

  /** Resolves as soon as the owner is the leader. @throws RaftError like `nextLeader` */
  async elect(signal?: AbortSignal): Promise<LeaderContext> {
    const start = this.#owner.pendingStart();
    if (start !== null) await start.next(signal);
    this.#failed.onOtherWork();
    // A loop, because the process may be paused past the end of the lease before the wait returns.
    for (;;) {
      this.#throwIfFailed();
      const leadership = this.#leadership();
      if (leadership !== null) return leadership;
      await this.#leadershipWaiters.next(signal);
    }
  }

  /** See `RaftNode.whileLeader`. */
  async whileLeader(work: JobFunction, options: JobOptions = {}): Promise<void> {
    const start = this.#owner.pendingStart();
    try {
      if (start !== null) await start.next(options.signal);
    } catch {
      return; // Aborted, or the start was called off.
    }
    this.#throwIfFailed();
    this.#failed.onRegistered(work);
    const job = new Job(work, options, {
      options: this.#options,
      running: this.#running,
      leadership: () => this.#leadership(),
      onFault: () => this.#onFault(),
      onFailure: (cause) => this.#onFailure(work, options, cause),
      emitError: (error) => this.#owner.emitError(error),
    });
    let settle = (): void => {};
    const call: Call = { job, abandon: () => settle(), stoppedBy: null };
    this.#calls.add(call);
    await new Promise<void>((resolve, reject) => {
      settle = resolve;
      job.run().then(resolve, reject);
    }).finally(() => this.#calls.delete(call));
    if (call.stoppedBy !== null && options.signal?.aborted !== true) throw call.stoppedBy;
  }

  #leadership(): Leadership | null {
    return this.#owner.isLeader() && this.#state.name === 'leading' ? this.#state.leadership : null;
  }

  #throwIfFailed(): void {
    if (this.#state.name === 'failed') throw this.#state.error;
  }

  // ---- Supervision

  /** Checks the lease and the jobs of a leader. It has its own timer, so that no save or message can delay the end of the lease. */
  #supervise(): void {
    const mailbox = this.#owner.mailbox();
    if (mailbox === null || !this.#owner.isLeader() || this.#state.name !== 'leading') return;
    const { leadership, reported } = this.#state;
    const faults = this.faults();
    const hasJustFailed =
      faults.length > 0 && [...this.#calls].some(({ job }) => job.hasFailedIn(leadership));
    const handsOver = hasJustFailed
      ? this.#failover.tryBegin(mailbox)
      : this.#failed.needsFailover && this.#failover.tryRepeat(mailbox);
    if (handsOver) {
      void this.#failOver(mailbox);
      return;
    }
    const { clock, timing } = this.#options;
    // A successor may appear with any heartbeat. A single voter's lease is infinite, but only until a second voter joins.
    const intervalMs = hasJustFailed ? timing.heartbeatMs : timing.leaderTimeoutMs;
    const waitMs = Math.min(this.#owner.leaseLeftMs(), intervalMs);
    this.#cancelTimer();
    this.#cancelTimer = detached(() => clock.setTimer(() => this.#supervise(), waitMs));
    for (const fault of faults) {
      if (reported.has(fault)) continue;
      reported.add(fault);
      this.#reportIdle(fault);
    }
  }

  #onFault(): void {
    this.#owner.onFault?.();
    this.#supervise();
  }

  /** Hands over regardless of any cooldown, because the process is likely to exit when `whileLeader` rejects. */
  async #onFailure(work: JobFunction, { signal }: JobOptions, cause: unknown): Promise<void> {
    this.#failed.add(work, signal, cause);
    this.#failover.resetRepeats();
    const mailbox = this.#owner.mailbox();
    const handedOver = mailbox !== null && canTransfer(mailbox) ? this.#failOver(mailbox) : null;
    this.#onFault();
    // The handover waits for an enclosing job, which may in turn be waiting for this `whileLeader` call.
    if (!this.#running.includesCaller) await handedOver;
  }

  /** A failed transfer needs no handling: the core has stepped down, and an election follows. */
  async #failOver(mailbox: Mailbox): Promise<void> {
    await detached(() => this.#handOver(mailbox, () => this.#failover.transfer(mailbox))).catch(() => {});
  }

  #reportIdle(fault: JobFault): void {
    const message = `this node is the leader, but a job is not running: ${fault.message}`;
    const failed = this.#failed.all.find((job) => job.fault === fault);
    this.#owner.onFault?.();
    this.#owner.warn('JOB_NOT_RUNNING', message);
    if (failed?.mayBeReplaced === false)
      this.#owner.emitError(new RaftError('JOB_FAILED', message, { cause: failed.cause }));
  }
}

function canTransfer({ core }: Mailbox): boolean {
  try {
    core.successor();
    return true;
  } catch {
    return false;
  }
}

/** Makes a core that still leads step down, provided that `isWanted` holds when the input reaches it. */
async function stepDown(mailbox: Mailbox, isWanted: () => boolean): Promise<void> {
  if (mailbox.core.peers.self.state !== 'LEADER') return;
  mailbox.deliver((core, now) => {
    if (isWanted()) core.standBack(0, now);
  });
  await mailbox.transferSettled();
}
