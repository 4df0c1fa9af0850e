import { nodeIdKey } from '../../core/node-id.ts';

// Anyone on the bus can invent senders.
const MAX_SENDERS = 100;
const MAX_ID_LENGTH = 1_000;

/** The senders whose latest message failed verification. They seem silent, although they are running. */
export class IgnoredPeers {
  readonly #entries = new Map<string, { readonly reason: string; ticks: number }>();

  reasonFor(ip: string): string | undefined {
    return this.#entries.get(nodeIdKey(ip))?.reason;
  }

  add(ip: string, reason: string): void {
    this.delete(ip);
    if (this.#entries.size < MAX_SENDERS && ip.length <= MAX_ID_LENGTH)
      this.#entries.set(nodeIdKey(ip), { reason, ticks: 0 });
  }

  delete(ip: string): void {
    this.#entries.delete(nodeIdKey(ip));
  }

  /** Forgets the senders that have sent nothing for more than `maxTicks`. */
  tick(maxTicks: number): void {
    for (const [key, entry] of this.#entries) if (++entry.ticks > maxTicks) this.#entries.delete(key);
  }
}
