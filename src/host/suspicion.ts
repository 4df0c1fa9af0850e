// Waits are in election timeouts.
const FIRST_OFFER_WAIT = 8;
const FIRST_SILENCE_WAIT = 2;
const MAX_WAIT = 128;
const GROWTH = 4;

/** What this host knows about another one. An event that has not happened has the time -Infinity. */
export interface HostReport {
  readonly ledCount: number;
  /** When the host last fell silent while it led a group. */
  readonly silentAt: number;
  /** When the host's current process first replied. */
  readonly startedAt: number;
}

/**
 * Limits the groups that balancing offers to one host (see "Balancing" in protocol.md). A host can answer
 * every heartbeat, and still be unable to win a group or to keep it.
 */
export class Suspicion {
  readonly #timeoutMs: number;
  #report: HostReport = { ledCount: 0, silentAt: -Infinity, startedAt: -Infinity };
  #gaveUpAt = -Infinity;
  /** The latest offer and the wait that follows it, or null if the host has gained a group since. */
  #offer: { readonly at: number; readonly waitMs: number } | null = null;
  #silence = { until: -Infinity, waitMs: 0 };

  constructor(leaderTimeoutMs: number) {
    this.#timeoutMs = leaderTimeoutMs;
  }

  /** @param isolatedAt when the observing host itself was last isolated */
  observe(report: HostReport, now: number, isolatedAt: number): void {
    const { ledCount, silentAt, startedAt } = report;
    if (ledCount > this.#report.ledCount) this.#offer = null;
    if (ledCount < this.#report.ledCount) this.#gaveUpAt = now;
    if (silentAt > this.#report.silentAt) {
      // Hosts that blamed each other for a shared fault would all become suspect, and nothing would balance.
      const isShared = isolatedAt > this.#report.silentAt;
      const isRepeated = !isShared && silentAt < this.#silence.until + MAX_WAIT * this.#timeoutMs;
      const waitMs = isRepeated ? this.#grow(this.#silence.waitMs) : FIRST_SILENCE_WAIT * this.#timeoutMs;
      this.#silence = { until: silentAt + waitMs, waitMs };
    }
    const { until, waitMs } = this.#silence;
    if (startedAt < until) this.#silence.until = Math.max(until, startedAt + waitMs);
    this.#report = report;
  }

  onOffer(now: number): void {
    const waitMs = this.#offer === null ? FIRST_OFFER_WAIT * this.#timeoutMs : this.#grow(this.#offer.waitMs);
    this.#offer = { at: now, waitMs };
  }

  /** Returns how many groups the host may be offered. */
  allowance(now: number): number {
    if (now < this.#silence.until) return 0;
    if (this.#offer === null) return Infinity;
    const { at, waitMs } = this.#offer;
    return now >= at + waitMs || this.#report.startedAt > at ? 1 : 0;
  }

  /** Whether the other hosts should divide this host's share. A recent offer may still succeed. */
  isSuspect(now: number): boolean {
    const isPending = this.#offer !== null && now < this.#offer.at + FIRST_OFFER_WAIT * this.#timeoutMs;
    return this.allowance(now) === 0 && !isPending;
  }

  /** Whether the host has just given up groups. */
  isShrinking(now: number): boolean {
    return now - this.#gaveUpAt < 2 * this.#timeoutMs;
  }

  #grow(waitMs: number): number {
    return Math.min(GROWTH * waitMs, MAX_WAIT * this.#timeoutMs);
  }
}
