import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { RaftNode } from 'raftbeat';
import { Later, nowMs } from './watch.ts';

/** Shorter than every candidate's heartbeat interval, which limits the wait after a crash. */
const STEP_MS = 50;

/** The leader's job. It is idle until a trial crashes the process during a step that cannot be aborted. */
export class Job {
  readonly #starts = new Later<{ readonly at: number }>();
  readonly #handOver: (step: Promise<void>) => Promise<unknown>;
  #step: Promise<void> = Promise.resolve();

  /** @param handOver what the `uncaughtException` handler does before it ends the process */
  constructor(handOver: (step: Promise<void>) => Promise<unknown>) {
    this.#handOver = handOver;
  }

  /** Runs the job with `whileLeader`. The handler does not wait for the step itself: that is up to raftbeat. */
  static on(raft: Pick<RaftNode, 'stop' | 'whileLeader'>): Job {
    const job = new Job(() => raft.stop({ crashed: true }));
    void raft.whileLeader(async ({ signal }) => {
      job.start();
      await once(signal, 'abort');
      await job.#step;
    });
    return job;
  }

  start(): void {
    this.#starts.happened({ at: nowMs() });
  }

  /** Resolves with the time of the latest start, once that is later than `at`. */
  async startsAfter(at: number): Promise<number> {
    return (await this.#starts.after(at)).at;
  }

  /** Begins a step, and throws an uncaught error during it. */
  crash(directory: string): void {
    // Like an SQL statement, the step lasts its full time even if the process exits earlier.
    let endMs = nowMs() + STEP_MS;
    this.#step = delay(STEP_MS).then(() => {
      endMs = nowMs();
    });
    process.once('exit', () => writeFileSync(stepFile(directory, process.pid), String(endMs)));
    process.once('uncaughtException', () => this.#handOver(this.#step).finally(() => process.exit(1)));
    setTimeout(
      () => {
        throw new Error('crashed by the benchmark');
      },
      Math.random() * 0.8 * STEP_MS,
    );
  }
}

/** Returns when the last step of a crashed process ended. */
export function stepEndMs(directory: string, pid: number): number {
  return Number(readFileSync(stepFile(directory, pid), 'utf8'));
}

function stepFile(directory: string, pid: number): string {
  return join(directory, `step-${pid}`);
}
