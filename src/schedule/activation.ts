import type { ScheduleHost } from '../runtime/jobs/schedule-host.ts';

/**
 * Tells since when a schedule is in effect on this instance: it is registered, and the instance does not stand by.
 * It keeps time on the monotonic clock, in case the wall clock is corrected later.
 */
export class Activation {
  readonly #host: ScheduleHost;
  readonly #registeredAt: number;

  constructor(host: ScheduleHost) {
    this.#host = host;
    this.#registeredAt = host.options.clock.now();
  }

  /** When the schedule last took effect, on the monotonic clock, or Infinity while the instance stands by. */
  get since(): number {
    return Math.max(this.#registeredAt, this.#host.allowedSince ?? -Infinity);
  }

  get isStandby(): boolean {
    return this.since === Infinity;
  }

  /** `since` on the current wall clock. On a standby it is the present, as if the switch happened now. */
  get sinceMs(): number {
    return this.#toWallClock(this.since);
  }

  /** When the schedule was registered, on the current wall clock. */
  get registeredAtMs(): number {
    return this.#toWallClock(this.#registeredAt);
  }

  #toWallClock(time: number): number {
    const { clock } = this.#host.options;
    return clock.wallNow() - Math.max(0, clock.now() - time);
  }
}
