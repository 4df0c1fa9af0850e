import type { CommitChecker } from './commit-checker.ts';
import type { Simulation } from './simulation.ts';
import type { Machine } from './state.ts';

/** The duration of a save under load, in multiples of the shortest election timeout. */
const SAVE_TIMEOUTS = 0.04;
/** With several writes per save, the leader starts the next save as soon as one completes. */
const WRITES_PER_SAVE = 2;
/** The deadline for catching up under load, in multiples of the longest election timeout. */
const DEADLINE_TIMEOUTS = 6;

/**
 * Slows every disk and writes to the leader without waiting for replies, so that the leader is always saving.
 * This is not a fault: the cluster must recover while it lasts.
 */
export class Load {
  readonly #sim: Simulation;
  readonly #commits: CommitChecker;
  readonly #saveMs: number;
  #isRunning = false;
  #writes = 0;

  constructor(sim: Simulation, commits: CommitChecker) {
    this.#sim = sim;
    this.#commits = commits;
    this.#saveMs = SAVE_TIMEOUTS * Math.min(...sim.state.machines.map((one) => one.leaderTimeoutMs));
  }

  start(): void {
    this.#sim.state.timeline.add('', 'continuous writes begin, on slow disks');
    this.#setRunning(true);
    void this.#write();
  }

  /**
   * Continues until every member has applied a batch that was committed after this call, and every voter can
   * vote. Reports a violation (L3) if that takes too long.
   */
  async finish(longestMs: number, afterEach: () => void): Promise<void> {
    const { state } = this.#sim;
    const { seq } = this.#commits.end;
    const deadline = state.scheduler.now + DEADLINE_TIMEOUTS * longestMs;
    const lagging = (): readonly Machine[] => this.#sim.liveMembers.filter((one) => this.#lags(one, seq));
    while (!state.isOver && state.scheduler.now < deadline && lagging().length > 0)
      await this.#sim.runUntil(state.scheduler.now + this.#saveMs, afterEach);
    if (!state.isOver)
      for (const { ip } of lagging()) state.report('L3', ip, 'does not recover while writes continue');
    state.timeline.add('', 'continuous writes end');
    this.#setRunning(false);
  }

  #lags(machine: Machine, seq: number): boolean {
    if ((machine.process?.dataChecker?.held.revision.seq ?? 0) <= seq) return true;
    return this.#commits.voters.has(machine.ip) && !this.#sim.checker.faultGuard.hasVotingHistory(machine);
  }

  #setRunning(isRunning: boolean): void {
    this.#isRunning = isRunning;
    for (const { disk } of this.#sim.state.machines) disk.delayMs = isRunning ? this.#saveMs : 0;
  }

  #write(): Promise<void> | undefined {
    if (!this.#isRunning) return undefined;
    this.#sim.state.scheduler.after(this.#saveMs / WRITES_PER_SAVE, () => this.#write());
    const process = this.#sim.leaderOf()?.process;
    // Ignore the outcome. `finish` needs new commits, and the clients check the error codes.
    return process?.runtime.post(() => void process.node?.publish('load', ++this.#writes).catch(() => {}));
  }
}
