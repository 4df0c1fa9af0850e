/** @module raftbeat/nats */

import { checkOption, RaftError } from '../core/errors.js';
import { checkUnknownOptions } from '../runtime/options/unknown-options.js';
import { tryParseJson } from '../wire/parse-json.js';
import { soleRecipient, subscribeWithTimeout, wellFormed } from './shared/broker.js';
import { type Bus, type BusListener, type BusMessage, BusTransport } from './shared/bus.js';

/** Options for {@link NatsTransport}. */
export interface NatsTransportOptions {
  /**
   * A NATS connection, for example from `@nats-io/transport-node`. The transport never closes it.
   *
   * Connect with `maxReconnectAttempts: -1`. By default the client stops reconnecting after ten
   * attempts, which isolates the node until it is restarted.
   */
  readonly connection: NatsTransportConnection;

  /**
   * The subject prefix. Must be the same on every node and unique to the cluster: clusters that
   * share a prefix and node ids interfere with each other.
   *
   * @default 'raftbeat'
   */
  readonly subject?: string;
}

/** The subset of `NatsConnection` that the transport needs. */
export interface NatsTransportConnection {
  readonly info?: { readonly max_payload: number } | undefined;
  publish(subject: string, payload: string, options?: { reply: string }): void;
  subscribe(
    subject: string,
    options: { callback(error: Error | null, message: NatsTransportMessage): void },
  ): { unsubscribe(): void };
  flush(): Promise<void>;
  /**
   * Yields status events, including permission errors, until the connection is permanently closed.
   */
  status?(): AsyncIterable<{ readonly type: string; readonly error?: Error }>;
}

/** The subset of a NATS message that the transport needs. */
export interface NatsTransportMessage {
  readonly subject: string;
  string(): string;
}

/**
 * A transport over NATS. Node ids need not be addresses. Each heartbeat is published once for the
 * whole cluster, and a request to a peer that is not subscribed fails immediately.
 *
 * Anyone who can publish to these subjects can act as a cluster member, so restrict them with NATS
 * accounts.
 */
export class NatsTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor({ connection, subject = 'raftbeat', ...unknown }: NatsTransportOptions) {
    checkUnknownOptions('NatsTransport', unknown);
    checkOption('connection', typeof connection?.publish === 'function', 'a NATS connection');
    const isSubject = typeof subject === 'string' && /^[^\s.*>]+(\.[^\s.*>]+)*$/.test(subject);
    checkOption('subject', isSubject, 'a subject without wildcards', subject);
    super(new NatsBus(connection, subject));
  }
}

class NatsBus implements Bus {
  readonly #connection: NatsTransportConnection;
  readonly #subject: string;
  #local = '';
  #onUndeliverable: (ip: string) => void = () => {};
  #subscriptions: readonly { unsubscribe(): void }[] = [];

  constructor(connection: NatsTransportConnection, subject: string) {
    this.#connection = connection;
    this.#subject = subject;
  }

  get maxMessageBytes(): number | undefined {
    return this.#connection.info?.max_payload;
  }

  async open(local: string, { onMessage, onUndeliverable, failed }: BusListener): Promise<void> {
    this.#local = tokenOf(local);
    this.#onUndeliverable = onUndeliverable;
    const deliver = (message: NatsTransportMessage): void => onMessage(tryParseJson(message.string()));
    const errors: Error[] = [];
    const listenTo = (subject: string, listen: typeof deliver): { unsubscribe(): void } =>
      this.#connection.subscribe(`${this.#subject}.${subject}`, {
        callback: (error, message) => void (error === null ? listen(message) : errors.push(error)),
      });
    const subscribe = async (): Promise<void> => {
      this.#subscriptions = [
        listenTo('all', deliver),
        listenTo(`to.${this.#local}`, deliver),
        listenTo(`unheard.${this.#local}.*`, ({ subject }) => this.#onNoResponders(subject)),
      ];
      await this.#connection.flush();
      if (errors[0] !== undefined) throw errors[0];
    };
    await subscribeWithTimeout(subscribe, () => this.close());
    void this.#watch(failed);
  }

  send(message: BusMessage): void {
    const text = JSON.stringify(message);
    const sole = soleRecipient(message);
    if (Buffer.byteLength(text) > (this.#connection.info?.max_payload ?? Infinity))
      throw new RaftError('TOO_LARGE', "message exceeds the NATS server's max_payload");
    try {
      if (sole === null) this.#connection.publish(`${this.#subject}.all`, text);
      else this.#sendTo(sole, text);
    } catch {
      // The connection was closed.
      if (sole !== null) queueMicrotask(() => this.#onUndeliverable(sole));
    }
  }

  async close(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#subscriptions = [];
  }

  /** Reports server errors about our subjects, and permanent loss of the connection. */
  async #watch(failed: BusListener['failed']): Promise<void> {
    const subscriptions = this.#subscriptions;
    const fail = (what: string, cause?: Error): void => {
      if (this.#subscriptions === subscriptions) failed(new RaftError('UNREACHABLE', what, { cause }));
    };
    if (this.#connection.status === undefined) return;
    for await (const { type, error } of this.#connection.status())
      if (type === 'error' && error?.message.includes(`"${this.#subject}.`))
        fail(`NATS rejected an operation on a raftbeat subject: ${error.message}`, error);
    fail('the NATS connection is permanently closed; connect with maxReconnectAttempts: -1');
  }

  /**
   * Sends a message to one peer. If the peer is not subscribed, NATS sends a "no responders" status to the
   * reply subject.
   */
  #sendTo(ip: string, text: string): void {
    const token = tokenOf(ip);
    const reply = `${this.#subject}.unheard.${this.#local}.${token}`;
    this.#connection.publish(`${this.#subject}.to.${token}`, text, { reply });
  }

  #onNoResponders(subject: string): void {
    const ip = ipOf(subject.slice(subject.lastIndexOf('.') + 1));
    if (ip !== null) this.#onUndeliverable(ip);
  }
}

/** Encodes a node id as a subject token, which cannot contain dots, spaces or wildcards. */
function tokenOf(ip: string): string {
  return encodeURIComponent(wellFormed(ip)).replace(/[.*]/g, (it) => (it === '.' ? '%2E' : '%2A'));
}

/** Decodes a subject token. Returns null if it is malformed. */
function ipOf(token: string): string | null {
  try {
    return decodeURIComponent(token);
  } catch {
    return null;
  }
}
