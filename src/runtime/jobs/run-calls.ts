import { RaftError } from '../../core/errors.ts';
import type { PeerSnapshot } from '../../core/peer.ts';
import { errorField } from '../errors.ts';
import type { ScheduleHost } from './schedule-host.ts';

/**
 * The rules for a leased run that calls its elector after that elector has begun to stop, or has left its group.
 * Other callers wait for the next start. A run must not, because the stop is waiting for the run.
 */
export class RunCalls {
  readonly #host: ScheduleHost;
  readonly #hasStopped: () => boolean;

  constructor(host: ScheduleHost, hasStopped: () => boolean) {
    this.#host = host;
    this.#hasStopped = hasStopped;
  }

  /** Whether the caller is a leased run that has outlasted the elector. */
  get isLate(): boolean {
    return this.#hasStopped() && this.#host.awaitsCaller;
  }

  /** Registers a job or a schedule. For a late run, the call ends at once, as all earlier calls have. */
  async register(call: () => Promise<void>): Promise<void> {
    if (!this.isLate) await call();
  }

  /** @throws RaftError `NOT_RUNNING` for a late run */
  rejectIfLate(): void {
    if (this.isLate) throw waitsForRun();
  }

  /**
   * Waits for the `next` leader. An elector that has stopped hears of none, so a late run gets the `last` one that
   * it knew. An error would fail the run, and repeat its work.
   */
  async leader(next: () => Promise<PeerSnapshot>, last: () => PeerSnapshot | null): Promise<PeerSnapshot> {
    try {
      this.rejectIfLate();
      return await next();
    } catch (error) {
      const leader = errorField(error, 'code') === 'NOT_RUNNING' && this.isLate ? last() : null;
      if (leader === null) throw error;
      return leader;
    }
  }
}

export function waitsForRun(): RaftError {
  return new RaftError(
    'NOT_RUNNING',
    'a scheduled run cannot wait for its instance to start or to lead, because the instance is stopping and waits for that run',
  );
}
