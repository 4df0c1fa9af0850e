import { nodeIdKey } from '../../core/node-id.ts';
import type { BusMessage } from '../bus/bus-message.ts';

/** How long each peer has sent nothing at all, counted from the first request that it left unanswered. */
export class Silences {
  readonly #ticks = new Map<string, number>();

  ticksOf(ip: string): number {
    return this.#ticks.get(nodeIdKey(ip)) ?? 0;
  }

  onSend({ to, frame }: BusMessage): void {
    // Only requests count, because a reply can go to a sender that anyone has invented.
    if (frame.q !== undefined) for (const ip of to ?? []) this.#ticks.set(nodeIdKey(ip), this.ticksOf(ip));
  }

  onMessageFrom(ip: string): void {
    this.#ticks.delete(nodeIdKey(ip));
  }

  /** Silence says nothing about a peer while this node's own link is suspect, so the count starts again. */
  tick(isLinkSuspect: boolean): void {
    if (isLinkSuspect) this.#ticks.clear();
    for (const [key, ticks] of this.#ticks) this.#ticks.set(key, ticks + 1);
  }
}
