import { HiddenGetter } from '../hidden-getter.ts';
import type { Transport } from '../transport.ts';

/** A reason to believe that silent peers may be running. While there is one, health never advises recovery. */
export interface LinkDoubt {
  /** Whether this node's own link is known to be broken. */
  readonly isCutOff: boolean;
  /** What to tell the operator about the link, before anything about the peers. */
  readonly sentences: readonly string[];
  /** Describes a silent peer, without claiming that it is down. */
  describeSilence(ip: string): string;
}

/** What a transport knows about its link to a message broker. */
export interface BusLink {
  readonly hasSecret: boolean;
  /** Call this after each start of the transport. A shorter outage does not count as a broken link. */
  setElectionTimeout(ms: number): void;
  /** @param silent the peers that do not respond */
  doubt(silent: readonly string[]): LinkDoubt | null;
  /**
   * Whether a peer whose last request failed has yet to stay silent for long on a working link. The failure may
   * date from an outage of the link, or the peer may be running but unable to hear this node.
   */
  mayBeRunning(ip: string): boolean;
}

export const BUS_LINK: HiddenGetter<BusLink> = new HiddenGetter('bus link');

/** The arguments of `Transport.start` after the node id. */
export type StartCallbacks = Parameters<Transport['start']> extends [string, ...infer Rest] ? Rest : never;

/** An application's wrapper hides `BUS_LINK`, and may be frozen, but usually forwards a callback unchanged. */
const LINKS_BY_CALLBACK = new WeakMap<object, BusLink>();

/** A bus calls this when it starts, so that `findBusLink` can see through a wrapper. */
export function recordBusLink(link: BusLink, callbacks: StartCallbacks): void {
  // A wrapper in JavaScript may pass null, which is not a valid key.
  for (const callback of callbacks) LINKS_BY_CALLBACK.set(Object(callback), link);
}

/** Returns the link of a transport that has started with `callbacks`, if it is a bus or wraps one. */
export function findBusLink(transport: Transport, callbacks: StartCallbacks): BusLink | undefined {
  return BUS_LINK.of(transport) ?? callbacks.map((each) => LINKS_BY_CALLBACK.get(Object(each))).find(Boolean);
}
