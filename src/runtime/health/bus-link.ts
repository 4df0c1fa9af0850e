import { HiddenGetter } from '../hidden-getter.js';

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
