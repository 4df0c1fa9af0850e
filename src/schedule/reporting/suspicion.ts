// What an `OverdueWatch` remembers between two checks.

export interface Election {
  readonly term: number;
  readonly hasLeader: boolean;
}

/**
 * A run that is due, but that the leader of `term` has not started. `since` is the time at which this node
 * first noticed the delay, on the monotonic clock.
 */
export interface Suspicion extends Election {
  readonly scheduledAtMs: number;
  readonly attempt: number | undefined;
  /** Whether a leased attempt is running. Its end restarts the wait, because the leader must first read it. */
  readonly isRunning: boolean;
  /** How often `term` or `hasLeader` has changed while this run was waiting. */
  readonly changes: number;
  readonly since: number;
}

/** The watches of one name share this object while the job of an earlier `schedule` call is running. */
export interface OverdueMemory {
  suspicion: Suspicion | null;
}
