/** @module raftbeat/nats */

import { checkOption, RaftError } from '../core/errors.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { parsed } from '../wire/parse-json.js';
import { soleRecipient, subscribed, wellFormed } from './shared/broker.js';
import { type Bus, type BusListener, type BusMessage, BusTransport } from './shared/bus.js';

/** The options of a {@link NatsTransport}. */
export interface NatsTransportOptions {
  /**
   * A connection to NATS, such as that of `@nats-io/transport-node`. The transport does not close it. Connect with
   * `maxReconnectAttempts: -1`. Otherwise the client gives up after ten attempts, and this peer is cut off until somebody restarts it.
   */
  readonly connection: NatsTransportConnection;

  /**
   * The beginning of all subjects: the same for all members, and another one for each cluster. Two clusters whose members have the same
   * names disturb each other on one subject.
   *
   * @default 'raftbeat'
   */
  readonly subject?: string;
}

/** The part of a `NatsConnection` that is used here. */
export interface NatsTransportConnection {
  readonly info?: { readonly max_payload: number } | undefined;
  publish(subject: string, payload: string, options?: { reply: string }): void;
  subscribe(
    subject: string,
    options: { callback(error: Error | null, message: NatsTransportMessage): void },
  ): { unsubscribe(): void };
  flush(): Promise<void>;
  /** Events of the connection until it is closed for good. An `error` says what the server refuses. */
  status?(): AsyncIterable<{ readonly type: string; readonly error?: Error }>;
}

/** The part of a message of NATS that is used here. */
export interface NatsTransportMessage {
  readonly subject: string;
  string(): string;
}

/**
 * Carries requests over NATS. A peer can have any name. Each beat is published once for all members. If nobody listens under a peer's
 * name, the sender learns so at once. The danger: anybody who may publish to these subjects can act as a member. Restrict that by the
 * accounts of the broker.
 */
export class NatsTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor({ connection, subject = 'raftbeat', ...unknown }: NatsTransportOptions) {
    checkUnknownOptions('NatsTransport', unknown);
    checkOption('connection', typeof connection?.publish === 'function', 'a connection to NATS');
    const isSubject = typeof subject === 'string' && /^[^\s.*>]+(\.[^\s.*>]+)*$/.test(subject);
    checkOption('subject', isSubject, 'a subject without wildcards', subject);
    super(new NatsBus(connection, subject));
  }
}

class NatsBus implements Bus {
  readonly #connection: NatsTransportConnection;
  readonly #subject: string;
  #local = '';
  #unheard: (ip: string) => void = () => {};
  #subscriptions: readonly { unsubscribe(): void }[] = [];

  constructor(connection: NatsTransportConnection, subject: string) {
    this.#connection = connection;
    this.#subject = subject;
  }

  get maxMessageBytes(): number | undefined {
    return this.#connection.info?.max_payload;
  }

  async open(local: string, { heard, unheard, failed }: BusListener): Promise<void> {
    this.#local = tokenOf(local);
    this.#unheard = unheard;
    const hear = (message: NatsTransportMessage): void => heard(parsed(message.string()));
    const refusals: Error[] = [];
    const listenTo = (subject: string, listen: typeof hear): { unsubscribe(): void } =>
      this.#connection.subscribe(`${this.#subject}.${subject}`, {
        callback: (error, message) => void (error === null ? listen(message) : refusals.push(error)),
      });
    const subscribe = async (): Promise<void> => {
      this.#subscriptions = [
        listenTo('all', hear),
        listenTo(`to.${this.#local}`, hear),
        listenTo(`unheard.${this.#local}.*`, ({ subject }) => this.#isUnheard(subject)),
      ];
      await this.#connection.flush();
      if (refusals[0] !== undefined) throw refusals[0];
    };
    await subscribed(subscribe, () => this.close());
    void this.#watch(failed);
  }

  send(message: BusMessage): void {
    const text = JSON.stringify(message);
    const sole = soleRecipient(message);
    if (Buffer.byteLength(text) > (this.#connection.info?.max_payload ?? Infinity))
      throw new RaftError('TOO_LARGE', 'the message is larger than what the broker accepts');
    try {
      if (sole === null) this.#connection.publish(`${this.#subject}.all`, text);
      else this.#sendTo(sole, text);
    } catch {
      // The connection was closed.
      if (sole !== null) queueMicrotask(() => this.#unheard(sole));
    }
  }

  async close(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#subscriptions = [];
  }

  /** Reports refusals of the server while this peer runs, and the end of the connection. */
  async #watch(failed: BusListener['failed']): Promise<void> {
    const subscriptions = this.#subscriptions;
    const fail = (what: string, cause?: Error): void => {
      if (this.#subscriptions === subscriptions) failed(new RaftError('UNREACHABLE', what, { cause }));
    };
    if (this.#connection.status === undefined) return;
    for await (const { type, error } of this.#connection.status())
      if (type === 'error' && error?.message.includes(`"${this.#subject}.`))
        fail(`NATS refuses what this peer needs: ${error.message}`, error);
    fail('the connection to NATS is closed for good: connect with maxReconnectAttempts: -1');
  }

  /** Sends a message to one peer. If nobody listens, the broker answers to the subject `reply`. */
  #sendTo(ip: string, text: string): void {
    const token = tokenOf(ip);
    const reply = `${this.#subject}.unheard.${this.#local}.${token}`;
    this.#connection.publish(`${this.#subject}.to.${token}`, text, { reply });
  }

  #isUnheard(subject: string): void {
    const ip = ipOf(subject.slice(subject.lastIndexOf('.') + 1));
    if (ip !== null) this.#unheard(ip);
  }
}

/** Returns a name as one token of a subject, which must not contain dots, spaces or wildcards. */
function tokenOf(ip: string): string {
  return encodeURIComponent(wellFormed(ip)).replace(/[.*]/g, (it) => (it === '.' ? '%2E' : '%2A'));
}

/** Returns the name that a token stands for, or null if it stands for none. */
function ipOf(token: string): string | null {
  try {
    return decodeURIComponent(token);
  } catch {
    return null;
  }
}
