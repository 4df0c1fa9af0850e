/** @module raftbeat/nats */

import { checkOption, RaftError } from '../core/errors.ts';
import {
  type Broker,
  type BrokerListener,
  soleRecipient,
  subscribeWithTimeout,
  wellFormed,
} from './broker/broker.ts';
import { BrokerBus } from './broker/broker-bus.ts';
import type { BusSecretOptions } from './broker/options.ts';
import { checkBusOptionNames } from './broker/settings.ts';
import { BusTransport } from './bus/bus.ts';
import type { BusMessage } from './bus/bus-message.ts';

/** Options for {@link NatsTransport}. */
export interface NatsTransportOptions extends BusSecretOptions {
  /**
   * A NATS connection, for example from `@nats-io/transport-node`. The transport never closes it.
   *
   * Connect with `maxReconnectAttempts: -1` and `ignoreAuthErrorAbort: true`. By default the client stops
   * reconnecting after ten attempts or two refused logins, which isolates the node until it is restarted.
   * Also set `pingInterval: 5000`, or the client takes minutes to detect a dead connection.
   *
   * The node emits `error` if the connection closes for good, or the server denies a permission. With the
   * older `nats` package, it emits no `error` for either.
   */
  readonly connection: NatsTransportConnection;

  /**
   * The subject prefix. Must be the same on every node and unique to the cluster: clusters that
   * share a prefix and node ids interfere with each other, unless their secrets differ. No JetStream
   * stream should cover it, because the stream would store every heartbeat.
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
 * whole cluster, and a request to a peer that is not subscribed fails immediately, or within a second
 * if there is a `secret`.
 *
 * It requires a `secret`, unless `NODE_ENV` is `development` or `test`.
 *
 * With `subject: 'billing'`, the NATS user needs permission to publish and subscribe to `billing.>`.
 */
export class NatsTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor(options: NatsTransportOptions) {
    const { connection, subject = 'raftbeat' } = options;
    checkBusOptionNames('NatsTransport', options, ['connection', 'subject']);
    checkOption('connection', typeof connection?.publish === 'function', 'a NATS connection');
    const isSubject = typeof subject === 'string' && /^[^\s.*>]+(\.[^\s.*>]+)*$/.test(subject);
    checkOption('subject', isSubject, 'a subject without wildcards', subject);
    super(new BrokerBus(new NatsBroker(connection, subject), options, subject));
  }
}

class NatsBroker implements Broker {
  readonly echoes = 'broadcasts';
  readonly #connection: NatsTransportConnection;
  readonly #subject: string;
  #local = '';
  #hasWarnedOfReply = false;
  /** Cleared on close, because `#watch` lives as long as the connection, and must not keep a stopped node. */
  #listener: BrokerListener | null = null;
  #closes = 0;
  #subscriptions: readonly { unsubscribe(): void }[] = [];

  constructor(connection: NatsTransportConnection, subject: string) {
    this.#connection = connection;
    this.#subject = subject;
  }

  get maxMessageBytes(): number | undefined {
    return this.#connection.info?.max_payload;
  }

  async open(local: string, listener: BrokerListener): Promise<void> {
    this.#local = tokenOf(local);
    this.#listener = listener;
    const deliver = (message: NatsTransportMessage): void => void listener.onText(message.string());
    const errors: Error[] = [];
    const listenTo = (subject: string, listen: typeof deliver): { unsubscribe(): void } =>
      this.#connection.subscribe(`${this.#subject}.${subject}`, {
        callback: (error, message) => void (error === null ? listen(message) : errors.push(error)),
      });
    const subscribe = async (): Promise<void> => {
      this.#subscriptions = [
        listenTo('all', deliver),
        listenTo(`to.${this.#local}`, deliver),
        listenTo(`unheard.${this.#local}.*`, (reply) => this.#onReply(reply, listener)),
      ];
      await this.#connection.flush();
      if (errors[0] !== undefined) throw errors[0];
    };
    await subscribeWithTimeout(subscribe, () => this.close());
    void this.#watch();
  }

  publish(text: string, message: BusMessage): void {
    const sole = soleRecipient(message);
    if (Buffer.byteLength(text) > (this.#connection.info?.max_payload ?? Infinity))
      throw new RaftError('TOO_LARGE', "message exceeds the NATS server's max_payload");
    try {
      if (sole === null) this.#connection.publish(`${this.#subject}.all`, text);
      else this.#sendTo(sole, text);
    } catch {
      // The connection was closed.
      if (sole !== null) queueMicrotask(() => this.#listener?.onUndeliverable(sole));
    }
  }

  async close(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#subscriptions = [];
    this.#listener = null;
    this.#closes++;
  }

  /** Reports server errors about our subjects, and permanent loss of the connection. */
  async #watch(): Promise<void> {
    const closes = this.#closes;
    const fail = (what: string, cause?: Error): void => {
      if (this.#closes === closes) this.#listener?.failed(new RaftError('UNREACHABLE', what, { cause }));
    };
    if (this.#connection.status === undefined) return;
    for await (const { type, error } of this.#connection.status())
      if (type === 'error' && error?.message.includes(`"${this.#subject}.`))
        fail(
          `NATS rejected an operation on a raftbeat subject: ${error.message}. Allow "${this.#subject}.>" for this user. If a subscription was denied, also restart this node, because the client does not restore it`,
          error,
        );
    fail(
      'the NATS connection is permanently closed; the client gives up after refused logins unless it has ignoreAuthErrorAbort: true, and during an outage unless it has maxReconnectAttempts: -1',
    );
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

  /** Only an empty reply means "no responders". A JetStream stream replies with an acknowledgement. */
  #onReply(reply: NatsTransportMessage, listener: BrokerListener): void {
    if (reply.string() === '') {
      const ip = ipOf(reply.subject.slice(reply.subject.lastIndexOf('.') + 1));
      if (ip !== null) listener.onNoSubscriber(ip);
    } else if (!this.#hasWarnedOfReply) {
      this.#hasWarnedOfReply = true;
      listener.warn({
        code: 'SUSPICIOUS_VALUE',
        message: `something other than raftbeat answers on "${this.#subject}.>", probably a JetStream stream, which then stores every heartbeat. Narrow the stream's subjects, or give all nodes another subject`,
      });
    }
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
