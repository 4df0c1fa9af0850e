import { leaseMs, MAX_MS, type Timing } from '../../core/timing.ts';
import type { EventLoopDelay } from '../../wire/metrics-reply.ts';
import type { Clock } from '../clock.ts';

/**
 * Between busy processes, sending a heartbeat and reading its reply takes up to this many event loop
 * iterations.
 */
const TURNS_PER_RENEWAL = 8;

/** Delays up to this length are ignored as timer jitter. Windows timers have a resolution of 16 ms. */
export const JITTER_MS = 20;

/**
 * The minimum time between two similar warnings. It is also how long a detected delay stays in the health
 * report.
 */
export const QUIET_MS = 60_000;

/**
 * Detects event loop delay that threatens a lease: one long block, or many slow iterations.
 *
 * A timer samples the loop five times per election timeout. When the timer fires late, the monitor also times
 * the next event loop iterations, to tell the two kinds of delay apart. The two kinds call for very different
 * election timeouts.
 */
export class EventLoopMonitor {
  readonly #clock: Clock;
  readonly #timing: Timing;
  readonly #intervalMs: number;
  readonly #warn: (message: string) => void;
  #cancel: () => void = () => {};
  #isStopped = false;
  #worst: EventLoopDelay | null = null;
  #seenAt = -Infinity;
  #warned = { at: -Infinity, suggestedTimeoutMs: 0 };

  constructor(clock: Clock, timing: Timing, warn: (message: string) => void) {
    this.#clock = clock;
    this.#timing = timing;
    this.#intervalMs = Math.ceil(timing.leaderTimeoutMs / 5);
    this.#warn = warn;
    this.#schedule();
  }

  /**
   * The worst event loop delay of the current episode, or null. An episode ends after a minute without a
   * delay.
   */
  get delay(): EventLoopDelay | null {
    return this.#clock.now() - this.#seenAt < QUIET_MS ? this.#worst : null;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #schedule(): void {
    const due = this.#clock.now() + this.#intervalMs;
    this.#cancel = this.#clock.setTimer(() => this.#timeTurn(due, []), this.#intervalMs);
  }

  #timeTurn(startedAt: number, earlier: readonly number[]): void {
    this.#clock.afterMail(() => {
      if (this.#isStopped) return;
      const now = this.#clock.now();
      const turns = [...earlier, now - startedAt];
      if (this.#needsMore(turns)) return this.#timeTurn(now, turns);
      this.#schedule();
      this.#evaluate(turns);
    });
  }

  #needsMore(turns: readonly number[]): boolean {
    const { leaderTimeoutMs } = this.#timing;
    const isIdle = sum(turns) < leaderTimeoutMs / 50;
    const isConclusive = sum(turns) - Math.max(...turns) > 2 * leaderTimeoutMs;
    return !isIdle && !isConclusive && turns.length < TURNS_PER_RENEWAL;
  }

  #evaluate(turns: readonly number[]): void {
    const { leaderTimeoutMs, heartbeatMs } = this.#timing;
    const longestMs = Math.max(...turns);
    const typicalMs = (sum(turns) - longestMs) / Math.max(1, turns.length - 1);
    // Make two worst-case assumptions: the event loop was already blocked a whole sampling interval before
    // the timer was due, and a heartbeat was about to be sent when the blocking began.
    const blockMs = longestMs + this.#intervalMs;
    const isBlocked = longestMs > JITTER_MS && blockMs >= leaseMs(this.#timing) - heartbeatMs;
    const renewalMs = TURNS_PER_RENEWAL * typicalMs;
    const isSaturated = typicalMs > JITTER_MS && renewalMs >= 0.75 * leaderTimeoutMs;
    if (!isBlocked && !isSaturated) return;
    const delayMs = Math.round(isSaturated ? typicalMs : longestMs);
    const neededMs = 2 * Math.max(blockMs, renewalMs, leaderTimeoutMs);
    this.#record(
      { delayMs, suggestedTimeoutMs: Math.min(MAX_MS, Math.ceil(neededMs / 500) * 500) },
      isSaturated ? `is taking about ${delayMs} ms per turn` : `was blocked for at least ${delayMs} ms`,
    );
  }

  #record(delay: EventLoopDelay, symptom: string): void {
    const { suggestedTimeoutMs } = delay;
    const now = this.#clock.now();
    if (suggestedTimeoutMs >= (this.delay?.suggestedTimeoutMs ?? 0)) this.#worst = delay;
    this.#seenAt = now;
    if (now - this.#warned.at < QUIET_MS && suggestedTimeoutMs < 2 * this.#warned.suggestedTimeoutMs) return;
    this.#warned = { at: now, suggestedTimeoutMs };
    this.#warn(
      `the event loop ${symptom}, which can end the leader's lease with an election timeout of ${this.#timing.leaderTimeoutMs} ms. ` +
        `Set leaderTimeoutMs to at least ${suggestedTimeoutMs} on every node, or move blocking work to a worker thread`,
    );
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
