import type { RaftError } from '../core/errors.ts';
import { LeaderLostEvent, MakeLeaderEvent, type RaftEvents, StateChangeEvent } from '../core/events.ts';
import type { PeerSnapshot, PeerState } from '../core/peer.ts';
import { DeadlineTimer } from './driving/deadline-timer.ts';
import type { Mailbox } from './driving/mailbox.ts';
import { SaveBacklog } from './driving/save-backlog.ts';
import type { JobRunner, JobRunnerOptions } from './jobs/job-runner.ts';
import { explainLoss, LOSS_REASONS } from './reporting/loss-reason.ts';

/** A running core. Each method call checks the lease against the current time. */
export interface LeaseSource extends Pick<Mailbox, 'core' | 'isSaving' | 'deliver'> {
  isLeader(): boolean;
  leaseLeftMs(): number;
}

/** The node or group that a `LeaderView` belongs to. */
export interface ViewOwner {
  /** Whether the node, or the group's host, is shutting down. */
  isStopping(): boolean;
  /** Calls the application's listeners. */
  emitEvent(name: keyof RaftEvents, event: unknown): void;
}

type ViewOptions = Pick<JobRunnerOptions, 'ip' | 'clock' | 'timing'>;

/**
 * Tracks the leader that a node or group reports to the application. This is the leader from the latest
 * `makeLeader` event, except that the local node is reported only while it holds the lease.
 *
 * Each `makeLeader` that names the local node is followed by exactly one `leaderLost`, even if the core stops
 * or is blocked by a save.
 */
export class LeaderView {
  /** The job runner. For a group, it is null until the group has a job or a call that waits for a leader. */
  jobs: JobRunner | null = null;
  readonly #options: ViewOptions;
  readonly #owner: ViewOwner;
  #source: LeaseSource | null = null;
  #announced: PeerSnapshot | null = null;
  #announcedAt = 0;
  /** Whether this view has reported a step-down that the core has yet to report. */
  #isAheadOfCore = false;
  #saveTimer: DeadlineTimer | null = null;
  #saveBeganAt = 0;
  /** Set from when a follower's save is overdue. Other leaders are not announced until it ends. */
  #backlog: SaveBacklog | null = null;

