import { RaftError } from '../core/errors.js';
import { RaftNode } from '../node/node.js';
import { type Clock, systemClock } from '../runtime/clock.js';
import { notRunning } from '../runtime/errors.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import type { Settings } from './settings.js';

const POLL_MS = 100;

/** A node that reports configuration warnings when it starts, and can wait for the process that it replaces. */
export class EnvNode extends RaftNode {
  readonly #warnings: RaftWarning[];
  readonly #clock: Clock;
  readonly #waitMs: number;
  /** Lets a waiting `start` notice that `stop` was called. */
  #stops = 0;

  /** @param waitMs how long `start` waits while another process holds the store or the port */
  constructor({ options, warnings }: Settings, waitMs: number) {
    super(options);
    this.#warnings = [...warnings];
    this.#clock = options.clock ?? systemClock;
    this.#waitMs = waitMs;
  }

  override async start(): Promise<void> {
    const stops = this.#stops;
    const deadline = this.#clock.now() + this.#waitMs;
    for (const warning of this.#warnings.splice(0)) this.emit('warning', warning);
    while (stops === this.#stops) {
      try {
        return await super.start();
      } catch (error) {
        if (!isInUse(error) || this.#clock.now() >= deadline) throw error;
      }
      await new Promise<void>((resolve) => this.#clock.setTimer(resolve, POLL_MS));
    }
    throw notRunning('node');
  }

  override stop(): Promise<void> {
    this.#stops++;
    return super.stop();
  }
}

function isInUse(error: unknown): boolean {
  if (!(error instanceof RaftError)) return false;
  return (
    error.code === 'STORE_IN_USE' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
  );
}
