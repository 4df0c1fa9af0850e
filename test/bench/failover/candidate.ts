/** The timings of one failover. */
export interface Failover {
  /** The time until every survivor knew the new leader. Null if followers are not notified. */
  readonly knownMs: number | null;
  /** The time until the new leader claimed leadership. */
  readonly ledMs: number;
  /** How many terms the failover took. Null for systems without terms. */
  readonly terms: number | null;
}

/** The result of pausing the leader. */
export interface Pause {
  /** The failover during the pause, or null if no other process became the leader. */
  readonly failover: Failover | null;
  /** How long two processes both claimed leadership after the pause, in ms. */
  readonly overlapMs: number;
}

/** The completed trials of one candidate. */
export interface Trials extends Pick<Candidate, 'name' | 'timeoutMs'> {
  readonly kills: Failover[];
  readonly crashes: number[];
  readonly handovers: Failover[];
  readonly pauses: Pause[];
}

/** A leader election system under test. */
export interface Candidate {
  readonly name: string;
  /** The failure detection timeout, used to normalize the results. */
  readonly timeoutMs: number;
  /** Starts the processes and waits for a leader. */
  start(): Promise<void>;
  /** Kills the leader at a random moment, waits for the failover, and restarts the killed process. */
  kill(): Promise<Failover>;
  /**
   * Throws an uncaught error in the leader during a step of its job. Returns the ms from the end of that step to
   * the start of the next leader's job. A negative result means that the two overlapped.
   */
  crash?(): Promise<number>;
  /** Performs a graceful handover, if the system supports one. */
  resign?(): Promise<Failover>;
  /** Pauses the leader's process until another process becomes the leader, or for at most four timeouts. */
  pause?(): Promise<Pause>;
  end(): Promise<void>;
}
