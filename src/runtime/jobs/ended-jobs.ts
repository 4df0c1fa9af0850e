const MAX_NAMED = 3;

/** A `whileLeader` or `schedule` call. */
export interface RegisteredJob {
  /** How a message refers to the job. */
  readonly subject: string;
  readonly signal: AbortSignal | undefined;
}

/**
 * The jobs and schedules that a stop has ended, until the application registers them again. They are not revived,
 * because a program that does register them again would run them twice.
 */
export class EndedJobs {
  readonly #jobs = new Map<string, RegisteredJob>();

  add({ subject, signal }: RegisteredJob): void {
    this.#jobs.set(subject, { subject, signal });
  }

  onRegistered({ subject }: RegisteredJob): void {
    this.#jobs.delete(subject);
  }

  /** Returns a warning about the jobs that are still missing, and forgets them. Returns null if there are none. */
  takeWarning(): string | null {
    const missing = [...this.#jobs.values()].filter(({ signal }) => signal?.aborted !== true);
    this.#jobs.clear();
    if (missing.length === 0) return null;
    const named = missing.slice(0, MAX_NAMED).map(({ subject }) => subject);
    const more = missing.length > MAX_NAMED ? ` and ${missing.length - MAX_NAMED} more` : '';
    return `this node is the leader, but no longer has ${named.join(', ')}${more}. stop() ends all jobs and schedules, so register them again after start()`;
  }
}
