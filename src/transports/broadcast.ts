/** @module raftbeat/broadcast */

import { checkOption } from '../core/errors.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { type Bus, type BusListener, BusTransport } from './bus/bus.ts';
import type { BusMessage } from './bus/bus-message.ts';

/** Options for {@link BroadcastTransport}. */
export interface BroadcastTransportOptions {
  /**
   * The `BroadcastChannel` or `MessagePort` that carries all messages. A port can connect two nodes directly.
   * It can also connect a node to a hub that relays each message to all other nodes. Any object with
   * the same methods works too, if each event's `data` is the parsed message and not a JSON string. A rejected
   * `postMessage` counts as a lost message, and is not reported, so prefer `PubSubTransport` for a message bus.
   * The transport never closes a channel that you pass in.
   *
   * @default a `BroadcastChannel` named `raftbeat`, opened on start and closed on stop
   */
  readonly channel?: BroadcastTransportChannel;
}

/** The subset of `BroadcastChannel` and `MessagePort` that the transport needs. */
export interface BroadcastTransportChannel {
  postMessage(message: unknown): void;
  addEventListener(type: 'message', listener: (event: object) => void): void;
  removeEventListener(type: 'message', listener: (event: object) => void): void;
  /** A `MessagePort` delivers no messages until this is called. */
  start?(): void;
}

/**
 * A transport for worker threads or browser tabs. Node ids need not be addresses. There is no
 * disconnect event, so a terminated thread or closed tab is detected only by timeout.
 */
export class BroadcastTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor(options: BroadcastTransportOptions = {}) {
    checkUnknownOptions('BroadcastTransport', options, ['channel']);
    const { channel } = options;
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

  async open(_local: string, { onMessage }: BusListener): Promise<void> {
    const channel: BroadcastTransportChannel = this.#given ?? new BroadcastChannel('raftbeat');
    this.#listen = (event) => onMessage('data' in event ? event.data : null);
    channel.addEventListener('message', this.#listen);
    channel.start?.();
    this.#channel = channel;
  }

  /**
   * An application's own channel may throw or reject while its connection is down. That counts as message
   * loss, unless a caller can be told: pings, replies and cancellations are sent from timers and listeners,
   * where an exception would crash the process.
   */
  send(message: BusMessage): void {
    try {
      const sent: unknown = this.#channel?.postMessage(message);
      if (sent !== undefined) Promise.resolve(sent).catch(() => {});
    } catch (error) {
      const isStart = message.to === null && message.frame.h !== undefined;
      if (isStart || message.frame.q !== undefined) throw error;
    }
  }

  async close(): Promise<void> {
    this.#channel?.removeEventListener('message', this.#listen);
    if (this.#given === null) this.#channel?.close?.();
    this.#channel = null;
  }
}
