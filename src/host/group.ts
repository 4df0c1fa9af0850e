import type { EventEmitter } from 'eventemitter3';
import { Emitter } from '../core/emitter.ts';
import type { RaftEvents } from '../core/events.ts';
import type { PeerSnapshot, PeerState } from '../core/peer.ts';
import type { Elector } from '../runtime/elector.ts';
import type { JobOptions, JobRunner, LeaderContext, WaitOptions } from '../runtime/jobs/job-runner.ts';
import type { RunCalls } from '../runtime/jobs/run-calls.ts';
import type { Scheduling } from '../runtime/jobs/schedule-host.ts';
import type { LeaderView } from '../runtime/leader-view.ts';
import { createOperations, type Operations } from '../runtime/operations/operations.ts';
import type { InstanceView } from '../runtime/operations/report.ts';
import { signalOf } from '../runtime/options/wait-options.ts';
import type { RejectionThrottle } from '../runtime/rejection-throttle.ts';
import type { MembersReport } from '../wire/schedules.ts';
import type { GroupDriver } from './group-driver.ts';

/** The object behind a `RaftGroup`; see `HostedGroup`. */
export interface GroupBackend {
  readonly name: string;
  readonly view: LeaderView;
  /** Null while the host is stopped, and after it has left the group. */
  readonly driver: GroupDriver | null;
  readonly runner: JobRunner;
  readonly runCalls: RunCalls;
  /** The leader that the last `makeLeader` event named. */
  readonly lastLeader: PeerSnapshot | null;
  readonly throttle: RejectionThrottle;
  scheduling(): Scheduling;
  instanceView(): InstanceView;
  members(): Promise<MembersReport>;
  resign(to?: string): Promise<string>;
  leave(): Promise<void>;
  /** Passes an event to the host, and then calls the group's listeners. */
  deliverEvent(name: keyof RaftEvents, event: unknown, callListeners: () => boolean): boolean;
}

/**
 * One election group on a `RaftHost`. At most one host leads it at a time, with the same guarantees as
 * `RaftNode`.
 */
export class RaftGroup extends Emitter<RaftEvents> implements Elector {
  /** The name that identifies this group on every host. */
  readonly name: string;
  readonly #backend: GroupBackend;

  /** @internal */
  constructor(backend: GroupBackend) {
    super();
    this.name = backend.name;
    this.#backend = backend;
  }

  /** @internal How schedules attach to this group. */
  get internalScheduling(): Scheduling {
    return this.#backend.scheduling();
  }

  /** @internal What the dashboard and the `schedules` command can do. */
  get internalOperations(): Operations {
    const backend = this.#backend;
    return createOperations(
      this.internalScheduling,
      () => backend.instanceView(),
      () => backend.members(),
    );
  }

  /**
   * This host's Raft state in the group; `FOLLOWER` while the host is stopped. `LEADER` does not imply a
   * valid lease, so guard leader-only work with `isLeader()`.
   */
  get state(): PeerState {
    const { view, driver } = this.#backend;
    return view.stateOf(driver?.core.peers.self.state ?? 'FOLLOWER');
  }

  /** The group's current term on this host; 0 while the host is stopped. */
  get term(): number {
    return this.#backend.driver?.core.peers.self.term ?? 0;
  }

  get leader(): PeerSnapshot | null {
    return this.#backend.view.leader;
  }

  get fencingToken(): number | null {
    return this.isLeader() ? this.term : null;
  }

  isLeader(): boolean {
    return this.#backend.view.isLeader();
  }

  get leaseLeftMs(): number {
    return this.#backend.view.leaseLeftMs;
  }

  async waitForLeader(options: WaitOptions = {}): Promise<PeerSnapshot> {
    const signal = signalOf('waitForLeader', options);
    const backend = this.#backend;
    const next = (): Promise<PeerSnapshot> => backend.runner.nextLeader(signal);
    return this.leader ?? backend.throttle.run(() => backend.runCalls.leader(next, () => backend.lastLeader));
  }

  async whileLeader(job: (context: LeaderContext) => unknown, options: JobOptions = {}): Promise<void> {
    const { throttle, runCalls, runner } = this.#backend;
    return throttle.run(() => runCalls.register(() => runner.whileLeader(job, options)));
  }

  async elect(options: WaitOptions = {}): Promise<LeaderContext> {
    const signal = signalOf('elect', options);
    const { throttle, runCalls, runner } = this.#backend;
    return throttle.run(() => {
      runCalls.rejectIfLate();
      return runner.elect(signal);
    });
  }

  /**
   * Transfers leadership to `to`, or by default to the responsive voter with the highest priority. The
   * jobs' signals are aborted at once, and the transfer begins when the jobs have ended, or after
   * `handoverMs`.
   *
   * If a job calls this method, the handover does not wait for that job, even if the job does not await the
   * call. The call should therefore be the job's last step.
   *
   * @returns the id of the host that accepted
   * @throws RaftError `NOT_LEADER`, `NOT_RUNNING`, or `BAD_TARGET` if the target is not another voter with
   *   priority > 0. After these errors, nothing has changed. After any other error, such as `UNREACHABLE`,
   *   this host has stepped down and an election follows
   */
  async resign(to?: string): Promise<string> {
    return this.#backend.throttle.run(() => this.#backend.resign(to));
  }

  /**
   * Hands over leadership and leaves the group on this host. The store keeps the group's state, so
   * `RaftHost.group` can rejoin it. If you call `RaftHost.group` while the host is still leaving, the host
   * rejoins as soon as it has left. A mere lookup with `RaftHost.group` from the group's own jobs or
   * listeners does not cause a rejoin. Idempotent.
   *
   * A scheduled run that has a run lease continues, and only `RaftHost.stop` waits for it.
   *
   * If a job calls this method, the handover does not wait for that job, even if the job does not await the
   * call. The call should therefore be the job's last step.
   */
  leave(): Promise<void> {
    return this.#backend.leave();
  }

  /** Passes each event to the host before the group's listeners run. */
  override emit<Name extends EventEmitter.EventNames<RaftEvents>>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<RaftEvents, Name>>
  ): boolean {
    return this.#backend.deliverEvent(name, args[0], () => super.emit(name, ...args));
  }
}