  constructor(options: ViewOptions, owner: ViewOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  attach(source: LeaseSource): void {
    this.#source = source;
  }

  /** Like `onStopped`, but also forgets the core, and silently forgets a leader that is another node. */
  detach(failure: RaftError | null = null): void {
    this.#source = null;
    this.onStopped(failure);
    this.#announced = null;
    this.#isAheadOfCore = false;
    this.#endBacklog();
    this.#stopSaveTimer();
  }

  /** Whether the latest leader event was `makeLeader`. Unlike `leader`, this stays true during a handover. */
  get hasAnnouncedLeader(): boolean {
    return this.#announced !== null;
  }

  get leader(): PeerSnapshot | null {
    return this.#announced?.ip === this.#options.ip && !this.isLeader() ? null : this.#announced;
  }

  /** How long this node has been the leader, including a handover in progress, or 0. */
  get ledMs(): number {
    const { ip, clock } = this.#options;
    return this.#announced?.ip === ip ? clock.now() - this.#announcedAt : 0;
  }

  /**
   * Whether this node may act as the leader. If not, this method also aborts the jobs' signals, so that
   * `isLeader()` and the signals never disagree after a process pause.
   */
  isLeader(): boolean {
    const isHandingOver = this.#owner.isStopping() || this.jobs?.isHandingOver === true;
    // A leader that is being removed from the cluster starts no more work, because it will hand over as soon
    // as its removal is committed.
    if (!isHandingOver && this.#source?.isLeader() === true && this.#source.core.votes) return true;
    this.jobs?.onLeadershipLost();
    return false;
  }

  get leaseLeftMs(): number {
    return this.isLeader() ? (this.#source?.leaseLeftMs() ?? 0) : 0;
  }

  /** Returns the role to report when the core's role is `role`. */
  stateOf(role: PeerState): PeerState {
    return role === 'LEADER' && this.#isAheadOfCore ? 'FOLLOWER' : role;
  }

  /** Passes an event of the core on to the application, unless this view has already reported the change. */
  onEvent(name: keyof RaftEvents, event: unknown): void {
    if (name === 'leaderLost') {
      this.#isAheadOfCore = false;
      if (this.#backlog !== null) this.#backlog.leader = null;
      if (this.#announced === null) return;
      this.#explain(event as LeaderLostEvent);
      this.#forgetLeader();
    } else if (name === 'makeLeader') {
      const { leader } = event as MakeLeaderEvent;
      if (this.#backlog !== null && leader.ip !== this.#options.ip) {
        this.#backlog.leader = leader;
        return;
      }
      this.#endBacklog();
      this.#announced = leader;
      this.#announcedAt = this.#options.clock.now();
      this.jobs?.onLeader(this.#announced);
    } else if (name === 'stateChange' && this.#isAheadOfCore) return;
    this.#owner.emitEvent(name, event);
  }

  /**
   * Must be called when a save begins. The core neither runs nor emits events during a save, so a node with
   * a hung disk would otherwise keep naming its leader while another node is elected.
   */
  onSave(): void {
    const { ip, clock, timing } = this.#options;
    if (this.#announced === null || this.#source === null) return;
    this.#saveBeganAt = clock.now();
    this.#saveTimer ??= new DeadlineTimer(
      clock,
      () => clock.now(),
      () => this.#checkSave(),
    );
    // If the core has just stepped down, give the save a moment, so that the events normally follow it.
    const waitMs =
      this.#announced.ip === ip
        ? this.#source.leaseLeftMs() || timing.requestTimeoutMs
        : timing.leaderTimeoutMs;
    this.#saveTimer.set(this.#saveBeganAt + waitMs);
  }

  /**
   * Ends this node's announced leadership, if any, after its core has stopped. Idempotent.
   *
   * @param failure the error that stopped the core, if any
   */
  onStopped(failure: RaftError | null): void {
    this.#endLeadership(
      failure === null ? this.#shutdownReason : `it stopped after an error (${failure.code})`,
    );
  }

  get #shutdownReason(): string {
    return this.jobs?.hasCrashed === true
      ? 'it is shutting down after an uncaught error'
      : 'it is shutting down';
  }

  #checkSave(): void {
    const { ip, clock, timing } = this.#options;
    const [source, leader] = [this.#source, this.#announced];
    if (source?.isSaving !== true || leader === null) return;
    const dueAt = this.#saveBeganAt + timing.leaderTimeoutMs;
    if (source.isLeader() && leader.ip === ip) this.onSave();
    else if (leader.ip === ip) this.#endLeadership('its lease ended while it was waiting for its store');
    else if (clock.now() < dueAt) this.#saveTimer?.set(dueAt);
    else this.#stopFollowing(source, leader);
  }

  /** Emits `leaderLost` in place of a follower's core that is blocked by a save. */
  #stopFollowing(source: LeaseSource, leader: PeerSnapshot): void {
    const local = (): PeerSnapshot => source.core.peers.self.snapshot();
    this.#backlog = new SaveBacklog(source, this.#options.clock, leader, () => {
      const current = this.#backlog?.leader;
      this.#endBacklog();
      if (current) this.onEvent('makeLeader', new MakeLeaderEvent(current, local()));
    });
    const event = new LeaderLostEvent(leader, local());
    LOSS_REASONS.set(event, 'this node is waiting for its store, and cannot hear from it');
    this.#forgetLeader();
    this.#owner.emitEvent('leaderLost', event);
  }

  /** Emits the events of a step-down in place of a core that cannot. */
  #endLeadership(reason: string): void {
    const leader = this.#announced;
    if (leader?.ip !== this.#options.ip) return;
    const event = new LeaderLostEvent(leader, { ...leader, state: 'FOLLOWER' });
    LOSS_REASONS.set(event, reason);
    this.#isAheadOfCore = true;
    this.#forgetLeader();
    this.#owner.emitEvent('stateChange', new StateChangeEvent('LEADER', 'FOLLOWER', leader.term));
    this.#owner.emitEvent('leaderLost', event);
  }

  #forgetLeader(): void {
    this.#announced = null;
    this.#stopSaveTimer();
    this.jobs?.onLeadershipLost();
  }

  #endBacklog(): void {
    this.#backlog?.cancel();
    this.#backlog = null;
  }

  #stopSaveTimer(): void {
    this.#saveTimer?.stop();
    this.#saveTimer = null;
  }

  #explain(event: LeaderLostEvent): void {
    if (this.#source === null) return;
    const ifVoluntary = (): string => {
      if (this.#owner.isStopping()) return this.#shutdownReason;
      if (this.jobs?.idlePolicy.hasYielded) return 'it has no jobs to run, and another instance does';
      // `hasFailedJob` would be wrong here, because it stays true for a while after a job has recovered.
      return this.jobs?.shouldAvoidLeadership ? 'it resigned with a failed or hung job' : 'it resigned';
    };
    LOSS_REASONS.set(event, explainLoss(event, this.#source.core, ifVoluntary));
  }
}
