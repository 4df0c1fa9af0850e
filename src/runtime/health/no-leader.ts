import type { ResolvedOptions } from '../../node/options.js';
import type { Clock } from '../clock.js';

/** The first warning comes after 5 L without a leader, each further one after four times the wait. */
const PATIENCE = 5;
const GROWTH = 4;

/** Warns that nobody leads. It waits first, because most elections succeed, and then warns less and less often. */
export class Leaderless {
  readonly #clock: Clock;
  readonly #firstMs: number;
  readonly #tell: () => void;
  #cancel: (() => void) | null = null;

  constructor({ clock, timing }: Pick<ResolvedOptions, 'clock' | 'timing'>, tell: () => void) {
    this.#clock = clock;
    this.#firstMs = PATIENCE * timing.leaderTimeoutMs;
    this.#tell = tell;
  }

  /** Nobody leads; safe to call again. */
  begin(): void {
    if (this.#cancel === null) this.#wait(this.#firstMs);
  }

  /** Somebody leads, or this peer stops. */
  end(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #wait(ms: number): void {
    this.#cancel = this.#clock.setTimer(() => {
      this.#wait(Math.min(GROWTH * ms, 3_600_000));
      this.#tell();
    }, ms);
  }
}
