import type { Clock } from '../../runtime/clock.js';
import type { State } from '../state/state.js';

/** Remembers whether this instance still has to make the run of `firstRun: 'at-startup'` for one schedule name. */
export class StartupRun {
  readonly #clock: Clock;
  /** When the name was first registered, on the monotonic clock, in case the wall clock is corrected later. */
  readonly #registeredAt: number;
  #isPending = true;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#registeredAt = clock.now();
  }

  get isPending(): boolean {
    return this.#isPending;
  }

  /**
   * Drops the run if `state` shows an attempt or a pause since the registration. Followers call this too, because
   * the state may be deleted before they lead. An earlier pause counts when it ends: until then, it could come from
   * the outdated registry of a node that has just restarted.
   */
  observe({ run, pausedAtMs, resumedAtMs }: State): void {
    const registeredAtMs = Math.floor(this.#clock.wallNow() - (this.#clock.now() - this.#registeredAt));
    if ([run?.startedAtMs, pausedAtMs, resumedAtMs].some((ms) => ms !== undefined && ms >= registeredAtMs))
      this.end();
  }

  end(): void {
    this.#isPending = false;
  }
}
