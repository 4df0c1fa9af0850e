/** @module raftbeat/broadcast */

import { checkOption } from '../core/errors.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { type Bus, type BusListener, type BusMessage, BusTransport } from './shared/bus.js';

/** The options of a {@link BroadcastTransport}. */
export interface BroadcastTransportOptions {
  /**
   * The channel for all messages: a `BroadcastChannel`, or a `MessagePort`. A port connects two peers, or one peer and a hub that passes
   * each message on to all others. The transport does not close it.
   *
   * @default a `BroadcastChannel` named `raftbeat`, opened at the start and closed at the stop
   */
  readonly channel?: BroadcastTransportChannel;
}

/** The part of `BroadcastChannel` and `MessagePort` that is used here, in browsers and in Node. */
export interface BroadcastTransportChannel {
  postMessage(message: unknown): void;
  addEventListener(type: 'message', listener: (event: object) => void): void;
  removeEventListener(type: 'message', listener: (event: object) => void): void;
  /** A `MessagePort` receives nothing before this call. */
  start?(): void;
}

/**
 * Carries requests between the threads of a process, or the tabs of a browser. A peer can have any name. If a thread or a tab ends, the
 * others notice that only by its silence.
 */
export class BroadcastTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor({ channel, ...unknown }: BroadcastTransportOptions = {}) {
    checkUnknownOptions('BroadcastTransport', unknown);
    const isChannel = channel === undefined || typeof channel?.postMessage === 'function';
    checkOption('channel', isChannel, 'a BroadcastChannel or a MessagePort', channel);
    super(new ChannelBus(channel ?? null));
  }
}

class ChannelBus implements Bus {
  readonly #given: BroadcastTransportChannel | null;
  #channel: (BroadcastTransportChannel & { close?(): void }) | null = null;
  #listen: (event: object) => void = () => {};

  constructor(given: BroadcastTransportChannel | null) {
    this.#given = given;
  }

  async open(_local: string, { heard }: BusListener): Promise<void> {
    const channel: BroadcastTransportChannel = this.#given ?? new BroadcastChannel('raftbeat');
    this.#listen = (event) => heard('data' in event ? event.data : null);
    channel.addEventListener('message', this.#listen);
    channel.start?.();
    this.#channel = channel;
  }

  send(message: BusMessage): void {
    this.#channel?.postMessage(message);
  }

  async close(): Promise<void> {
    this.#channel?.removeEventListener('message', this.#listen);
    if (this.#given === null) this.#channel?.close?.();
    this.#channel = null;
  }
}
