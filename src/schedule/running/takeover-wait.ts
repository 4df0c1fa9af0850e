import type { Registration } from '../registration.ts';
import { INITIAL } from '../state/state.ts';

/**
 * Measures how long the holder of a run lease has been silent; `RunLease` is the holder's side. Followers
 * measure too, or every election would restart the wait. A renewal that this instance has missed does no harm,
 * because the takeover is a compare-and-swap.
 */
export class TakeoverWait {
  readonly #schedule: Registration;

  constructor(schedule: Registration) {
    this.#schedule = schedule;
  }

  /**
   * Returns how many ms the stored attempt remains protected: 0 if it is not, and Infinity while its term may
   * still be in progress. The holder does not renew during that term, so its silence means nothing.
   */
  check(isLeader: boolean): number {
    const { name, runLeaseMs, seen, clock, leaderTerm, leaseTerms, reports, shared } = this.#schedule;
    const { writeId } = seen.state;
    // A new registration that has yet to read the state knows of no later write.
    const isUnread = seen.state === INITIAL && seen.resetAtMs === null;
    if (!isUnread && shared.silences.get(name)?.writeId !== writeId) shared.silences.delete(name);
    // After a deletion or a restore, wait for the attempt that was running before. Its holder stores it again.
    const { run } = seen.resetAtMs === null ? seen.state : seen.beforeReset;
    if (runLeaseMs === undefined || run?.result !== 'running') return 0;
    // After a reload, the holder can be another copy of this module in the same process.
    if (leaseTerms.isOnlyHolder() && !leaseTerms.runs.includes(reports.subject)) return 0;
    // An attempt that was restored from a backup has no holder.
    if (seen.successOf(run) !== null) return 0;
    let silence = shared.silences.get(name);
    if (silence === undefined) {
      const hasTermEnded = isLeader || run.term === null || (leaderTerm() ?? 0) > (run.term ?? Infinity);
      if (!hasTermEnded) return Infinity;
      silence = { writeId, since: clock.now() };
      shared.silences.set(name, silence);
    }
    return Math.max(0, silence.since + runLeaseMs - clock.now());
  }
}
