import { isSameNodeId } from '../../core/node-id.ts';
import type { BusMessage, Envelope } from '../bus/bus-message.ts';
import { type Broker, soleRecipient } from './broker.ts';

const SUSPECT_AFTER_TICKS = 2;
const BROKEN_AFTER_MESSAGES = 3;

/**
 * Judges a node's own link to its broker from the traffic that it has anyway. An echo or an answer proves the
 * link. Other traffic does not, because a node that cannot publish still hears its peers.
 *
 * Time is counted in ticks, so that a blocked event loop does not look like a broken link.
 */
export class LinkWatch {
  readonly #echoes: Broker['echoes'];
  #expectsEcho: boolean;
  #wasAnswered = false;
  /** The messages since the last proof that should have brought one, and the ticks since the first of them. */
  #unproven = 0;
  #ticks = 0;

  constructor(echoes: Broker['echoes']) {
    this.#echoes = echoes;
    this.#expectsEcho = echoes === 'probes';
  }

  get isSuspect(): boolean {
    return this.#ticks >= SUSPECT_AFTER_TICKS;
  }

  /** Only a missing echo is conclusive. Without one, dead peers look the same as a broken link. */
  isBroken(timeoutTicks: number): boolean {
    return this.#expectsEcho && this.#unproven >= BROKEN_AFTER_MESSAGES && this.#ticks > timeoutTicks;
  }

  tick(): void {
    if (this.#unproven > 0) this.#ticks++;
  }

  onProbe(): void {
    this.#unproven++;
  }

  onSend({ frame }: BusMessage): void {
    if (this.#echoes !== 'probes' && (this.#expectsEcho || frame.q !== undefined)) this.#unproven++;
  }

  onEcho(envelope: Envelope): void {
    // A relay that routes by recipient returns broadcasts, but no message for one other node.
    const isForPeer = !isSameNodeId(soleRecipient(envelope) ?? envelope.from, envelope.from);
    if (isForPeer && this.#echoes === 'unknown') this.#expectsEcho = true;
    this.onProof();
  }

  onPeerMessage({ frame }: BusMessage): void {
    const isAnswer = frame.a !== undefined;
    this.#wasAnswered ||= isAnswer;
    // Without an echo, one request to a dead peer would otherwise leave a follower suspect for good.
    if (isAnswer || (this.#wasAnswered && !this.#expectsEcho)) this.onProof();
  }

  onProof(): void {
    this.#unproven = 0;
    this.#ticks = 0;
  }
}
