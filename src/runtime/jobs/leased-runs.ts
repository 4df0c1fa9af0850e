import { type Clock, systemClock } from '../clock.js';
import { warnOfLeasedRun } from '../process/exit-warnings.js';
import { RunningJobs } from './running-jobs.js';

/**
 * The scheduled runs of one node or host that have a run lease. They outlive leadership, and even their group,
 * so `stop()` waits for them after it has left the election.
 */
export class LeasedRuns {
  readonly #clock: Clock;
  readonly #aborts = new Set<() => void>();
  #running: RunningJobs;
  #crash = new AbortController();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#running = new RunningJobs(clock);
  }

  /** Calls `work` synchronously, and makes `drain` wait for it. A crash in the meantime calls `abort`. */
  async run(work: () => Promise<unknown>, abort: () => void, subject?: string): Promise<void> {
    this.#aborts.add(abort);
    await this.#running.run(work, undefined, subject).finally(() => this.#aborts.delete(abort));
  }

  get count(): number {
    return this.#aborts.size;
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

  /** See `RunningJobs.hold`. */
  hold(): () => void {
    return this.#running.hold();
  }

  /** See `RunningJobs.exemptCaller`. */
  exemptCaller(call: Promise<void>): Promise<void> {
    return this.#running.exemptCaller(call);
  }

  /** Waits for the runs and their results. It has no deadline, because each schedule sets its own. */
  async drain(): Promise<void> {
    await this.#running.drain(Infinity, this.#crash.signal);
  }

  /** Aborts the current runs and forgets them, so that no stop waits for them any longer. */
  onCrash(): void {
    for (const abort of this.#aborts) abort();
    this.#crash.abort();
    this.#crash = new AbortController();
    this.#running = new RunningJobs(this.#clock);
  }
}
