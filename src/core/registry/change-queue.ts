import { RaftError } from '../errors.js';
import type { MemberChangePlanner } from './member-changes.js';
import type { MemberChange, StoredMember } from './members.js';
import type { MembersWrite } from './writes.js';

/** The time window in which a quorum must respond before a manual membership change is appended. */
export interface ChangeWait {
  /**
   * The start of the wait for a quorum, on the clock that the lease uses. An acknowledgement counts only if
   * its heartbeat was sent at or after this time. A follower that acknowledged an earlier heartbeat may have
   * crashed since.
   */
  readonly since: number;
  /** The time at which the leader gives up, on the core's clock. */
  readonly until: number;
}

export interface QueuedChange extends ChangeWait {
  readonly write: MembersWrite;
}

/** The registry's handlers for each outcome of a change. */
export interface ChangeHandlers {
  /** Appends the member list. The caller gets its answer after the list is committed. */
  append(write: MembersWrite, members: readonly StoredMember[], term: number): void;
  /** Reports success for a dry run whose change could have been committed. */
  confirm(write: MembersWrite): void;
  /** Answers the request with `error`. If `mayThrow` is true, the handler may throw the error instead. */
  reject(write: MembersWrite, error: RaftError, mayThrow: boolean): void;
}

/** Queues one manual membership change until the change can commit or times out (section 4, members). */
export class ChangeQueue {
  queued: QueuedChange | null = null;
  readonly #planner: MemberChangePlanner;
  readonly #handlers: ChangeHandlers;

  constructor(planner: MemberChangePlanner, handlers: ChangeHandlers) {
    this.#planner = planner;
    this.#handlers = handlers;
  }

  /** Appends a change, queues it or rejects it. */
  submit(change: QueuedChange, term: number): void {
    this.#rejectOnError(change.write, true, () => {
      if (!this.#isAvailable) throw changeInProgress();
      if (this.#planner.isReadmitting || !this.#tryAppend(change, term, false)) this.queued = change;
    });
  }

  /** Whether `change` would be accepted, judging by the latest replies. */
  wouldAccept(change: MemberChange): boolean {
    try {
      return this.#isAvailable && this.#planner.obstacleTo(change, -Infinity, false) === null;
    } catch {
      return false;
    }
  }

  /**
   * Tries the queued change again, and returns whether it left the queue.
   *
   * @param isLastChance whether the wait is over, in which case the change is rejected unless it can be
   *   appended now
   */
  retry(term: number, isLastChance: boolean): boolean {
    const change = this.take();
    if (change === null) return false;
    this.#rejectOnError(change.write, false, () => {
      if (!this.#planner.isIdle) throw changeInProgress();
      if (!this.#tryAppend(change, term, isLastChance)) this.queued = change;
    });
    return this.queued === null;
  }

  /** Empties the queue, and returns the change that was in it. */
  take(): QueuedChange | null {
    const { queued } = this;
    this.queued = null;
    return queued;
  }

  get #isAvailable(): boolean {
    return this.queued === null && (this.#planner.isIdle || this.#planner.isReadmitting);
  }

  /**
   * Appends a change if the change can commit now. Returns false if the change must keep waiting.
   * @throws RaftError if the change is invalid, or if it still cannot be appended on the last attempt
   *   (`isLastChance`)
   */
  #tryAppend({ write, since }: QueuedChange, term: number, isLastChance: boolean): boolean {
    const obstacle = this.#planner.obstacleTo(write.change, since, isLastChance);
    if (obstacle !== null && isLastChance) throw obstacle;
    if (obstacle !== null) return false;
    if (write.isDryRun === true) this.#handlers.confirm(write);
    else this.#handlers.append(write, this.#planner.listAfter(write.change), term);
    return true;
  }

  #rejectOnError(write: MembersWrite, mayThrow: boolean, act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'INTERNAL') throw error;
      this.#handlers.reject(write, error, mayThrow);
    }
  }
}

function changeInProgress(): RaftError {
  return new RaftError('BUSY', 'a membership change or leader change is in progress; retry later');
}
