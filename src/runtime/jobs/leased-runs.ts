import { type Clock, systemClock } from '../clock.ts';
import { warnOfLeasedRun } from '../process/exit-warnings.ts';
import { type LeasedRun, RunningJobs } from './running-jobs.ts';

/** Aborts a run's signal, and ends its run lease. */
type Abort = (reason: string) => void;

/**
 * The scheduled runs of one node or host that have a run lease. They outlive leadership, and even their group,
 * so `stop()` waits for them after it has left the election.
 */
export class LeasedRuns {
  readonly #clock: Clock;
  readonly #aborts = new Set<Abort>();
  #running: RunningJobs;
  #wait = new AbortController();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#running = new RunningJobs(clock);
  }

  /** Calls `work` synchronously, and makes `drain` wait for it. `abortAll` calls `abort`. */
  async run(work: () => Promise<unknown>, abort: Abort, subject: string, run: LeasedRun): Promise<void> {
    this.#aborts.add(abort);
    await this.#running.run(work, undefined, subject, run).finally(() => this.#aborts.delete(abort));
  }

  get count(): number {
    return this.#aborts.size;
  }

  /** Whether `drain` has nothing to wait for. */
  get isDrained(): boolean {
    return this.#running.isDrained;
  }

  /** Prints a warning if the process exits before `stopped` has settled, and cuts a run short. */
  warnOnExit(name: string, stopped: Promise<void>): void {
    // A simulation may abandon its nodes at any point.
    if (this.#clock !== systemClock || this.#running.isDrained) return;
    const cancel = warnOfLeasedRun(name, () => !this.#running.isDrained);
    stopped.then(cancel, cancel);
  }

  /** See `RunningJobs.awaited`. */
  get awaited(): readonly string[] {
    return this.#running.awaited;
  }

  /** See `RunningJobs.callingRun`. */
  get callingRun(): LeasedRun | undefined {
    return this.#running.callingRun;
  }

  /** See `RunningJobs.hold`. */
  hold(subject?: string): () => void {
    return this.#running.hold(subject);
  }

  /** See `RunningJobs.includes`. */
  includes(subject: string): boolean {
    return this.#running.includes(subject);
  }

  /** See `RunningJobs.exemptCaller`. */
  exemptCaller(call: Promise<void>): Promise<void> {
    return this.#running.exemptCaller(call);
  }

  /**
   * Waits for the runs and their results, and returns false if `abortAll` has cut the wait short. It has no
   * deadline, because each schedule sets its own.
   */
  drain(): Promise<boolean> {
    return this.#running.drain(Infinity, this.#wait.signal);
  }

  onCrash(): void {
    this.abortAll('this instance is stopping after a crash');
  }

  /** Aborts the current runs and forgets them, so that no stop waits for them any longer. */
  abortAll(reason: string): void {
    for (const abort of this.#aborts) abort(reason);
    this.#wait.abort();
    this.#wait = new AbortController();
    this.#running = new RunningJobs(this.#clock);
  }
}
