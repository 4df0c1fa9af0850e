import type { RaftCore } from '../core/core.js';
import type { MakeLeaderEvent, RaftEvents } from '../core/events.js';
import type { PeerSnapshot } from '../core/peer.js';
import type { JobRunner, JobRunnerOptions } from './jobs/job-runner.js';

/** A running core. Each method call checks the lease against the current time. */
export interface LeaseSource {
  readonly core: RaftCore;
  isLeader(): boolean;
  leaseLeftMs(): number;
}

/**
 * Tracks the leader that a node or group reports to the application. This is the leader from the latest
 * `makeLeader` event, except that the local node is reported only while it holds the lease.
 */
export class LeaderView {
  /** The job runner. For a group, it is null until the group has a job or a call that waits for a leader. */
  jobs: JobRunner | null = null;
  readonly #options: Pick<JobRunnerOptions, 'ip' | 'clock'>;
  readonly #isStopping: () => boolean;
  #source: LeaseSource | null = null;
  #announced: PeerSnapshot | null = null;
  #announcedAt = 0;

  /**
   * @param isStopping whether the host is handing over all of its groups, including those without a job
   *   runner
   */
  constructor(options: Pick<JobRunnerOptions, 'ip' | 'clock'>, isStopping: () => boolean = () => false) {
    this.#options = options;
    this.#isStopping = isStopping;
  }

  /** @param source null when the core stops */
  attach(source: LeaseSource | null): void {
    this.#source = source;
    if (source === null) this.#announced = null;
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
    const isHandingOver = this.#isStopping() || this.jobs?.isHandingOver === true;
    // A leader that is being removed from the cluster starts no more work, because it will hand over as soon
    // as its removal is committed.
    if (!isHandingOver && this.#source?.isLeader() === true && this.#source.core.votes) return true;
    this.jobs?.onLeadershipLost();
    return false;
  }

  get leaseLeftMs(): number {
    return this.isLeader() ? (this.#source?.leaseLeftMs() ?? 0) : 0;
  }

  /** Must be called with each event of the core, before the listeners run. */
  onEvent(name: keyof RaftEvents, event: unknown): void {
    if (name === 'leaderLost') {
      this.#announced = null;
      this.jobs?.onLeadershipLost();
    } else if (name === 'makeLeader') {
      this.#announced = (event as MakeLeaderEvent).leader;
      this.#announcedAt = this.#options.clock.now();
      this.jobs?.onLeader(this.#announced);
    }
  }
}
