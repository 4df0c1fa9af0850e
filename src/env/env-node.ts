import { RaftError } from '../core/errors.ts';
import { RaftNode } from '../node/node.ts';
import { type Clock, systemClock } from '../runtime/clock.ts';
import { notRunning } from '../runtime/errors.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import type { StopOptions } from '../runtime/options/stop-options.ts';
import type { Settings } from './settings.ts';
import { StopNotice } from './stop-notice.ts';
import type { Wait } from './wait.ts';

const POLL_MS = 100;

/** How long a process may take to release its store and its port after its last run. */
const RELEASE_MS = 2_000;

/**
 * A node that reports configuration warnings when it starts. If another process still holds the store or the
 * port, as during `pm2 reload` or `nest start --watch`, the node can wait for that process to stop.
 */
export class EnvNode extends RaftNode {
  readonly #warnings: RaftWarning[];
  readonly #clock: Clock;
  readonly #wait: Wait | null;
  /** Null without a registry, whose runs are the only ones that keep the store open. */
  readonly #notice: StopNotice | null;
  /**
   * Counts the calls to `stop()`, so that a `start()` call that is still waiting can tell that the node was
   * stopped.
   */
  #stops = 0;

  constructor({ options, warnings }: Settings, wait: Wait | null) {
    super(options);
    this.#warnings = [...warnings];
    this.#clock = options.clock ?? systemClock;
    this.#wait = wait;
    this.#notice = options.registry ? StopNotice.beside(options.store) : null;
  }

  override async start(): Promise<void> {
    const stops = this.#stops;
    let deadline = this.#clock.now() + (this.#wait?.ms ?? 0);
    let hasWarned = false;
    for (const warning of this.#warnings.splice(0)) this.emit('warning', warning);
    while (stops === this.#stops) {
      try {
        await super.start();
        if (stops === this.#stops) void this.#notice?.remove();
        return;
      } catch (error) {
        if (!isInUse(error)) throw error;
        // If only the port is in use, the notice was left by a process that has died.
        const notice = error.code === 'STORE_IN_USE' ? this.#notice : null;
        const isFinishingRun = notice !== null && (await notice.isPosted());
        if (isFinishingRun) deadline = Math.max(deadline, this.#clock.now() + RELEASE_MS);
        if (this.#clock.now() >= deadline) throw error;
        if (!hasWarned) this.emit('warning', this.#waitingWarning(isFinishingRun, error));
        hasWarned = true;
      }
      await new Promise<void>((resolve) => this.#clock.setTimer(resolve, POLL_MS));
    }
    throw notRunning('node');
  }

  override stop(options?: StopOptions): Promise<void> {
    this.#stops++;
    const stopped = super.stop(options);
    const notice = this.#notice;
    if (notice === null || this.internalScheduling.host.registryRuns.isDrained) return stopped;
    notice.post();
    return stopped.finally(() => notice.remove());
  }

  #waitingWarning(isFinishingRun: boolean, cause: RaftError): RaftWarning {
    const other = `another process that runs as ${this.ip}`;
    if (isFinishingRun || this.#wait === null)
      return { code: 'START_DELAYED', message: `waiting for ${other} to finish a scheduled run and stop` };
    const { ms, advice } = this.#wait;
    const run = this.#notice === null ? '' : ', or longer if it is finishing a scheduled run';
    const message = `waiting up to ${Math.round(ms / 1_000)} s for ${other} to stop${run} (${cause.message}). ${advice}`;
    return { code: 'START_DELAYED', message };
  }
}

function isInUse(error: unknown): error is RaftError {
  if (!(error instanceof RaftError)) return false;
  return (
    error.code === 'STORE_IN_USE' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
  );
}
