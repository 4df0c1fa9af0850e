import { RaftError } from '../core/errors.js';
import { RaftNode } from '../node/node.js';
import { type Clock, systemClock } from '../runtime/clock.js';
import { notRunning } from '../runtime/errors.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { rejectUnknownStopOptions, type StopOptions } from '../runtime/options/stop-options.js';
import type { Settings } from './settings.js';
import type { Wait } from './wait.js';

const POLL_MS = 100;

/**
 * A node that reports configuration warnings when it starts. If another process still holds the store or the
 * port, as during `pm2 reload` or `nest start --watch`, the node can wait for that process to stop.
 */
export class EnvNode extends RaftNode {
  readonly #warnings: RaftWarning[];
  readonly #clock: Clock;
  readonly #wait: Wait | null;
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
  }

  override async start(): Promise<void> {
    const stops = this.#stops;
    const since = this.#clock.now();
    let hasWarned = false;
    for (const warning of this.#warnings.splice(0)) this.emit('warning', warning);
    while (stops === this.#stops) {
      try {
        return await super.start();
      } catch (error) {
        const wait = this.#wait;
        if (wait === null || !isInUse(error) || this.#clock.now() >= since + wait.ms) throw error;
        if (!hasWarned) this.emit('warning', waitingWarning(this.ip, wait, error));
        hasWarned = true;
      }
      await new Promise<void>((resolve) => this.#clock.setTimer(resolve, POLL_MS));
    }
    throw notRunning('node');
  }

  override stop(options?: StopOptions): Promise<void> {
    const rejection = rejectUnknownStopOptions(options);
    if (rejection !== null) return rejection;
    this.#stops++;
    return super.stop(options);
  }
}

function waitingWarning(ip: string, { ms, advice }: Wait, cause: RaftError): RaftWarning {
  const message = `waiting up to ${Math.round(ms / 1_000)} s for another process that runs as ${ip} to stop (${cause.message}). ${advice}`;
  return { code: 'START_DELAYED', message };
}

function isInUse(error: unknown): error is RaftError {
  if (!(error instanceof RaftError)) return false;
  return (
    error.code === 'STORE_IN_USE' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
  );
}
