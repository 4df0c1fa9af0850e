import type { LinkDoubt } from '../../runtime/health/bus-link.ts';
import { TICK_MS } from '../bus/bus.ts';
import type { BusMessage } from '../bus/bus-message.ts';
import type { Broker } from './broker.ts';
import { IgnoredPeers } from './ignored-peers.ts';
import { LinkWatch } from './link-watch.ts';
import { Silences } from './silences.ts';

const MIN_TIMEOUT_MS = 2_000;
// A peer without a leader sends something in every election timeout.
const GONE_AFTER_TIMEOUTS = 2;
const IGNORED_FOR_TIMEOUTS = 3;

const SUSPECT =
  "Check this node's own link to the bus first, because nothing shows that its recent messages arrived";

/** Finds the reasons why running peers can seem silent, from one start to the next stop. */
export class BusDiagnosis {
  readonly link: LinkWatch;
  readonly ignored: IgnoredPeers = new IgnoredPeers();
  /** See `BrokerListener.setFault`. */
  brokerFault: string | null = null;
  electionTimeoutMs = 0;
  readonly #silences = new Silences();
  readonly #local: string;
  readonly #warn: (message: string) => boolean;
  #hasWarned = false;

  /** @param warn emits `CUT_OFF`, or returns false if the last warning is too recent */
  constructor(local: string, echoes: Broker['echoes'], warn: (message: string) => boolean) {
    this.link = new LinkWatch(echoes);
    this.#local = local;
    this.#warn = warn;
  }

  onSend(message: BusMessage): void {
    this.link.onSend(message);
    this.#silences.onSend(message);
  }

  onValidMessage(message: BusMessage): void {
    this.link.onPeerMessage(message);
    this.ignored.delete(message.from);
    this.#silences.onMessageFrom(message.from);
  }

  /** See `BusLink.mayBeRunning`. */
  mayBeRunning(ip: string): boolean {
    return this.#silences.ticksOf(ip) * TICK_MS <= GONE_AFTER_TIMEOUTS * this.electionTimeoutMs;
  }

  tick(): void {
    this.link.tick();
    this.#silences.tick(this.link.isSuspect || this.brokerFault !== null);
    this.ignored.tick(IGNORED_FOR_TIMEOUTS * this.#timeoutTicks);
    const fault = this.#fault;
    this.#hasWarned = fault !== null && (this.#hasWarned || this.#warn(fault));
  }

  /** See `BusLink.doubt`. */
  doubt(silent: readonly string[]): LinkDoubt | null {
    const isIgnoring = silent.some((ip) => this.ignored.reasonFor(ip) !== undefined);
    // On a bus without echo, a wrong secret also leaves every request unanswered.
    const text = this.#fault ?? (this.link.isSuspect && !isIgnoring ? SUSPECT : null);
    if (text === null && !isIgnoring) return null;
    const isCutOff = this.#isCutOff;
    return {
      isCutOff,
      sentences: text !== null && (isCutOff || silent.length > 0) ? [text] : [],
      describeSilence: (ip) => {
        const reason = this.ignored.reasonFor(ip);
        const silence = `no reply from ${ip}`;
        return reason === undefined || isCutOff ? silence : `${silence}, and ${ignoredText(ip, reason)}`;
      },
    };
  }

  get #fault(): string | null {
    if (!this.#isCutOff) return this.brokerFault;
    return `${this.#local} is cut off from the bus, because its own messages no longer come back. Check the broker, and this node's connection and subscription`;
  }

  get #isCutOff(): boolean {
    return this.link.isBroken(this.#timeoutTicks);
  }

  get #timeoutTicks(): number {
    return Math.max(MIN_TIMEOUT_MS, this.electionTimeoutMs) / TICK_MS;
  }
}

/** Quotes and shortens the sender, which is unverified. */
export function ignoredText(sender: string, reason: string): string {
  return `a message from ${JSON.stringify(sender.slice(0, 100))} was ignored, because ${reason}`;
}
